"""The manual's advice on a large database and on a change of leader, by the letter."""
from dlock import AT, FOLLOWER_1, SOCKETS, install, owner, preempt, wait_for_voters
from lab import wait_until
from runner import Labs
from test_guides import section, three_hosts_as_printed, type_in

(SHRINK,) = section("dlock-operations", "SHRINK A DATABASE")
(ASK_WHY,) = section("dlock-troubleshooting", "Why did the leader change?")


def test_a_database_is_shrunk_and_the_journal_tells_why_the_leader_has_changed(labs: Labs) -> None:
    lab = labs.boot("a", "b", "c")
    a, b, _ = lab.hosts
    lab.each(install)
    three_hosts_as_printed(lab)
    preempt(b, "kept", client="owner")
    b.run("dlockctl transfer follower-1")
    type_in(b, SHRINK)
    wait_for_voters(b, AT[FOLLOWER_1], 3)
    assert b.is_active(FOLLOWER_1, *SOCKETS[FOLLOWER_1])
    wait_until(lambda: owner(b, "kept") == "owner" and b.ok("dlockctl status --problems"), "the node to be well")
    assert "because an operator asked for the transfer" in type_in(a, ASK_WHY)
    assert "because this node is stopping" in type_in(b, ASK_WHY)

    a.run("dlockctl transfer leader")
    lab.cut(a)
    wait_until(lambda: "it was silent for " in type_in(b, ASK_WHY), "a follower to tell of the silent leader")
    wait_until(lambda: "follower-1 on b was silent for " in type_in(a, ASK_WHY), "the leader to tell whom it has missed")
