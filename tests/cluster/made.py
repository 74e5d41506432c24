"""Histories that tests put together by hand, for the judge."""
import dataclasses

from history import judge, relevant
from records import AWAIT, CANCEL, CHECK, CLOSE, EXPIRE, GRANT, LEAVE, NO, OPEN, PREEMPT, RELEASE, RENEW, WAIT, WAITING, YES, Log, Operation, Row

# Of the clock, where what lives for a time is told about.
S = 10**9
# The rule that most histories of a queue break.
TOLD = "who waits is told how it stands"


class Made:
    """A history put together by hand: a log, and operations of clients on it. One unit of time is as good as another."""

    def __init__(self):
        self.rows = [Row(1, 1, "noop")]
        self.operations = []
        self.maps = {}
        self.seen, self.realtime = {}, None
        self.serial = 0

    def handle(self):
        self.serial += 1
        return self.serial.to_bytes(16, "big")

    def row(self, kind, lock, client, token=0, handle=b"", term=1, **more):
        index = self.rows[-1].index + 1
        self.rows.append(Row(index, term, kind, lock, client, token or index, index, handle, 1, **more))
        return self.rows[-1]

    def tell(self, client, kind, lock, begin, end, outcome, handle=b"", **more):
        self.operations.append(Operation(client, kind, lock, begin, end, outcome, handle=handle, seq=1, **more))
        return self.operations[-1]

    def accept(self, client, kind, lock, begin, end, token=0, outcome=YES, **more):
        """Logged, and told so."""
        handle = self.handle()
        row = self.row(kind, lock, client, token, handle, **more)
        return self.tell(client, kind, lock, begin, end, outcome, handle, token=row.token, index=row.index, **more)

    def refuse(self, client, kind, lock, begin, end, index, owner="", token=0, **more):
        return self.tell(client, kind, lock, begin, end, NO, self.handle(), index=index, owner=owner, token=token, **more)

    def renew(self, client, session, begin, end, outcome=YES, index=0):
        return self.tell(client, RENEW, "", begin, end, outcome, token=session if outcome == YES else 0, index=index, session=session, ttl_ms=3000)

    def close(self, client, session, begin, end):
        return self.accept(client, CLOSE, "", begin, end, session, session=session)

    def expire(self, client, session, lock="", **more):
        return self.row(EXPIRE, lock, client, session, session=session, **more)

    def check(self, client, lock, begin, end, index, owner="", token=0, **more):
        return self.tell(client, CHECK, lock, begin, end, YES if owner else NO, index=index, owner=owner, token=token, **more)

    def wait(self, client, lock, begin, end, **more):
        """Logged, and told that it waits."""
        more = {"ttl_ms": 3000, **more} if "session" not in more else more
        handle = self.handle()
        row = self.change(self.row(WAIT, lock, client, handle=handle, **more), token=0)
        return self.tell(client, PREEMPT, lock, begin, end, WAITING, handle, token=row.index, index=row.index, wait=True, **more)

    def look(self, wait, begin, end, outcome, index, token=0):
        return self.tell(wait.client, AWAIT, wait.lock, begin, end, outcome, named=wait.token, session=wait.session or wait.token, index=index,
                         token=wait.token if outcome == WAITING else token, owner=wait.client if outcome == YES else "")

    def give_up(self, wait, begin, end):
        handle = self.handle()
        row = self.row(LEAVE, wait.lock, wait.client, wait.token, handle)
        return self.tell(wait.client, RELEASE, wait.lock, begin, end, YES, handle, token=wait.token, index=row.index, named=wait.token)

    def cancel(self, operation, begin, end, waiter=0):
        row = self.change(self.row(CANCEL, operation.lock, operation.client, handle=operation.handle, waiter=waiter), token=0)
        return self.tell(operation.client, CANCEL, operation.lock, begin, end, YES, operation.handle, index=row.index)

    def hold_ends(self, client, kind, lock, begin, end, token, **more):
        """A release, a keep or a break of that hold."""
        operation = self.accept(client, kind, lock, begin, end, token, **more)
        operation.named = token
        return operation

    def change(self, row, **values):
        self.rows[row.index - 1] = dataclasses.replace(row, **values)
        return self.rows[row.index - 1]

    def but(self, place, **values):
        """The operation at this place has other values."""
        for name, value in values.items():
            setattr(self.operations[place], name, value)
        return self

    def timed(self):
        """Rows are proposed when they are told of."""
        self.realtime = 0
        for operation in self.operations:
            row = self.rows[operation.index - 1] if operation.index else None
            if row and row.handle == operation.handle:
                self.change(row, wall_ms=int((operation.begin + operation.end) / 2e6))
        return self

    def verdict(self):
        log = Log()
        log.add("leader", self.rows)
        log.seen.update(self.seen)
        log.realtime = self.realtime
        return judge(self.operations, log, self.maps)

    def is_true(self):
        found = self.verdict()
        assert not found, "\n".join(map(str, found))

    def is_true_only_if(self, is_right, rule):
        if is_right:
            self.is_true()
        else:
            self.is_caught(rule)

    def is_caught(self, rule, *words):
        found = [each for each in self.verdict() if each.rule == rule and all(word in each.text for word in words)]
        assert found, f"not caught: {rule}: " + "\n".join(map(str, self.verdict()))
        log = Log()
        log.add("leader", self.rows)
        assert relevant(found[0], self.operations, log) or not found[0].operations


def one_hold(**more):
    """alice has x with token 2."""
    made = Made()
    made.accept("alice", PREEMPT, "x", 0, 0.1 * S, **more)
    return made


def one_session():
    """alice has x in session 2 of 3 s and renews it once; it expires at 5, and bob gets x as a lease."""
    made = Made()
    made.accept("alice", OPEN, "", 0, 0.1 * S, ttl_ms=3000)
    made.accept("alice", PREEMPT, "x", 0.2 * S, 0.3 * S, session=2)
    made.renew("alice", 2, 1.0 * S, 1.1 * S)
    made.refuse("bob", PREEMPT, "x", 2 * S, 2.1 * S, 3, "alice", 3, ttl_ms=3000)
    made.expire("alice", 2, wall_ms=4000)
    made.accept("bob", PREEMPT, "x", 4.1 * S, 4.2 * S, ttl_ms=3000)
    made.renew("alice", 2, 4.3 * S, 4.4 * S, NO, 5)
    made.accept("bob", RELEASE, "x", 4.5 * S, 4.6 * S, 5).named = 5
    made.realtime = 0
    made.maps = {"leader": {}}
    return made


def one_period():
    """alice has had x once in 1000 ms, from 1000 on; bob waits for it so and is granted it at 2000, by an entry of the leader's."""
    made = Made()
    made.row(PREEMPT, "x", "alice", period_ms=1000)
    made.row(RELEASE, "x", "alice", 2)
    bob = made.wait("bob", "x", 0.2 * S, 0.3 * S, period_ms=1000)
    made.row(GRANT, "x", "bob")
    for index, cluster_ms in ((2, 1000), (3, 1100), (4, 1200), (5, 2000)):
        made.change(made.rows[index - 1], cluster_ms=cluster_ms)
    return made, bob
