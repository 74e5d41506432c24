"""What clients were told, and what the nodes have in their logs, in one shape for both. Times are nanoseconds of one monotonic clock."""
import dataclasses

import wire

YES, NO, UNKNOWN, WAITING, REENTERED = "yes", "no", "unknown", "waiting", "reentered"
PREEMPT, RELEASE, CHECK, CANCEL = "preempt", "release", "check", "cancel"
OPEN, CLOSE, RENEW, EXPIRE = "open", "close", "renew", "expire"
WAIT, LEAVE, KEEP, GRANT, BREAK = "wait", "leave", "keep", "grant", "break"
# What changes nothing: how a wait stands, and a retry of what was answered.
AWAIT, AGAIN = "await", "again"
FOREVER = 2**63
# Of a session's locks, by one row.
FREED_AT_ONCE = 32
# Of a lock that whoever says so may hold together, and how many that may be.
SHARED, SHARED_MOST = 65535, 4096
# Beyond the time to live: what a leader with a majority, on bad links, may take to prove that it leads and to end what nobody renewed.
LATE_NS = 5 * 10**9
# A leader that is silent for so long may have stood still, and gives everybody the full time again.
SILENCE_NS = 250 * 10**6
# A renewal that was not answered may wait in a node that stands still, and be heard so much later.
UNHEARD_NS = 6 * 10**9


