"""The judge of histories: who waits, and in which order."""
from made import TOLD, Made, S, one_hold, one_session
from records import AGAIN, BREAK, CANCEL, KEEP, LATE_NS, LEAVE, NO, OPEN, PREEMPT, REENTERED, RELEASE, RENEW, UNKNOWN, WAITING, YES, Row


def one_queue():
    """alice has x, bob waits and then carol; alice gives it back, and bob has it; he does so, and carol has it and gives it up as who waited."""
    made = Made()
    first = made.accept("alice", PREEMPT, "x", 0, 0.1 * S)
    bob = made.wait("bob", "x", 0.2 * S, 0.3 * S)
    carol = made.wait("carol", "x", 0.4 * S, 0.5 * S)
    made.look(bob, 0.5 * S, 0.6 * S, WAITING, 4)
    made.hold_ends("alice", RELEASE, "x", 0.7 * S, 0.8 * S, first.token)
    made.look(bob, 0.7 * S, 0.9 * S, YES, 5, 5)
    made.look(carol, 0.7 * S, 0.9 * S, WAITING, 5)
    made.refuse("dave", PREEMPT, "x", 0.9 * S, S, 5, "bob", 5)
    made.hold_ends("bob", RELEASE, "x", 1.1 * S, 1.2 * S, 5)
    made.look(carol, 1.3 * S, 1.4 * S, YES, 6, 6)
    made.give_up(carol, 1.5 * S, 1.6 * S)
    made.look(carol, 1.7 * S, 1.8 * S, NO, 7)
    made.maps = {"leader": {}}
    return made


BOB_WAITS, CAROL_WAITS, BOB_GOT, CAROL_STANDS, CAROL_GOT, CAROL_GAVE_UP, CAROL_KNOWS = 1, 2, 5, 6, 9, 10, 11


def test_a_true_history_of_a_queue_is_let_pass():
    one_queue().is_true()
    one_queue().timed().is_true()
    # A retry is told that it waits, also when it has got the lock by now; and a node that lags does not know of it yet.
    one_queue().but(BOB_WAITS, index=5).but(CAROL_STANDS, index=2).is_true()


def test_who_is_told_of_a_grant_and_has_none_is_caught():
    one_queue().but(CAROL_GOT, token=5).is_caught(TOLD, "has not got token 5")
    one_queue().but(CAROL_GOT, index=5).is_caught(TOLD, "has not got token 6")
    one_queue().but(CAROL_GOT, index=7).is_caught(TOLD, "has not got token 6")
    one_queue().but(BOB_GOT, owner="alice").is_caught(TOLD)


def test_who_came_last_and_is_served_first_is_caught():
    made = one_queue()
    carol, bob = made.operations[CAROL_WAITS], made.operations[BOB_WAITS]
    for operation, wait in ((made.operations[BOB_GOT], carol), (made.operations[CAROL_STANDS], bob)):
        operation.client, operation.named, operation.session = wait.client, wait.token, wait.token
        operation.owner = wait.client if operation.outcome == YES else ""
    made.is_caught(TOLD, "has not got token 5")
    made.is_caught(TOLD, "it waits no more")
    # By time and tokens alone.
    for period_ms, late in ((0, 0), (1000, 0), (0, S)):
        made = Made()
        for client, token, begin in (("bob", 9, 0.2 * S), ("carol", 8, 0.4 * S - late)):
            wait = made.tell(client, PREEMPT, "x", begin, begin + 0.1 * S, WAITING, made.handle(),
                             token=token - 5, index=token - 5, wait=True, ttl_ms=3000, period_ms=period_ms)
            made.look(wait, S, 1.1 * S, YES, token, token)
        assert (period_ms == 0 and late == 0) == any(each.rule == "who came first is served first" for each in made.verdict())


def test_a_try_that_comes_before_who_waits_is_caught_by_time_alone():
    made = one_queue()
    made.tell("dave", PREEMPT, "x", 0.6 * S, 1.4 * S, YES, made.handle(), token=5, index=5)
    made.is_caught("who came first is served first", "dave got x before carol")


