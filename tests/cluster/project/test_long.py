"""What `make long` remembers, and what the plans do with skipped tests. A Makefile with cheap targets stands in for the real one.

These tests need git, and only `make long` runs them.
"""
import contextlib
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile

from kinds import takes_long
from nodes import PATIENCE, ROOT, wait_until

sys.path.append(str(ROOT / "tests"))
import plans

RUNNER = "differences.py", "kept_logs.py", "outcomes.py", "parts.py", "passed_tests.py", "passes.py", "plans.py", "selection.py", "steps.py", "time_limit.py"
# Each target notes that it ran. Then it runs the script of its name in build, if there is one.
MAKEFILE = """
Makefile: ;
%:
\t@echo $@ $(SUITE) $(PART) >> build/ran
\t@test ! -e build/$@.sh || . build/$@.sh
"""
FILES = {"Makefile": MAKEFILE, ".gitignore": "/build/\n__pycache__/\n", "README.md": "", "CHANGELOG": "", "src/a.c": "", "src/README.md": "",
         "packaging/man/dlock-jobs.7.md": "", "packaging/man/dlockctl.1": ""}
HOSTS = ["system", "system trixie"]
STEPS = len(plans.steps_of(plans.long()))
# What the two runners import, without daemons or hosts.
STAND_INS = {
    "wire.py": f"PATIENCE = {PATIENCE}", "dlock.py": "def debs(): pass", "lab.py": "Lab = None", "layer.py": "", "lived_in.py": "apply = None",
    "enclosure.py": "INSIDE, die_with_parent = 'HOME', None\ndef enter(): return None, None",
}
# Each sample notes that it ran. Then it runs the program of its name in build, if there is one.
SAMPLES = {
    "sample.py": """import pathlib
def sample(name, action=lambda: None):
    with open("build/ran", "a") as ran:
        ran.write(f"tested {name}\\n")
    action()
    for program in pathlib.Path("build").glob(f"{name}.py"):
        exec(program.read_text(), {"pathlib": pathlib})
def long(test):
    test.kind = "long"
    return test
""",
    "page.py": "TEXT = open('packaging/man/dlock-jobs.7.md').read()",
    "between.py": "from page import TEXT",
    "test_a.py": "import page",
    "test_b.py": "from between import TEXT\nfrom sample import *\n@long\ndef test_imports(*_): sample('imports')",
    "test_c.py": """from passed_tests import depends_on
from sample import *
@long
def test_opens(*_): sample("opens", pathlib.Path("README.md").read_text)
@long
def test_lists(*_): sample("lists", lambda: list(pathlib.Path("packaging/man").glob("*.7.md")))
@long
def test_declares(*_): sample("declares", lambda: depends_on("packaging/man/*.1"))
@long
def test_plain(*_): sample("plain")
""",
}
SAMPLE_NAMES = {"imports", "opens", "lists", "declares", "plain"}


class Tree:
    """A git repository with the real runner and the real plans."""

    def __init__(self, root):
        self.root = root
        self.environment = {"PATH": os.environ["PATH"], "HOME": str(root / "build")}
        for name, text in (FILES | {f"tests/{name}": (ROOT / "tests" / name).read_text() for name in RUNNER} | {"build/ran": ""}).items():
            self.write(name, text)
        self.git("init")
        self.commit()

    def write(self, name, text="changed"):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)

    def git(self, *words):
        subprocess.run(["git", "-c", "user.name=ann", "-c", "user.email=ann@example.org", *words], cwd=self.root, env=self.environment,
                       capture_output=True, timeout=PATIENCE, check=True)

    def commit(self):
        self.git("add", "--all")
        self.git("commit", "--allow-empty", "--message=more")

    def start(self, plan="long", **variables):
        self.write("build/ran", "")
        return subprocess.Popen([sys.executable, "tests/steps.py", plan], cwd=self.root, env=self.environment | variables,
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, start_new_session=True)

    def ran(self):
        return (self.root / "build/ran").read_text().splitlines()

    def run(self, plan="long", status=0, **variables):
        """The targets that ran. The output is in self.said."""
        with self.start(plan, **variables) as process:
            self.said = process.communicate(timeout=2 * PATIENCE)[0]
        assert process.returncode == status, self.said
        return self.ran()


