"""The database of a voter is damaged or loses its files, under the real units."""
import re

from dlock import AT, FOLLOWER_1, LEADER, SOCKETS, ask, install, one_host, preempt, set_ini, wait_for_voters
from lab import wait_until

DATABASE = "/var/lib/dlock/follower-1/dlock.db"


def wait_for_message(host, pattern):
    return wait_until(lambda: re.search(pattern, "\n".join(host.messages(FOLLOWER_1))), f"the journal to say {pattern}")


def test_a_damaged_voter_comes_back_as_its_journal_says(labs):
    lab = labs.boot("a", "b", "c")
    a, b, c = lab.hosts
    lab.each(install)
    set_ini(a, "leader.ini", listen__peers=f"{a.address}:7402", cluster__bootstrap="now")
    a.run(f"systemctl daemon-reload && systemctl enable --now {LEADER}")
    wait_for_voters(a, AT[LEADER], 1)
    for host in (b, c):
        host.run(["dlockctl", "join", a.address, a.out("dlockctl invite --quiet")])
    token = preempt(b, "job", client="owner")

    b.run(f"rm {DATABASE}-wal")
    wait_for_message(b, "dlock.db-wal was deleted")
    wait_until(lambda: b.ok("dlockctl check --consistent job | grep -q owner"), "the node to run again")

    # The node notices this too, and then waits in its unit for a repair.
    b.run(f"dd if=/dev/zero of={DATABASE} bs=4096 count=2 conv=notrunc")
    b.run(wait_for_message(b, '"(dlockctl join [^"]+)" on this host')[1], bound=120)
    wait_for_voters(a, AT[LEADER], 3)
    assert ask(b, "check", "job")[1]["token"] == token


def test_a_voter_of_a_test_cluster_with_a_damaged_vote_comes_back_too(labs):
    a = one_host(labs)
    token = preempt(a, "job", client="owner")
    a.run(["systemctl", "stop", *SOCKETS[FOLLOWER_1], FOLLOWER_1])
    a.run(["runuser", "-u", "dlock", "--", "sqlite3", DATABASE, "UPDATE meta SET vote = vote + 1"])
    assert not a.ok(["systemctl", "start", FOLLOWER_1])
    a.run(wait_for_message(a, '"(dlockctl join [^"]+)" on this host')[1], bound=120)
    wait_for_voters(a, AT[FOLLOWER_1], 3)
    assert ask(a, "check", "job", server=AT[FOLLOWER_1])[1]["token"] == token
