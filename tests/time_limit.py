"""Ends a test or a step that hangs."""
import contextlib
import os
import pathlib
import signal

# The cleanup of a test that hung may hang too.
AGAIN_SECONDS = 10


class TooLong(BaseException):
    """It is no Exception, because some tests catch those and try again."""


def kill_descendants(pid):
    """They would otherwise keep the pipes open whose end somebody waits for."""
    children = {}
    for path in pathlib.Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            parent = int((path / "stat").read_bytes().rpartition(b")")[2].split()[1])
            children.setdefault(parent, []).append(int(path.name))
    left = children.pop(pid, [])
    while left:
        child = left.pop()
        left += children.pop(child, [])
        with contextlib.suppress(OSError):
            os.kill(child, signal.SIGKILL)


@contextlib.contextmanager
def time_limit(seconds):
    """After that time, kills all that this process has started, and raises TooLong in its main thread."""
    def end(*_):
        kill_descendants(os.getpid())
        raise TooLong(f"the test did not end within {seconds:g} s")
    signal.signal(signal.SIGALRM, end)
    signal.setitimer(signal.ITIMER_REAL, seconds, AGAIN_SECONDS)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)
