"""Finds waits that can never end, because the lock is released only after the wait."""
import inspect
import os
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from ._engine import THREAD_NAME, Hold, get_engine
from ._errors import Error, Held
from ._reports import Holder, locks

WAITING: dict[threading.Thread, frozenset[str]] = {}        # the names that each thread waits for


@contextmanager
def waiting_for(names: tuple[str, ...]) -> Iterator[None]:
    thread = threading.current_thread()
    WAITING[thread] = frozenset(names)
    try:
        yield
    finally:
        WAITING.pop(thread, None)


def is_in_caller(hold: Hold) -> bool:
    """Whether the function that called acquire() goes on. At the same instruction, it may have begun anew."""
    frame = inspect.currentframe()
    while frame and hold._call and frame.f_code is not hold._call[0]:
        frame = frame.f_back
    return bool(frame and hold._call and frame.f_lasti != hold._call[1])


def may_be_handed_on(hold: Hold) -> bool:
    """Any thread can release what acquire() returned. Programs start a thread for that, have a pool, or return it."""
    for other in threading.enumerate():
        if other is hold._block or other.name == THREAD_NAME or hold._names & WAITING.get(other, frozenset()):
            continue
        is_worker = not other.daemon and other is not threading.main_thread()
        if is_worker or other not in hold._older_threads or not is_in_caller(hold):
            return True
    return False


def is_stuck(hold: Hold) -> bool:
    """Whether the release needs this thread. A thread that waits also stops its tasks."""
    thread = threading.current_thread()
    if hold._block is None or hold.lost:
        return False
    if hold._user:
        return hold._user is thread
    return thread is hold._block and not may_be_handed_on(hold)


def is_caller(holder: Holder) -> bool:
    """A process can have the environment of a run without being below it. That shows only on the host of the run."""
    pid = os.getppid()
    while pid not in (0, holder.pid):
        pid = int(Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()[1])
    return pid != 0 or holder.host != os.uname().nodename


def is_of_caller(name: str) -> bool:
    """Whether a dlockctl run above this process holds the lock. Each line of DLOCK_HELD has a token and a name."""
    lines = os.environ.get("DLOCK_HELD", "").split("\n")
    if not any(line.partition(" ")[2] == name for line in lines):
        return False
    try:
        return any(f"{row.token} {name}" in lines and row.lock == name and is_caller(row) for row in locks(name))
    except (Error, OSError):
        return False


def refuse_own(names: tuple[str, ...], slots: int) -> None:
    """Before this thread waits."""
    label = ", ".join(names)
    own = [hold for hold in list(get_engine().holds) if not hold._names.isdisjoint(names) and is_stuck(hold)]
    for hold in own:
        if hold._slots != slots or len(own) >= slots:
            raise Held(f"{label}: this thread holds {hold.lock}, and would wait for itself")
    if slots == 0 and (name := next(filter(is_of_caller, names), None)):
        raise Held(f"{label}: your own caller holds {name}, a dlockctl run: it releases it only after this program")
