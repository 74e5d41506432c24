"""The memory that a node needs when a load is over."""
import os
import struct

import wire
from asking import pipelined
from memory import is_sanitized, most_mib, own_mib
from nodes import Cluster, wait_until


def change_all(client, kind, seq, handles, tokens):
    bodies = [wire.request_body(kind, 600000, f"job/{number}", handle, seq, token=token) for number, (handle, token) in enumerate(zip(handles, tokens))]
    answers = pipelined(client, [(kind, body) for body in bodies])
    assert all(answer.outcome == wire.YES for answer in answers)
    return [answer.token for answer in answers]


def wait_until_small(node):
    wait_until(lambda: own_mib(node) < 8, lambda: f"{node.name} has {own_mib(node):.1f} MiB of its own")


def test_a_node_without_locks_gives_back_the_memory_of_a_load():
    with Cluster() as cluster, cluster.leader.client("me") as client:
        handles, tokens = [os.urandom(16) for _ in range(1000)], [0] * 1000
        for seq in range(1, 21):
            tokens = change_all(client, wire.PREEMPT if seq % 2 else wire.RELEASE, seq, handles, tokens)
        for node in cluster.nodes:
            if not is_sanitized(node):
                wait_until_small(node)


def test_many_looks_at_a_lock_with_many_holders_take_little_memory():
    lock, looks = "x" * 255, 900
    with Cluster(followers=0) as cluster, cluster.leader.client("holder") as client:
        takes = [wire.request_body(wire.PREEMPT, 600000, lock, os.urandom(16), 1, slots=1000) for _ in range(1000)]
        assert all(answer.outcome == wire.YES for answer in pipelined(client, [(wire.PREEMPT, body) for body in takes]))
        with cluster.leader.client("reader") as reader:
            body = struct.pack("<IQB", 600000, 0, False) + wire.text8(lock) + struct.pack("<Q", 0)
            reader.socket.sendall(b"".join(wire.frame(wire.SHOW, tag, body) for tag in range(looks)))
            assert sorted(reader.receive()[1] for _ in range(looks)) == list(range(looks))
        assert is_sanitized(cluster.leader) or most_mib(cluster.leader) < 64
