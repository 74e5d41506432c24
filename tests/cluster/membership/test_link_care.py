"""What a node does for its links when a host dies in silence, descriptors run out, or the leader sends nonsense."""
import contextlib
import pathlib
import resource
import socket

import wire
from commands import tool
from holds import Hold
from nodes import BUILD, PATIENCE, STEADY, Cluster, wait_until
from runs import environment_of, state_of

ESTABLISHED, KEEPALIVE_TIMER = "01", "02:"


def sockets_at(ports):
    """{(local port, remote port): its keepalive timer runs}, of both ends of each TCP connection to these ports."""
    rows = [line.split() for line in pathlib.Path("/proc/net/tcp").read_text().splitlines()[1:]]
    found = {(int(row[1][-4:], 16), int(row[2][-4:], 16)): row[5].startswith(KEEPALIVE_TIMER) for row in rows if row[3] == ESTABLISHED}
    return {ends: probes for ends, probes in found.items() if ports & set(ends)}


def test_both_ends_of_a_link_and_of_a_connection_probe_for_a_dead_host():
    with Cluster(followers=1) as cluster, Hold(cluster, "job", environment=environment_of(cluster, DLOCK_SERVER=cluster.leader.tcp)) as hold:
        hold.line()
        for ports in {node.peer_port for node in cluster.nodes}, {cluster.leader.client_port}:
            def all_probe(ports=ports):
                found = sockets_at(ports)
                return len(found) >= 2 and all(found.values())
            wait_until(all_probe, lambda ports=ports: f"keepalive on all of {sockets_at(ports)}", PATIENCE / 3)


def test_a_node_without_descriptors_leaves_callers_waiting_and_takes_them_later():
    with Cluster(followers=0) as cluster, cluster.leader.client() as early, contextlib.ExitStack() as stack:
        leader, pid = cluster.leader, cluster.leader.process.pid
        before = resource.prlimit(pid, resource.RLIMIT_NOFILE)
        resource.prlimit(pid, resource.RLIMIT_NOFILE, (4, before[1]))
        stack.enter_context(socket.create_connection(("127.0.0.1", leader.peer_port)))
        leader.wait_for_words("cannot accept another node: Too many open files")
        # The caller still waits in the socket. A node that asked for it without a pause would never sleep.
        wait_until(lambda: all(state_of(pid) == "S" for _ in range(100)), "the node sleeps", PATIENCE / 3)
        assert early.preempt("db").outcome == wire.YES
        resource.prlimit(pid, resource.RLIMIT_NOFILE, before)
        cluster.add(1).bring_up()
        assert leader.log().count("cannot accept another node") == 1


def test_a_node_drops_a_malformed_snapshot_and_takes_a_sound_one_later():
    """S2. The leader has the bug SNAPSHOT of planted.txt."""
    with Cluster(followers=0, settings=f"{STEADY}[log]\nkeep_entries = 1000\n") as cluster:
        leader = cluster.leader
        with leader.client() as client:
            token = client.preempt("db").token
        while leader.sql("SELECT min(idx) FROM log")[0][0] <= token:
            tool(cluster, "bench", "--clients", "64", "--seconds", "1")
        sound = leader.program, leader.environment
        leader.stop()
        leader.program, leader.environment = BUILD / "planted/dlockd", leader.environment | {"MUTATION": "SNAPSHOT"}
        leader.bring_up()
        new = cluster.add(1)
        new.launch()
        new.wait_for_words("dropped a malformed snapshot from the leader")
        assert new.process.poll() is None and not new.sql("SELECT * FROM lock")
        leader.stop()
        leader.program, leader.environment = sound
        leader.bring_up()
        cluster.wait_for_voters(2)
        with new.client() as client:
            assert client.check("db").token == token
