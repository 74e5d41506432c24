"""A part of make bench: whether dlock keeps its speed with leases, many clients, long names and a large table.

cliffs.py SECONDS ROUNDS

Each round runs each load once, and every second round does so backwards. A ratio compares two loads of the same round.
"""
import statistics
import sys
import tempfile
import typing

from peers import HELD, HELD_CLIENTS, Result, measure, median, warm_up
from services import Dlock
from usage import choose_clients


class Load(typing.NamedTuple):
    clients: int
    kind: str  # see load.c


class Row(typing.NamedTuple):
    title: str
    goal: str
    measured: Load
    against: Load


FILL, RANDOM = Load(HELD_CLIENTS, "fill"), Load(HELD_CLIENTS, "random")
LONG = Load(256, "long")


def list_rows() -> list[Row]:
    counts = choose_clients(1, 16, 64, 256, 1000, 4000)
    usual = Load(256, "own")
    rows = [Row(f"leases against plain locks, {clients:,} client{'s' * (clients > 1)}", "at least 0.9", Load(clients, "own"), Load(clients, "unleased"))
            for clients in counts]
    rows += [Row(f"{clients:,} clients against 256", goal, Load(clients, "own"), usual)
             for clients, goal in ((1000, "at least 0.9"), (4000, "none")) if clients in counts]
    return [
        *rows,
        Row("names of 240 bytes against short ones", "none", LONG, usual),
        Row(f"random names with {HELD:,} held against few names", "at least 0.8", RANDOM, usual),
        Row(f"filling to {HELD:,} held against few names, plain locks", "none", FILL, Load(256, "unleased")),
    ]


def measure_all(rows: list[Row], seconds: int, rounds: int) -> dict[Load, list[Result]]:
    results: dict[Load, list[Result]] = {load: [] for row in rows for load in (row.measured, row.against)}
    with_few_names = sorted(set(results) - {FILL, RANDOM})
    # Long names have their own cluster, because a later load would pay for deleting their entries from the log.
    with tempfile.TemporaryDirectory(prefix="dlock-bench-") as state, Dlock() as dlock, Dlock() as for_long:
        warm_up(dlock, seconds, state)
        measure(for_long, *LONG, 2 * seconds, state, False)
        for number in range(rounds):
            for load in with_few_names[::-1] if number % 2 else with_few_names:
                results[load].append(measure(for_long if load == LONG else dlock, *load, seconds, state, False))
            # The locks stay, so each round fills a new cluster.
            with Dlock() as filled:
                results[FILL].append(measure(filled, *FILL, HELD, state, False))
                measure(filled, *RANDOM, 1, state, False)  # the nodes write the last rows of the filling
                results[RANDOM].append(measure(filled, *RANDOM, seconds, state, False))
    return results


def main() -> None:
    seconds, rounds = map(int, sys.argv[1:3])
    rows = list_rows()
    results = measure_all(rows, seconds, rounds)
    print("\n| operations per second | measured | against | ratio | goal | 99th percentiles, ms | processor times, us |\n|---|---|---|---|---|---|---|")
    for row in rows:
        sides = results[row.measured], results[row.against]
        ratio = statistics.median(own.rate / other.rate for own, other in zip(*sides))
        rates = " | ".join(f"{median(side, 'rate'):,.0f}" for side in sides)
        slow = " / ".join(f"{median(side, 'p99') / 1000:.1f}" for side in sides)
        costs = " / ".join(f"{median(side, 'server'):.1f}" for side in sides)
        print(f"| {row.title} | {rates} | {ratio:.2f} | {row.goal} | {slow} | {costs} |")


if __name__ == "__main__":
    main()