def test_who_is_told_that_it_waits_and_does_not_or_the_other_way_round_is_caught():
    one_queue().but(CAROL_STANDS, index=6).is_caught(TOLD, "it waits no more")
    one_queue().but(CAROL_STANDS, outcome=NO, token=0).is_caught(TOLD, "as of 5 it waits")
    for index in (6, 5):
        one_queue().but(CAROL_KNOWS, index=index).is_caught(TOLD, "got token 6")
    one_queue().but(CAROL_STANDS, named=77).is_caught(TOLD, "nobody has ever waited so")
    # At once, and told that it waits.
    made = Made()
    made.wait("bob", "x", 0.2 * S, 0.3 * S)
    made.is_caught(TOLD, "got token 2")
    made.operations[0].outcome = YES
    made.is_true()
    # As another, and as of an index that has to do with nothing.
    for wrong in ({"token": 4}, {"index": 4}, {"outcome": YES}):
        one_queue().but(BOB_WAITS, **wrong).is_caught(TOLD, "it waits since 3")


def test_a_ghost_of_who_gave_up_is_caught():
    # Told that it still has it; shown to others; told no by mistake; in the log as somebody else's.
    made = one_queue()
    made.look(made.operations[CAROL_WAITS], 2 * S, 2.1 * S, YES, 7, 6)
    made.is_caught(TOLD, "has not got")
    made = one_queue()
    made.check("dave", "x", 2 * S, 2.1 * S, 7, "carol", 6)
    made.is_caught("a check is true")
    made = one_queue()
    made.maps = {"leader": {"x": [("carol", 6)]}}
    made.is_caught("equal maps")
    for index, owner, token in ((4, "alice", 2), (6, "carol", 6)):
        made = one_queue()
        made.refuse("carol", RELEASE, "x", 0.5 * S, 1.45 * S, index, owner, token, named=4)
        made.is_caught("a refusal is true")
    made = one_queue()
    made.refuse("carol", RELEASE, "x", 2 * S, 2.1 * S, 7, named=4)
    made.is_true()
    made = one_queue()
    made.change(made.rows[6], client="dave")
    made.is_caught("who gives up is who waits")
    # Gone from the queue it is passed over.
    made = one_queue()
    made.change(made.rows[4], kind=LEAVE, client="bob", token=3)
    made.is_caught("only the owner releases", "where alice has it")
    # What was not asked for is not given up.
    one_queue().but(CAROL_GAVE_UP, named=3).is_caught("once", "not what was asked for")


def test_a_retry_that_is_answered_otherwise_is_caught():
    for outcome, token, right in ((WAITING, 3, True), (WAITING, 4, False), (YES, 5, False), (NO, 0, False), (REENTERED, 5, False)):
        made = one_queue()
        bob = made.operations[BOB_WAITS]
        made.tell("bob", AGAIN, "x", 0.9 * S, S, outcome, bob.handle, index=5, token=token)
        made.is_true_only_if(right, "a retry is answered alike")


def test_a_wait_that_is_cancelled_and_stays_or_was_none_is_caught():
    def cancelled(waiter, period_ms=0):
        made = one_hold(period_ms=period_ms)
        bob = made.wait("bob", "x", 0.2 * S, 0.3 * S, period_ms=period_ms)
        carol = made.wait("carol", "x", 0.4 * S, 0.5 * S)
        made.cancel(bob, 0.6 * S, 0.7 * S, waiter)
        made.hold_ends("alice", RELEASE, "x", 0.8 * S, 0.9 * S, 2)
        made.look(carol, S, 1.1 * S, YES, 6, 6)
        return made, bob
    made, bob = cancelled(3)
    made.is_true()
    # Nobody was told of the wait: a refusal, and nothing at all.
    bob.outcome = UNKNOWN
    made.is_true()
    made, bob = cancelled(3, period_ms=1000)
    bob.outcome, bob.token, bob.index = NO, 2, 2
    made.is_true()
    for waiter in (0, 4):
        made, bob = cancelled(waiter)
        made.is_caught("once", "at 3 and at 5")
    made, bob = cancelled(3)
    made.rows[4] = Row(5, 1, "address", cluster_ms=5)
    made.is_caught("an answer is final", "the log does not say so")
    made.is_caught(TOLD, "has not got token 6")
    # Too late, when it has got the lock.
    made, bob = cancelled(3)
    made.rows[4] = Row(5, 1, "address", cluster_ms=5)
    made.operations.pop()
    made.but(3, outcome=WAITING, token=3, index=6, end=2 * S).is_true()
    made.but(3, index=5).is_caught(TOLD, "too late to cancel")
    made.but(3, outcome=YES, token=9).is_caught("an answer is final", "had happened")


