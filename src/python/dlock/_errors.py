"""What can go wrong. The text of each error is one line for people."""
from . import _library
from ._library import Answer, library, text


class Error(Exception):
    """The cluster refused the request. Subclasses are about more special cases.

    `cause` is a word that says why, such as "held", "rule" or "recovering"; libdlock(3) lists them. It is None if the
    error is no refusal. `temporary` is true if a refusal means "not yet": the same request may succeed later.
    """

    cause: str | None = None
    temporary: bool = False


class Held(Error):
    """The lock was not granted, because another client holds it, the wait is over, or it was granted within `once_per`.

    `owner` is the client that holds the lock, and `token` its fencing token. They are None if no client was named: after a wait, and in the
    lock-delay after a loss.

    `user`, `host` and `note` describe the holder, also after a wait. `user` is a name, or a text such as "uid:1000" if its host tells none.
    All three are empty if the holder was gone before it was looked up.

    With `once_per` or `every`, `period_left` is the number of seconds until the period of the last grant ends. Otherwise it is None, and also if no node
    told of it.
    A new holder begins its period just after its grant, so the refusal waits up to half a second for that.
    """

    cause: str | None = "held"
    period_left: float | None = None

    def __init__(self, message: str, owner: str | None = None, token: int | None = None) -> None:
        super().__init__(message)
        self.owner, self.token = owner, token
        self.user = self.host = self.note = ""


class Skipped(Held):
    """A task with `every` need not run here: it has had its run in this period, or another replica runs it now. The cause is "too-soon"."""

    cause: str | None = "too-soon"
    temporary: bool = True


class Cancelled(Error):
    """The program has called `cancel()` of the lock."""


class Refused(Error):
    """A rule does not let this user take the lock. The text names the rule, and whom it allows: see dlock-rules(7)."""


class Unreachable(Error):
    """No server was reached, and nothing has happened."""


class Unknown(Error):
    """No answer came in time. If the lock was granted all the same, it expires after its `ttl`."""


class Lost(Error):
    """The lock is not held any more. It was not renewed in time, an operator took it away, it was released, or it belongs to the parent process."""


def add_cause(error: Error, answer: Answer) -> Error:
    error.cause = text(library.dlock_cause_name(answer.cause)) or None
    error.temporary = bool(library.dlock_cause_is_temporary(answer.cause))
    return error


def failure(answer: Answer, label: str) -> Error:
    """The exception for an answer that is not a yes."""
    return add_cause(choose_error(answer, label), answer)


def choose_error(answer: Answer, label: str) -> Error:
    reason = f"{label}: {text(answer.reason)}"
    if answer.outcome == _library.NO:
        return Held(f"{label}: held by {text(answer.owner)}", text(answer.owner), int(answer.token)) if answer.owner else Held(reason)
    if answer.cause in (_library.CAUSE_RULE, _library.CAUSE_RULE_TCP):
        return Refused(f"{label}: refused: {text(answer.reason)}")
    return {_library.UNKNOWN: Unknown, _library.UNREACHABLE: Unreachable}.get(answer.outcome, Error)(reason)
