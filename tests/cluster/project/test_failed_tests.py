"""A failed test prints the command that runs it alone, keeps its logs, and shows the first difference."""
import contextlib
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

from nodes import BUILD, PATIENCE, ROOT

sys.path.append(str(ROOT / "tests"))
import selection
from differences import first_difference
from outcomes import RUN_ALONE
from steps import counted, failures

SAMPLES = """from nodes import Cluster
def test_late():
    with Cluster(followers=0):
        answers = [{"text": "one\\ntwo"}]
    assert answers and answers.pop() == {"text": "one\\ntoo"}, "its message"
def test_late_or_not():
    with Cluster(followers=0):
        assert 1 == 2 or not 3 == 4
"""
TRANSCRIPTS = """== it passes
sh echo one
| one

== it doesn't pass for $5
sh echo one; echo two
| one
| too
"""


@contextlib.contextmanager
def scratch_tree():
    """It has the real runners and programs, and only the samples as tests."""
    with tempfile.TemporaryDirectory() as name:
        tree = pathlib.Path(name)
        for folder in "tests/cluster", "tests/unit/cli", "build/tests":
            (tree / folder).mkdir(parents=True)
        for file in *ROOT.glob("tests/*.py"), *(ROOT / f"tests/cluster/{module}.py" for module in ("run", "nodes", "wire")):
            shutil.copy(file, tree / file.relative_to(ROOT))
        for program in "dlockd", "tests/unit_cli_transcripts", "tests/unit_identity":
            (tree / "build" / program).symlink_to(BUILD / program)
        (tree / "tests/unit/cli/bin").symlink_to(ROOT / "tests/unit/cli/bin")
        (tree / "tests/cluster/test_sample.py").write_text(SAMPLES)
        (tree / "tests/unit/cli/sample.txt").write_text(TRANSCRIPTS)
        (tree / "Makefile").write_text(f"cluster:\n\t@'{sys.executable}' tests/cluster/run.py $(WORDS)\nrun-unit-%:\n\t@build/tests/unit_$*\n")
        yield tree


def type_in(tree, command):
    return subprocess.run(command, shell=True, cwd=tree, env={"PATH": os.environ["PATH"], "PATIENCE": f"{PATIENCE:g}"}, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=3 * PATIENCE, check=False).stdout


def assert_repeats_only_the_failure(tree, said):
    assert counted(said.splitlines()) == [1, 1, 0], said
    (command,) = re.findall(f"^{RUN_ALONE}(.*)", said, re.M)
    assert counted(type_in(tree, command).splitlines()) == [0, 1, 0]
    assert any(command in line for line in failures(said.splitlines()))


def test_a_failed_test_with_daemons_tells_its_command_logs_and_difference():
    with scratch_tree() as tree:
        said = type_in(tree, "make cluster")
        assert_repeats_only_the_failure(tree, said)
        assert "AssertionError: its message\n  first difference at ['text'] line 2, column 2:" in said
        (log,) = (tree / "build/log/failed").rglob("*.log")
        assert log.name == "leader.log" and "cluster" in log.read_text() and f"its logs: {log.resolve().parents[1]}\n" in said


def test_a_failed_transcript_tells_its_command_and_difference():
    with scratch_tree() as tree:
        said = type_in(tree, "make run-unit-cli_transcripts")
        assert_repeats_only_the_failure(tree, said)
        assert 'first difference at line 2, column 2:\n  left:  "two\\n"\n  right: "too\\n"\n' in said


def test_one_test_in_c_can_be_chosen_and_a_wrong_name_fails():
    with scratch_tree() as tree:
        for name in "home_of_somebody_else_is_not_used", "home_of_somebody_else_is_not_used:0":
            assert sum(counted(type_in(tree, f"make run-unit-identity CASE={name}").splitlines())) == 1
        said = type_in(tree, "make run-unit-identity CASE=home || echo it has failed")
        assert "has no test with the name in CASE" in said and "it has failed" in said


def test_a_whole_name_selects_one_test_and_a_part_of_it_all_that_have_it():
    tests = [selection.Test(title, None) for title in ("run_at: a b", "run_at: a b c", "web: a b")]
    for words in ["test_run_at.test_a_b"], ["run_at: a b"], ["run_at:", "a", "b"]:
        assert selection.select(tests, words) == tests[:1]
    assert selection.select(tests, ["b_c", "web."]) == tests[1:]
    assert selection.select(tests, []) == tests


def test_the_first_difference_is_found_in_each_kind_of_value():
    for left, right, expected in [
        (1, 2, ": left: 1 right: 2"),
        (b"ab", b"a", " at line 1, column 2: left: b'ab' right: b'a'"),
        ([1, (2, 3)], [1, (2, 4)], " at [1][1]: left: 3 right: 4"),
        ([1], [1, 2], " at [1:]: left: [] right: [2]"),
        ({"a": 1}, {"a": 1, "b": 2}, " at .keys() the members of only one side: left: set() right: {'b'}"),
    ]:
        assert " ".join(first_difference(left, right).split()) == f"first difference{expected}"
