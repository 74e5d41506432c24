"""Links between hosts: a node is who has its key, and nobody else."""
import contextlib
import functools
import os
import pathlib
import re
import shutil

import wire
from commands import tool
from hosts import Encrypted, Hosts, on_host
from kinds import needs_root
from network import address
from nodes import empty, wait_until
from sites import let_it_listen
from stranger import GONE, OUTDATED, REVOKED, UNKNOWN_NODE, WELCOME, Impostor, Key, Link, enter, greet, hello, identity_of


@needs_root
def test_a_member_is_who_has_its_key():
    with Hosts() as cluster:
        cluster.wait_until_encrypted()
        leader, member, _ = cluster.nodes
        own = Key(cluster.directory)
        _, of_member, of_other = [Key(cluster.directory, node.data / "node.key") for node in cluster.nodes]
        identity = identity_of(member)

        def said(identity, key):
            return cluster.outside(functools.partial(greet, leader.peer, identity, key, member.name))
        for what, claimed, key, reason in (
            ("a key of its own", identity, own, "its key is not the one that joined"),
            ("the key of another member", identity, of_other, "its key is not the one that joined"),
            ("no key", identity, None, "must be encrypted"),
            ("a number that no member has yet", (identity[0], UNKNOWN_NODE, os.urandom(16)), own, "not known as a member yet"),
            ("the key of a member, and another database", (*identity[:2], os.urandom(16)), of_member, "its database is not the one"),
        ):
            answer = said(claimed, key)
            assert answer and reason in answer, (what, answer)
        assert said(identity, of_member) is None, "who copied a key is taken for its node"
        assert set(cluster.links(leader).values()) == {"encrypted"}


@needs_root
def test_a_leader_without_data_does_not_believe_a_plain_call_from_another_host():
    with Hosts(followers=0, is_open=False) as cluster:
        leader = cluster.leader
        leader.kill()
        empty(leader)
        let_it_listen(leader)
        made = leader.log().count("created a new cluster")
        leader.launch()

        def call():
            with contextlib.suppress(OSError, wire.Closed):
                return greet(leader.peer, (os.urandom(16), 5, os.urandom(16)), None, "stranger")
        wait_until(lambda: "must be encrypted" in (cluster.outside(call) or ""), lambda: f"it refuses the call\n{leader.log()}")
        wait_until(lambda: leader.log().count("created a new cluster") > made, lambda: f"it makes its cluster\n{leader.log()}")


@needs_root
def test_a_removed_node_is_cut_off_and_its_key_is_refused_for_good():
    with Hosts(followers=3) as cluster:
        cluster.wait_until_encrypted()
        leader, first, running, off = cluster.nodes
        keys = [Key(cluster.directory, node.data / "node.key") for node in (running, off)]
        off.kill()
        for node in (running, off):
            cluster.remove(node)
        wait_until(lambda: running.process.poll() is not None or not running.status()["leader"], "the removed node hears no leader")
        off.launch()
        wait_until(lambda: all("was removed from the cluster" in node.log() for node in (running, off)),
                   lambda: f"both are told\n{running.log()}\n{off.log()}")
        cluster.nodes = cluster.nodes[:2]

        def answers(node):
            return [cluster.outside(functools.partial(enter, node.peer, key)) for key in keys]
        assert answers(leader) == [REVOKED, REVOKED]
        leader.stop()
        wait_until(lambda: first.status()["role"] == "leader", "the other leads")
        assert answers(first) == [REVOKED, REVOKED] and first.status()["members"] == 2
        _, history, _ = tool(cluster, "history", server=first.address)
        assert re.findall(r"uid:0@\S+ removed (\S+);", history) == [running.name, off.name], history


@needs_root
def test_a_node_that_was_off_finds_a_leader_among_nodes_that_it_does_not_know():
    with Hosts(spare=1) as cluster:
        cluster.wait_until_encrypted()
        leader, removed, off = cluster.nodes
        off.kill()
        new = cluster.grow()
        wait_until(lambda: new.status()["voters"] == 4, "the new node votes")
        cluster.remove(removed)
        wait_until(lambda: new.status()["voters"] == 3, "the removed node does not")
        for node in (removed, leader):
            node.kill()
        off.start()
        # For a moment, the new node still names the dead leader.
        wait_until(lambda: off.is_ready() and new.is_ready(), lambda: f"two of three voters have a leader\n{off.log()}\n{new.log()}")
        assert cluster.links(off)[new.name] == "encrypted"


