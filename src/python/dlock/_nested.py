"""Ends the wait of a holder that asks for its shared lock again, if that wait cannot succeed (ADD-ONS.md H7).

A reader gets its lock a second time, unless a writer waits. Then the request stands behind that writer, and the writer waits for the reader's first hold.
The same goes for slots. Here a "writer" is any waiter with another mode.

The writer can arrive at any moment, so a check before the request would miss it. Instead the request enters the queue as usual, and its thread
or task looks at the queue while it waits. A writer may give up, so a wait with a limit is left alone. dlockctl has the same rule.
"""
import itertools
import threading
from contextlib import suppress
from typing import NamedTuple

from . import _library
from ._engine import Engine, Hold, Steps
from ._errors import Error, Held, failure
from ._future import Future
from ._library import Request, text
from ._own import WAITING_FOREVER, find_caller_tokens, find_holds, is_caller, is_stuck

# The pause before each look doubles. Most requests are granted before the first look.
FIRST_PAUSE_S, LONGEST_PAUSE_S = 0.05, 5


class Party(NamedTuple):
    """A holder or a waiter."""

    token: int
    client: str
    slots: int
    host: str
    pid: int


def read_parties(operation: int, name: str) -> Steps[list[Party]]:
    """Returns the holders for SHOW and the waiters for QUEUE, the oldest first."""
    parties: list[Party] = []
    while True:
        answer = yield Request(operation=operation, lock=name.encode(), consistent=True, after_token=parties[-1].token if parties else 0)
        if answer.outcome not in (_library.YES, _library.NO):
            raise failure(answer, name)
        parties += [Party(row.token, text(row.owner), row.slots, text(row.host), row.pid) for row in answer.rows[:answer.count]]
        if not answer.more:
            return parties


def is_nested(request: Request, name: str, task: object = None) -> bool:
    """Whether the wait of this thread, or of this task, needs looks. A request that can share a lock has only one name."""
    if request.slots <= 1 or request.wait_ms != _library.WAIT_FOREVER:
        return False
    thread, holds = threading.current_thread(), find_holds((name,))
    if find_caller_tokens(name):
        return True
    if task:
        return any(hold._block in (task, thread) for hold in holds)
    return any(thread in (hold._block, hold._user) for hold in holds)


class NestedWait:
    """Until the request is done, its thread or task sleeps for pause_s, and calls look(). waiter is "thread" or "task"."""

    def __init__(self, engine: Engine, request: Future[Hold], name: str, slots: int, waiter: str) -> None:
        self.engine, self.request, self.name, self.slots, self.waiter = engine, request, name, slots, waiter
        self.caller_tokens = find_caller_tokens(name)
        self.pause_s = FIRST_PAUSE_S
        self.last_look: Future[None] | None = None

    def look(self, own: set[Hold]) -> None:
        """Starts a look, and returns at once. own has the holds that only this waiter can release. A look that fails ends no wait."""
        self.pause_s = min(2 * self.pause_s, LONGEST_PAUSE_S)
        if self.last_look and not self.last_look.done():
            return
        if own or self.caller_tokens:
            with suppress(Error):                           # an engine that has ended has no waits
                self.last_look = self.engine.ask(self.refuse_deadlock({hold.token for hold in own}), Future())

    # --- in the thread of the engine ---

    def refuse_deadlock(self, own_tokens: set[int]) -> Steps[None]:
        if reason := (yield from self.find_deadlock(own_tokens)):
            self.request.finish(error=Held(f"{self.name}: {reason}"))

    def find_deadlock(self, own_tokens: set[int]) -> Steps[str | None]:
        # In this order, a request that is granted meanwhile is in one of the two lists.
        queue = yield from read_parties(_library.QUEUE, self.name)
        holders = yield from read_parties(_library.SHOW, self.name)
        own = [holder for holder in holders if holder.token in own_tokens]
        callers = [holder for holder in holders if holder.token in self.caller_tokens and is_caller(holder.host, holder.pid)]
        of_caller = f"your own caller holds {self.name}, a dlockctl run"

        if callers and (callers[0].slots != self.slots or len(callers) + len(own) >= self.slots):
            return f"{of_caller}: it releases it only after this program"
        if not self.is_behind_writer(queue) or self.may_be_granted(holders):
            return None
        if own:
            return f"this {self.waiter} holds {self.name}, and would wait for itself, behind a client that cannot share the lock"
        return f"{of_caller}: this program would wait behind a client that waits for that run" if callers else None

    def is_behind_writer(self, queue: list[Party]) -> bool:
        """All threads have the same client id. So any request of this process before the first writer may be this one."""
        before = list(itertools.takewhile(lambda waiter: waiter.slots == self.slots, queue))
        ours = [waiter for waiter in queue if waiter.client == self.engine.client and waiter.slots == self.slots]
        return bool(ours) and ours[0] not in before

    def may_be_granted(self, holders: list[Party]) -> bool:
        """Whether this process has a hold that no caller has got yet. That may be the answer to this request."""
        known = {hold.token for hold in self.engine.holds_by_name.get(self.name, ()) if hold._request.period_ms != _library.PERIOD_UNUSED}
        return any(holder.client == self.engine.client and holder.token not in known for holder in holders)


def wait_nested(wait: NestedWait) -> None:
    """For a thread. It returns when the request is done."""
    wait.request.wait(wait.pause_s)
    while not wait.request.done():
        # A thread that waits with a limit may release the hold afterwards. If it ends instead, a later look sees that.
        wait.look({hold for hold in find_holds((wait.name,)) if is_stuck(hold, WAITING_FOREVER)})
        wait.request.wait(wait.pause_s)
