"""A voter comes back with an older database."""
import json
import re
import shutil
import subprocess

from commands import tool
from nodes import STEADY, Cluster, wait_until
from rescues import RAISE, assert_said, recover, take_locks


def wait_for_words(node, words):
    wait_until(lambda: words in node.log(), lambda: f"{node.name} says {words!r}\n{node.log()[-2000:]}")


def read_status(cluster, node):
    return " ".join(tool(cluster, "status", server=node.address)[1].split())


def wait_for_reason(cluster, node, pattern):
    wait_until(lambda: re.search(pattern, read_status(cluster, node)), lambda: read_status(cluster, node))


def lose_grant(cluster, as_snapshot):
    """The leader is the only node that still has the grant of "job", and the only one that runs."""
    leader, second, third = cluster.nodes
    third.kill()
    second.kill()
    shutil.copytree(second.data, cluster.directory / "older")
    second.start()
    wait_until(lambda: tool(cluster, "--client", "first", "lock", "job", server=leader.address)[0] == 0, "a grant")
    second.kill()
    shutil.rmtree(second.data)
    (cluster.directory / "older").rename(second.data)
    if as_snapshot:
        (second.data / "origin").unlink(missing_ok=True)     # nothing on the disk tells of a snapshot


def assert_grant_survives(cluster):
    leader, second, third = cluster.nodes
    third.start()
    status, out, _ = tool(cluster, "--timeout", "2s", "--client", "second", "lock", "job", server=third.address)
    assert status == 3, (status, out)
    leader.start()
    cluster.wait_until_equal()
    assert "owner first" in tool(cluster, "check", "job", server=second.address)[1]


def test_a_voter_that_was_set_back_hears_of_it_and_catches_up():
    with Cluster() as cluster:
        second = cluster.nodes[1]
        lose_grant(cluster, as_snapshot=True)
        wait_until(lambda: not cluster.leader.status()["leader"], "the leader misses it")
        cluster.leader.stop()               # it remembers over a restart
        cluster.leader.start()
        second.start()
        wait_for_words(second, "this node was rolled back to a snapshot or an older copy: leader remembers")
        cluster.wait_until_equal()
        assert "owner first" in tool(cluster, "check", "job", server=second.address)[1]


def test_a_copy_of_a_voter_waits_for_a_leader_or_for_all_other_voters():
    with Cluster() as cluster:
        leader, second, third = cluster.nodes
        lose_grant(cluster, as_snapshot=False)
        leader.kill()
        second.start()
        third.start()
        for node in (second, third):
            wait_for_reason(cluster, node,
                            r"2 of 3 voters are connected, but the state directory of follower-1 on \S+ is a copy")
            assert re.search(r"Start leader on \S+\.", read_status(cluster, node))
        third.kill()
        wait_until(lambda: "voters are connected, but" not in read_status(cluster, second), "one voter is too few")
        assert_grant_survives(cluster)
        assert "is a copy" not in read_status(cluster, second)
        assert "the database is a copy" in second.log()
        wait_for_words(second, "the copied database is up to date now")
        second.stop()                       # it notes that on its disk after it has said so, and a kill could come between
        assert second.start().log().count("the database is a copy") == 1


def test_a_node_stops_if_the_cluster_has_lost_what_it_has_committed():
    """The grant must be of the first term. If it needed an election, the others would use the same term again, and no log would differ."""
    with Cluster(settings=STEADY) as cluster:
        leader, second, third = cluster.nodes
        lose_grant(cluster, as_snapshot=True)
        wait_until(lambda: leader.sql("SELECT count(*) FROM lock")[0][0] == 1, "the grant is in the leader's base")
        leader.kill()
        for node in second, third:
            node.start()
        wait_until(second.is_ready, "the others elect a leader")
        leader.launch()
        assert leader.wait_for_exit() == 1 and "the cluster has lost entries that this node has committed" in leader.log()


def test_the_advice_of_status_lets_a_copy_vote():
    with Cluster() as cluster:
        _, second, third = cluster.nodes
        cluster.wait_until_equal()
        cluster.kill()
        shutil.copytree(second.data, cluster.directory / "copy")
        shutil.rmtree(second.data)
        (cluster.directory / "copy").rename(second.data)
        second.start()
        third.start()
        wait_for_reason(cluster, second, 'remove the file "origin" from that directory, and restart that node')
        second.kill()
        (second.data / "origin").unlink()
        (second.data / "origin").symlink_to("/proc/self/mem")  # a file that gives EIO is not a removed one
        second.start()
        wait_for_reason(cluster, second, 'remove the file "origin"')
        second.kill()
        (second.data / "origin").unlink()
        second.bring_up()


def problems_of(cluster, node):
    return json.loads(tool(cluster, "--json", "status", "--problems", server=node.address)[1])["problems"]


def start_from_copies(cluster, copied):
    cluster.wait_until_equal()
    cluster.kill()
    for node in copied:
        shutil.copytree(node.data, cluster.directory / "copy")
        shutil.rmtree(node.data)
        (cluster.directory / "copy").rename(node.data)
    for node in cluster.nodes:
        node.launch()
    for node in cluster.nodes:
        wait_until(node.is_ready, node.log)


def test_voters_that_all_start_from_copies_say_that_tokens_may_repeat():
    with Cluster(settings="[election]\ntimeout = 500ms\n") as cluster:
        start_from_copies(cluster, cluster.followers)
        for node in cluster.followers:
            wait_for_words(node, "is up to date now")
        start_from_copies(cluster, cluster.nodes)
        for node in cluster.nodes:
            wait_for_words(node, "all voters have started from copies")
            assert node.log().count("is up to date now") == (node is not cluster.leader)
        start_from_copies(cluster, [])  # the problem outlasts a restart
        for node in cluster.nodes:
            (problem,) = wait_until(lambda node=node: problems_of(cluster, node), "a problem")
            assert problem["command"] == "dlockctl recover", problem
        subprocess.run(re.search(r'dismiss this with "(.*?)"', problem["text"])[1], shell=True, check=True)
        wait_until(lambda: not problems_of(cluster, cluster.leader), "the problem is over")


def test_an_only_voter_that_has_started_from_a_copy_can_be_recovered():
    with Cluster(followers=0) as cluster:
        node = cluster.leader
        start_from_copies(cluster, [node])
        node.stop()
        assert "all voters have started from copies" in node.log() and recover(node, "--accept-loss")[0] == 0
        assert take_locks(node.bring_up(), "db")["db"] > RAISE
        tool(cluster, "forget-cluster")
        assert problems_of(cluster, node) == []
        node.stop()
        assert_said(recover(node), 1, "nothing to recover")
