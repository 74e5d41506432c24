"""make bench-peers: the same load on dlock, dlock-redis, Redis, ZooKeeper and etcd. Prints tables for README.md, and plots them.

peers.py SECONDS ROUNDS PLOT.svg PEER...

In every round each service gets each load, one service right after the other, so that what else the machine does affects all alike.
"""
import collections
import contextlib
import json
import os
import shutil
import statistics
import subprocess
import sys
import tempfile

from services import LOAD_PROGRAMS, PEERS, Dlock, LoadFailed, repeated_once
from usage import SystemCalls, choose_clients, processor_seconds

CLIENTS = choose_clients(1, 16, 64, 256, 1000)
WAITERS = 16
LEADERS = ("dlock", "Redis", "copies")
LOADS = [(f"{clients:,}", clients, "own") for clients in CLIENTS] + [(f"1 lock, {WAITERS} waiters", WAITERS + 1, "contended")]
HELD = int(os.environ.get("BENCH_ITEMS") or 100_000)
HELD_CLIENTS = 256
# These two come last, because the locks stay.
FILL_TITLE = f"{HELD_CLIENTS}, filling to {HELD:,} held"
HELD_LOAD = (f"{HELD_CLIENTS}, random names, {HELD:,} held", HELD_CLIENTS, "random")
TITLES = [*(title for title, *_ in LOADS), FILL_TITLE, HELD_LOAD[0]]

Result = collections.namedtuple("Result", "rate p50 p99 server leader calls load busy")


@repeated_once
def measure(service, clients: int, kind: str, seconds: int, state: str, counts: bool) -> Result:
    """server, leader, load: processor time of an operation in us. busy: the part of one processor that the load used.
    calls: the leader's system calls for an operation, if counts is true and perf can count them.
    load.c lists the kinds. For "fill", seconds is the number of locks."""
    leader = service.leader_pid()
    command = [LOAD_PROGRAMS / f"load_{service.load}", service.leader(), str(clients), str(seconds), kind]
    os.sync()
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env={**os.environ, "XDG_STATE_HOME": state}) as process:
        if process.stdout.readline() != "ready\n":
            raise LoadFailed(f"the load of {clients} clients did not begin")
        with SystemCalls(leader, counts) as calls:
            before = {pid: processor_seconds(pid) for pid in service.pids()}
            with contextlib.suppress(BrokenPipeError):
                os.write(process.stdin.fileno(), b"\n")
            line = process.stdout.readline()
            used = {pid: processor_seconds(pid) - before[pid] for pid in before}
    if process.returncode:
        raise LoadFailed(f"the load of {clients} clients ended with status {process.returncode}")
    told = json.loads(line)
    count = told["operations"] + told.get("late_operations", 0)
    elapsed = told["seconds"] if kind == "fill" else seconds
    return Result(told["operations"] / elapsed, told["p50_us"], told["p99_us"], 1e6 * sum(used.values()) / count,
                  1e6 * used[leader] / count, calls.count and calls.count / count,
                  1e6 * told["load_seconds"] / count, told["load_seconds"] / elapsed)


def measure_round(services: list, loads: list, seconds: int, state: str, counts: bool = False) -> dict[tuple[str, str], Result]:
    """By load and service. The gateway has no queue, so it gets no contended lock."""
    return {(title, service.name): measure(service, clients, kind, seconds, state, counts)
            for title, clients, kind in loads for service in services if (kind, service.name) != ("contended", "gateway")}


def measure_rounds(services: list, loads: list, seconds: int, rounds: int, state: str) -> dict[tuple[str, str], list[Result]]:
    results = collections.defaultdict(list)
    for number in range(rounds):
        first = number % len(services)
        for key, result in measure_round(services[first:] + services[:first], loads, seconds, state).items():
            results[key].append(result)
        print(f"round {number + 1} of {rounds}", file=sys.stderr, flush=True)
    return results


def warm_up(service, seconds: int, state: str) -> None:
    """dlock fills its log, so that it deletes old entries as it does in use. Java compiles while it runs, so ZooKeeper gets each load."""
    measure(service, 256, "own", 2 * seconds, state, False)
    if service.name == "ZooKeeper":
        measure_round([service], LOADS, 2 * seconds, state)


def measure_all(services: list, seconds: int, rounds: int) -> tuple[dict[tuple[str, str], list[Result]], dict]:
    """By load and service: a result for each round, and the system calls."""
    with tempfile.TemporaryDirectory(prefix="dlock-bench-") as state:
        for service in services:
            warm_up(service, seconds, state)
        results = measure_rounds(services, LOADS, seconds, rounds, state)
        counted = measure_round([service for service in services if service.name in LEADERS], LOADS, 1, state, counts=True)
        print(f"filling each service with {HELD:,} locks", file=sys.stderr, flush=True)
        for service in services:
            results[FILL_TITLE, service.name] = [measure(service, HELD_CLIENTS, "fill", HELD, state, False)]
        results.update(measure_rounds(services, [HELD_LOAD], seconds, rounds, state))
    return dict(results), {key: result.calls for key, result in counted.items()}


def median(results: list[Result], field: str) -> float:
    return statistics.median(getattr(result, field) for result in results)


