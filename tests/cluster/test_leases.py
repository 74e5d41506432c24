"""Sessions and leases on real daemons that are stopped, and very many of them. Their rules are proved in tests/sim/scenarios."""
import collections
import os
import signal
import threading
import time

import wire
from asking import pipelined
from kinds import takes_long
from nodes import PATIENCE, STEADY, Cluster, ms, wait_until

MANY = 50000


def row_of(node, lock):
    """(owner, token), or None: the lock is free there."""
    with node.client() as client:
        held = client.check(lock)
    return (held.owner, held.token) if held.outcome == wire.YES else None


def test_a_leader_that_was_stopped_by_a_signal_reads_renewals_before_it_ends_a_lease():
    with Cluster(followers=0) as cluster:    # alone, it has lost no leadership meanwhile
        node = cluster.leader
        with node.client("patient", timeout=2 * PATIENCE) as client:
            lease = client.preempt("a", ttl_ms=ms(2)).token
            os.kill(node.process.pid, signal.SIGSTOP)
            over = time.monotonic() + ms(2) / 1000
            try:
                wait_until(lambda: time.monotonic() > over, "the lease would be over", 2 * PATIENCE)
                client.send(wire.RENEW, wire.request_body(wire.RENEW, int(1000 * PATIENCE), "", client="patient", session=lease))
            finally:
                os.kill(node.process.pid, signal.SIGCONT)
            kind, _, data = client.receive()
            assert kind == wire.RESULT, kind
            renewed = wire.Result(wire.Reader(data))
            assert renewed.outcome == wire.YES, (renewed, node.log())
            wait_until(lambda: not row_of(node, "a"), "it ends when nobody renews it any more")


@takes_long
def test_fifty_thousand_sessions_that_are_renewed_leave_no_trace_in_the_log_and_delay_nobody():
    with Cluster(settings=STEADY) as cluster:      # an election leaves a trace
        follower = cluster.followers[0]
        with follower.client("many", timeout=2 * PATIENCE) as client, cluster.leader.client("other") as other:
            # They live for long, since a busy machine may need half a minute to open them all.
            opened = pipelined(client, [(wire.OPEN, wire.request_body(wire.OPEN, int(1000 * PATIENCE), "", os.urandom(16), 1, ttl_ms=ms(300))) for _ in range(MANY)])
            assert all(each.outcome == wire.YES for each in opened), collections.Counter(each.outcome for each in opened)
            begin, last = time.monotonic(), cluster.leader.status()["log_last"]
            waits, stop = [], threading.Event()

            def ask():
                while not stop.is_set():
                    asked = time.monotonic()
                    other.check("nothing", consistent=True)
                    waits.append(time.monotonic() - asked)
            asker = threading.Thread(target=ask, daemon=True)
            asker.start()
            renewed = pipelined(client, [(wire.RENEW, wire.request_body(wire.RENEW, int(1000 * PATIENCE), "", session=each.token)) for each in opened])
            stop.set()
            asker.join()
            took = time.monotonic() - begin
            assert all(each.outcome == wire.YES for each in renewed), collections.Counter(each.outcome for each in renewed)
            after = cluster.leader.sql(f"SELECT idx, term, kind FROM log WHERE idx > {last}")
            assert cluster.leader.status()["log_last"] == last, (last, after)
            waits.sort()
            print(f"      {MANY} sessions renewed one by one through a follower in {took:.1f} s; meanwhile {len(waits)} consistent checks, "
                  f"median {waits[len(waits) // 2] * 1000:.1f} ms, the longest {waits[-1] * 1000:.0f} ms")
            assert took < PATIENCE / 3, f"a third of what sessions live by default: {took:.1f} s"
            # Some of them are late on a busy machine.
            assert waits[len(waits) * 9 // 10] < 1, waits[-100:]