@contextlib.contextmanager
def scratch_tree():
    with tempfile.TemporaryDirectory() as root:
        yield Tree(pathlib.Path(root))


@takes_long
def test_a_second_run_does_only_what_has_not_passed():
    with scratch_tree() as tree:
        tree.write("build/lto.sh", "false")
        assert "lto" in tree.run(status=1) and f"\n{STEPS - 1} of {STEPS} steps have passed" in tree.said, tree.said
        assert tree.run(status=1) == ["lto"] and tree.said.count("left out") == STEPS - 1, tree.said
        tree.write("build/lto.sh", "true")
        assert tree.run() == ["lto"]
        assert tree.run() == [] and f"\n{STEPS} of {STEPS} steps have passed" in tree.said, tree.said


@takes_long
def test_each_change_of_the_source_counts_although_it_is_not_committed():
    with scratch_tree() as tree:
        source = tree.root / "src/a.c"
        for change in (source.touch, lambda: tree.write("src/a.c"), lambda: tree.write("src/new.c"), lambda: source.chmod(0o755),
                       lambda: source.rename(source.with_name("b.c"))):
            change()
            assert tree.run(STEPS="link-time") == ["lto"]
        tree.commit()
        tree.write("build/ignored.c")
        assert tree.run(STEPS="link-time") == []


@takes_long
def test_a_step_that_clones_the_last_commit_runs_again_after_a_commit():
    with scratch_tree() as tree:
        tree.write("src/a.c")
        tree.run()
        tree.commit()
        assert tree.run() == ["cluster", "newcomer", "newcomer trixie", "tarball", "tarball sid"]
        tree.commit()
        assert tree.run() == []


@takes_long
def test_a_change_of_a_document_repeats_only_the_steps_that_test_it():
    of_manual = {"cluster", "system", "packages", "vm"}
    with scratch_tree() as tree:
        tree.run()
        for document, targets in (("src/README.md", set()), ("packaging/README.md", set()), ("packaging/man/README.md", set()),
                                  ("CHANGELOG", {"packages"}), ("README.md", of_manual - {"vm"} | {"newcomer"}),
                                  ("packaging/man/dlockctl.1", of_manual), ("packaging/man/dlock-jobs.7.md", of_manual | {"ten-minutes"}),
                                  ("packaging/man/dlock-operations.7.md", of_manual | {"i386"}),
                                  ("packaging/man/dlock-programming.7.md", of_manual | {"tarball"})):
            tree.write(document)
            tree.commit()
            assert {line.split()[0] for line in tree.run()} == targets, document


@takes_long
def test_each_document_that_a_step_names_exists():
    for step in plans.steps_of(plans.long()):
        assert all(any(ROOT.glob(pattern)) for pattern in step.documents), step


@takes_long
def test_a_step_during_which_the_source_changed_is_not_remembered():
    with scratch_tree() as tree:
        tree.write("build/lto.sh", "echo changed > src/a.c")
        assert tree.run(STEPS="link-time") == ["lto"] and "the source changed while it ran" in tree.said
        tree.write("src/a.c", "")
        assert tree.run(STEPS="link-time") == ["lto"]


def is_sleep(comm):
    """A shell catches SIGINT, and can lose one that comes just before its exec."""
    return comm and pathlib.Path(comm).read_text(encoding="utf-8") == "sleep\n"


@takes_long
def test_an_interrupted_run_resumes_with_the_step_that_was_running():
    with scratch_tree() as tree:
        for number in signal.SIGINT, signal.SIGKILL:
            tree.write("src/a.c", number.name)
            tree.write("build/waits", "")
            tree.write("build/lto.sh", "echo /proc/$$/comm >build/waits; exec sleep 600")
            with tree.start() as process:
                try:
                    wait_until(lambda: is_sleep((tree.root / "build/waits").read_text().strip()), "the step runs")
                finally:
                    os.killpg(process.pid, number)
                process.communicate(timeout=PATIENCE)
            before = tree.ran()
            assert process.returncode and before[-1] == "lto", before
            tree.write("build/lto.sh", "true")
            assert tree.run()[0] == "lto" and f"\n{STEPS} of {STEPS} steps have passed" in tree.said, tree.said


