"""Fills a node with many locks or services, and counts what its searches of the log read."""

import os
import pathlib
import time
from collections.abc import Callable

import wire
from asking import pipelined
from nodes import Node
from stand_in_holds import ask_as_hold

HOUR_MS = 3_600_000
# Each request of a part has a handle of its own, and the next part has the same handles.
# So the nodes keep only that many results.
PART = 1000


def new_handles() -> list[bytes]:
    """For one part. They begin with the time, as those of libdlock do."""
    return [int(1000 * time.time()).to_bytes(6, "big") + os.urandom(10) for _ in range(PART)]


def acquire_many(client: wire.Connection, prefix: str, count: int, get_terms: Callable[[], dict] = dict) -> list[int]:
    """Acquires the locks PREFIX-0, PREFIX-1 and so on, and returns their tokens.
    get_terms returns the other fields of a request, such as its session."""
    handles, tokens = new_handles(), []
    for seq, first in enumerate(range(0, count, PART), 1):
        bodies = [
            wire.request_body(wire.PREEMPT, HOUR_MS, f"{prefix}-{number}", handle, seq, **get_terms())
            for handle, number in zip(handles, range(first, count))
        ]
        for answer in pipelined(client, [(wire.PREEMPT, body) for body in bodies]):
            assert answer.outcome == wire.YES, answer
            tokens.append(answer.token)
    return tokens


def wait_for_many(client: wire.Connection, prefix: str, count: int) -> None:
    """Joins the queues of the locks that acquire_many has taken for another client."""
    handles = new_handles()
    for seq, first in enumerate(range(0, count, PART), 1):
        bodies = [
            wire.request_body(wire.PREEMPT, HOUR_MS, f"{prefix}-{number}", handle, seq, ttl_ms=HOUR_MS, wait=True)
            for handle, number in zip(handles, range(first, count))
        ]
        for answer in pipelined(client, [(wire.PREEMPT, body) for body in bodies]):
            assert answer.outcome == wire.WAITING, answer


def add_services(node: Node, count: int) -> None:
    """They look healthy."""
    for number in range(count):
        ask_as_hold(node, f"hold-{number}", f"app{number}", f"dlock-hold@app{number}.service")


def searched_bytes(node: Node) -> int:
    """How much of the database the node has read to answer requests for the history."""
    threads = pathlib.Path(f"/proc/{node.process.pid}/task").iterdir()
    thread = next(thread for thread in threads if (thread / "comm").read_text() == "store-history\n")
    return int((thread / "io").read_text().split()[1])
