"""How the plans choose their steps, and what they do with failed and skipped tests. A Makefile with cheap targets stands in for the real one.

These tests need git, and only `make long` runs them.
"""
import contextlib
import os
import pathlib
import re
import subprocess
import sys
import tempfile

from kinds import takes_long
from nodes import PATIENCE, ROOT

sys.path.append(str(ROOT / "tests"))
import plans

RUNNER = "outcomes.py", "parts.py", "plans.py", "releases.txt", "steps.py", "time_limit.py"
# Each target notes that it ran. Then it runs the script of its name in build, if there is one.
MAKEFILE = """
Makefile: ;
%:
\t@echo $@ $(SUITE) $(PART) >> build/ran
\t@test ! -e build/$@.sh || . build/$@.sh
"""
FILES = {"Makefile": MAKEFILE, ".gitignore": "/build/\n__pycache__/\n"}
HOSTS = ["system", "system trixie"]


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


@contextlib.contextmanager
def scratch_tree():
    with tempfile.TemporaryDirectory() as root:
        yield Tree(pathlib.Path(root))


@takes_long
def test_each_run_does_all_steps_and_goes_on_after_a_failure():
    with scratch_tree() as tree:
        tree.write("build/sim.sh", "false")
        for _ in range(2):
            tree.run(status=1)
            assert len(re.findall(r"^(?:ok|FAIL) ", tree.said, re.M)) == len(plans.steps_of(plans.long())), tree.said
            assert "\nfailed:\n  20,000 seeds: " in tree.said, tree.said
        assert tree.git("status", "--porcelain") == ""


@takes_long
def test_steps_and_part_choose_what_runs():
    with scratch_tree() as tree:
        assert tree.run(STEPS="hosts, link-time") == ["lto", *HOSTS]
        assert tree.run(PART="3/8") == [f"{target} 3/8" for target in HOSTS]
        assert tree.run(PART="3/8", STEPS="Debian 13") == ["system trixie 3/8"]


@takes_long
def test_a_wrong_choice_of_steps_gets_one_line():
    with scratch_tree() as tree:
        for part in "0/8", "9/8", "3", "1/4", "x", "1,/8":
            assert tree.run(PART=part, status=1) == [] and tree.said == f"error: invalid PART={part}: expected one of 1/8 to 8/8\n"
        assert tree.run(PART="1/8", STEPS="link-time", status=1) == [] and tree.said.count("\n") == 1
        assert tree.run(STEPS="hosts,wings", status=1) == [] and tree.said.startswith("no step has wings in its name")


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
def test_the_gate_upgrades_from_the_release_before_this_version():
    """Versions are not compared as texts, because 1.10.0 would then come before 1.9.0."""
    with scratch_tree() as tree:
        tree.write("tests/releases.txt", "# version level commit\n1.8.0 9 a\n1.9.0 10 b\n1.10.0 10 c\n")
        tree.write("build/system.sh", "echo $OLD_RELEASES $SYSTEM >> build/ran")
        for version, old in ("1.10.0", "released-1.9.0 test_hosts_of_1_9_"), ("1.11.0", "released-1.10.0 test_hosts_of_1_10_"):
            tree.write("Makefile", f"VERSION := {version}{MAKEFILE}")
            assert tree.run("gate", STEPS="upgrade") == ["system", old]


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


@takes_long
def test_ci_uses_the_compiler_and_the_node_of_the_user():
    with scratch_tree() as tree:
        for name in "cc", "node":
            tree.write(f"build/own/{name}", f"#!/bin/sh\necho own {name}\n")
            (tree.root / "build/own" / name).chmod(0o755)
        tree.write("build/test.sh", "(cc; node) >> build/ran")
        assert tree.run("ci", STEPS="make test", PATH=f"{tree.root}/build/own:{os.environ['PATH']}") == ["test", "own cc", "own node"]
