"""A node that comes back after a long time, and does not know the locks yet."""
import re
import signal
import struct

import wire
from commands import tool
from disk import Disk
from flooding import INVITES, QUEUE, preempt
from kinds import takes_long
from nodes import DISK, PATIENCE, STEADY, Cluster, wait_until

# Longer than a node waits for its leader after its start.
DEADLINE_MS = 2500


def reads_of(lock, deadline_ms):
    """The frames of every kind of read."""
    deadline, name = struct.pack("<I", deadline_ms), wire.text8(lock)
    rows = deadline + struct.pack("<QB", 0, False) + name + struct.pack("<Q", 0)
    bodies = {
        wire.CHECK: wire.request_body(wire.CHECK, deadline_ms, lock),
        wire.SHOW: rows,
        QUEUE: rows,
        wire.LIST: deadline + struct.pack("<Q", 0) + name + b"\0" + struct.pack("<QH", 0, 10),
        wire.HISTORY: deadline + name + struct.pack("<QH", 0, 10),
        wire.WATCH: wire.watch_body(lock, deadline_ms=deadline_ms),
        wire.BACKUP: deadline + struct.pack("<QQQ", 0, 0, 0),
        INVITES: deadline,
    }
    return [wire.frame(kind, kind, body) for kind, body in bodies.items()]


def leave_behind(cluster, late, alice, thousands=8):
    """Kills the node, and acquires so many thousand locks that it needs a snapshot. Returns the token of "job", and the node's disk."""
    wait_until(lambda: late.sql("SELECT count(*) FROM address")[0][0] > 0, "it has a state of its own")
    late.kill()
    known, token = alice.status()["log_last"], alice.preempt("job").token
    for batch in range(thousands):  # more than the leader keeps in memory
        alice.socket.sendall(b"".join(preempt(f"{batch}/{number}/{'x' * 240}") for number in range(1000)))
        assert {alice.receive()[2][0] for _ in range(1000)} == {wire.YES}
    wait_until(lambda: alice.status()["log_first"] > known + 1, "the log has lost what the node lacks")

    disk = Disk(DISK, cluster.directory / "disk", late.data)
    late.environment.update({**disk.environment, "ASAN_OPTIONS": "verify_asan_link_order=0"})
    return token, disk


def test_a_node_that_loads_a_snapshot_answers_no_read_before_it_knows_the_locks():
    with Cluster(settings=f"[log]\nkeep_entries = 1000\n{STEADY}") as cluster, cluster.leader.client("alice") as alice:
        leader, _, late = cluster.nodes
        token, disk = leave_behind(cluster, late, alice)
        leader.process.send_signal(signal.SIGSTOP)
        late.start()
        disk.stall(10 * PATIENCE)
        leader.process.send_signal(signal.SIGCONT)
        wait_until(late.is_ready, "it hears its leader")
        with late.client() as reader, late.client() as patient:
            patient.send(wire.CHECK, wire.request_body(wire.CHECK, 3600000, "job"))
            reads = reads_of("job", DEADLINE_MS)
            reader.socket.sendall(b"".join(reads))
            told = {kind: (body[0], b"behind" in body) for _, kind, body in (reader.receive() for _ in reads)}
            assert set(told.values()) == {(wire.UNKNOWN, True)}, told
            disk.heal()
            assert wire.Result(wire.Reader(patient.receive()[2])).token == token
            assert reader.list("job") == [("job", "alice", token)]
        late.wait_for_words("installed a snapshot")
        (index,) = re.findall(r"receiving a snapshot.*?installed a snapshot of the map at entry (\d+)", late.log(), re.S)
        # After its pause, the leader may have lost its role.
        sending = f"sending a snapshot of the map at entry {index} to {late.name}\n"
        assert max(node.log().count(sending) for node in cluster.nodes) == 1


@takes_long
def test_a_node_that_receives_a_snapshot_for_a_minute_says_so_and_does_not_blame_the_network():
    with Cluster(settings=f"[log]\nkeep_entries = 1000\n{STEADY}") as cluster, cluster.leader.client("alice") as alice:
        late = cluster.followers[1]
        _, disk = leave_behind(cluster, late, alice, thousands=40)
        cluster.leader.process.send_signal(signal.SIGSTOP)
        late.start()
        disk.set("sync_ns", 2_000_000_000)
        cluster.leader.process.send_signal(signal.SIGCONT)

        def problems():
            return tool(cluster, "status", "--problems", server=cluster.leader.address)[1]

        wait_until(lambda: "its clients get no lock" in problems(), lambda: f"the problem is listed\n{late.log()}", 60 + PATIENCE)
        assert f"{late.name} is still receiving a snapshot" in problems() and "MTU" not in problems(), problems()
        disk.heal()
        late.wait_for_words("installed a snapshot")
        wait_until(lambda: "snapshot" not in problems(), "the problem ends")
        assert "MTU" not in late.log(), late.log()
