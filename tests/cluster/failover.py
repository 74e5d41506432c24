"""make failover: the time from a fault of the leader to the next grant, and that full load causes no election.

Three nodes have default settings, and each has a host of its own. Two clients of libdlock acquire and release a lock each.
One is connected to the leader, and one to another node. Otherwise the cluster is idle.
A killed process closes its connections. A vanished host sends nothing any more, to nodes or clients.
Each fault has TRIALS (20) trials. Then the cluster has full load for FULL_LOAD_SECONDS (60).
"""
import contextlib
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
from network import CLIENTS
from nodes import BUILD, DLOCKCTL, Cluster, wait_until

TRIALS = int(os.environ.get("TRIALS", "20"))
FULL_LOAD_SECONDS = float(os.environ.get("FULL_LOAD_SECONDS", "60"))
ELECTION_TIMEOUT_MS = 1000
KILLED_GOAL_MS, VANISHED_GOAL_MS = 300, 1.5 * ELECTION_TIMEOUT_MS


class Prober:
    """Runs prober.c until the end of the context. It uses libdlock, whose timers decide when a client leaves a silent node."""

    def __init__(self, lab, name, nodes):
        command = [BUILD / "tests/prober", ",".join(node.tcp for node in nodes), f"probe/{name}"]
        self.process = subprocess.Popen([*lab.network.prefix(CLIENTS), *command], stdout=subprocess.PIPE, text=True,
                                        env={**os.environ, "DLOCK_CLIENT": name, "XDG_STATE_HOME": str(lab.directory)})
        self.grants = []
        self.reader = threading.Thread(target=self.read)
        self.reader.start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.reader.join()
        self.process.communicate()

    def read(self):
        for line in self.process.stdout:
            self.grants.append(tuple(map(int, line.split())))

    def granted_since(self, since):
        """The time of the first grant that was asked for after that moment, or None if there is none yet."""
        assert self.process.poll() is None, "a request of the prober failed"
        return next((granted for asked, granted in list(self.grants) if asked >= since), None)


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
    with contextlib.ExitStack() as stack:
        probers = [stack.enter_context(Prober(lab, f"{fault.__name__}-{number}-{at}", order)) for at, order in enumerate(orders)]
        wait_until(lambda: all(len(prober.grants) > 10 for prober in probers), "the probers are at work")
        # At any moment between two heartbeats.
        time.sleep(random.uniform(0.1, 0.3))
        assert lab.leader() == leader, "an election before the fault"
        begin = time.monotonic_ns()
        fault(lab, lab.node(leader))
        # A signal or a cut takes a moment, and the old leader can still answer meanwhile.
        failed = time.monotonic_ns()
        wait_until(lambda: all(prober.granted_since(failed) for prober in probers), lambda: f"locks are granted again: {lab.describe()}\n{lab.tail()}")
        times = [(prober.granted_since(failed) - begin) / 1e6 for prober in probers]
    come_back(lab, lab.node(leader))
    lab.wait_until_ready()
    return times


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
    names = sys.argv[1:] or [name for name in globals() if name.startswith("test_")]
    return run.run_all("failover", [(name[5:].replace("_", " "), takes_long(globals()[name])) for name in names])


if __name__ == "__main__":
    sys.exit(main())
