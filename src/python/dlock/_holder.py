"""The details of a refusal: the user behind the client that holds the lock, and the end of its period."""
import ctypes
import time

from . import _library
from ._engine import LOOK_MS, Steps, now_ms
from ._errors import Held
from ._library import Request, text

# A holder begins its period with a second request, just after its grant. If the hold is younger than NEW_HOLD_MS, a refusal
# looks for that period every POLL_MS, for up to BEGIN_MS. A holder without once_per looks the same, but never begins one.
NEW_HOLD_MS, POLL_MS, BEGIN_MS = 3000, 20, 500
# By texts such as "uid:1000@web1".
names: dict[str, str] = {}


def find_name(user: str, host: str) -> Steps[str]:
    key = f"{user}@{host}"
    if user == "uid:0":
        return "root"
    if key not in names and user.startswith("uid:") and host:
        answer = yield Request(operation=_library.USER_NAME, lock=key.encode(), timeout_ms=LOOK_MS)
        if answer.outcome == _library.YES and answer.data:
            names[key] = text(ctypes.string_at(answer.data)).rstrip("\n")
    return names.get(key, user)


def compare_slots(asked: int, held: int) -> str:
    """Says why the two cannot share a lock. Empty: their slots are the same, or one of them is exclusive."""
    if asked <= 1 or held <= 1 or asked == held:
        return ""
    what = "modes" if _library.SHARED in (asked, held) else "numbers of slots"
    mine, theirs = ("shared=True" if slots == _library.SHARED else f"slots={slots}" for slots in (asked, held))
    return f"; the {what} differ: you ask with {mine}, and it is held with {theirs}"


def describe_holder(error: Held, locks: tuple[str, ...], slots: int) -> Steps[bool]:
    """Adds the holder's user, host and note to the error. Returns whether its hold is new."""
    for lock in locks:
        answer = yield Request(operation=_library.SHOW, lock=lock.encode(), limit=1,
                               after_token=error.token - 1 if error.token else 0, timeout_ms=LOOK_MS)
        if answer.outcome == _library.YES and answer.count > 0 and error.token in (None, answer.rows[0].token):
            break
    else:
        return False
    row = answer.rows[0]
    error.host, error.note, is_verified = text(row.host), text(row.note), row.host_verified
    # The row is valid only until the next request.
    differ, held_ms = compare_slots(slots, row.slots), int(row.held_ms)
    error.user = yield from find_name(text(row.user), error.host if is_verified == 1 else "")
    who = error.user + (f"@{error.host}{'' if is_verified else '?'}" if error.host else "")
    what = f"{who}: {error.note}" if error.note else who
    error.args = (f"{error} ({what}){differ}" if error.owner else f"{error}; held by {what}{differ}",)
    return held_ms < NEW_HOLD_MS


def describe_refusal(error: Held, locks: tuple[str, ...], slots: int, period_ms: int) -> Steps[None]:
    """Like describe_holder, and it adds when the period ends."""
    is_new = yield from describe_holder(error, locks, slots)
    end_ms = now_ms() + BEGIN_MS
    while period_ms:
        is_last_look = not is_new or now_ms() >= end_ms
        answer = yield Request(operation=_library.LAST_GRANT, lock=locks[0].encode(), consistent=True, timeout_ms=LOOK_MS)
        if answer.outcome == _library.YES and answer.count > 0:
            # The shorter period counts: that of this request, or that of the grant.
            left = max(min(period_ms - answer.rows[0].held_ms, answer.rows[0].expires_ms), 0) / 1000
            if left > 0 or error.cause == "too-soon":
                error.period_left = left
                error.args = (f"{error}; the period ends in {left:.1f} s, at {time.strftime('%F %T', time.localtime(time.time() + left))}",)
        if is_last_look or error.period_left is not None:
            return
        # The engine must not sleep, so a watch serves as the pause.
        yield Request(operation=_library.OP_WATCH, lock=locks[0].encode(), exact=True, after_index=answer.index, timeout_ms=POLL_MS)
