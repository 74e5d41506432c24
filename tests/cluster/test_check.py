"""dlock-check with commands. The states of units need systemd, so tests/system/test_address.py tests those."""
import contextlib
import os
import pathlib
import subprocess
import tempfile

from nodes import BUILD, PATIENCE, wait_until

# Each run takes the next line of "plan" as its exit status, and first writes down whether the service counts as ill.
PLANNED = ('[ -e app ] && echo ill >>seen || echo well >>seen; echo "run $(wc -l <seen)"; '
           'exit $(sed -n "$(wc -l <seen)p" plan | grep . || echo 1)')


@contextlib.contextmanager
def checking(command, plan="", **variables):
    """Gives the directory of the file "app", in which the command runs."""
    # The last command may still write into it at the end.
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as name:
        directory = pathlib.Path(name)
        (directory / "plan").write_text("".join(f"{status}\n" for status in plan))
        environment = {"PATH": os.environ["PATH"], "DBUS_SYSTEM_BUS_ADDRESS": f"unix:path={name}/no-bus",
                       "CHECK": command, "EVERY": "100ms", "GRACE": "1h", **variables}
        with subprocess.Popen([BUILD / "dlock-check", name, "app"], cwd=name, env=environment,
                              stderr=subprocess.DEVNULL) as process:
            try:
                yield directory
            finally:
                process.kill()


def text_of(path):
    with contextlib.suppress(FileNotFoundError):
        return path.read_text()
    return ""


def with_enough_time(test):
    """A command may take only as long as the interval, which a busy machine does not manage if it is short."""
    for every in ("100ms", "1s"):
        with contextlib.suppress(AssertionError):
            return test(every)
    return test("5s")


def test_the_third_failure_in_a_row_makes_a_service_ill_but_not_before_its_first_success():
    plan = "1111" "0" "110" "1111" "0" "1"

    def attempt(every):
        with checking(PLANNED, plan, EVERY=every) as directory:
            wait_until(lambda: len(text_of(directory / "seen").split()) >= len(plan), "all runs", 4 * PATIENCE)
            assert text_of(directory / "seen").split()[:len(plan)] == ["well"] * 11 + ["ill"] * 2 + ["well"]
    with_enough_time(attempt)


def test_after_the_grace_failures_count_and_each_one_writes_its_reason():
    def attempt(every):
        with checking(r"printf 'first\nbad \033[2J\n'; exit 7", GRACE="300ms", EVERY=every) as directory:
            reason = wait_until(lambda: text_of(directory / "app"), "the service is ill")
            assert reason == "the check exited with 7: bad ?[2J\n", reason
            first = (directory / "app").stat()
            assert first.st_mode & 0o777 == 0o644
            wait_until(lambda: (directory / "app").stat().st_mtime_ns > first.st_mtime_ns, "the file is new")
    with_enough_time(attempt)


def test_a_check_that_hangs_fails():
    with checking("sleep 20", GRACE="0") as directory:
        assert wait_until(lambda: text_of(directory / "app"), "the service is ill") == "the check timed out\n"


def test_a_wrong_time_is_refused():
    done = subprocess.run([BUILD / "dlock-check", "/nonexistent", "app"], env={"EVERY": "0", "GRACE": "90s"},
                          capture_output=True, text=True, timeout=PATIENCE, check=False)
    assert done.returncode == 2 and "invalid EVERY: expected" in done.stderr, done
