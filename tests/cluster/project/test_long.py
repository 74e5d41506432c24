"""What `make long` remembers, and what the plans do with skipped tests. A Makefile with cheap targets stands in for the real one.

These tests need git, and only `make long` runs them.
"""
import contextlib
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import tempfile

from kinds import takes_long
from nodes import PATIENCE, ROOT, wait_until

sys.path.append(str(ROOT / "tests"))
import plans

RUNNER = ("differences.py", "kept_logs.py", "outcomes.py", "parts.py", "passed_tests.py", "passes.py", "plans.py", "saved_passes.py",
          "selection.py", "steps.py", "time_limit.py")
# Each target notes that it ran. Then it runs the script of its name in build, if there is one.
MAKEFILE = """
VERSION := 1.0
Makefile: ;
%:
\t@echo $@ $(SUITE) $(PART) >> build/ran
\t@test ! -e build/$@.sh || . build/$@.sh
"""
FILES = {"Makefile": MAKEFILE, ".gitignore": "/build/\n__pycache__/\n", "README.md": "", "src/a.c": "", "src/b.c": ""}
LTO = "link-time optimization"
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
def sample(name):
    with open("build/ran", "a") as ran:
        ran.write(f"tested {name}\\n")
    for program in pathlib.Path("build").glob(f"{name}.py"):
        exec(program.read_text(), {"pathlib": pathlib})
def long(test):
    test.kind = "long"
    return test
""",
    "test_a.py": """from sample import *