@takes_long
def test_a_narrowed_or_weakened_run_does_not_count_as_the_whole_step():
    """The real files read these variables, so they are copied too."""
    with scratch_tree() as tree:
        for name in ("tests.mk", "system/system.mk", "system/services.py", "system/watcher.py", "system/service/test_service.py", "cluster/wire.py",
                     "unit/lock/test_reload.c", "packages.sh"):
            tree.write(f"tests/{name}", (ROOT / "tests" / name).read_text())
        for name in "WORDS", "SYSTEM", "ONLY", "SLACK", "TRIALS", "PATIENCE", "RELOAD_SEEDS", "CHECKS", "MUTATION", "CK_RUN_CASE":
            assert tree.run(STEPS="hosts", **{name: "5"}) == HOSTS and f"with {name}=5 counts only" in tree.said, name
        assert tree.run(STEPS="hosts", SLACK="5") == []
        assert tree.run(STEPS="hosts") == HOSTS
        assert tree.run(STEPS="hosts", TERM="dumb", SLACK="") == []


@takes_long
def test_a_part_does_not_count_as_the_whole_step():
    with scratch_tree() as tree:
        assert tree.run(PART="3/8") == [f"{target} 3/8" for target in HOSTS]
        assert tree.run(STEPS="hosts") == HOSTS
        assert tree.run(PART="3/8") == []


class Runner:
    """One of the two real runners in a tree, with the tests of SAMPLES."""

    def __init__(self, tree, target, step):
        self.tree, self.step, self.command = tree, step, [sys.executable, f"tests/{target}/run.py"]
        for name in "cluster/run.py", "system/run.py", "system/runner.py":
            tree.write(f"tests/{name}", (ROOT / "tests" / name).read_text())
        for name, text in (STAND_INS | SAMPLES).items():
            tree.write(f"tests/{target}/{name}", text)
        tree.write(f"build/{target}.sh", " ".join(self.command))
        tree.commit()

    def tested(self):
        return {line.removeprefix("tested ") for line in self.tree.ran() if line.startswith("tested ")}

    def run(self, **options):
        """The tests that ran."""
        self.tree.run(STEPS=self.step, **options)
        return self.tested()


def runners():
    for target, step in ("cluster", "long processes"), ("system", "hosts on Debian 12"):
        with scratch_tree() as tree:
            yield tree, Runner(tree, target, step)


@takes_long
def test_a_second_run_does_only_the_tests_that_have_not_passed():
    for tree, runner in runners():
        tree.write("build/plain.py", "assert False")
        tree.write("build/opens.py", "import outcomes; raise outcomes.Skipped('no wings')")
        assert runner.run(status=1) == SAMPLE_NAMES
        tree.write("build/plain.py", "")
        tree.write("build/opens.py", "")
        assert runner.run() == {"plain", "opens"} and "2 passed, 3 left out" in tree.said, tree.said
        # Neither a plain run, nor other settings, nor another source use these passes.
        tree.write("build/ran", "")
        subprocess.run(runner.command, cwd=tree.root, env=tree.environment | {"KINDS": "long"}, capture_output=True, timeout=PATIENCE, check=True)
        assert runner.tested() == runner.run(CK_FORK="no") == SAMPLE_NAMES
        tree.write("src/a.c")
        assert runner.run() == SAMPLE_NAMES


@takes_long
def test_a_change_of_a_document_repeats_only_the_tests_that_read_it():
    for tree, runner in runners():
        runner.run()
        for document, names in (("README.md", {"opens"}), ("packaging/man/dlock-jobs.7.md", {"imports", "lists"}),
                                ("packaging/man/dlock-new.7.md", {"lists"}), ("packaging/man/dlockctl.1", {"declares"}),
                                ("packaging/man/dlock.ini.5", set())):
            tree.write(document)
            assert runner.run() == names, document
        assert "0 passed, 5 left out" in tree.said, tree.said


