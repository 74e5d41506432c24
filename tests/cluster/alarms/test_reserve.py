"""What operators are told about how many nodes may fail."""
import json
import socket
import threading

from commands import tool
from hosts import Hosts
from kinds import needs_root, takes_long
from machines import Machines
from network import CUT, address
from nodes import STEADY, Cluster, go_on, pause, wait_until
from sites import keep_status


def test_status_begins_with_the_majority():
    with Cluster(settings=STEADY) as cluster:
        _, out, _ = tool(cluster, "status", server=cluster.leader.address)
        assert out.startswith("majority yes: 3 of 3 voters are connected, and 1 more may fail without stopping"), out
        state = json.loads(tool(cluster, "--json", "status", server=cluster.leader.address)[1])
        assert (state["may_fail"], state["warnings"]) == (1, []), state


def test_remove_tells_once_what_may_still_fail():
    with Cluster(followers=3, settings=STEADY) as cluster:
        def remove(*arguments):
            status, out, error = tool(cluster, "remove", *arguments, server=cluster.leader.address)
            assert status == 0, error
            return out, error
        out, error = remove("follower-3")
        assert "without follower-3, 3 of 3 voters are connected, and 1 more may fail" in error, error
        assert "warning" not in error and "may fail" not in out, out
        # All nodes are on this host, so "dlockctl leave" is no advice.
        assert 'run "systemctl disable --now dlock-follower@3.socket dlock-follower-peer@3.socket dlock-follower@3"' in out, out
        out, _ = remove("--dry-run", "follower-2")
        assert "none may fail" in out and cluster.leader.status()["voters"] == 3, out
        assert json.loads(remove("--json", "--dry-run", "follower-2")[0]) == {"removed": None, "changed": True, "may_fail": 0}
        out, error = remove("follower-2")
        assert "warning: without follower-2, 2 of 2 voters are connected, and none may fail" in error, error
        assert out.startswith("follower-2 is removed") and "may fail" not in out, out


@takes_long
def test_remove_does_not_count_a_silent_voter_as_connected():
    with Cluster() as cluster:
        def ask(*arguments):
            return tool(cluster, *arguments, server=cluster.leader.address)[1]
        frozen, removed = cluster.followers
        pause([frozen])
        wait_until(lambda: "is silent" in ask("status"), "the leader misses its follower")
        out = ask("remove", "--dry-run", removed.name)
        go_on([frozen])
        assert "1 of 2 voters is connected, and the cluster cannot work" in out, out


@needs_root
def test_voters_that_cannot_reach_each_other_are_named():
    with Hosts(followers=0, spare=2) as cluster:
        def status(node, *options):
            return tool(cluster, *options, "status", server=node.address)[1]
        cluster.network.begin("firewall", cluster.network.between([2], [3]), loss=CUT)
        for _ in range(2):
            cluster.grow()
        cluster.wait_for_voters(3)
        words = f"follower-1 and follower-2 cannot reach each other: open TCP port 7402 on {address(2)} and port 7402 on {address(3)}"
        for node in cluster.nodes:
            wait_until(lambda node=node: words in status(node) and words in node.log(), lambda node=node: status(node) + node.log())
        assert "may fail" not in status(cluster.leader) and cluster.leader.log().count(words) == 1
        state = json.loads(status(cluster.leader, "--json"))
        assert (state["may_fail"], state["voters_connected"], state["warnings"]) == (0, 3, [words]), state
        cluster.network.end("firewall")
        wait_until(lambda: "1 more may fail" in status(cluster.leader), lambda: status(cluster.leader))
        assert "warning" not in status(cluster.leader)


def join_behind_firewall(*options):
    with Machines(3) as (first, second, third), socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as listener:
        listener.bind(str(third.run_directory / "notify"))
        keeper = threading.Thread(target=keep_status, args=(third, listener), daemon=True)
        keeper.start()
        network = first.site.network
        network.begin("firewall", network.between([2], [3]), loss=CUT)
        first.lead()
        assert "reach" not in second.tool(*first.invite()).stderr
        said = third.tool(*first.invite(*options)).stderr
        listener.shutdown(socket.SHUT_RD)
        keeper.join()
        assert f"cannot reach each other: open TCP port 7402 on {address(2)} and port 7402 on {address(3)}" in said, said


@takes_long
def test_join_names_a_voter_that_the_new_one_cannot_reach():
    join_behind_firewall()


@takes_long
def test_join_names_a_voter_that_a_new_witness_cannot_reach():
    join_behind_firewall("--witness")