@long
def test_first(*_): sample("first")
@long
def test_second(*_): sample("second")
@long
def test_third(*_): sample("third")
""",
}
SAMPLE_NAMES = {"first", "second", "third"}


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
        return subprocess.run(["git", "-c", "user.name=ann", "-c", "user.email=ann@example.org", *words], cwd=self.root, env=self.environment,
                              capture_output=True, text=True, timeout=PATIENCE, check=True).stdout

    def commit(self):
        self.git("add", "--all")
        self.git("commit", "--allow-empty", "--message=more")
        return self.git("rev-parse", "HEAD")[:8]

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

    def summary(self, step):
        """What the last run has said of the step at its end."""
        return re.search(rf"^ +{step} +(.*)", self.said, re.M)[1]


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
def test_a_pass_outlives_a_repair_but_shows_its_age():
    with scratch_tree() as tree:
        first = tree.commit()
        tree.run()
        assert tree.said.count(f"passed at {first}; files changed since: 0 in src, 0 elsewhere") == STEPS, tree.said
        tree.write("src/a.c")
        tree.write("README.md")
        tree.commit()
        (tree.root / "src/b.c").unlink()
        tree.write("src/new.c")
        old = f"passed at {first}; files changed since: 3 in src, 1 elsewhere"
        assert tree.run() == [] and tree.said.count(old) == STEPS, tree.said
        last = tree.commit()
        assert tree.run(STEPS=LTO) == ["lto"] and tree.said.count(old) == STEPS - 1, tree.said
        assert tree.summary(LTO) == f"passed at {last}; files changed since: 0 in src, 0 elsewhere"


@takes_long
def test_a_new_version_begins_with_an_empty_record():
    with scratch_tree() as tree:
        everything = sorted(tree.run())
        tree.write("Makefile", MAKEFILE.replace("1.0", "1.1"))
        assert sorted(tree.run()) == everything and "have passed for version 1.1" in tree.said


@takes_long
def test_a_pass_with_uncommitted_changes_never_looks_like_one_of_the_commit():
    """One file is changed only at the begin of the step, and one only at its end."""
    with scratch_tree() as tree:
        commit = tree.commit()
        tree.write("src/a.c")
        tree.write("build/lto.sh", ": > src/a.c; echo changed > src/b.c")
        tree.run(STEPS=LTO)
        tree.write("src/b.c", "")
        assert tree.run(RESUME=LTO) == []
        assert tree.summary(LTO) == f"passed at {commit} with uncommitted changes; files changed since: 2 in src, 0 elsewhere"


@takes_long
def test_a_pass_whose_commit_is_gone_says_so():
    with scratch_tree() as tree:
        commit = tree.commit()
        tree.run(STEPS=LTO)
        for command in "reset HEAD^", "reflog expire --expire=now --all", "prune":
            tree.git(*command.split())
        tree.run(RESUME=LTO)
        assert tree.summary(LTO) == f"passed at {commit}; git cannot tell what has changed since"


@takes_long
def test_a_step_that_fails_when_it_is_repeated_loses_its_pass():
    with scratch_tree() as tree:
        tree.run()
        for settings in {}, {"CK_RUN_CASE": "one"}:
            tree.write("build/lto.sh", "false")
            tree.run(STEPS=LTO, status=1, **settings)
            assert tree.run(RESUME="hosts") == [] and tree.summary(LTO) == "NOT PASSED"
            tree.write("build/lto.sh", "true")
            commit = tree.commit()
            assert tree.run() == ["lto"] and tree.summary(LTO).startswith(f"passed at {commit};"), tree.said


def is_sleep(comm):
    """A shell catches SIGINT, and can lose one that comes just before its exec."""
    return comm and pathlib.Path(comm).read_text(encoding="utf-8") == "sleep\n"


@contextlib.contextmanager
def stuck_in_lto(tree, number, **variables):
    """A run stays in that step until the block ends, and then gets the signal."""
    tree.write("build/waits", "")
    tree.write("build/lto.sh", "echo /proc/$$/comm >build/waits; exec sleep 600")
    with tree.start(**variables) as process:
        try:
            wait_until(lambda: is_sleep((tree.root / "build/waits").read_text().strip()), "the step runs")
            yield
        finally:
            os.killpg(process.pid, number)
        process.communicate(timeout=PATIENCE)
    assert process.returncode
    tree.write("build/lto.sh", "true")


@takes_long
def test_an_interrupted_repetition_resumes_with_the_steps_that_it_has_not_finished():
    with scratch_tree() as tree:
        tree.run()
        for number in signal.SIGINT, signal.SIGKILL:
            with stuck_in_lto(tree, number, STEPS=f"coverage,{LTO},hosts"):
                assert tree.ran() == ["sim-coverage", "lto"]
            assert tree.run() == ["lto", *HOSTS] and f"\n{STEPS} of {STEPS} steps have passed" in tree.said, tree.said


@takes_long
def test_two_runs_at_once_share_the_record_but_no_step():
    with scratch_tree() as tree:
        with stuck_in_lto(tree, signal.SIGINT, STEPS=f"coverage,{LTO}"):
            assert tree.run(STEPS="hosts") == HOSTS
            assert tree.run(STEPS=f"hosts,{LTO}", status=1) == [] and f'another make long has the step "{LTO}"' in tree.said
        assert tree.run(RESUME=f"coverage,{LTO},hosts") == ["lto"] and f"\n4 of {STEPS} steps have passed" in tree.said, tree.said


@takes_long
def test_a_narrowed_or_weakened_run_does_not_count_as_the_whole_step():
    """The real files read these variables, so they are copied too."""
    with scratch_tree() as tree:
        for name in ("tests.mk", "system/system.mk", "system/services.py", "system/watcher.py", "system/service/test_service.py", "cluster/wire.py",
                     "unit/lock/test_reload.c", "packages.sh"):
            tree.write(f"tests/{name}", (ROOT / "tests" / name).read_text())
        for name in "WORDS", "SYSTEM", "ONLY", "SLACK", "TRIALS", "PATIENCE", "RELOAD_SEEDS", "CHECKS", "MUTATION", "CK_RUN_CASE", "DEB_CFLAGS_SET":
            assert tree.run(STEPS="hosts", **{name: "5"}) == HOSTS and f"with {name}=5 does not count" in tree.said, name
        assert tree.run(RESUME="hosts") == HOSTS
        assert tree.run(STEPS="hosts", SLACK="5") == HOSTS and "steps have passed" not in tree.said
        assert tree.run(RESUME="hosts", TERM="dumb", SLACK="") == []


@takes_long
def test_the_real_makefile_adds_no_setting_of_its_own():
    """The recipe of "long" really runs. In the make of the step, "true" stands in for the shell."""
    with tempfile.TemporaryDirectory() as build:
        stand_in = pathlib.Path(build, "stand_in.mk")
        stand_in.write_text("ifneq ($(MAKECMDGOALS),long)\nSHELL := true\nendif\n", encoding="utf-8")
        said = subprocess.check_output(["make", "-j2", "long", "STEPS=link-time", f"BUILD={build}"], cwd=ROOT, text=True, timeout=2 * PATIENCE,
                                       env={"PATH": os.environ["PATH"], "HOME": os.environ["HOME"], "MAKEFILES": str(stand_in)})
        assert f"\n1 of {STEPS} steps have passed" in said, said


@takes_long
def test_a_part_does_not_count_as_the_whole_step():
    with scratch_tree() as tree:
        assert tree.run(PART="3/8") == [f"{target} 3/8" for target in HOSTS]
        assert tree.run(RESUME="hosts") == HOSTS
        assert tree.run(PART="3/8") == [f"{target} 3/8" for target in HOSTS]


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
        self.tree.run(**{"RESUME": self.step} | options)
        return self.tested()


def runners():
    for target, step in ("cluster", "long processes"), ("system", "hosts on Debian 12"):
        with scratch_tree() as tree:
            yield tree, Runner(tree, target, step)


@takes_long
def test_a_second_run_does_only_the_tests_that_have_not_passed():
    for tree, runner in runners():
        before = tree.commit()
        tree.write("build/first.py", "assert False")
        tree.write("build/second.py", "import outcomes; raise outcomes.Skipped('no wings')")
        assert runner.run(status=1) == SAMPLE_NAMES
        assert tree.summary(runner.step).startswith(f"NOT PASSED, but 1 of its tests passed at {before};"), tree.said
        tree.write("build/first.py", "")
        tree.write("build/second.py", "")
        # Neither a plain run nor a weakened one uses these passes, or adds to them.
        tree.write("build/ran", "")
        subprocess.run(runner.command, cwd=tree.root, env=tree.environment | {"KINDS": "long"}, capture_output=True, timeout=PATIENCE, check=True)
        assert runner.tested() == runner.run(CK_FORK="no") == SAMPLE_NAMES

        tree.write("src/a.c")
        repair = tree.commit()
        assert runner.run() == {"first", "second"} and "2 passed, 1 left out" in tree.said, tree.said
        assert tree.summary(runner.step) == f"passed at {before} and {repair}; files changed since: 1 in src, 0 elsewhere"
        tree.run(STEPS=runner.step)
        assert runner.tested() == SAMPLE_NAMES
        assert tree.summary(runner.step) == f"passed at {repair}; files changed since: 0 in src, 0 elsewhere"


@takes_long
def test_a_run_that_is_killed_keeps_its_passed_tests_and_their_commit():
    with scratch_tree() as tree:
        runner = Runner(tree, "system", "hosts on Debian 12")
        before = tree.commit()
        tree.write("build/system.sh", f"SHARDS=1 {' '.join(runner.command)}")
        tree.write("build/third.py", "import os, signal; os.killpg(0, signal.SIGKILL)")
        assert runner.run(status=-signal.SIGKILL) == SAMPLE_NAMES
        tree.write("build/third.py", "")
        after = tree.commit()
        assert runner.run() == {"third"} and tree.summary(runner.step).startswith(f"passed at {before} and {after};"), tree.said


def carry(tree, action, status=0):
    """What saved_passes.py prints. An error is one line."""
    done = subprocess.run([sys.executable, "tests/saved_passes.py", action], cwd=tree.root, env=tree.environment,
                          capture_output=True, text=True, timeout=PATIENCE, check=False)
    assert (done.returncode, done.stderr.count("\n")) == (status, status), done
    return done.stdout + done.stderr


@takes_long
def test_a_saved_record_lets_a_run_resume_without_its_build_directory():
    for tree, runner in runners():
        before = tree.commit()
        tree.run(STEPS=LTO)
        tree.write("build/first.py", "assert False")
        runner.run(status=1)
        carry(tree, "save")
        tree.write("build/first.py", "")
        tree.write("src/a.c")
        after = tree.commit()
        shutil.rmtree(tree.root / "build/passed")
        assert tree.run(RESUME=LTO) == ["lto"], "only a record that was loaded counts"

        shutil.rmtree(tree.root / "build/passed")
        assert carry(tree, "load").startswith(f"1 of {STEPS} steps have passed")
        assert tree.run(RESUME=LTO) == [] and runner.run() == {"first"}
        assert tree.summary(LTO) == f"passed at {before}; files changed since: 1 in src, 1 elsewhere"
        assert tree.summary(runner.step).startswith(f"passed at {before} and {after};"), tree.said


@takes_long
def test_a_saved_pass_does_not_hide_a_failure_or_count_for_another_version_or_command():
    with scratch_tree() as tree:
        assert "cannot read" in carry(tree, "load", status=1) and "nothing to save" in carry(tree, "save", status=1)
        tree.run(STEPS=f"coverage,{LTO}")
        carry(tree, "save")
        tree.write("build/lto.sh", "false")
        tree.run(STEPS=LTO, status=1)
        assert "a record of its own" in carry(tree, "load", status=1)

        shutil.rmtree(tree.root / "build/passed")
        saved = (tree.root / "tests/saved_passes.json").read_text()
        for text in saved[:-9], "[]", "{}", saved.replace('"tests": []', '"tests": ["../passed"]'), saved.replace("true", '"no"'):
            tree.write("tests/saved_passes.json", text)
            assert "is damaged" in carry(tree, "load", status=1), text
        tree.write("tests/saved_passes.json", saved.replace('"1.0"', '"0.9"'))
        assert "is for version 0.9" in carry(tree, "load", status=1)

        tree.write("tests/saved_passes.json", saved)
        tree.write("tests/plans.py", (ROOT / "tests/plans.py").read_text().replace('make("lto")', 'make("lto", "more")'))
        assert "with another command" in carry(tree, "load")
        assert tree.run(RESUME="coverage") == [] and tree.summary(LTO) == "NOT PASSED"


@takes_long
def test_a_wrong_choice_of_steps_gets_one_line():
    with scratch_tree() as tree:
        for part in "0/8", "9/8", "3", "1/4", "x", "1,/8":
            assert tree.run(PART=part, status=1) == [] and tree.said == f"error: invalid PART={part}: expected one of 1/8 to 8/8\n"
        assert tree.run(PART="1/8", STEPS="link-time", status=1) == [] and tree.said.count("\n") == 1
        assert tree.run(RESUME="hosts", STEPS="link-time", status=1) == [] and tree.said.count("\n") == 1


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
