"""make bench-scale: how long an innocent client waits while the cluster does something to all of its locks.

Three nodes hold the locks of another user, and 16 clients acquire and release as fast as they can. That is the ordinary
load, and it goes on during each event. The innocent client takes a lease and releases it, about once in a millisecond.
"""

import concurrent.futures
import contextlib
import dataclasses
import os
import pathlib
import statistics
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "cluster"))
import wire
from commands import tool, variables_of
from flooding import NOBODY, user
from masses import HOUR_MS, acquire_many, add_services, searched_bytes
from nodes import DLOCKCTL, Cluster, Node, wait_until

LOCKS = 100_000
LOAD_CLIENTS = 16
ORDINARY = "ordinary load alone"
ORDINARY_SECONDS = 3
ROUNDS = 3
GOAL = 5
SERVICES = 40
IS_ROOT = os.geteuid() == 0


@dataclasses.dataclass
class Figures:
    seconds: float  # that the event took
    longest_ms: float  # that the innocent client waited for one answer


def run_tool(cluster: Cluster, *words: str) -> None:
    status, out, error = tool(cluster, "--timeout", "60s", *words, server=cluster.leader.address)
    assert status == 0, (words, out, error)


# --- the innocent client and the ordinary load ---


def find_longest_wait_ms(node: Node, is_over: threading.Event) -> float:
    longest = 0.0
    with node.client("innocent") as client:
        while True:
            asked = time.monotonic()
            grant = client.preempt("innocent", ttl_ms=HOUR_MS)
            granted = time.monotonic()
            release = client.release("innocent", token=grant.token)
            longest = max(longest, granted - asked, time.monotonic() - granted)
            assert grant.outcome == release.outcome == wire.YES, (grant, release)
            if is_over.wait(0.001):
                return 1000 * longest


@contextlib.contextmanager
def ordinary_load(cluster: Cluster) -> Iterator[None]:
    command = [DLOCKCTL, "--client", "load", "bench", "--clients", str(LOAD_CLIENTS), "--seconds", "300"]
    variables = variables_of(cluster, cluster.directory, cluster.leader.address)
    before = cluster.leader.status()["applied"]
    with subprocess.Popen(command, env=variables, stdout=subprocess.DEVNULL) as load:
        try:
            wait_until(lambda: cluster.leader.status()["applied"] > before + 1000, "the load runs")
            yield
            assert load.poll() is None, "the load has failed"
        finally:
            load.terminate()


def observe(cluster: Cluster, event: Callable[[], object], not_before: float = 0) -> Figures:
    """event returns when it is over. not_before is a monotonic time."""
    is_over = threading.Event()
    with ordinary_load(cluster), concurrent.futures.ThreadPoolExecutor() as threads:
        time.sleep(max(0, not_before - time.monotonic()))
        longest_ms = threads.submit(find_longest_wait_ms, cluster.leader, is_over)
        begin = time.monotonic()
        try:
            event()
        finally:
            is_over.set()
        return Figures(time.monotonic() - begin, longest_ms.result())


# --- the events ---


def connect_owner(cluster: Cluster) -> wire.Connection:
    """The client with the many locks. Only root can make it another user."""
    cluster.directory.chmod(0o755)
    with user(NOBODY) if IS_ROOT else contextlib.nullcontext():
        return cluster.leader.client("owner", timeout=600)


def wait_until_freed(owner: wire.Connection, prefix: str) -> None:
    wait_until(lambda: not owner.list_page(prefix, limit=1)[0], "all its locks are free")


def observe_snapshot(cluster: Cluster, follower: Node, its_last_index: int) -> Figures:
    def catch_up() -> None:
        follower.start()
        wait_until(lambda: cluster.leader.status()["applied"] <= follower.status()["applied"] + 100, "it catches up")

    with ordinary_load(cluster):
        wait_until(lambda: cluster.leader.status()["log_first"] > its_last_index + 100, "only a snapshot helps")
    return observe(cluster, catch_up)


def observe_expiry(cluster: Cluster, owner: wire.Connection, count: int, fill_seconds: float) -> Figures:
    end = time.monotonic() + 2 * fill_seconds + 2
    acquire_many(owner, "lease", count, lambda: {"ttl_ms": max(1000, round(1000 * (end - time.monotonic())))})
    assert time.monotonic() < end - 1, "the machine has become too slow to let all leases end together"
    return observe(cluster, lambda: wait_until_freed(owner, "lease"), not_before=end)


