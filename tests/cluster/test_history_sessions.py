"""The judge of histories: sessions and leases."""
from made import Made, S, one_hold, one_session
from records import CLOSE, EXPIRE, FREED_AT_ONCE, NO, OPEN, PREEMPT, RELEASE, RENEW, UNKNOWN, YES, Row


def test_true_histories_of_sessions_and_leases_are_let_pass():
    one_session().is_true()
    # One that is closed frees all; a lease that expires while its release was on its way has ended once.
    made = Made()
    made.accept("alice", OPEN, "", 0, 0.1 * S, ttl_ms=3000)
    made.accept("alice", PREEMPT, "x", 0.2 * S, 0.3 * S, session=2)
    made.close("alice", 2, 0.4 * S, 0.5 * S)
    lease = made.accept("bob", PREEMPT, "x", 0.45 * S, 0.6 * S, ttl_ms=3000)
    made.accept("bob", RELEASE, "x", 4 * S, 4.1 * S, lease.token).named = lease.token
    made.expire("bob", lease.token, "x")
    made.refuse("alice", CLOSE, "", 5 * S, 5.1 * S, 7, session=2)
    made.maps = {"leader": {}}
    made.is_true()


def test_a_session_that_ends_while_its_client_counts_on_it_is_caught():
    # Somebody was told of what came after; its row was read; or it was proposed too early.
    one_session().but(4, begin=3.8 * S, end=3.9 * S).is_caught("nobody is ended who counts on it", "known at 3.9")
    made = one_session()
    made.seen = {4: 3.9 * S}
    made.is_caught("nobody is ended who counts on it", "known at 3.9")
    made = one_session()
    made.rows[3] = Row(4, 1, EXPIRE, "", "alice", 2, 4, b"", 1, session=2, wall_ms=3960)
    made.is_caught("nobody is ended who counts on it", "10.0 ms before")
    made.realtime = None
    made.is_true()
    # Itself it was told that it has ended.
    one_session().but(5, begin=3.7 * S, end=3.8 * S).is_caught("nobody is ended who counts on it", "known at 3.8")


def test_a_renewal_counts_when_it_is_answered_before_the_deadline():
    for end, caught in ((2.9 * S, True), (3.0 * S, False)):
        made = one_session().but(2, begin=2.5 * S, end=end)
        made.rows[3] = Row(4, 1, EXPIRE, "", "alice", 2, 4, b"", 1, session=2, wall_ms=5000)
        made.seen = {4: 3.1 * S}
        assert caught == any(each.rule == "nobody is ended who counts on it" for each in made.verdict())


def test_a_client_does_not_count_on_what_it_closes_or_releases_or_was_told_too_late():
    for ending in ("close", "release", "late"):
        made = Made()
        if ending == "late":
            made.accept("alice", PREEMPT, "x", 0, 3 * S, ttl_ms=3000)
        else:
            made.accept("alice", PREEMPT, "x", 0, 0.1 * S, ttl_ms=3000)
        if ending == "close":
            made.tell("alice", CLOSE, "", 0.5 * S, 9 * S, UNKNOWN, made.handle(), session=2)
        if ending == "release":
            made.tell("alice", RELEASE, "x", 0.5 * S, 9 * S, UNKNOWN, made.handle(), named=2)
        made.expire("alice", 2, "x")
        made.accept("bob", PREEMPT, "x", 0.6 * S, 0.7 * S)
        made.is_true()


def test_clients_that_believe_to_have_one_lock_in_a_session_or_lease_are_caught_by_time_alone():
    for lease in (True, False):
        for late in (0, S):
            made = Made()
            if lease:
                made.accept("alice", PREEMPT, "x", 0, 0.1 * S, ttl_ms=3000)
            else:
                made.accept("alice", OPEN, "", 0, 0.1 * S, ttl_ms=3000)
                made.accept("alice", PREEMPT, "x", 0.1 * S, 0.2 * S, session=2)
            made.tell("bob", PREEMPT, "x", 2.5 * S + late, 2.6 * S + late, YES, made.handle(), token=9, index=9)
            found = [each for each in made.verdict() if each.rule == "one owner"]
            assert len(found) == (not late), found