def test_who_waits_and_is_ended_while_it_counts_on_its_lease_is_caught():
    made = one_hold()
    bob = made.wait("bob", "x", 0.2 * S, 0.3 * S)
    made.renew("bob", 3, S, 1.1 * S)
    made.expire("bob", 3, "x")
    made.look(bob, 4.1 * S, 4.2 * S, NO, 4)
    made.is_true()
    made.seen = {4: 3.9 * S}
    made.is_caught("nobody is ended who counts on it", "known at 3.9")
    # But for what it gave up itself, whatever became of that.
    gone = made.tell("bob", RELEASE, "x", 3.5 * S, 9 * S, UNKNOWN, made.handle(), named=3)
    made.is_true()
    gone.kind = CANCEL
    gone.handle = bob.handle
    made.is_true()
    # So it is by the token, which it was not told as who waits; and an operator may take it away at once.
    for kind, client in ((RELEASE, "bob"), (BREAK, "root")):
        made = one_hold()
        made.wait("bob", "x", 0.2 * S, 0.3 * S)
        made.hold_ends("alice", RELEASE, "x", 0.7 * S, 0.8 * S, 2)
        ended = made.hold_ends(client, kind, "x", S, 1.1 * S, 4, now=kind == BREAK)
        made.is_true()
        if kind == BREAK:
            ended.now = False
            made.is_caught("nobody is ended who counts on it", "known at 1.1")


def test_beliefs_in_what_came_of_a_queue_that_overlap_are_caught_by_time_alone():
    for begin, caught in ((2.5 * S, True), (3.3 * S, False)):
        made = one_hold()
        bob = made.wait("bob", "x", 0.2 * S, 0.3 * S)
        made.hold_ends("alice", RELEASE, "x", 0.7 * S, 0.8 * S, 2)
        made.look(bob, 0.8 * S, 0.9 * S, YES, 4, 4)
        made.tell("dave", PREEMPT, "x", begin, begin + 0.1 * S, YES, made.handle(), token=9, index=9)
        assert caught == any(each.rule == "one owner" for each in made.verdict())
        # What it has kept lasts, and what it gave up by the waiter's name does not.
        kept = made.hold_ends("bob", KEEP, "x", 1.5 * S, 1.6 * S, 4)
        made.is_caught("one owner", "bob and dave believe")
        kept.outcome = UNKNOWN
        assert caught == any(each.rule == "one owner" for each in made.verdict())
        made.tell("bob", RELEASE, "x", 1.7 * S, 1.8 * S, UNKNOWN, made.handle(), named=3)
        assert not any(each.rule == "one owner" for each in made.verdict())


def test_what_is_broken_is_believed_in_until_its_lease_is_over_unless_it_is_broken_at_once():
    for lease, now, kept in ((True, False, False), (True, True, False), (True, False, True), (False, False, False)):
        made = one_hold(**({"ttl_ms": 3000} if lease else {}))
        if kept:
            made.hold_ends("alice", KEEP, "x", 0.5 * S, 0.6 * S, 2)
        broken = made.hold_ends("root", BREAK, "x", S, 1.1 * S, 2, now=now)
        made.tell("dave", PREEMPT, "x", 2 * S, 2.1 * S, YES, made.handle(), token=9, index=9)
        at_once = now or kept or not lease
        assert at_once != any(each.rule == "one owner" for each in made.verdict())
        broken.outcome = NO
        made.is_caught("one owner", "alice and dave")


def test_a_lease_that_is_broken_is_renewed_no_more():
    made = one_hold(ttl_ms=3000)
    no = made.renew("alice", 2, 1.2 * S, 1.3 * S, NO, 3)
    made.hold_ends("root", BREAK, "x", S, 1.1 * S, 2)
    made.is_true()
    no.index = 2
    made.is_caught("sessions", "lives")
    made.operations.remove(no)
    # Nor is it kept.
    no = made.refuse("alice", KEEP, "x", 1.2 * S, 1.3 * S, 3, named=2)
    made.is_true()
    no.index = 2
    made.is_caught("a refusal is true")
    made.operations.remove(no)
    made.renew("alice", 2, 1.2 * S, 1.3 * S)
    made.is_caught("sessions", "was renewed after it was known")