@needs_root
def test_a_guest_cannot_send_other_nodes_away():
    with Hosts(spare=1) as cluster:
        guest = cluster.grow("--guest")
        key, identity = Key(cluster.directory, guest.data / "node.key"), identity_of(guest)
        guest.kill()
        cluster.nodes.remove(guest)

        def refuse(node, reason):
            with Link(node.peer, key) as link:
                link.meet(identity, guest.name)
                link.refuse(reason)
        for reason in OUTDATED, GONE:
            for node in cluster.nodes:
                on_host(cluster.network, guest.number, functools.partial(refuse, node, reason))
                assert node.status()["leader"], (node.name, node.log())


def impersonate(key_of, warning):
    """Somebody else takes the address of a dead node. The leader warns, and tells it nothing."""
    with Hosts() as cluster:
        cluster.wait_until_encrypted()
        leader, victim = cluster.nodes[:2]
        victim.kill()
        with Impostor(cluster.network, victim.number, key_of(cluster), hello(WELCOME, identity_of(victim), victim.name)) as impostor:
            # The other follower dials too, so the number of visits says nothing about the leader.
            leader.wait_for_words(warning)
            met = impostor.met
            wait_until(lambda: impostor.met > met, "a node dials again")
            assert identity_of(leader)[0] not in impostor.heard and cluster.links(leader)[victim.name] == "none"
        victim.start()
        cluster.wait_for_voters(3)


@needs_root
def test_a_node_tells_nothing_to_a_strange_key_at_the_address_of_a_member():
    impersonate(lambda cluster: Key(cluster.directory), "its key is not the expected one")


@needs_root
def test_a_node_does_not_go_on_without_encryption_when_a_member_answers_so():
    impersonate(lambda cluster: None, "it does not answer with TLS")


@needs_root
def test_a_copied_state_directory_takes_nobodys_place():
    with Hosts(spare=1) as cluster:
        cluster.wait_until_encrypted()
        original = cluster.nodes[1]
        (cluster.directory / "copy").mkdir()
        copy = cluster.node("follower-1", [cluster.leader.peer], 4, cluster.directory / "copy")
        shutil.copytree(original.data, copy.data, dirs_exist_ok=True)
        copy.launch()
        cluster.nodes.append(copy)                  # to be ended
        wait_until(lambda: address(original.number) in copy.log(), lambda: f"the copy is told where the original is\n{copy.log()}")
        assert cluster.links(cluster.leader)["follower-1"] == "encrypted" and cluster.leader.status()["members"] == 3

        # A backup has no key.
        copy.kill()
        original.kill()
        (copy.data / "node.key").unlink()
        copy.launch()
        copy.wait_for_words('run "dlockctl invite follower-1" on another member, and "dlockctl join" here')
        assert not copy.status()["leader"]
        copy.kill()
        cluster.nodes.pop()
        original.start()
        cluster.wait_for_voters(3)


def connections_to(nodes):
    """{(port, port of the other side)} of the links that were dialled to these nodes."""
    ports = {node.peer_port for node in nodes}
    rows = [line.split() for line in pathlib.Path("/proc/net/tcp").read_text().splitlines()[1:]]
    established = [[int(end.split(":")[1], 16) for end in row[1:3]] for row in rows if row[3] == "01"]
    return {(port, other) for port, other in established if port in ports}


def test_the_next_leader_uses_the_links_that_are_there_without_a_handshake():
    with Encrypted() as cluster:
        cluster.wait_until_encrypted()
        before = connections_to(cluster.followers)
        cluster.leader.kill()
        status, _, error = tool(cluster, "preempt", "backup")
        assert status == 0, error
        after = connections_to(cluster.followers)
        assert after and after <= before, (before, after)
        assert {"encrypted", "none"} == set(cluster.links(cluster.followers[0]).values())