def life_ns(ttl_ms):
    """How long a client relies on a lease. The time begins before it sends the request."""
    return (ttl_ms - (ttl_ms + 99) // 100) * 10**6


@dataclasses.dataclass
class Operation:
    client: str
    kind: str
    lock: str
    begin: int
    end: int = FOREVER
    outcome: str = UNKNOWN
    token: int = 0
    index: int = 0
    owner: str = ""
    handle: bytes = b""
    seq: int = 0
    named: int = 0                  # a release, keep or break: the token of the hold, a release 0 for any; or the waiter, as of an await
    session: int = 0                # a preempt, an await: in which; a close, a renewal: of which
    ttl_ms: int = 0                 # an open, a renewal; a preempt: of the lease
    delay_ms: int = 0               # with it, but of a renewal: for how long nobody gets what is lost
    wait: bool = False              # a preempt: in the queue, if need be
    period_ms: int = 0              # a preempt: once in so long
    slots: int = 0                  # a preempt, an await: together with others, so many in all; 0: alone
    now: bool = False               # a break: at once
    free_in_ms: int = 0             # a no, since it was lost, and is nobody's for so long
    rejected: bool = False          # a no for another reason than who has it
    min_index: int = 0
    consistent: bool = False        # a check that must not be late
    copies: int = 0                 # of a change that may have been sent
    tries: list = dataclasses.field(default_factory=list)

    @property
    def is_change(self):
        return self.kind not in (CHECK, RENEW, AWAIT, AGAIN)

    @property
    def opens(self):
        """It has made a session, of the client and with its token for an id."""
        return self.outcome in (YES, WAITING) and (self.kind == OPEN or (self.kind == PREEMPT and self.ttl_ms > 0))

    @property
    def request(self):
        return self.handle, self.seq

    @property
    def grants(self):
        return self.outcome == YES and self.kind in (PREEMPT, AWAIT)

    @property
    def held_in(self):
        """A grant: in which session, be it that of its own lease."""
        return self.token if self.opens else self.session

    def concerns(self, session):
        return session and (session == self.session or (self.opens and self.token == session))

    def __str__(self):
        end = "      ..." if self.end == FOREVER else f"{self.end / 1e9:9.4f}"
        told = "unknown" if self.outcome == UNKNOWN else f"{self.outcome} at {self.index}"
        if self.owner and self.owner != self.client:
            told += f", {self.owner} has it"
        if self.token:
            told += f", token {self.token}"
        request = f" ({self.handle.hex()[:6]}:{self.seq})" if self.handle else ""
        request += (" in the queue" if self.wait else "") + (f", once in {self.period_ms} ms" if self.period_ms else "")
        request += f", as one of {self.slots}" if self.slots else ""
        request += (f", of {self.named}" if self.named else "") + (", at once" if self.now else "")
        request += (f" in {self.session}" if self.session else "") + (f" for {self.ttl_ms} ms" if self.ttl_ms else "")
        tries = "".join(f"; {each}" for each in self.tries[:3]) + (f"; and {len(self.tries) - 3} more" if len(self.tries) > 3 else "")
        return f"{self.begin / 1e9:9.4f} to {end}  {self.client:10} {self.kind:8}{self.lock}{request}: {told}{tries}"


@dataclasses.dataclass(frozen=True)
class Row:
    index: int
    term: int
    kind: str
    lock: str = ""
    client: str = ""
    token: int = 0
    cluster_ms: int = 0
    handle: bytes = b""
    seq: int = 0
    body: bytes = b""
    session: int = 0
    ttl_ms: int = 0
    wall_ms: int = 0                # when a leader proposed it
    period_ms: int = 0              # a preempt, a wait: wanted once in so long
    waiter: int = 0                 # a cancel: whose wait ends with it
    now: bool = False               # a break: at once
    delay_ms: int = 0               # an open, a preempt or a wait: for how long nobody gets what is lost in it
    slots: int = 0                  # a preempt, a wait: together with others
    further: tuple = ()             # a preempt, a wait: other locks with it, which nobody asks for here

    @property
    def request(self):
        return self.handle, self.seq

    def __str__(self):
        request = f" ({self.handle.hex()[:6]}:{self.seq})" if self.handle else ""
        return f"log {self.index}, term {self.term}: {self.kind} {self.lock} {self.client}{request}" + (f", token {self.token}" if self.token else "") \
            + (f", session {self.session}" if self.session else "") + (f", for {self.ttl_ms} ms" if self.ttl_ms else "") \
            + (f", once in {self.period_ms} ms" if self.period_ms else "") + (f", waiter {self.waiter}" if self.waiter else "") \
            + (f", as one of {self.slots}" if self.slots else "")


SELECT = "SELECT idx, term, kind, lock, client, token, cluster_ms, wall_ms, body FROM log"


def row_of(columns):
    """A row of SELECT; the body of a change is read byte by byte, and must agree with the columns."""
    index, term, kind, lock, client, token, cluster_ms, wall_ms, body = columns
    if kind not in (PREEMPT, RELEASE, CANCEL, OPEN, CLOSE, EXPIRE, WAIT, LEAVE, KEEP, GRANT, BREAK):
        return Row(index, term, kind, lock or "", client or "", token or 0, cluster_ms, body=body, wall_ms=wall_ms)
    reader = wire.Reader(body)
    assert reader.number("B") == 1, "a body of another format"
    handle, seq, name, _ = reader.take(16), reader.number("Q"), reader.text(), reader.text()
    lock_name = reader.text() if kind in (PREEMPT, RELEASE, CANCEL, WAIT, LEAVE, KEEP, GRANT, BREAK) else ""
    if kind in (RELEASE, LEAVE, KEEP, BREAK):
        assert reader.number("Q") == token, f"row {index}: the token differs from the body's"
    waiter = reader.number("Q") if kind == CANCEL else 0
    now = bool(reader.number("B")) if kind == BREAK else False
    session = reader.number("Q") if kind in (PREEMPT, CLOSE, EXPIRE, WAIT) else 0
    ttl_ms = reader.number("I") if kind in (PREEMPT, OPEN, WAIT) else 0
    delay_ms = reader.number("I") if kind in (PREEMPT, OPEN, WAIT) else 0
    period_ms = reader.number("Q") if kind in (PREEMPT, WAIT) else 0
    slots = reader.number("H") if kind in (PREEMPT, WAIT) else 0
    further = tuple(reader.text() for _ in range(reader.number("B"))) if kind in (PREEMPT, WAIT) else ()
    if kind in (PREEMPT, OPEN, WAIT, BREAK):
        reader.take(reader.number("H"))      # who holds it, for people
    if kind in (PREEMPT, WAIT) and reader.at < len(body):
        reader.take(9)                       # from level 4 on: the node that was asked, and whether over TCP
    if kind == EXPIRE:
        lock_name = reader.text()
    reader.end()
    assert (name, lock_name) == (client, lock or ""), f"row {index}: client or lock differ from the body's"
    assert kind not in (CLOSE, EXPIRE) or session == token, f"row {index}: the session differs from the body's"
    assert (kind in (EXPIRE, GRANT)) == (handle == bytes(16)), f"row {index}: only what nobody asks for has no handle"
    return Row(index, term, kind, lock_name, client, token or 0, cluster_ms, b"" if kind in (EXPIRE, GRANT) else handle, seq, body,
               session, ttl_ms, wall_ms, period_ms, waiter, now, delay_ms, slots, further)


@dataclasses.dataclass
class Violation:
    rule: str
    text: str
    operations: list = dataclasses.field(default_factory=list)
    index: int = 0

    def __str__(self):
        return f"{self.rule}: {self.text}"


class Log:
    """The committed rows of all nodes, as one."""

    def __init__(self):
        self.rows = {}
        self.source = {}
        self.seen = {}                  # index: when it was read at the latest, so that it was committed
        self.realtime = None            # of the hosts' real time, what it is ahead of the clock of operations; None: not known
        self.violations = []

    def add(self, node, rows, now=FOREVER):
        """Rows that are committed, in order, as one node has them by now."""
        before = None
        for row in rows:
            known = self.rows.setdefault(row.index, row)
            self.seen.setdefault(row.index, now)
            self.source.setdefault(row.index, node)
            if known != row:
                self.violations.append(Violation("one log", f"{node} has [{row}] where {self.source[row.index]} has [{known}]", index=row.index))
            if before is not None and row.index != before + 1:
                self.violations.append(Violation("one log", f"{node} has no row between {before} and {row.index}", index=row.index))
            before = row.index

    def in_order(self):
        return [self.rows[index] for index in sorted(self.rows)]
