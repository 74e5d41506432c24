"""make bench-scale: what one lock, session, client, waiter or kept result costs when there are many, and when there are ten times as many.

Each row has a cluster of its own, with three nodes. The time is the processor time of all nodes, because this program is slower than they are.
"""
import pathlib
import resource
import sys
import time
import uuid

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "cluster"))
import wire
from asking import pipelined
from masses import HOUR_MS, PART, new_handles
from nodes import Cluster
from usage import processor_seconds, resident_bytes


class Requests:
    """Items that a request makes, and another one ends."""

    def __init__(self, cluster: Cluster):
        self.client = cluster.leader.client(str(uuid.uuid4()), timeout=600)
        self.handles = new_handles()
        self.part = 0
        self.tokens: list[int] = []

    def ask(self, kind: int, requests: list[tuple[str, dict]]) -> list[int]:
        """requests: the lock of each, and its other fields."""
        self.part += 1
        bodies = [wire.request_body(kind, HOUR_MS, lock, handle, self.part, **more) for handle, (lock, more) in zip(self.handles, requests)]
        answers = pipelined(self.client, [(kind, body) for body in bodies])
        assert all(answer.outcome in (wire.YES, wire.WAITING) for answer in answers), answers[0]
        return [answer.token for answer in answers]

    def add(self, count: int) -> None:
        begin = len(self.tokens)
        for first in range(begin, begin + count, PART):
            self.tokens += self.ask(self.KINDS[0], [self.addition(number) for number in range(first, first + PART)])

    def remove(self) -> None:
        for first in range(0, len(self.tokens), PART):
            self.ask(self.KINDS[1], [self.removal(number, self.tokens[number]) for number in range(first, first + PART)])


class Locks(Requests):
    COUNT, KINDS = 100_000, (wire.PREEMPT, wire.RELEASE)

    def addition(self, number: int) -> tuple[str, dict]:
        return f"lock-{number}", {}

    def removal(self, number: int, token: int) -> tuple[str, dict]:
        return f"lock-{number}", {"token": token}


class Sessions(Requests):
    COUNT, KINDS = 20_000, (wire.OPEN, wire.CLOSE)

    def addition(self, number: int) -> tuple[str, dict]:
        return "", {"ttl_ms": HOUR_MS}

    def removal(self, number: int, token: int) -> tuple[str, dict]:
        return "", {"session": token}


class Waiters(Requests):
    """In the queue of one lock, each with a lease."""
    COUNT, KINDS = 20_000, (wire.PREEMPT, wire.RELEASE)

    def __init__(self, cluster: Cluster):
        super().__init__(cluster)
        assert self.client.preempt("job").outcome == wire.YES

    def addition(self, number: int) -> tuple[str, dict]:
        return "job", {"ttl_ms": HOUR_MS, "wait": True}

    def removal(self, number: int, token: int) -> tuple[str, dict]:
        return "job", {"token": token}


class Results(Requests):
    """Of requests that have a handle each, as those of short commands do. The nodes forget them after ten minutes."""
    COUNT, KINDS = 20_000, (wire.CANCEL,)

    def addition(self, number: int) -> tuple[str, dict]:
        if number % PART == 0:
            self.handles, self.part = new_handles(), 0
        return f"lock-{number}", {}

    def remove(self) -> None:
        pass


class Clients:
    """Each has a connection and an id of its own, and has asked once."""
    COUNT = 1000

    def __init__(self, cluster: Cluster):
        self.node = cluster.leader
        self.connections: list[wire.Connection] = []

    def add(self, count: int) -> None:
        for _ in range(count):
            self.connections.append(self.node.client(str(uuid.uuid4())))
            assert self.connections[-1].check("job").outcome == wire.NO

    def remove(self) -> None:
        for connection in self.connections:
            connection.close()


def processor_us(cluster: Cluster) -> float:
    """When all nodes have done all there is to do."""
    cluster.wait_until_equal()
    return 1e6 * sum(processor_seconds(node.process.pid) for node in cluster.nodes)


def measure(kind: type, count: int) -> None:
    """The memory of an item is what the second half of them adds: the first half also fills buffers."""
    with Cluster() as cluster:
        items, leader = kind(cluster), cluster.leader.process.pid
        begin = processor_us(cluster)
        items.add(count // 2)
        half = resident_bytes(leader)
        items.add(count // 2)
        added, full = processor_us(cluster), resident_bytes(leader)
        items.remove()
        removed = processor_us(cluster)
        time.sleep(4)  # A node gives memory back after a second with little to do.
        left = resident_bytes(leader)
    print(f"| {count:,} {kind.__name__.lower()} | {(added - begin) / count:.1f} | {(removed - added) / count:.1f} | {(full - half) / (count / 2):,.0f} "
          f"| {full / 2**20:.1f} | {left / 2**20:.1f} |", flush=True)


def main() -> None:
    items_max = int(sys.argv[1]) if len(sys.argv) > 1 else sys.maxsize
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    print("| items | processor time to add one, us | to remove one, us | memory of the leader for one, bytes | for all, MiB | afterwards, MiB |\n"
          "|---|---|---|---|---|---|")
    for kind in (Locks, Sessions, Clients, Waiters, Results):
        for factor in (1, 10):
            measure(kind, min(factor * kind.COUNT, items_max))


if __name__ == "__main__":
    main()
