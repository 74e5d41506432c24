"""Finds waits that can never end, because the lock is released only after the wait."""
import os
import re
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from ._engine import ENGINES, THREAD_NAME, Hold
from ._errors import Error, Held
from ._reports import locks

Waits = dict[threading.Thread, frozenset[str]]              # the names that each thread waits for
WAITING: Waits = {}
WAITING_FOREVER: Waits = {}                                 # those of them without a limit


@contextmanager
def waiting_for(names: tuple[str, ...], is_forever: bool) -> Iterator[None]:
    thread = threading.current_thread()
    WAITING[thread] = frozenset(names)
    try:
        if is_forever:
            WAITING_FOREVER[thread] = frozenset(names)
        yield
    finally:
        WAITING_FOREVER.pop(thread, None)
        WAITING.pop(thread, None)


def is_stuck(hold: Hold, waits: Waits = WAITING) -> bool:
    """Whether the release needs this thread. waits has the waits that keep other threads from it."""
    # Another thread may release the hold meanwhile, which clears _block. So it is read only once.
    thread, block = threading.current_thread(), hold._block
    if block is None or hold.lost:
        return False
    if block is not thread:
        return hold._user is thread                         # a thread that waits also stops its tasks
    if hold._user and hold._call and hold._call.goes_on():
        return True
    # Any thread can release what acquire() returned, or finish a generator that has a with statement.
    return not any(can_release(other, hold, waits) for other in threading.enumerate() if other is not thread)


def can_release(thread: threading.Thread, hold: Hold, waits: Waits) -> bool:
    """For another thread. It cannot while it waits for the same lock, or for the end of this thread."""
    if thread.name == THREAD_NAME or hold._names & waits.get(thread, frozenset()):
        return False
    frame = sys._current_frames().get(thread.ident or 0)
    while frame and frame.f_code is not threading.Thread.join.__code__:
        frame = frame.f_back
    return not (frame and frame.f_locals["self"] is threading.current_thread() and frame.f_locals["timeout"] is None)


def is_caller(host: str, holder_pid: int) -> bool:
    """A process can have the environment of a run without being below it. That shows only on the host of the run."""
    pid = os.getppid()
    try:
        while pid not in (0, holder_pid):
            pid = int(Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()[1])
    except (FileNotFoundError, PermissionError, ProcessLookupError):
        return False
    return pid != 0 or host != os.uname().nodename


def find_caller_tokens(name: str) -> set[int]:
    """Each dlockctl run adds a line with a token and a name to DLOCK_HELD."""
    lines = (line.partition(" ") for line in os.environ.get("DLOCK_HELD", "").split("\n"))
    return {int(token) for token, _, lock in lines if lock == name and re.fullmatch("[0-9]{1,20}", token)}


def is_of_caller(name: str) -> bool:
    """Whether a dlockctl run above this process holds the lock."""
    if not (tokens := find_caller_tokens(name)):
        return False
    try:
        return any(row.token in tokens and row.lock == name and is_caller(row.host, row.pid) for row in locks(name))
    except Error:
        return False


def may_be_own(names: tuple[str, ...]) -> bool:
    """A quick test before refuse_own: most waits are for a lock that neither this process nor its caller holds."""
    return bool(find_holds(names)) or "DLOCK_HELD" in os.environ


def find_holds(names: tuple[str, ...]) -> list[Hold]:
    return [hold for engine in ENGINES[:1] for name in names for hold in list(engine.holds_by_name.get(name, ()))]


def refuse_own(names: tuple[str, ...], slots: int, own: set[Hold], waiter: str) -> None:
    """Before a wait. waiter is "thread" or "task", and own has the holds that only this waiter can release."""
    label = ", ".join(names)
    for hold in own:
        if hold._slots != slots or len(own) >= slots:
            raise Held(f"{label}: this {waiter} holds {hold.lock}, and would wait for itself")
    if slots <= 1 and (name := next(filter(is_of_caller, names), None)):
        raise Held(f"{label}: your own caller holds {name}, a dlockctl run: it releases it only after this program")
