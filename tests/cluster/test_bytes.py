"""One user's share of the memory for names and notes."""
import os
import struct

import wire
from asking import pipelined
from kinds import needs_root
from nodes import Cluster
from users import acting_as

HOLDER = b"\1" + wire.text8("n" * 255) + wire.text8("") + wire.text8("u" * 255) + struct.pack("<I", 0)


def long_locks(number):
    """A request for eight locks with the longest names and notes."""
    first, *further = [f"{number}/{part}/".ljust(255, "x") for part in range(8)]
    body = wire.request_body(wire.PREEMPT, wire.DEADLINE_MS, first, os.urandom(16), 1, further=further)
    return wire.PREEMPT, body[:-2] + struct.pack("<H", len(HOLDER)) + HOLDER


@needs_root
def test_a_user_with_long_notes_is_refused_at_64_mib_and_others_go_on():
    with Cluster(followers=0) as cluster:
        cluster.directory.chmod(0o755)
        with acting_as(1001):
            greedy = cluster.leader.client("greedy")
        with acting_as(1002):
            modest = cluster.leader.client("modest")
        with greedy, modest, cluster.leader.client("root") as root:
            results = pipelined(greedy, [long_locks(number) for number in range(11000)])
            granted = sum(result.outcome == wire.YES for result in results)
            assert 60 << 20 < granted * 8 * (255 + len(HOLDER)) <= 64 << 20, granted
            assert results[-1].outcome == wire.REJECTED and "64 MiB of lock names and notes" in results[-1].reason
            assert pipelined(modest, [long_locks("modest")])[0].outcome == wire.YES
            assert pipelined(root, [long_locks("root")])[0].outcome == wire.YES
            for part in range(8):
                assert greedy.release(f"0/{part}/".ljust(255, "x")).outcome == wire.YES
            assert pipelined(greedy, [long_locks("again")])[0].outcome == wire.YES
