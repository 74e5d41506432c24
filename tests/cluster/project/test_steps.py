"""What tests/steps.py shows of a step, and run.py of a test that failed."""
import contextlib
import io
import os
import pty
import shutil
import subprocess
import sys
import tempfile

from kinds import needs_root, takes_long
from nodes import BUILD, PATIENCE, ROOT, for_seconds, missed_if

sys.path.append(str(ROOT / "tests"))
from steps import counted, excerpt, failures


def test_a_failed_step_shows_what_stands_before_the_error_of_make():
    reason = "packages: piuparts is missing"
    shown = excerpt(["FAIL early", *["noise"] * 100, reason, "make: *** [packages] Error 1"])
    assert shown[0] == "FAIL early" and reason in shown and len(shown) < 50, shown


def test_a_failed_step_shows_the_whole_failure_and_no_passed_test():
    failure = ["FAIL  one", "Traceback (most recent call last):", *["  File"] * 30, "AssertionError"]
    assert excerpt(["ok    before", *failure, *["ok    after"] * 200]) == failure


def test_what_follows_the_failures_of_an_inner_run_is_no_failure():
    assert failures(["failed:", "  processes: FAIL  one", "9 passed, 1 failed", "   dh_auto_build"]) == ["processes: FAIL  one"]


def test_a_test_that_hangs_fails_with_its_variables_and_leaves_no_process():
    program = """import run, subprocess
def test_hang():
    answer = 42
    subprocess.call(["sh", "-c", "sleep 1000; true"])
run.PATIENCE = 0.05
print(run.attempt("hang", test_hang)[1])"""
    said = subprocess.check_output([sys.executable, "-c", program], cwd=ROOT / "tests/cluster", text=True, timeout=PATIENCE)
    assert said.startswith("FAIL  hang") and "did not end within 0.5 s" in said and "    answer = 42\n" in said


def test_a_terminal_shows_the_progress_of_a_step_until_its_time_limit():
    program = """import steps
steps.LOGS.mkdir()
steps.LIMIT_SECONDS = 3
steps.run(steps.plans.Step("slow", ["sh", "-c", "echo ok first; sleep 1000"]))"""
    screen, terminal = pty.openpty()
    with tempfile.TemporaryDirectory() as build, open(screen, "rb") as shown, open(terminal, "wb") as output:
        subprocess.run([sys.executable, "-c", program], cwd=ROOT / "tests", env=os.environ | {"BUILD": build},
                       stdout=output, timeout=PATIENCE, check=True)
        first = shown.readline()
        assert b" s, 1 passed, 0 failed\r" in first and b"FAIL  slow" in first


def test_a_test_that_cannot_run_is_not_counted_as_passed():
    program = """import run
def cannot():
    raise run.Skipped("it needs wings")
run.SHARDS = 1
raise SystemExit(run.run_all("some", [("flies", cannot), ("walks", lambda: None)]))"""
    said = subprocess.check_output([sys.executable, "-c", program], cwd=ROOT / "tests/cluster", text=True, timeout=PATIENCE)
    assert said.startswith("skipped  flies: it needs wings\n") and counted(said.splitlines()) == [1, 0, 1], said


def test_a_unit_test_that_needs_root_is_skipped_for_another_user():
    with tempfile.TemporaryDirectory() as home:
        os.chmod(home, 0o755)
        said = subprocess.check_output([shutil.copy(BUILD / "tests/unit_identity", home)], cwd=home, text=True, timeout=PATIENCE,
                                       user=None if os.geteuid() else "nobody")
    assert "skipped  unit_identity: home_of_somebody_else_is_not_used: it needs root\n" in said, said
    assert counted(said.splitlines())[1:] == [0, 2], said


def test_a_test_is_repeated_only_if_it_has_missed_its_lease():
    def attempts(error, is_over):
        tried = []

        @for_seconds
        def test_sample(seconds):
            tried.append(seconds)
            with missed_if(lambda: is_over):
                if seconds == 1:
                    raise error
        with contextlib.suppress(error), contextlib.redirect_stdout(io.StringIO()):
            test_sample()
            tried.append("passed")
        return tried

    assert attempts(AssertionError, is_over=True) == [1, 10, "passed"]
    assert attempts(AssertionError, is_over=False) == attempts(KeyError, is_over=True) == [1]


def test_a_test_with_two_kinds_is_an_error():
    try:
        takes_long(needs_root(lambda: None))
    except TypeError as error:
        assert "two kinds, long and root" in str(error)
    else:
        raise AssertionError("it took both")
