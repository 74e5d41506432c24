"""make failover: from a fault to the next granted lock, as clients see it that try again; and no election without a fault.

Three nodes with default settings on hosts of their own, an idle cluster but for two clients that preempt and release in turn:
one of the leader, one of another node. A killed process closes its connections; a vanished host says nothing
any more, to nodes or clients. TRIALS of each (20), then FULL_LOAD_SECONDS (60) of full load.
"""
import os
import random
import statistics
import subprocess
import sys
import threading
import time

import run
from kinds import takes_long
from lab import Lab
from load import Client
from nodes import DLOCKCTL, Cluster, wait_until
from records import PREEMPT, RELEASE, UNKNOWN, YES

TRIALS = int(os.environ.get("TRIALS", "20"))
FULL_LOAD_SECONDS = float(os.environ.get("FULL_LOAD_SECONDS", "60"))
ELECTION_TIMEOUT_MS = 1000
KILLED_GOAL_MS, VANISHED_GOAL_MS = 300, 1.5 * ELECTION_TIMEOUT_MS


class Prober(Client):
    """Preempts and releases one lock of its own, as fast as it is answered."""

    def __init__(self, name, servers, network):
        super().__init__(name, servers, network, random.Random(name))
        self.patience_s = 30
        self.until = threading.Event()

    def live(self):
        while not self.until.is_set():
            got = self.ask(PREEMPT, f"probe/{self.name}")
            if got.outcome != UNKNOWN:
                self.ask(RELEASE, f"probe/{self.name}", got.token)
            self.until.wait(0.002)

    def granted_since(self, since):
        """When the first lock was granted that was asked for after that moment; None: not yet."""
        ends = [each.end for each in list(self.operations) if each.begin >= since and each.kind == PREEMPT and each.outcome == YES]
        return ends[0] if ends else None


def kill(lab, node):
    node.kill()


def vanish(lab, node):
    lab.network.begin("vanished", lab.network.around(node.number), loss=1000)


def come_back(lab, node):
    node.kill()
    if "vanished" in lab.network.faults:
        lab.network.end("vanished")
    node.launch()


def trial(lab, number, fault):
    """(milliseconds for a client of the leader, for a client of another node)"""
    leader = lab.leader()
    others = [node for node in lab.nodes if node.number != leader]
    orders = ([lab.node(leader), *others], [others[number % 2], others[1 - number % 2], lab.node(leader)])
    probers = [Prober(f"{fault.__name__}-{number}-{at}", [(node.name, node.tcp) for node in order], lab.network) for at, order in enumerate(orders)]
    for prober in probers:
        prober.start()
    wait_until(lambda: all(len(prober.operations) > 20 for prober in probers), "the probers are at work")
    # At any moment between two heartbeats.
    time.sleep(random.uniform(0.1, 0.3))
    assert lab.leader() == leader, "an election before the fault"
    begin = time.monotonic_ns()
    fault(lab, lab.node(leader))
    wait_until(lambda: all(prober.granted_since(begin) for prober in probers), lambda: f"locks are granted again: {lab.describe()}\n{lab.tail()}")
    for prober in probers:
        prober.until.set()
        prober.join()
        assert not prober.error, prober.error
    come_back(lab, lab.node(leader))
    lab.wait_until_ready()
    return [(prober.granted_since(begin) - begin) / 1e6 for prober in probers]


def describe(times):
    return f"median {statistics.median(times):5.0f} ms, worst {max(times):5.0f} ms, best {min(times):5.0f} ms"


def measure(fault, what):
    """The medians of both clients."""
    with Lab(3, faulty_disks=False) as lab:
        times = list(zip(*(trial(lab, number, fault) for number in range(TRIALS))))
    for who, some in zip(("a client of it", "a client of another node"), times):
        print(f"      {what}, {TRIALS} times, {who}: {describe(some)}", flush=True)
    return [statistics.median(some) for some in times]


def test_a_killed_leader_is_missed_for_less_than_300_ms():
    for median in measure(kill, "leader killed"):
        assert median < KILLED_GOAL_MS, f"{median:.0f} ms"


def test_a_vanished_leader_is_missed_for_less_than_one_and_a_half_election_timeouts():
    # A client of the vanished host must find out by itself that it is gone: that is printed, and no matter of elections.
    _, median = measure(vanish, "leader's host vanished")
    assert median < VANISHED_GOAL_MS, f"{median:.0f} ms"


def test_full_load_makes_no_election():
    with Cluster() as cluster:
        before = [node.status()["term"] for node in cluster.nodes]
        subprocess.run([DLOCKCTL, "--server", ",".join(node.address for node in cluster.nodes), "--client", "load", "bench", "--clients", "256",
                        "--seconds", str(int(FULL_LOAD_SECONDS)), "--spread"], check=True, timeout=FULL_LOAD_SECONDS + 60,
                       env={**os.environ, "XDG_STATE_HOME": str(cluster.directory)})
        after = [node.status()["term"] for node in cluster.nodes]
        print(f"      {FULL_LOAD_SECONDS:.0f} s of full load on {os.cpu_count()} CPUs: term {before[0]} before, {after[0]} after", flush=True)
        assert before == after, (before, after)


def main():
    return run.run_all("failover", [(name[5:].replace("_", " "), takes_long(test)) for name, test in list(globals().items()) if name.startswith("test_")])


if __name__ == "__main__":
    sys.exit(main())
