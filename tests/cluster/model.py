"""What the rows of a log do to locks, queues and sessions, by a model as simple as can be."""
import collections
import dataclasses

from records import BREAK, CANCEL, CLOSE, EXPIRE, FOREVER, FREED_AT_ONCE, GRANT, KEEP, LATE_NS, LEAVE, OPEN, PREEMPT, RELEASE, SHARED, SHARED_MOST, WAIT, Row


@dataclasses.dataclass
class Session:
    id: int
    client: str
    ttl_ms: int
    lease: bool
    delay_ms: int = 0
    closed: bool = False            # by its client
    end: int = FOREVER              # the row that ended it
    broken: int = FOREVER           # the row from which on it is renewed no more
    locks: list = dataclasses.field(default_factory=list)       # (lock, token), in the order of grants
    waits: list = dataclasses.field(default_factory=list)       # the rows of its waiters, in their order


@dataclasses.dataclass
class Wait:
    row: Row
    session: int
    left: int = FOREVER             # the row from which on it does not stand in the queue
    over: int = FOREVER             # the row from which on it neither waits nor holds
    token: int = 0                  # of what it got


@dataclasses.dataclass(frozen=True)
class Hold:
    owner: str
    token: int
    session: int
    slots: int


def has_room(holds, slots):
    """One more may have the lock so."""
    most = {0: 1, SHARED: SHARED_MOST}.get(slots, slots)
    return not holds or (slots != 0 and all(hold.slots == slots for hold in holds) and len(holds) < most)


def owners(holds):
    return ", ".join(hold.owner for hold in holds) or "nobody"