def observe_close(cluster: Cluster, owner: wire.Connection, session: int) -> Figures:
    def close() -> None:
        assert owner.close_session(session).outcome == wire.YES
        wait_until_freed(owner, "session")

    return observe(cluster, close)


def observe_all(count: int) -> dict[str, Figures]:
    """The cluster holds so many locks at the start of each event."""
    with Cluster(settings=f"[log]\nkeep_entries = {count}\n") as cluster, connect_owner(cluster) as owner:
        follower = cluster.followers[-1]
        its_last_index = follower.status()["log_last"]
        follower.kill()
        session = owner.open_session(HOUR_MS).token
        begin = time.monotonic()
        acquire_many(owner, "session", count, lambda: {"session": session})
        fill_seconds = time.monotonic() - begin
        snapshot = observe_snapshot(cluster, follower, its_last_index)
        figures = {
            ORDINARY: observe(cluster, lambda: time.sleep(ORDINARY_SECONDS)),
            "a follower's snapshot": snapshot,
            "a backup": observe(cluster, lambda: run_tool(cluster, "backup", str(cluster.directory / "backup"))),
            "the end of one session with all locks": observe_close(cluster, owner, session),
            "a mass expiry": observe_expiry(cluster, owner, count, fill_seconds),
        }
        if IS_ROOT:
            acquire_many(owner, "plain", count)
            time.sleep(2)  # The nodes write the last of these locks, which is no part of the eviction.
            figures["an eviction"] = observe(
                cluster, lambda: run_tool(cluster, "evict", "--reason", "benchmark", f"uid:{NOBODY}")
            )
        return figures


def print_waits(count: int) -> None:
    rounds = [observe_all(count) for _ in range(ROUNDS)]
    ordinary_ms = statistics.median(figures[ORDINARY].longest_ms for figures in rounds)
    print(f"\n| with {count:,} locks | takes, s | longest wait, ms | in each round | multiple; goal: at most {GOAL} |")
    print("|---|---|---|---|---|")
    for event in rounds[0]:
        seconds = statistics.median(figures[event].seconds for figures in rounds)
        waits_ms = [figures[event].longest_ms for figures in rounds]
        longest_ms, each = statistics.median(waits_ms), ", ".join(f"{wait_ms:.0f}" for wait_ms in waits_ms)
        print(f"| {event} | {seconds:.1f} | {longest_ms:.1f} | {each} | {longest_ms / ordinary_ms:.1f} |", flush=True)
    if not IS_ROOT:
        print("Only root can measure an eviction, because that takes two users.")


# --- one reading of the problems ---


def print_reading(cluster: Cluster, title: str) -> None:
    node = cluster.leader
    clock = (~node.process.pid << 3) | 2  # what clock_getcpuclockid(3) returns on Linux
    time.sleep(3)  # The node writes its base snapshot, and gives memory back.
    seconds_before, bytes_before = time.clock_gettime(clock), searched_bytes(node)
    run_tool(cluster, "status", "--problems")
    cost_ms = 1000 * (time.clock_gettime(clock) - seconds_before)
    print(f"| {title} | {cost_ms:.1f} | {(searched_bytes(node) - bytes_before) / 1024:,.0f} |", flush=True)


def print_readings(count: int) -> None:
    print(f"\n| one reading of the problems, {SERVICES} services | processor time of the node, ms | log read, KiB |")
    print("|---|---|---|")
    with Cluster(0) as cluster, connect_owner(cluster) as owner:
        add_services(cluster.leader, SERVICES)
        print_reading(cluster, "with a short log")
        session = owner.open_session(HOUR_MS).token
        acquire_many(owner, "session", count, lambda: {"session": session})
        assert owner.close_session(session).outcome == wire.YES
        wait_until_freed(owner, "session")
        print_reading(cluster, f"after {count:,} new entries")
        print_reading(cluster, "repeated")


def main() -> None:
    count = min(int(sys.argv[1]), LOCKS) if len(sys.argv) > 1 else LOCKS
    print_waits(count)
    print_readings(count)


if __name__ == "__main__":
    main()
