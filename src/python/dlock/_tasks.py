"""A task is work that all replicas start at the same interval, and one of them does. dlock-web takes the same steps for its clients.

The grant uses up nothing. A second request begins the run, and the release tells how it has ended. So the cluster watches the task as a job.
"""
import ctypes
from contextlib import suppress

from . import _library
from ._engine import Hold, Steps
from ._errors import Error, Lost, Skipped, add_cause, failure
from ._library import Answer, Request, library

# The state of a task's hold: NOTE_RUN_TASK in format/note.h.
STATE = b"started_by=application"
# If the holder has gone just after the refusal, the lock is asked for again. Ordinary holders that come and go must not keep that up.
RETRIES_MAX = 3
HAS_RUN = "it has had its run in this period"


def shorten(every_ms: int) -> int:
    """Returns the period of a task. An hourly one gets 50 minutes, so that a timer may fire early."""
    return max(every_ms * 5 // 6, _library.PERIOD_MIN)


def skip(preempt: Request, why: str) -> Skipped:
    return Skipped(f"{preempt.lock.decode()}: skipped: {why}")


def ask_for_lock(preempt: Request) -> Steps[Answer | Error]:
    """Returns the grant, or the exception for its refusal."""
    for _ in range(1 + RETRIES_MAX):
        answer = yield preempt
        if answer.outcome == _library.YES:
            return answer
        if answer.cause == _library.CAUSE_TOO_SOON:
            return skip(preempt, HAS_RUN)
        refusal, was_held = failure(answer, preempt.lock.decode()), answer.cause == _library.CAUSE_HELD
        if answer.outcome != _library.NO:
            break
        # No read is older than the refusal, so the node's own copy has its holder.
        shown = yield Request(operation=_library.SHOW, lock=preempt.lock, limit=1, timeout_ms=preempt.timeout_ms)
        if shown.outcome not in (_library.YES, _library.NO):
            return failure(shown, preempt.lock.decode())
        if library.dlock_answer_state(ctypes.byref(shown), 0) == STATE:
            return skip(preempt, "another replica runs it now")
        if shown.outcome == _library.YES or not was_held:
            break
    return refusal


def begin_run(hold: Hold, preempt: Request, every_ms: int) -> Steps[None]:
    """Uses up the period. Otherwise it releases the lock as unused, and raises."""
    error = Error(f"{hold.lock}: the run could not begin")
    with suppress(Error):
        answer = yield Request(operation=_library.BEGIN, lock=preempt.lock, token=hold.token, period_ms=every_ms | _library.RUN_EVERY,
                               timeout_ms=preempt.timeout_ms)
        if answer.outcome == _library.YES:
            return
        if answer.cause == _library.CAUSE_TOO_SOON:
            error = skip(preempt, HAS_RUN)
        elif answer.outcome == _library.NO:
            error = add_cause(Lost(f"{hold.lock}: lost before the run began"), answer)
        else:
            error = failure(answer, hold.lock)
    hold._give_back()
    raise error