def test_refusals_to_keep_or_to_break_or_to_enter_again_that_are_not_true_are_caught():
    for kind, client, named, right in ((KEEP, "dave", 2, True), (KEEP, "alice", 9, True), (KEEP, "alice", 2, False),
                                       (BREAK, "dave", 9, True), (BREAK, "dave", 2, False)):
        made = one_hold()
        made.refuse(client, kind, "x", 0.2 * S, 0.3 * S, 2, "alice", 2, named=named)
        made.is_true_only_if(right, "a refusal is true")
    # What is held in a session with others can only be broken at once; and who has it there enters it once.
    made = one_session()
    no = made.refuse("root", BREAK, "x", 0.4 * S, 0.5 * S, 3, "alice", 3, named=3, rejected=True)
    again = made.tell("alice", PREEMPT, "x", 0.4 * S, 0.5 * S, REENTERED, made.handle(), token=3, index=3, owner="alice", session=2, wait=True)
    made.is_true()
    no.now = True
    made.is_caught("a refusal is true")
    no.now, again.session = False, 7
    made.is_caught("a refusal is true")


def test_a_hold_that_another_keeps_or_that_is_broken_under_another_token_is_caught():
    made = one_hold(ttl_ms=3000)
    made.hold_ends("dave", KEEP, "x", 0.2 * S, 0.3 * S, 2)
    made.is_caught("only the owner keeps")
    made = one_hold()
    made.hold_ends("root", BREAK, "x", 0.2 * S, 0.3 * S, 9)
    made.is_caught("a break is of the hold that was meant")


def test_two_locks_that_one_entry_hands_on_are_of_one_token_and_go_their_own_ways():
    made = Made()
    session = made.accept("alice", OPEN, "", 0, 0.1 * S, ttl_ms=3000).token
    waits = []
    for lock, client in (("x", "bob"), ("y", "carol")):
        made.accept("alice", PREEMPT, lock, 0.1 * S, 0.2 * S, session=session)
        waits.append(made.wait(client, lock, 0.2 * S, 0.3 * S))
    token = made.close("alice", session, 0.4 * S, 0.5 * S).index
    made.look(waits[0], 0.5 * S, 0.6 * S, YES, token, token)
    last = made.hold_ends("bob", RELEASE, "x", 0.7 * S, 0.8 * S, token).index
    made.look(waits[1], 0.8 * S, 0.9 * S, YES, last, token)
    gone = made.look(waits[0], 0.8 * S, 0.9 * S, NO, last)
    made.is_true()
    gone.index -= 1
    made.is_caught(TOLD, "got token")


def test_who_died_and_is_waited_for_is_caught():
    def died(late, *rows):
        """bob waits first and renews once; alice gives it back; so long after his time was over he is ended, and carol has it."""
        made = one_hold()
        made.wait("bob", "x", 0.2 * S, 0.3 * S)
        carol = made.wait("carol", "x", 0.4 * S, 0.5 * S)
        made.renew("bob", 3, S, 1.1 * S)
        made.hold_ends("alice", RELEASE, "x", 1.2 * S, 1.3 * S, 2)
        end = 4.1 * S + late
        # The leader is not silent meanwhile, and carol renews.
        for time in range(int(1.3 * S), int(end), int(0.1 * S)):
            if (time - int(1.3 * S)) % S == 0:
                made.renew("carol", 4, time, time + 0.1 * S)
            if "noop" in rows and time > 3 * S:
                break                   # nobody leads
            if "silent" not in rows or time < 1.7 * S or time > 3 * S:
                made.accept("dave", PREEMPT, f"y{time}", time, time + 0.1 * S)
        if "noop" in rows:
            made.rows.append(Row(made.rows[-1].index + 1, 2, "noop", cluster_ms=made.rows[-1].index, wall_ms=int((end - 3.5 * S) / 1e6)))
        index = made.expire("bob", 3, "x", wall_ms=int(end / 1e6), **({"term": 2} if "noop" in rows else {})).index
        made.look(carol, end, end + 0.1 * S, YES, index, index)
        made.timed()
        return made
    died(S).is_true()
    died(LATE_NS + S).is_caught("nobody is waited for who does not renew", "session 3 of bob")
    # A new leader counts anew, and so does one that stood still.
    died(LATE_NS + S, "silent").is_true()
    made = died(2 * LATE_NS, "noop")
    made.is_true()
    made.renew("bob", 3, 3.2 * S, 3.3 * S)
    made.is_true()
    made = died(LATE_NS + 0.5 * S)
    made.tell("bob", RENEW, "", 1.2 * S, 0, UNKNOWN, session=3, ttl_ms=3000)
    made.is_true()
    made = died(LATE_NS + S)
    made.realtime = None
    made.is_true()
