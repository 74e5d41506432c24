"""A leader that has lost its disk makes no second cluster, and no stranger keeps a new leader from making the first."""
import contextlib
import os
import shutil
import socket

import wire
from hosts import Hosts
from kinds import needs_root, takes_long
from machines import Machines, make_cluster
from network import address
from nodes import Cluster, empty, wait_until
from sites import Site, let_it_listen
from stranger import Key, Link, greet

CREATED = "created a new cluster"


def lose_disk(node):
    node.stop()                              # so the others do not dial it
    empty(node)
    node.log_path.unlink()


def knows(leader, *members):
    file = leader.config / "cluster/members"
    return file.exists() and all(member.peer in file.read_text() for member in members)


def test_bootstrap_now_that_is_left_in_the_file_makes_no_second_cluster():
    with Cluster() as cluster:
        leader, first = cluster.leader, cluster.leader.status()["cluster"]
        lose_disk(leader)
        leader.bring_up()
        assert leader.status()["cluster"] == first and CREATED not in leader.log(), leader.log()


@needs_root
def test_a_reinstalled_host_with_bootstrap_now_asks_the_hosts_of_join():
    with Machines(3) as (a, b, c):
        make_cluster(a, b)
        a.systemctl("stop", "dlock-leader")  # so the other does not dial it
        settings = (a.config / "leader.ini").read_text()
        a.reinstall()
        (a.config / "leader.ini").write_text(f"{settings}join = {address(c.number)}:7402, {address(b.number)}:7402\n")
        a.systemctl("start", "dlock-leader")
        wait_until(lambda: CREATED in a.logs() or 'run "dlockctl invite leader"' in a.logs(), a.logs)
        assert CREATED not in a.logs() and "bootstrap = now and join = none, and restart" in a.logs(), a.logs()

        (a.config / "leader.ini").write_text(f"{settings}join = none\n")
        a.cut_power()
        a.systemctl("start", "dlock-leader")
        a.wait_for_voters("leader")


@takes_long
def test_a_trial_that_was_deleted_can_begin_again():
    with Cluster() as cluster:
        first = cluster.leader.status()["cluster"]
        for node in cluster.nodes:
            node.kill()
            empty(node)
        for node in reversed(cluster.nodes):
            node.start()
        cluster.wait_for_voters(3)
        assert cluster.leader.status()["cluster"] != first


@needs_root
def test_a_first_host_without_join_waits_for_the_members_that_it_knew():
    with Site() as site:
        leader = site.leader
        let_it_listen(leader)
        leader.stop()
        leader.start()
        followers = site.grow()
        lose_disk(leader)
        for node in followers:
            node.kill()
        leader.start()                       # a leader that may create a cluster answers nobody before it has
        assert leader.status()["role"] == "joining" and CREATED not in leader.log(), leader.log()
        for node in followers:
            node.start()
        leader.wait_for_words('run "dlockctl invite leader" on a member, and "dlockctl join" here')

        # The setting that the journal names was not used for the old cluster, so it counts.
        assert "to create a new cluster instead, set [cluster] bootstrap = now\n" in leader.log()
        leader.kill()
        leader.configure([])
        leader.start()
        assert CREATED in leader.log()
        wait_until(lambda: not knows(leader), "it forgets the old members")


@needs_root
def test_the_journal_says_how_to_use_bootstrap_now_again():
    with Site(count=2) as site:
        leader = site.leader
        follower = site.add(2)
        wait_until(lambda: knows(leader, follower), "the leader notes the member")
        lose_disk(leader)
        leader.start()
        assert CREATED not in leader.log() and f"delete {leader.config}/cluster/members, and restart" in leader.log(), leader.log()
        leader.kill()
        (leader.config / "cluster/members").unlink()
        leader.start()
        assert CREATED in leader.log()


@needs_root
def test_a_leader_that_cannot_note_the_members_says_what_to_set():
    with Site(count=2) as site:
        (site.leader.config / "cluster").write_text("not a directory")
        site.add(2)
        site.leader.wait_for_words("name other members in [cluster] join, and set bootstrap = auto")


@needs_root
def test_a_stranger_with_a_key_does_not_keep_a_new_leader_from_its_cluster():
    with Hosts(followers=0, is_open=False) as cluster:
        leader, key = cluster.leader, Key(cluster.directory)
        lose_disk(leader)
        let_it_listen(leader)
        leader.launch()

        def call():
            with contextlib.suppress(OSError, wire.Closed):
                with Link(leader.peer, key):
                    pass                     # as a member does that expects another key
                greet(leader.peer, (os.urandom(16), 5, os.urandom(16)), key, "stranger")
            return CREATED in leader.log() or "found an existing cluster" in leader.log()
        wait_until(lambda: cluster.outside(call), leader.log)
        assert CREATED in leader.log() and "ignored a call from" in leader.log(), leader.log()


@needs_root
def test_a_first_host_that_has_lost_its_note_too_finds_the_members_that_call_it():
    with Site() as site:
        leader = site.leader
        site.grow()
        leader.kill()
        empty(leader)
        leader.log_path.unlink()
        shutil.rmtree(leader.config / "cluster")
        let_it_listen(leader)
        leader.launch()
        wait_until(lambda: CREATED in leader.log() or 'run "dlockctl invite leader"' in leader.log(), leader.log)
        assert CREATED not in leader.log() and leader.status()["role"] == "joining", leader.log()


@takes_long
def test_a_stranger_that_listens_and_says_nothing_only_delays_a_new_leader():
    with Hosts(followers=0, is_open=False) as cluster:
        leader, key = cluster.leader, Key(cluster.directory)
        lose_disk(leader)
        let_it_listen(leader)

        def call():
            with contextlib.suppress(OSError, wire.Closed), Link(leader.peer, key):
                pass
            return CREATED in leader.log()
        with cluster.outside(lambda: socket.create_server(("", int(leader.peer.rpartition(":")[2])))):
            leader.launch()
            wait_until(lambda: cluster.outside(call), leader.log)
