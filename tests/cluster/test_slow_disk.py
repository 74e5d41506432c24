"""A disk that takes long for what the timeouts of elections hang on."""
import itertools
import os
import signal
import time

import wire
from disk import Disk
from nodes import DISK, STEADY, Cluster, ms, wait_until

SAID = " ms for one write to "


def slow_leader():
    """A cluster of one that is not started yet, and its disk."""
    cluster = Cluster(followers=0, settings="[election]\ntimeout = 600ms\n")
    disk = Disk(DISK, cluster.directory / "disk", cluster.leader.data)
    cluster.leader.environment.update({**disk.environment, "ASAN_OPTIONS": "verify_asan_link_order=0"})
    return cluster, disk


def test_a_disk_that_takes_more_than_a_third_of_the_timeout_is_named_once_and_again_when_it_is_twice_as_slow():
    """A busy machine makes a write slower than the disk alone. So what the node says it took is compared with what its client saw."""
    cluster, disk = slow_leader()
    with cluster, cluster.leader.client("alice") as alice:
        leader = cluster.leader

        def said():
            """How long the writes took that were named, in ms."""
            return [int(line.partition("took ")[2].split()[0]) for line in leader.log().splitlines() if SAID in line]

        def write(milliseconds, count, third):
            """What is named is more than a third of the timeout, and true."""
            before, slowest = len(said()), 0
            disk.set("sync_ns", milliseconds * 1_000_000)
            for change in (alice.preempt, alice.release) * count:
                begin = time.monotonic()
                assert change("lock").outcome == wire.YES
                slowest = max(slowest, 1000 * (time.monotonic() - begin))
            assert all(max(milliseconds, third) <= each < 2 * slowest for each in said()[before:]), (milliseconds, slowest, said())
        write(20, 3, third=200)
        for milliseconds, count in ((250, 2), (600, 1)):
            write(milliseconds, count, third=200)
            # Nothing that is twice as slow as the last that was named is left out, and nothing else is named.
            assert said() and milliseconds < 2 * said()[-1] and all(2 * a <= b for a, b in itertools.pairwise(said())), said()
        lines = [line for line in leader.log().splitlines() if SAID in line]
        assert all("[election] timeout (600 ms)" in line and f"{leader.data}/dlock.db" in line for line in lines), lines
        # With a timeout to fit there is nothing to say.
        leader.configure([], "[election]\ntimeout = 10s\n")
        leader.process.send_signal(signal.SIGHUP)
        wait_until(lambda: "reloaded the settings" in leader.log(), "it has the new timeout")
        write(1000, 1, third=3333)
        disk.heal()


def test_leases_are_renewed_while_the_disks_of_all_followers_hang():
    """Followers write in the thread of their event loop. When the disk hangs, another thread has to run the loop."""
    cluster = Cluster(settings=STEADY)
    disks = [Disk(DISK, cluster.directory / f"{node.name}.disk", node.data) for node in cluster.followers]
    for node, disk in zip(cluster.followers, disks):
        node.environment.update({**disk.environment, "ASAN_OPTIONS": "verify_asan_link_order=0"})
    with cluster, cluster.leader.client("alice") as alice, cluster.leader.client("bob") as bob:
        session = alice.open_session(ms(60)).token
        for _ in range(20):
            assert alice.preempt("lock").outcome == wire.YES and alice.release("lock").outcome == wire.YES
        before = [disk.get("syncs") for disk in disks]
        for disk in disks:
            disk.stall(3600)
        bob.send(wire.PREEMPT, wire.request_body(wire.PREEMPT, ms(60), "lock", os.urandom(16), 1))
        wait_until(lambda: all(disk.get("syncs") > count for disk, count in zip(disks, before)), "both followers write")
        for _ in range(3):
            assert alice.renew(session).outcome == wire.YES
        assert all(node.status() for node in cluster.followers)
        for disk in disks:
            disk.heal()
        assert wire.Result(wire.Reader(bob.receive()[2])).outcome == wire.YES


def test_locks_are_granted_while_the_disk_of_the_leader_hangs():
    """The leader writes in the thread of its event loop, too, and the followers are a majority without it."""
    cluster = Cluster(settings=STEADY)
    disk = Disk(DISK, cluster.directory / "leader.disk", cluster.leader.data)
    cluster.leader.environment.update({**disk.environment, "ASAN_OPTIONS": "verify_asan_link_order=0"})
    with cluster, cluster.leader.client("alice") as alice:
        for turn in range(40):
            if turn == 20:
                disk.stall(3600)
            assert alice.preempt("lock").outcome == wire.YES and alice.release("lock").outcome == wire.YES
        assert cluster.leader.status()["role"] == "leader"
        disk.heal()
