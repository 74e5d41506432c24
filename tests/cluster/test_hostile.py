"""Strangers, vandals and slow readers: the node goes on serving others."""
import concurrent.futures
import contextlib
import os
import pathlib
import random
import resource
import socket
import struct
import threading
import time

import wire
from hostile import Flood, fill_a_page, memory_mib
from kinds import needs_root, takes_long
from lab import Lab
from nodes import PATIENCE, STEADY, Cluster, wait_until
from stranger import HELLO, hello, peer_frame


def assert_serves(cluster):
    for node in cluster.nodes:
        with node.client() as connection:
            lock = f"alive/{os.urandom(4).hex()}"
            assert connection.preempt(lock).outcome == wire.YES
            assert connection.release(lock).outcome == wire.YES


def ends(connection, bound=PATIENCE):
    """The other side closes; what it sent before that."""
    connection.settimeout(bound)
    data = b""
    try:
        while True:
            piece = connection.recv(65536)
            if not piece:
                return data
            data += piece
    except ConnectionError:
        return data


GREETING = wire.hello("vandal")
BAD_CLIENT_BYTES = {
    "no hello": wire.frame(wire.STATUS, 1, struct.pack("<I", 0)),
    "a length of zero": struct.pack("<I", 0) + bytes(32),
    "a length of 4 GiB": b"\xff\xff\xff\xff" + bytes(32),
    "a length just over the limit": struct.pack("<I", 4097) + bytes(64),
    "another protocol": b"GET / HTTP/1.1\r\nHost: x\r\n\r\n",
    "an older version": wire.hello("x", low=0, high=0),
    "a newer version": wire.hello("x", low=9, high=9),
    "a hello with more behind it": wire.frame(wire.HELLO, 0, wire.hello("x")[13:] + b"more"),
    "an id with a space": wire.hello("a b"),
    "an id with a newline": wire.hello("a\nb"),
    "a second hello": GREETING + GREETING,
    "an answer": GREETING + wire.frame(wire.RESULT, 1, bytes(40)),
    "an unknown type": GREETING + wire.frame(200, 1, bytes(8)),
    "a type of zero": GREETING + wire.frame(0, 1, bytes(8)),
    "a request that is too short": GREETING + wire.frame(wire.PREEMPT, 1, bytes(4)),
    "a request that is too long": GREETING + wire.frame(wire.CHECK, 1, wire.request_body(wire.CHECK, 0, "x") + b"y"),
    "an empty name": GREETING + wire.frame(wire.CHECK, 1, wire.request_body(wire.CHECK, 0, "")),
    "a deadline of 49 days": GREETING + wire.frame(wire.CHECK, 1, wire.request_body(wire.CHECK, 0xFFFFFFFF, "x")),
    "a lease of a millisecond": GREETING + wire.frame(wire.PREEMPT, 1, wire.request_body(wire.PREEMPT, 0, "x", bytes(16), 1, ttl_ms=1)),
    "a lease of 49 days": GREETING + wire.frame(wire.PREEMPT, 1, wire.request_body(wire.PREEMPT, 0, "x", bytes(16), 1, ttl_ms=0xFFFFFFFF)),
    "a lease in a session": GREETING + wire.frame(wire.PREEMPT, 1, wire.request_body(wire.PREEMPT, 0, "x", bytes(16), 1, session=5, ttl_ms=5000)),
    "a lock-delay without a lease": GREETING + wire.frame(wire.PREEMPT, 1, wire.request_body(wire.PREEMPT, 0, "x", bytes(16), 1, delay_ms=5000)),
    "a lock-delay in a session": GREETING + wire.frame(wire.PREEMPT, 1, wire.request_body(wire.PREEMPT, 0, "x", bytes(16), 1, session=5, delay_ms=5000)),
    "a lock-delay of 49 days": GREETING + wire.frame(wire.OPEN, 1, wire.request_body(wire.OPEN, 0, "", bytes(16), 1, ttl_ms=5000, delay_ms=0xFFFFFFFF)),
    "a session without an end": GREETING + wire.frame(wire.OPEN, 1, wire.request_body(wire.OPEN, 0, "", bytes(16), 1)),
    "a renewal of nothing": GREETING + wire.frame(wire.RENEW, 1, wire.request_body(wire.RENEW, 0, "")),
    "a page of 65535 rows": GREETING + wire.frame(wire.LIST, 1, struct.pack("<IQ", 0, 0) + b"\0\0" + struct.pack("<QH", 0, 65535)),
    "a page of no rows": GREETING + wire.frame(wire.HISTORY, 1, struct.pack("<I", 0) + b"\0" + struct.pack("<QH", 0, 0)),
}


def test_malformed_client_frames_end_only_their_own_connection():
    with Cluster(followers=1) as cluster:
        for what, data in BAD_CLIENT_BYTES.items():
            for address in (cluster.leader.address, cluster.followers[0].tcp):
                with wire.connect(address) as connection:
                    connection.sendall(data)
                    answer = ends(connection)
                    assert answer == b"" or answer[4] in (wire.REFUSAL, wire.WELCOME), (what, answer)
        assert_serves(cluster)


