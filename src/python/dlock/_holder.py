"""Who is behind the client that holds a lock."""
import ctypes
from collections.abc import Generator

from . import _library
from ._errors import Held
from ._library import Answer, Request, text

# The refusal has come already, so its details are not worth a long wait.
TIMEOUT_MS = 1000
# By texts such as "uid:1000@web1".
names: dict[str, str] = {}


def find_name(user: str, host: str) -> Generator[Request, Answer, str]:
    key = f"{user}@{host}"
    if user == "uid:0":
        return "root"
    if key not in names and user.startswith("uid:") and host:
        answer = yield Request(operation=_library.USER_NAME, lock=key.encode(), timeout_ms=TIMEOUT_MS)
        if answer.outcome == _library.YES and answer.data:
            names[key] = text(ctypes.string_at(answer.data)).rstrip("\n")
    return names.get(key, user)


def describe_holder(error: Held, locks: tuple[str, ...]) -> Generator[Request, Answer, None]:
    """Adds the holder's user, host and note to the error. It yields requests, and is sent their answers."""
    for lock in locks:
        answer = yield Request(operation=_library.SHOW, lock=lock.encode(), limit=1,
                               after_token=error.token - 1 if error.token else 0, timeout_ms=TIMEOUT_MS)
        if answer.outcome == _library.YES and answer.count > 0 and error.token in (None, answer.rows[0].token):
            break
    else:
        return
    row = answer.rows[0]
    error.host, error.note, is_verified = text(row.host), text(row.note), row.host_verified
    error.user = yield from find_name(text(row.user), error.host if is_verified == 1 else "")
    who = error.user + (f"@{error.host}{'' if is_verified else '?'}" if error.host else "")
    what = f"{who}: {error.note}" if error.note else who
    error.args = (f"{error} ({what})" if error.owner else f"{error}; held by {what}",)