@takes_long
def test_a_test_during_which_its_source_or_document_changed_is_not_remembered():
    for tree, runner in runners():
        for name in "src/a.c", "README.md":
            tree.write("build/opens.py", f"pathlib.Path('{name}').write_text('changed')")
            assert runner.run() == SAMPLE_NAMES
            tree.write(name, "")
        tree.write("build/opens.py", "")
        assert runner.run() == {"opens"}


@takes_long
def test_a_whole_run_leaves_out_the_tests_that_passed_in_a_part():
    with scratch_tree() as tree:
        runner = Runner(tree, "system", "hosts on Debian 12")
        (name,) = runner.run(PART="3/8")
        assert runner.run(PART="3/8") == set()
        assert runner.run() == SAMPLE_NAMES - {name}


@takes_long
def test_a_wrong_part_gets_one_line():
    with scratch_tree() as tree:
        for part in "0/8", "9/8", "3", "1/4", "x", "1,/8":
            assert tree.run(PART=part, status=1) == [] and tree.said == f"error: invalid PART={part}: expected one of 1/8 to 8/8\n"
        assert tree.run(PART="1/8", STEPS="link-time", status=1) == [] and tree.said.count("\n") == 1


def booted_tests(*words, part=""):
    program = "import run, sys; print(*(name for name, _ in run.tests(sys.argv[1:])), sep='\\n')"
    return subprocess.check_output([sys.executable, "-c", program, *words], cwd=ROOT / "tests/system", env=os.environ | {"PART": part},
                                   text=True, timeout=PATIENCE).splitlines()


@takes_long
def test_ci_and_the_eight_parts_run_each_booted_test_once():
    smoke = re.search(r"^SMOKE_TESTS := (.*)", (ROOT / "tests/system/system.mk").read_text(), re.M)[1].split()
    eighths = [booted_tests(*(f"-{word}" for word in smoke), part=f"{number}/8") for number in range(1, 9)]
    assert sorted(booted_tests(*smoke) + [name for eighth in eighths for name in eighth]) == sorted(booted_tests())
    assert max(map(len, eighths)) - min(map(len, eighths)) <= 1


@takes_long
def test_a_skipped_test_is_a_failure_unless_another_step_runs_it():
    skip = "echo 'skipped  unit_a: b: it needs root'; echo 'unit_a: 2 passed, 0 failed, 1 skipped'"
    with scratch_tree() as tree:
        for target in "unit", "test", "newcomer", "lto":
            tree.write(f"build/{target}.sh", skip)
        tree.run("test", STEPS="unit tests")
        assert "skipped  unit_a: b: it needs root\n" in tree.said and tree.said.endswith("\n2 passed, 0 failed, 1 skipped\n"), tree.said
        tree.run(STEPS="newcomer on Debian 13")
        assert tree.said.endswith("\n2 passed, 0 failed, 1 skipped\n"), tree.said
        tree.run("ci", STEPS="make test", status=1)
        assert tree.said.endswith("  make test: skipped  unit_a: b: it needs root\n2 passed, 1 failed\n"), tree.said
        assert tree.run(STEPS="link-time", status=1) == tree.run(STEPS="link-time", status=1) == ["lto"]


@takes_long
def test_only_make_test_uses_the_python_of_the_user():
    with scratch_tree() as tree:
        tree.write("build/own/python3", "#!/bin/sh\necho own\n")
        (tree.root / "build/own/python3").chmod(0o755)
        for target in "unit", "test", "lto":
            tree.write(f"build/{target}.sh", "python3 -c 'import os, sys; print(sys.executable, os.environ.get(\"PYTHONPATH\"))' >> build/ran")
        own = {"PATH": f"{tree.root}/build/own:{os.environ['PATH']}", "PYTHONPATH": "/nowhere"}
        assert tree.run("test", STEPS="unit tests", **own) == ["unit", "own"]
        assert tree.run("ci", STEPS="make test", **own) == ["test", "/usr/bin/python3 None"]
        assert tree.run("long", STEPS="link-time", **own) == ["lto", "/usr/bin/python3 None"]
