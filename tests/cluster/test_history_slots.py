"""The judge of histories: locks that several hold together."""
from made import TOLD, Made, S, one_hold
from records import OPEN, PREEMPT, RELEASE, SHARED, WAITING, YES


def one_pool(slots=2):
    """alice and bob have x as two of so many; carol waits for it so, and dave alone; alice gives hers back, and then bob."""
    made = one_hold(slots=slots)
    made.accept("bob", PREEMPT, "x", 0.2 * S, 0.3 * S, slots=slots)
    made.check("erin", "x", 0.2 * S, 0.3 * S, 3, "bob", 3)
    dave = made.wait("dave", "x", 0.3 * S, 0.4 * S)
    carol = made.wait("carol", "x", 0.4 * S, 0.5 * S, slots=slots)
    made.hold_ends("alice", RELEASE, "x", 0.7 * S, 0.8 * S, 2)
    made.refuse("erin", PREEMPT, "x", 0.9 * S, S, 6, "bob", 3, slots=slots)
    made.hold_ends("bob", RELEASE, "x", S, 1.1 * S, 3)
    made.look(dave, 1.2 * S, 1.3 * S, YES, 7, 7)
    made.look(carol, 1.2 * S, 1.3 * S, WAITING, 7)
    return made


def test_a_true_history_of_a_lock_that_is_held_together_is_let_pass():
    for slots in (2, SHARED):
        one_pool(slots).is_true()
    made = one_pool()
    made.operations[-2].token = 6
    made.is_caught(TOLD, "has not got")
    # At the end there are two.
    made = one_hold(slots=2)
    made.accept("bob", PREEMPT, "x", 0.2 * S, 0.3 * S, slots=2)
    made.maps = {"leader": {"x": [("alice", 2), ("bob", 3)]}}
    made.is_true()
    made.maps["leader"]["x"].pop()
    made.is_caught("equal maps")


def test_more_than_may_have_it_together_and_others_beside_them_are_caught():
    for slots, caught in ((2, True), (3, False), (SHARED, False)):
        for other in (slots, 0, 4):
            made = Made()
            for number, client in enumerate(("alice", "bob", "carol")):
                made.accept(client, PREEMPT, "x", number * S, (number + 0.5) * S, slots=other if client == "carol" else slots)
            found = {each.text.split()[3] for each in made.verdict() if each.rule == "one owner"}
            # By the log, and by what they believe alone.
            assert len(found) == 2 * (caught or other != slots), (slots, other, made.verdict())
    one_pool().but(1, slots=3).is_caught("once", "not what was asked for")
    # What it gave back, or has no more, is not in the way of anybody.
    made = one_hold(slots=2, ttl_ms=3000)
    made.accept("bob", PREEMPT, "x", 0.2 * S, 0.3 * S, slots=2)
    made.expire("alice", 2, "x")
    made.accept("carol", PREEMPT, "x", 4 * S, 4.1 * S, slots=2)
    made.is_true()


def test_who_has_a_lock_twice_and_gives_back_the_first_hold_believes_in_the_second_only():
    for first_goes in (True, False):
        made = Made()
        for number in range(2):
            made.accept("alice", OPEN, "", number * S, (number + 0.1) * S, ttl_ms=10000)
            made.accept("alice", PREEMPT, "x", (number + 0.2) * S, (number + 0.3) * S, session=2 * number + 2, slots=2)
        if first_goes:
            made.hold_ends("alice", RELEASE, "x", 2 * S, 2.1 * S, 3)
        made.tell("bob", PREEMPT, "x", 3 * S, 3.1 * S, YES, made.handle(), token=99, index=99, slots=2)
        assert first_goes != any("believe" in each.text for each in made.verdict()), made.verdict()


def test_who_shares_and_passes_one_that_waits_alone_is_caught():
    made = one_pool()
    made.rows[6:] = []
    made.operations[6:] = []
    made.accept("erin", PREEMPT, "x", 2 * S, 2.1 * S, slots=2)
    made.is_caught("nobody comes before who waits", "dave waits for it since 4")
    # With nobody in the way it is let in, and a refusal is not true.
    made = one_hold(slots=2)
    no = made.refuse("bob", PREEMPT, "x", 0.2 * S, 0.3 * S, 2, "alice", 2, slots=2)
    made.is_caught("a refusal is true")
    no.slots = 3
    made.is_true()
    no.owner = "carol"
    made.is_caught("a refusal is true")


def test_a_check_of_a_lock_that_is_held_together_names_one_of_them():
    for owner, token, right in (("alice", 2, True), ("bob", 3, True), ("bob", 2, False), ("", 0, False)):
        made = one_hold(slots=SHARED)
        made.accept("bob", PREEMPT, "x", 0.2 * S, 0.3 * S, slots=SHARED)
        made.check("carol", "x", 0.4 * S, 0.5 * S, 3, owner, token)
        made.is_true_only_if(right, "a check is true")