def test_a_client_of_an_earlier_protocol_is_refused_and_told_why():
    with Cluster(followers=0) as cluster:
        for version in range(1, wire.VERSION):
            with wire.connect(cluster.leader.address) as connection:
                connection.sendall(wire.hello("x", low=1, high=version))
                answer = ends(connection)
                assert answer[4] == wire.REFUSAL and b"no common version of the client protocol" in answer, answer


def test_a_request_without_a_request_id_is_rejected_and_changes_nothing():
    with Cluster(followers=0) as cluster, cluster.leader.client("alice") as alice:
        for handle, seq in ((bytes(16), 1), (os.urandom(16), 0)):
            assert alice.preempt("x", handle=handle, seq=seq).outcome == wire.REJECTED
        assert alice.list() == []


def test_malformed_peer_frames_end_only_their_own_connection():
    with Cluster() as cluster:
        dice = random.Random(3)
        attacks = [b"", b"\0" * 64, b"\xff" * 64, struct.pack("<I", 0), b"GET / HTTP/1.1\r\n\r\n"]
        attacks += [peer_frame(kind, dice.randbytes(size)) for kind in range(0, 9) for size in (0, 1, 40, 200)]
        attacks += [struct.pack("<IB", 1 << 20, 1) + bytes(2000), struct.pack("<IB", 0x7FFFFFFF, 4)]
        for node in cluster.nodes:
            for data in attacks:
                with wire.connect(node.peer) as connection:
                    connection.sendall(data)
                    connection.shutdown(socket.SHUT_WR)
                    ends(connection)
        assert_serves(cluster)
        assert cluster.leader.status()["voters"] == 3


def test_half_a_frame_and_then_silence_is_ended_before_the_hello_and_harmless_after_it():
    with Cluster(followers=1) as cluster:
        for address in (cluster.leader.address, cluster.leader.peer):
            begin = time.monotonic()
            with wire.connect(address) as connection:
                connection.sendall(wire.hello("x")[:7])
                ends(connection)
            assert time.monotonic() - begin < 5 + PATIENCE / 2
        with cluster.leader.client("slow") as slow:
            request = wire.frame(wire.CHECK, 9, wire.request_body(wire.CHECK, 0, "x"))
            slow.socket.sendall(request[:10])
            assert_serves(cluster)
            slow.socket.sendall(request[10:])
            assert slow.receive()[0] == wire.RESULT


PAGE = wire.frame(wire.LIST, 1, struct.pack("<IQ", 10000, 0) + b"\0\0" + struct.pack("<QH", 0, 1000))


def cpu_seconds(node):
    fields = pathlib.Path(f"/proc/{node.process.pid}/stat").read_text().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def is_over(connection):
    try:
        connection.setblocking(False)
        connection.send(bytes(1))
    except BlockingIOError:
        return False
    except ConnectionError:
        return True
    return False


@takes_long
def test_a_client_that_never_reads_is_cut_off_and_delays_nobody():
    with Cluster(followers=1) as cluster:
        fill_a_page(cluster.leader)
        before = memory_mib(cluster.leader)
        with cluster.leader.client("greedy") as greedy:
            greedy.socket.settimeout(3)
            sent = 0
            try:
                while sent < 5000:
                    greedy.socket.sendall(PAGE)
                    sent += 1
            except (TimeoutError, ConnectionError):
                pass
            assert sent < 5000, "it was fed without end"
            begin = time.monotonic()
            assert_serves(cluster)
            # Where all is slow this takes long too, but not until that one is cut off.
            assert time.monotonic() - begin < 5 or not is_over(greedy.socket)
            assert memory_mib(cluster.leader) - before < 30
            wait_until(lambda: is_over(greedy.socket), "the connection that takes nothing is closed")


