"""A node that has lost its database gets its own place back, and no node takes that of another host."""
from kinds import needs_root
from machines import Machines
from nodes import Cluster, wait_until
from sites import LEADER, Site

THREE = "leader", "follower-1", "follower-2"
UNIT = "dlock-follower@1"


def make_cluster(first, *others):
    first.lead()
    command = first.invite("--uses", "5")
    for host in others:
        host.tool(*command)
    return command


def delete_database(directory):
    for file in directory.glob("dlock.db*"):
        file.unlink()


@needs_root
def test_a_host_whose_database_was_moved_away_joins_as_its_journal_says():
    with Machines(3) as (first, second, third):
        make_cluster(first, second, third)
        second.cut_power()
        delete_database(second.state / "follower-1")
        second.systemctl("start", UNIT)
        wait_until(lambda: 'run "dlockctl invite" on a member, and "dlockctl join" here' in second.logs(), second.logs)
        second.tool(*first.invite(), "--timeout", "20s")
        first.wait_for_voters(*THREE)
        assert sorted(first.members()) == sorted(THREE) and second.enabled() == [UNIT]


@needs_root
def test_a_damaged_database_is_called_damaged_and_replaced_with_the_same_code():
    with Machines(3) as (first, second, third):
        command = make_cluster(first, second, third)
        for invite in (lambda: command, lambda: first.invite("follower-1")):
            second.cut_power()
            delete_database(second.state / "follower-1")
            (second.state / "follower-1/dlock.db").write_bytes(bytes(range(256)) * 48)
            wait_until(lambda: first.members()["follower-1"]["state"] != "connected", "the leader misses the node")
            said = second.tool(*invite(), "--timeout", "20s").stderr
            assert "is damaged" in said and "another cluster" not in said, said
            first.wait_for_voters(*THREE)


def test_a_node_beside_the_leader_whose_database_was_moved_away_joins_by_itself():
    with Cluster(settings="[election]\ntimeout = 500ms\n") as cluster:
        node = cluster.followers[0]
        for _ in range(2):
            node.kill()
            delete_database(node.data)
            node.bring_up()
            cluster.wait_for_voters(3)
        assert cluster.leader.status()["members"] == 3


@needs_root
def test_a_node_without_a_code_does_not_take_the_place_of_another_host():
    with Site() as site:
        rebooted, _ = site.grow()
        rebooted.kill()
        site.leader.wait_for_words("link to follower-1 is down")
        second = site.run(1, "follower-1", [f"{LEADER}:7402"], peer="127.77.0.1:7402")
        wait_until(lambda: "on another host, has this node's name" in second.log() or "joined the" in second.log(), second.log)
        assert "joined the" not in second.log(), second.log()
        rebooted.bring_up()
        assert second.status()["role"] == "joining"