def test_a_session_that_a_client_was_told_has_ended_and_that_lives_is_caught():
    for kind in (RENEW, CLOSE, PREEMPT):
        for lives in (True, False):
            made = one_session()
            if kind == RENEW:
                made.renew("alice", 2, 3.2 * S, 3.3 * S, NO, 3 if lives else 4)
            else:
                made.refuse("alice", kind, "y" if kind == PREEMPT else "", 3.2 * S, 3.3 * S, 3 if lives else 4, session=2)
            assert lives == any(each.rule == "sessions" and "lives" in each.text for each in made.verdict())
    made = one_session()
    made.renew("mallory", 2, 3.2 * S, 3.3 * S, NO, 3)
    made.is_true()


def test_a_renewal_of_what_has_ended_or_is_not_ones_own_is_caught():
    made = one_session()
    made.renew("alice", 2, 4.15 * S, 4.3 * S)
    made.is_true()
    made.renew("alice", 2, 4.3 * S, 4.4 * S)
    made.is_caught("sessions", "after it was known")
    made = one_session()
    made.renew("bob", 2, 2.2 * S, 2.3 * S)
    made.is_caught("sessions", "alice's")
    made = one_session()
    made.renew("alice", 77, 2.2 * S, 2.3 * S)
    made.is_caught("sessions", "never was")


def test_a_grant_or_a_close_in_a_session_that_has_ended_or_is_anothers_or_a_lease_is_caught():
    for client, session, word in (("alice", 2, "has ended at 4"), ("carol", 2, "alice's"), ("carol", 99, "never was")):
        made = one_session()
        made.accept(client, PREEMPT, "y", 6 * S, 6.1 * S, session=session)
        made.is_caught("sessions", "is granted", word)
        made = one_session()
        made.close(client, session, 6 * S, 6.1 * S)
        made.is_caught("sessions", "closes", word)
    made = one_hold(ttl_ms=3000)
    made.accept("alice", PREEMPT, "y", 0.2 * S, 0.3 * S, session=2)
    made.is_caught("sessions", "for a lease")


def test_an_end_of_nothing_or_of_anothers_session_is_caught():
    for client, session, word in (("alice", 99, "never was"), ("bob", 2, "alice's"), ("alice", 2, "has ended at 4")):
        made = one_session()
        made.expire(client, session)
        made.is_caught("sessions", "expires", word)


def test_another_session_or_time_than_was_asked_for_is_caught():
    for at, wrong in ((0, {"ttl_ms": 4000}), (1, {"session": 7}), (4, {"ttl_ms": 0})):
        one_session().but(at, **wrong).is_caught("once", "not what was asked for")


def test_one_that_holds_much_is_freed_in_parts():
    made = Made()
    made.accept("alice", OPEN, "", 0, 0.1 * S, ttl_ms=3000)
    for place in range(FREED_AT_ONCE + 1):
        made.accept("alice", PREEMPT, f"x{place}", (0.2 + place * 0.01) * S, (0.205 + place * 0.01) * S, session=2)
    made.expire("alice", 2)
    last, end = f"x{FREED_AT_ONCE}", made.rows[-1].index
    made.maps = {"leader": {last: [("alice", end - 1)]}}
    made.is_caught("what nobody renews is free", last)
    # About what is soon free nothing is decided.
    made.refuse("bob", PREEMPT, last, 4 * S, 4.1 * S, end, "alice", end - 1)
    made.is_caught("a refusal is true", "is about to be free")
    made.operations.pop()
    made.check("bob", last, 4 * S, 4.1 * S, end, "alice", end - 1)
    made.check("bob", "x0", 4.2 * S, 4.3 * S, end)
    made.expire("alice", 2)
    made.maps = {"leader": {}}
    made.is_true()
    made.expire("alice", 2)
    made.is_caught("sessions", "expires")


def test_what_nobody_renews_and_stays_is_caught():
    for kind, lock in ((OPEN, ""), (PREEMPT, "x")):
        made = Made()
        grant = made.accept("alice", kind, lock, 0, 0.1 * S, ttl_ms=3000)
        made.is_true()
        made.maps = {"leader": {lock: [("alice", grant.token)]} if lock else {}}
        made.is_caught("what nobody renews is free")
