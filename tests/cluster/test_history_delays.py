"""The judge of histories: what is wanted once in a period, and lock-delays."""
from made import TOLD, Made, S, one_hold, one_period
from records import EXPIRE, GRANT, LATE_NS, NO, OPEN, PREEMPT, RELEASE, WAIT, WAITING, YES


def test_who_wants_it_once_and_is_told_otherwise_than_it_is_is_caught():
    made, bob = one_period()
    early = made.look(bob, 0.4 * S, 0.5 * S, NO, 4, 2)
    made.look(bob, 0.6 * S, 0.7 * S, YES, 5, 5)
    no = made.refuse("carol", PREEMPT, "x", 0.1 * S, 0.2 * S, 3, token=2, period_ms=500, ttl_ms=3000, wait=True)
    made.is_true()
    no.token = 3
    made.is_caught("a refusal is true", "does not come too soon after 3")
    no.token, no.period_ms = 2, 100
    made.is_caught("a refusal is true", "does not come too soon after 2")
    no.period_ms, early.index = 500, 5
    made.is_caught(TOLD, "it waits no more")
    # It comes too soon itself.
    made, bob = one_period()
    made.change(made.rows[4], cluster_ms=1999)
    made.look(bob, 0.6 * S, 0.7 * S, YES, 5, 5)
    made.is_caught(TOLD, "has not got")


def test_who_leaves_lets_those_behind_in():
    for ends in (RELEASE, EXPIRE):
        made, bob = one_period()
        made.rows.pop()
        carol = made.wait("carol", "x", 0.4 * S, 0.5 * S)
        # Both may have it: bob by an entry of the leader's, which he does not wait for.
        made.change(made.rows[4], cluster_ms=2100)
        index = made.give_up(bob, 0.6 * S, 0.7 * S).index if ends == RELEASE else made.expire("bob", bob.token, "x").index
        made.change(made.rows[-1], cluster_ms=2200)
        made.look(carol, 0.8 * S, 0.9 * S, YES, index, index)
        if ends == RELEASE:
            made.is_true()
        else:
            made.is_caught("nobody is ended who counts on it")
            assert len(made.verdict()) == 1, made.verdict()


def test_a_lock_that_is_free_while_somebody_may_have_it_is_caught():
    made, _ = one_period()
    made.change(made.rows[4], cluster_ms=2000 + LATE_NS // 10**6)
    made.is_true()
    made.change(made.rows[4], cluster_ms=2001 + LATE_NS // 10**6)
    made.is_caught("nothing is free that somebody waits for")


def test_the_place_of_who_waits_twice_or_ends_with_its_session_is_kept_true():
    """Two waits and a hold in one session, which is closed: all of it is gone with that row, and the next one is served."""
    made = one_hold()
    session = made.accept("bob", OPEN, "", 0.1 * S, 0.2 * S, ttl_ms=3000).token
    x = made.wait("bob", "x", 0.2 * S, 0.3 * S, session=session)
    made.accept("bob", PREEMPT, "y", 0.3 * S, 0.4 * S, session=session)
    carol = made.wait("carol", "y", 0.4 * S, 0.5 * S)
    closed = made.close("bob", session, 0.6 * S, 0.7 * S).index
    got = made.look(carol, 0.8 * S, 0.9 * S, YES, closed, closed)
    gone = made.look(x, 0.8 * S, 0.9 * S, NO, closed)
    made.is_true()
    gone.index = closed - 1
    made.is_caught(TOLD, "it waits")
    gone.index, got.outcome, got.token = closed, WAITING, carol.token
    made.is_caught(TOLD, "waits no more")
    made.row(WAIT, "z", "bob", session=session, handle=made.handle())
    made.is_caught("sessions", "waits for z")


def delayed(**more):
    """A lease of alice's of x, with a delay of 4 entries, which expires. Cluster time is the index."""
    made = Made()
    grant = made.accept("alice", PREEMPT, "x", 0, 0.1 * S, ttl_ms=3000, delay_ms=4, **more)
    made.expire("alice", grant.token, "x")
    return made, grant


def test_a_delay_keeps_all_from_what_was_lost_until_it_is_over():
    made, _ = delayed()
    for _ in range(3):
        made.row("address", "", "")
    made.accept("bob", PREEMPT, "x", 5 * S, 5.1 * S)
    made.is_true()
    made, _ = delayed()
    made.accept("bob", PREEMPT, "x", 5 * S, 5.1 * S)
    made.is_caught("what was lost is left alone", "before its lock-delay is over")


def test_what_was_given_back_is_delayed_by_nothing():
    made = Made()
    grant = made.accept("alice", PREEMPT, "x", 0, 0.1 * S, ttl_ms=3000, delay_ms=4)
    made.hold_ends("alice", RELEASE, "x", 0.2 * S, 0.3 * S, grant.token)
    made.accept("bob", PREEMPT, "x", 1 * S, 1.1 * S)
    made.is_true()
    made = Made()
    opened = made.accept("alice", OPEN, "", 0, 0.1 * S, ttl_ms=3000, delay_ms=4)
    made.accept("alice", PREEMPT, "x", 0.2 * S, 0.3 * S, session=opened.token)
    made.close("alice", opened.token, 0.4 * S, 0.5 * S)
    made.accept("bob", PREEMPT, "x", 1 * S, 1.1 * S)
    made.is_true()


def test_who_waits_in_a_delay_is_let_in_by_an_entry_of_the_leaders():
    made, _ = delayed()
    wait = made.wait("bob", "x", 5 * S, 5.1 * S)
    made.row("address", "", "")
    made.row("address", "", "")
    granted = made.row(GRANT, "x", "bob")
    made.look(wait, 5.2 * S, 5.3 * S, YES, granted.index, granted.index)
    made.is_true()
    # The leader says so too early, and it gets nothing.
    made, _ = delayed()
    wait = made.wait("bob", "x", 5 * S, 5.1 * S)
    granted = made.row(GRANT, "x", "bob")
    made.look(wait, 5.2 * S, 5.3 * S, YES, granted.index, granted.index)
    made.is_caught("who waits is told how it stands", "has not got")


def test_a_refusal_for_a_delay_must_be_true():
    made, grant = delayed()
    made.refuse("bob", PREEMPT, "x", 5 * S, 5.1 * S, made.rows[-1].index, token=grant.token, free_in_ms=3)
    made.is_true()
    for _ in range(4):
        made.row("address", "", "")
    made.refuse("bob", PREEMPT, "x", 6 * S, 6.1 * S, made.rows[-1].index, token=grant.token, free_in_ms=1)
    made.is_caught("a refusal is true", "not in a lock-delay")
    made, grant = delayed()
    made.refuse("bob", PREEMPT, "x", 5 * S, 5.1 * S, made.rows[-1].index, token=grant.token + 1, free_in_ms=3)
    made.is_caught("a refusal is true", "not in a lock-delay")