def test_pages_asked_for_all_at_once_are_answered_and_delay_nobody():
    with Cluster(followers=0) as cluster:
        fill_a_page(cluster.leader)
        before = memory_mib(cluster.leader)
        greedy = [cluster.leader.client(f"greedy-{number}") for number in range(10)]
        with cluster.leader.client("other") as other:
            for each in greedy:
                each.socket.sendall(PAGE * 100)
            waits = []
            for _ in range(20):
                begin = time.monotonic()
                assert other.preempt(f"other/{os.urandom(4).hex()}").outcome == wire.YES
                waits.append(time.monotonic() - begin)
            # Whoever does not run for a while is late once or twice.
            assert sorted(waits)[len(waits) * 3 // 4] < 2, waits
        assert memory_mib(cluster.leader) - before < 100

        def read_all(each):
            with each:
                for _ in range(100):
                    kind, _, body = each.receive()
                    assert kind == wire.ROWS and body[0] == wire.YES

        with concurrent.futures.ThreadPoolExecutor(len(greedy)) as pool:
            for done in [pool.submit(read_all, each) for each in greedy]:
                done.result()


def test_a_client_that_leaves_with_much_unread_keeps_no_node_busy():
    with Cluster(followers=0) as cluster:
        waits = wire.frame(wire.CHECK, 1, wire.request_body(wire.CHECK, 3600000, "x" * 200, min_index=1 << 40))
        leaver = wire.connect(cluster.leader.address)
        leaver.sendall(GREETING)
        leaver.settimeout(1)
        with contextlib.suppress(TimeoutError):
            leaver.sendall(waits * 8000)
        assert_serves(cluster)
        leaver.close()
        assert_serves(cluster)
        before = cpu_seconds(cluster.leader)
        time.sleep(2)  # the time measured, not a wait
        assert cpu_seconds(cluster.leader) - before < 1


def test_a_node_without_descriptors_says_so_once_and_serves_whom_it_has():
    with Cluster(followers=1) as cluster:
        leader = cluster.leader
        with leader.client("early") as early:
            said, crowd = len(leader.log()), []
            # A node that knows its limit from the start refuses a user other than root before descriptors run out.
            resource.prlimit(leader.process.pid, resource.RLIMIT_NOFILE, (60, 60))
            for _ in range(300):
                crowd.append(socket.socket(socket.AF_UNIX))
                crowd[-1].setblocking(False)
                with contextlib.suppress(BlockingIOError):
                    crowd[-1].connect(leader.address)
            before = cpu_seconds(leader)
            for number in range(20):
                assert early.preempt(f"early/{number}").outcome == wire.YES
                time.sleep(0.1)  # the time measured, not a wait
            assert cpu_seconds(leader) - before < 1
            assert leader.log()[said:].count("cannot accept") == 1, leader.log()[said:][:2000]
            for each in crowd:
                each.close()

        def serves():
            with contextlib.suppress(wire.Refused, wire.Closed):
                assert_serves(cluster)
                return True
        wait_until(serves, "it has seen that they have left")


@contextlib.contextmanager
def flood(network, targets):
    """2,000 connections a second, each with the begin of a TLS hello, from one host. The last 900 stay open."""
    done, held = threading.Event(), []

    def run():
        network.enter()
        while not done.wait(0.01):
            for number in range(20):
                held.append(socket.socket())
                held[-1].setblocking(False)
                with contextlib.suppress(OSError):
                    held[-1].connect(targets[number % len(targets)])
            for early in held[-200:-180]:
                with contextlib.suppress(OSError):
                    early.send(bytes((22, 3, 1, 0, 200, 1, 0, 0, 196, 3, 3)))
            while len(held) > 900:
                held.pop(0).close()
        for each in held:
            each.close()
    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()


@needs_root
def test_members_come_back_during_a_flood_of_half_open_handshakes():
    with Lab(3, faulty_disks=False) as lab:
        leader, *others = lab.nodes
        with flood(lab.network, [(node.peer.split(":")[0], node.peer_port) for node in lab.nodes]):
            wait_until(lambda: all("too many have not proved" in node.log() for node in lab.nodes), "all nodes notice the flood")
            for node in others:
                node.kill()
                node.launch()
                wait_until(node.is_ready, lambda: f"{node.name} is back\n{node.log()}")
            with leader.client("during") as client:
                assert client.preempt("during/flood").outcome == wire.YES


def test_a_node_joins_past_strangers_that_wait_to_be_let_in():
    with Cluster(followers=0) as cluster, contextlib.ExitStack() as strangers:
        for number in range(100):
            stranger = strangers.enter_context(wire.connect(cluster.leader.peer))
            stranger.sendall(hello(HELLO, (bytes(16), 0, os.urandom(16)), f"follower-{number + 100}", protocol=1))
            assert stranger.recv(5)[4] == 2, "it was not greeted"
        follower = cluster.add(1).start()
        # Nobody waits for so long that they give up: that is after a minute.
        wait_until(follower.is_ready, "it was let in", 45)


def test_strangers_that_come_again_and_again_do_not_fill_the_journal():
    with Cluster(followers=0) as cluster:
        leader = cluster.leader
        said, cluster_id, begin = len(leader.log()), os.urandom(16), time.monotonic()
        for number in range(200):
            name = "follower-9" if number < 100 else f"follower-{number}"
            with wire.connect(leader.peer) as foreign:
                foreign.sendall(hello(HELLO, (cluster_id, 5, os.urandom(16)), name, protocol=1))
                # The node waits for this end to close, so that a node on its host can see who refuses it.
                assert b"foreign cluster" in foreign.recv(65536)
        lines = leader.log()[said:].strip().splitlines()
        assert "refused the node follower-9" in lines[0] and len(lines) <= 12 * (1 + (time.monotonic() - begin) // 60), lines[:20]


def test_a_flood_of_half_open_handshakes_from_many_addresses_unseats_no_leader_and_keeps_no_member_out():
    with Cluster(settings=STEADY) as cluster:
        leader, victim = cluster.nodes[:2]
        term = leader.status()["term"]
        with Flood(leader.peer) as flood:
            wait_until(lambda: flood.count > 1000, "the flood has begun")
            assert_serves(cluster)
            victim.kill()
            victim.launch()
            wait_until(victim.is_ready, "a member comes back")
            wait_until(lambda: flood.count >= 10000, "10,000 handshakes have begun", 10 * PATIENCE)
            assert_serves(cluster)
        assert leader.status()["term"] == term and leader.status()["role"] == "leader", leader.log()
