"""Users keep their client ids and locks when their host gets another node. No other host gets them."""
import json
import subprocess

from commands import tool
from hosts import Hosts, on_host
from kinds import needs_root
from nodes import DLOCKD, PATIENCE, wait_until
from sites import join

USER = 12345


def lose(cluster, node):
    node.kill()
    cluster.nodes.remove(node)
    wait_until(lambda: cluster.links(cluster.leader).get(node.name, "none") == "none", "the leader misses it")


def remove(cluster, node):
    cluster.remove(node)
    lose(cluster, node)


def works(cluster, node, *arguments):
    status, _, error = tool(cluster, *arguments, server=node.address, user=USER)
    assert status == 0, (arguments, error)


def is_refused(cluster, node, *arguments, user=USER):
    status, _, error = tool(cluster, *arguments, server=node.address, user=user)
    assert status == 2 and "belongs to another user" in error, (status, error)


@needs_root
def test_users_of_a_guest_keep_their_locks_when_it_gets_a_new_node():
    with Hosts(followers=0, spare=3) as cluster:
        guest = join(cluster, 2, "--guest")
        for name in "abc":
            works(cluster, guest, "lock", name)
        remove(cluster, guest)
        is_refused(cluster, join(cluster, 3, "--guest"), "unlock", "a")     # with its name and its machine id
        guest = join(cluster, 2, "--guest")
        works(cluster, guest, "unlock", "a")
        assert "removed" not in tool(cluster, "show", "b", server=cluster.leader.address)[1]
        lose(cluster, guest)
        guest = join(cluster, 4, guest.name)
        works(cluster, guest, "unlock", "b")
        is_refused(cluster, join(cluster, 2, "--guest"), "unlock", "c")     # they have moved to host 4
        works(cluster, guest, "unlock", "c")


@needs_root
def test_users_keep_their_locks_when_a_voter_becomes_a_guest_and_a_voter_again():
    with Hosts(followers=0, spare=2) as cluster:
        voter = join(cluster, 2)
        works(cluster, voter, "--client", "first", "lock", "a")
        remove(cluster, voter)
        is_refused(cluster, join(cluster, 3, "--guest"), "--client", "first", "unlock", "a")
        guest = join(cluster, 2, "--guest")
        is_refused(cluster, guest, "--client", "first", "unlock", "a", user=USER + 1)
        works(cluster, guest, "--client", "first", "unlock", "a")
        works(cluster, guest, "--client", "second", "lock", "b")
        remove(cluster, guest)
        works(cluster, join(cluster, 2), "--client", "second", "unlock", "b")


@needs_root
def test_clients_over_tcp_keep_their_locks_when_their_host_becomes_a_guest():
    with Hosts(followers=0, spare=2) as cluster:
        status, _, error = on_host(cluster.network, 2, lambda: tool(cluster, "lock", "a", server=cluster.leader.tcp, user=USER))
        assert status == 0, error
        assert json.loads(tool(cluster, "--json", "list", server=cluster.leader.address)[1])["user"] == "tcp"
        is_refused(cluster, join(cluster, 3, "--guest"), "unlock", "a")
        works(cluster, join(cluster, 2, "--guest"), "unlock", "a")


@needs_root
def test_users_of_a_guest_keep_their_locks_in_a_recovered_cluster():
    with Hosts(followers=1, spare=2) as cluster:
        leader = cluster.leader
        guest = join(cluster, 3, "--guest")
        works(cluster, guest, "lock", "a")
        cluster.kill()
        cluster.nodes = [leader]
        subprocess.run([DLOCKD, "--config-dir", leader.config, "--recover", "--accept-loss", "--grants-after=0", "leader"],
                       check=True, capture_output=True, timeout=PATIENCE)
        leader.bring_up()
        for user in None, USER:
            tool(cluster, "forget-cluster", user=user)
        is_refused(cluster, join(cluster, 4, "--guest"), "unlock", "a")
        works(cluster, join(cluster, 3, "--guest"), "unlock", "a")
