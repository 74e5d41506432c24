"""Users of the real programs: what one may have of the cluster, how an operator ends all of it, and whose a client id is."""
import contextlib
import json
import shutil
import sqlite3
import struct

import wire
from commands import tool
from kinds import needs_root
from nodes import Cluster, wait_until
from rescues import backup, restore
from sums import write_sum
from users import acting_as

NOBODY = 65534
# Above what the log had, and below where it goes on.
FIRST_ID = 1 << 30


def open_session(node, user):
    node.directory.chmod(0o755)
    with acting_as(user), node.client(f"client-of-{user}") as client:
        assert client.open_session(86_400_000).outcome == wire.YES


def host_of_its_own(node):
    """To the node this is another machine."""
    file = node.directory / f"{node.name}.machine-id"
    file.write_text("0123456789abcdef" * 2 + "\n")
    node.prefix = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/machine-id && exec "$@"', str(file)]


def multiply_session(node, count):
    """The only session of a stopped node is there so often. Only the id differs, in the row and in its body."""
    with contextlib.closing(sqlite3.connect(node.data / "dlock.db")) as database:
        (client, body), = database.execute("SELECT client, body FROM session")
        database.executemany("INSERT INTO session VALUES (?, ?, ?, ?)", (
            (str(each), client, each, body[:1] + struct.pack("<Q", each) + body[9:]) for each in range(FIRST_ID, FIRST_ID + count - 1)))
        database.commit()
    write_sum(node)


@needs_root
def test_one_user_is_refused_at_a_quarter_of_all_sessions_and_others_are_not():
    with Cluster(followers=0) as cluster:
        leader = cluster.leader
        open_session(leader, NOBODY)
        file = backup(cluster, "backup")
        leader.stop()
        shutil.rmtree(leader.data)
        leader.data.mkdir()
        # What begins anew goes on far above, so that there is room for ids below.
        restored = restore(leader, file, "--grants-after=0", "--accept-loss")
        assert restored[0] == 0, restored
        multiply_session(leader, 250_000)
        leader.start()
        wait_until(leader.is_ready, "it leads again")
        status, out, error = tool(cluster, "preempt", "--ttl", "1h", "one/more", user=NOBODY)
        assert (status, out) == (2, "") and error.count("\n") == 1 and "a user may have at most 250000 sessions and leases" in error, (status, out, error)
        assert tool(cluster, "forget-cluster")[0] == 0
        assert "250000 sessions and leases, and gets no more than 250000" in tool(cluster, "status", "--problems")[1]
        for other in (None, 65533):
            done = tool(cluster, "preempt", "--ttl", "1h", f"of/{other}", user=other)
            assert done[0] == 0, done


@needs_root
def test_an_operator_evicts_a_user_through_a_socket_and_the_history_says_why():
    with Cluster(followers=1) as cluster:
        wait_until(cluster.followers[0].is_ready, "it has joined")
        for taken in (["plain"], ["--ttl", "1h", "lease"], ["--once-per", "1h", "once"]):
            assert tool(cluster, "preempt", *taken, user=NOBODY)[0] == 0
        assert tool(cluster, "preempt", "other")[0] == 0
        evict = ["evict", "--reason", "it fills the tables", f"uid:{NOBODY}"]
        for refused in (tool(cluster, *evict, user=NOBODY), tool(cluster, *evict, server=cluster.leader.tcp), tool(cluster, "evict", "uid:1")):
            assert refused[0] == 2 and refused[2].count("\n") == 1, refused
        assert tool(cluster, *evict) == (0, f"uid:{NOBODY} holds nothing now\n", "")
        assert tool(cluster, *evict) == (1, f"uid:{NOBODY} held nothing\n", "")
        assert [json.loads(line)["lock"] for line in tool(cluster, "--json", "list")[1].splitlines()] == ["other"]
        assert tool(cluster, "preempt", "--once-per", "1h", "once")[0] == 0
        told = [event["detail"] for event in map(json.loads, tool(cluster, "--json", "history")[1].splitlines()) if event["kind"] == "evict"]
        assert len(told) == 3, told
        assert all(detail.startswith(f"uid:{NOBODY} evicted by uid:0 on ") and detail.endswith(": it fills the tables") for detail in told), told


@needs_root
def test_a_client_that_connected_before_its_node_joined_is_a_user_of_its_host_and_only_root_of_another_acts_for_it():
    cluster = Cluster(followers=1)
    follower, = cluster.followers
    host_of_its_own(follower)
    cluster.directory.chmod(0o755)
    try:
        follower.start()
        with acting_as(998):
            there = follower.client("shared")
        cluster.leader.start()
        cluster.wait_for_voters(2)
        wait_until(lambda: all(node.level() >= 2 for node in cluster.nodes), "all members know that users have a host")
        token = there.preempt("a").token
        with acting_as(998), cluster.leader.client("shared") as here:
            refused = here.release("a", token=token)
            assert refused.outcome == wire.REJECTED and "another user" in refused.reason, refused
        assert there.release("a", token=token).outcome == wire.YES
        token = there.preempt("a").token
        with cluster.leader.client("shared") as root:
            assert root.release("a", token=token).outcome == wire.YES
    finally:
        cluster.__exit__(None)


@needs_root
def test_one_user_cannot_have_all_watches_of_a_node():
    with Cluster(followers=0) as cluster:
        leader, watchers = cluster.leader, []
        cluster.directory.chmod(0o755)
        watches = b"".join(wire.frame(wire.WATCH, tag, wire.watch_body("x", deadline_ms=3_600_000)) for tag in range(32))
        with acting_as(NOBODY):
            # All that a node has are 20,000.
            for number in range(625):
                watchers.append(leader.client(f"watcher-{number}"))
                watchers[-1].socket.sendall(watches)
        kind, _, body = watchers[-1].receive()
        refused = wire.Changes(wire.Reader(body))
        assert kind == wire.CHANGES and refused.outcome == wire.UNKNOWN and "half of the watches" in refused.reason, refused.reason
        with acting_as(NOBODY - 1), leader.client("other") as other:
            assert other.watch("x", deadline_ms=1).outcome == wire.YES
        for watcher in watchers:
            watcher.socket.close()