class Model:
    """What rows do to locks and sessions, one after the other."""

    def __init__(self):
        self.locks = collections.defaultdict(dict)      # lock: {token: Hold}
        self.sessions = {}
        self.states = collections.defaultdict(list)     # lock: [(from index on, Holds)]
        self.queues = collections.defaultdict(list)     # lock: the rows of those who wait, in their order
        # By (lock, token): one entry may free locks for several, whose tokens are the same.
        self.waiter = {}                                # of a hold: the Wait that it came of
        self.periods = {}                               # lock: (cluster time of its last grant of once in a period, and until when it is remembered)
        self.waits = {}                                 # index of its row: Wait
        self.once = {}                                  # of a grant of once in a period: (cluster time, period)
        self.session_of = {}                            # of a grant: the session in which it was made
        self.free_since = {}                            # lock: cluster time
        self.delays = {}                                # lock: cluster time before which nobody gets it, since it was lost
        self.lost = {}                                  # of a hold that was lost: that time
        self.leaderless_ms = 0                          # the age of the cluster, less its cluster time
        self.wrong = []                                 # (rule, text, index)

    def accuse(self, rule, text, row):
        self.wrong.append((rule, text, row.index))

    def grow_old(self, row):
        """Periods count the time without a leader (T8), so they end that much earlier in cluster time."""
        gain = max(int.from_bytes(row.body[:8], "little") - row.cluster_ms - self.leaderless_ms, 0)
        self.leaderless_ms += gain
        self.periods = {lock: (since - gain, until - gain) for lock, (since, until) in self.periods.items()}

    def apply(self, row):
        if row.kind == "noop" and row.body:
            self.grow_old(row)
        if row.kind in (PREEMPT, RELEASE, OPEN, CLOSE, EXPIRE, WAIT, LEAVE, KEEP, GRANT, CANCEL, BREAK):
            getattr(self, "break_" if row.kind == BREAK else row.kind)(row)

    def free(self, lock, token, row, lost=False):
        hold = self.locks[lock].get(token)
        session = self.sessions.get(hold.session) if hold else None
        if lost and session and session.delay_ms:
            self.delays[lock] = max(self.delayed_until(lock), row.cluster_ms + session.delay_ms)
            self.lost[lock, token] = self.delays[lock]
        self.take_away(lock, token, row)
        self.grant_next(lock, row)

    def delayed_until(self, lock):
        return self.delays.get(lock, 0)

    def may_have_it_at(self, wait):
        """The cluster time from which on who wants a lock once in a period does not come too soon."""
        since, until = self.periods.get(wait.row.lock, (0, 0))
        return max(min(since + wait.row.period_ms, until) if wait.row.period_ms else 0, self.delayed_until(wait.row.lock))

    def holds(self, lock):
        return list(self.locks[lock].values())

    def next_in_queue(self, lock, row):
        """Whoever waited longest, but for who comes too soon; None: nobody. When there is no room for it, those behind it wait, too."""
        return next((wait for wait in self.queues[lock] if self.sessions[wait.session].end > row.index and row.cluster_ms >= self.may_have_it_at(wait)), None)

    def grant_next(self, lock, row):
        wait = self.next_in_queue(lock, row)
        # Who comes lets nobody in before it: the leader does, by an entry; and one entry lets in one.
        if not wait or (row.kind == WAIT and wait.row is not row) or row.index in self.locks[lock] or not has_room(self.holds(lock), wait.row.slots):
            return
        self.stop_waiting(wait, row)
        wait.token, wait.over = row.index, FOREVER
        self.waiter[lock, row.index] = wait
        self.hold(wait.row, row, wait.session)

    def send_away(self, wait, row):
        """Those behind it may be next."""
        self.stop_waiting(wait, row)
        self.grant_next(wait.row.lock, row)

    def set(self, lock, hold, row):
        self.locks[lock][hold.token] = hold
        self.states[lock].append((row.index, self.holds(lock)))

    def hold(self, asked, row, session):
        """asked: the row by which it was asked for."""
        self.set(asked.lock, Hold(asked.client, row.index, session, asked.slots), row)
        if session:
            self.sessions[session].locks.append((asked.lock, row.index))
        self.session_of[asked.lock, row.index] = session
        if asked.period_ms:
            self.periods[asked.lock] = (row.cluster_ms, row.cluster_ms + asked.period_ms)
            self.once[asked.lock, row.index] = (row.cluster_ms, asked.period_ms)

    def stop_waiting(self, wait, row):
        lock = wait.row.lock
        if not self.locks[lock]:
            idle = row.cluster_ms - max(self.free_since.get(lock, 0), wait.row.cluster_ms, self.may_have_it_at(wait))
            if idle * 10**6 > LATE_NS:
                self.accuse("nothing is free that somebody waits for",
                            f"{lock} was free for {idle} ms until {row.index}, when {wait.row.client} might have had it", row)
        self.queues[lock].remove(wait)
        self.sessions[wait.session].waits.remove(wait)
        wait.left = wait.over = row.index

    def wait(self, row):
        if row.ttl_ms:
            self.sessions[row.index] = Session(row.index, row.client, row.ttl_ms, True, row.delay_ms)
        session = self.sessions.get(row.index if row.ttl_ms else row.session)
        if not session or session.client != row.client or session.end < row.index or (row.session and session.lease):
            self.accuse("sessions", f"{row.client} waits for {row.lock} at {row.index} in session {row.session}, which {self.describe(session)}", row)
            return
        wait = self.waits[row.index] = Wait(row, session.id)
        self.queues[row.lock].append(wait)
        session.waits.append(wait)
        self.grant_next(row.lock, row)

    def give_up(self, lock, waiter, row):
        wait = self.waits.get(waiter)
        if not wait or wait.row.lock != lock or wait.row.client != row.client:
            self.accuse("who gives up is who waits", f"{row.client} gives up at {row.index} what is not its: waiter {waiter} of {lock}", row)
        elif wait.left == FOREVER:
            if wait.row.ttl_ms:
                self.sessions[waiter].end = row.index
            self.send_away(wait, row)
        elif wait.over == FOREVER:
            self.free(lock, wait.token, row)

    def leave(self, row):
        self.give_up(row.lock, row.token, row)

    def cancel(self, row):
        if row.waiter:
            self.give_up(row.lock, row.waiter, row)

    def keep(self, row):
        hold = self.locks[row.lock].get(row.token)
        if not hold or hold.owner != row.client:
            self.accuse("only the owner keeps",
                        f"{row.client} keeps {row.lock} with token {row.token} at {row.index}, where {owners(self.holds(row.lock))} has it", row)
            return
        self.leave_session(row.lock, hold, row)
        self.set(row.lock, dataclasses.replace(hold, session=0), row)

    def break_(self, row):
        hold = self.locks[row.lock].get(row.token)
        if not hold:
            self.accuse("a break is of the hold that was meant",
                        f"{row.lock} is taken away at {row.index} under token {row.token}, where it is held under {list(self.locks[row.lock])}", row)
        elif row.now or not hold.session:
            self.free(row.lock, row.token, row, lost=True)
        else:
            self.sessions[hold.session].broken = min(self.sessions[hold.session].broken, row.index)

    def grant(self, row):
        self.grant_next(row.lock, row)

    def leave_session(self, lock, hold, row):
        session = self.sessions.get(hold.session)
        if session:
            session.locks.remove((lock, hold.token))
            if session.lease:
                session.end = min(session.end, row.index)

    def take_away(self, lock, token, row):
        hold = self.locks[lock].pop(token, None)
        if not hold:
            return
        self.free_since[lock] = row.cluster_ms
        if (lock, token) in self.waiter:
            self.waiter.pop((lock, token)).over = row.index
        self.states[lock].append((row.index, self.holds(lock)))
        self.leave_session(lock, hold, row)

    def preempt(self, row):
        holds = self.holds(row.lock)
        if not has_room(holds, row.slots):
            self.accuse("one owner", f"{row.lock} is granted to {row.client} at {row.index} while {owners(holds)} has it", row)
            for hold in holds:
                self.take_away(row.lock, hold.token, row)
        elif row.cluster_ms < self.delayed_until(row.lock):
            self.accuse("what was lost is left alone",
                        f"{row.lock} is granted to {row.client} at {row.index}, "
                        f"{self.delayed_until(row.lock) - row.cluster_ms} ms before its lock-delay is over", row)
        elif wait := self.next_in_queue(row.lock, row):
            self.accuse("nobody comes before who waits",
                        f"{row.lock} is granted to {row.client} at {row.index}, and {wait.row.client} waits for it since {wait.row.index}", row)
        if row.token != row.index:
            self.accuse("tokens", f"the grant at {row.index} has token {row.token}", row)
        if row.ttl_ms:
            self.sessions[row.index] = Session(row.index, row.client, row.ttl_ms, True, row.delay_ms)
        session = self.sessions.get(row.index if row.ttl_ms else row.session)
        if row.session and (not session or session.lease or session.client != row.client or session.end < row.index):
            self.accuse("sessions", f"{row.lock} is granted to {row.client} at {row.index} in session {row.session}, which {self.describe(session)}", row)
        self.hold(row, row, session.id if session else 0)

    def describe(self, session):
        if not session:
            return "never was"
        return f"is {session.client}'s{', for a lease' if session.lease else ''}" + ("" if session.end == FOREVER else f", and has ended at {session.end}")

    def release(self, row):
        hold = self.locks[row.lock].get(row.token)
        if not hold or hold.owner != row.client:
            self.accuse("only the owner releases",
                        f"{row.client} releases {row.lock} with token {row.token} at {row.index}, where {owners(self.holds(row.lock))} has it", row)
        self.free(row.lock, row.token, row)

    def open(self, row):
        if row.token != row.index:
            self.accuse("tokens", f"the session opened at {row.index} has token {row.token}", row)
        self.sessions[row.index] = Session(row.index, row.client, row.ttl_ms, False, row.delay_ms)

    def close(self, row):
        session = self.sessions.get(row.session)
        # A lease may have been released while the close was on its way; and what has ended has nothing left, or goes on being freed.
        if not session or session.client != row.client or (session.end < row.index and not session.lease):
            self.accuse("sessions", f"{row.client} closes session {row.session} at {row.index}, which {self.describe(session)}", row)
        if session:
            session.closed = True
            self.end(session, row)

    def expire(self, row):
        session = self.sessions.get(row.session)
        if not session or session.client != row.client or (session.end < row.index and not session.lease and not session.locks and not session.waits):
            self.accuse("sessions", f"session {row.session} expires at {row.index}, which {self.describe(session)}", row)
        if session:
            self.end(session, row)

    def end(self, session, row):
        session.end = min(session.end, row.index)
        freed = 0
        while freed < FREED_AT_ONCE and (session.waits or session.locks):
            if session.waits:
                self.send_away(session.waits[0], row)
            else:
                self.free(*session.locks[0], row, lost=not session.closed)
            freed += 1


def living(log):
    """The sessions that have not ended, or have something left, by the log."""
    model = Model()
    for row in log.in_order():
        model.apply(row)
    return [session for session in model.sessions.values() if session.end == FOREVER or session.locks or session.waits]
