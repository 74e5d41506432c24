"""One user's share of the memory for names and notes."""
import os
import struct

import wire
from alarm_hosts import SEND, Alarms
from asking import pipelined
from commands import tool
from kinds import needs_root, takes_long
from nodes import Cluster, lasting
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


@takes_long
def test_a_limit_that_is_near_sends_one_alarm_and_an_eviction_ends_it():
    with Cluster(followers=0) as cluster:
        alarms = Alarms(cluster, SEND)
        with acting_as(1001):
            greedy = cluster.leader.client("greedy")
        with greedy:
            refusals = {(each.outcome, each.reason) for each in pipelined(greedy, [long_locks(n) for n in range(10000)]) if each.outcome != wire.YES}
        assert not refusals, refusals
        (subject,) = alarms.subjects()
        assert "The user uid:1001" in subject and "bytes of lock names and notes" in subject, subject
        assert '"kind":"limit-near"' in tool(cluster, "--json", "status", "--problems")[1] and alarms.subjects() == []
        assert tool(cluster, "--timeout", lasting(60), "evict", "--reason=greedy", subject.partition("The user ")[2].split()[0])[0] == 0
        # The node now deletes 80,000 rows. Under sanitizers, that write can last so long that the alarm reports it. A grant waits for its end.
        assert tool(cluster, "--timeout", lasting(60), "preempt", "afterwards")[0] == 0
        (subject,) = alarms.subjects()
        assert "Over: nobody is near the limit of bytes" in subject, subject