def show_gateway(results: dict[tuple[str, str], list[Result]], services: list) -> None:
    others = [service.name for service in services if service.name in ("dlock", "etcd")]
    print(f"\nOperations through dlock-redis, as a multiple:\n\n| clients | of {' | of '.join(others)} |\n|---|{'---|' * len(others)}")
    for load in (f"{clients:,}" for clients in CLIENTS):
        ratios = [statistics.median(own.rate / other.rate for own, other in zip(results[load, "gateway"], results[load, name])) for name in others]
        print(f"| {load} | {' | '.join(f'{ratio:.2f}' for ratio in ratios)} |")
    gateway = next(service for service in services if service.name == "gateway")
    print(f"\nThe idle gateway has {gateway.idle_mib:.1f} MiB before the load, and {gateway.gateway.memory_mib():.1f} MiB after it.")


def table(title: str, names: list[str], cell) -> None:
    """cell(load, name) is its text."""
    print(f"\n{title}\n\n| clients | {' | '.join(names)} |\n|---|{'---|' * len(names)}")
    for load in TITLES:
        print(f"| {load} | {' | '.join(cell(load, name) for name in names)} |")


def show(results: dict[tuple[str, str], list[Result]], names: list[str], seconds: int, rounds: int) -> None:
    def rate(load, name):
        ratios = [own.rate / other.rate for own, other in zip(results[load, "dlock"], results[load, name])]
        return f"{median(results[load, name], 'rate'):,.0f}" + ("" if name == "dlock" else f" ({statistics.median(ratios):.2f})")

    def latency(load, name):
        return f"{median(results[load, name], 'p50'):,.0f} / {median(results[load, name], 'p99'):,.0f}"

    def processor(load, name):
        return f"{median(results[load, name], 'server'):.1f} + {median(results[load, name], 'load'):.1f} ({100 * median(results[load, name], 'busy'):.0f} %)"

    def if_measured(cell):
        return lambda load, name: cell(load, name) if (load, name) in results else "-"

    print(f"{os.cpu_count()} cores, medians of {rounds} rounds of {seconds} s.")
    table("Operations per second (in brackets: dlock's as a multiple of them):", names, if_measured(rate))
    table("Time of an operation in us, median / 99th percentile:", names, if_measured(latency))
    table("Processor time of an operation in us, all servers + the load (in brackets: the part of one core that the load used):", names, if_measured(processor))


def show_leader(results: dict[tuple[str, str], list[Result]], calls: dict, names: list[str]) -> None:
    def cell(load, column):
        name, _, what = column.partition(", ")
        if what == "ratio":
            pairs = zip(results[load, name], results[load, "Redis"])
            return f"{statistics.median(own.leader / other.leader for own, other in pairs):.2f}"
        if what == "us":
            return f"{median(results[load, name], 'leader'):.1f}"
        return f"{calls[load, name]:.1f}" if calls.get((load, name)) else "-"

    columns = ["dlock, us", "Redis, us", "dlock, ratio", "dlock, calls", "Redis, calls"]
    table("Processor time and system calls of an operation, of dlock's leader and of Redis:",
          columns + (["copies, ratio", "copies, calls"] if "copies" in names else []), cell)
    if not all(calls.values()):
        print("\nTo count system calls, install linux-perf and run this as root.")


def plot(results: dict[tuple[str, str], list[Result]], names: dict[str, str], file: str) -> None:
    """Throughput and 99th percentile against the number of clients. names has the version of each service."""
    rows = [[clients, *(median(results[f"{clients:,}", name], field) for field in ("rate", "p99") for name in names)] for clients in CLIENTS]

    def lines(first):
        return "plot " + ", ".join(f"$data using 1:{first + i} with linespoints linewidth 2 title '{name} {names[name]}'" for i, name in enumerate(names))
    commands = [
        "set terminal svg size 1000,420 background 'white'", f"set output '{file}'", "$data << END", *(" ".join(map(str, row)) for row in rows), "END",
        "set logscale xy", "set format y '%.0f'", f"set xtics ({', '.join(map(str, CLIENTS))})",
        "set xlabel 'clients'", "set xrange [0.8:1250]", "set grid", "set key bottom right",
        "set multiplot layout 1,2",
        "set title 'operations per second'", lines(2), "set title '99th percentile of their time in us'", lines(2 + len(names)),
    ]
    subprocess.run(["gnuplot"], input="\n".join(commands) + "\n", text=True, check=True)
    print(f"\nplot: {file}", file=sys.stderr)


def main() -> None:
    seconds, rounds = map(int, sys.argv[1:3])
    with contextlib.ExitStack() as stack:
        services = [stack.enter_context(service()) for service in (Dlock, *(PEERS[peer] for peer in sys.argv[4:]))]
        names = [service.name for service in services]
        versions = {service.name: service.version() for service in services if service.name not in ("gateway", "copies")}
        results, calls = measure_all(services, seconds, rounds)
        print(", ".join(f"{name} {version}" for name, version in versions.items()) + ". No link is encrypted.")
        show(results, names, seconds, rounds)
        if "gateway" in names:
            show_gateway(results, services)
    if "Redis" in names:
        show_leader(results, calls, names)
    if shutil.which("gnuplot"):
        plot(results, versions, sys.argv[3])
    else:
        print("\nFor a plot, install gnuplot-nox.", file=sys.stderr)


if __name__ == "__main__":
    main()
