"""make bench-scale: what a command or an HTTP request costs with few locks and tasks, and with very many.

Each column has one node and one dlock-web of its own. The time is the processor time of these two and of dlockctl.
"""

import contextlib
import ctypes
import functools
import http.client
import itertools
import json
import pathlib
import resource
import statistics
import sys
import time
from collections.abc import Callable

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "cluster"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "web"))
from commands import tool
from masses import HOUR_MS, acquire_many, add_services
from nodes import Cluster
from serving import JSON, Web

FEW = 10
LOCKS = 100_000
TASKS = 10_000
SERVICES = 3
ROUNDS = 3
COMMANDS = ("history -n 10", "history --since {recently}", "services", "top --once", "jobs", "jobs task-0", "status --problems")
PATHS = ("/v1/locks/lock-0", "/v1/jobs?limit=50", "/v1/problems", "/metrics")


def read_processor_clock(pid: int) -> float:
    """In seconds. Unlike /proc, it does not count in steps of 10 ms."""
    clock = ctypes.c_int()
    assert ctypes.CDLL(None).clock_getcpuclockid(pid, ctypes.byref(clock)) == 0
    return time.clock_gettime(clock.value)


def measure_ms(pids: list[int], action: Callable[[], object]) -> float:
    """The median of what the action costs these processes, and the commands that it runs."""

    def used_seconds() -> float:
        commands = resource.getrusage(resource.RUSAGE_CHILDREN)
        return commands.ru_utime + commands.ru_stime + sum(read_processor_clock(pid) for pid in pids)

    costs = []
    for _ in range(ROUNDS):
        before = used_seconds()
        action()
        costs.append(used_seconds() - before)
    return 1000 * statistics.median(costs)


def run_tool(cluster: Cluster, words: list[str]) -> None:
    status, out, error = tool(cluster, *words)
    assert status == 0, (words, out, error)


def ask(connection: http.client.HTTPConnection, method: str, path: str, body: dict | None = None) -> bytes:
    connection.request(method, path, json.dumps(body).encode() if body else None, JSON if body else {})
    response = connection.getresponse()
    data = response.read()
    assert response.status < 300, (method, path, data)
    return data


def run_task(connection: http.client.HTTPConnection, name: str) -> None:
    path = f"/v1/locks/{name}"
    token = json.loads(ask(connection, "PUT", path, {"every_ms": HOUR_MS, "ttl_ms": HOUR_MS}))["token"]
    ask(connection, "POST", path, {"every_ms": HOUR_MS, "token": token})
    ask(connection, "DELETE", f"{path}?token={token}&result=ok")


def measure_column(locks: int, tasks: int) -> dict[str, float]:
    """The milliseconds of each row."""
    with Cluster(0) as cluster, cluster.leader.client() as client, Web(cluster) as web:
        with contextlib.closing(web.connect(local=True)) as connection:
            names = (f"task-{number}" for number in itertools.count())
            add_services(cluster.leader, SERVICES)
            for _ in range(tasks):
                run_task(connection, next(names))
            acquire_many(client, "lock", locks)
            time.sleep(2)  # The node writes its base snapshot. And --since takes whole seconds.
            recently = time.strftime("%H:%M:%S")
            acquire_many(client, "recent", FEW)

            actions: dict[str, Callable[[], object]] = {}
            for command in COMMANDS:
                words = command.format(recently=recently).split()
                actions[f"`{command.format(recently='TIME')}`"] = functools.partial(run_tool, cluster, words)
            pids = [cluster.leader.process.pid, web.process.pid]
            column = {row: measure_ms(pids, action) for row, action in actions.items()}

        # dlock-web may have closed the first connection, which was idle.
        with contextlib.closing(web.connect(local=True)) as connection:
            for path in PATHS:
                column[f"`GET {path}`"] = measure_ms(pids, functools.partial(ask, connection, "GET", path))
            column["a task over HTTP: PUT, POST and DELETE"] = measure_ms(pids, lambda: run_task(connection, next(names)))
    return column


def main() -> None:
    items_max = int(sys.argv[1]) if len(sys.argv) > 1 else sys.maxsize
    locks, tasks = min(LOCKS, items_max), min(TASKS, items_max)
    columns = [measure_column(FEW, FEW), measure_column(locks, FEW), measure_column(FEW, tasks)]

    print(f"| processor time, ms | {FEW} locks and tasks | {locks:,} locks | {tasks:,} tasks |\n|---|---|---|---|")
    for row in columns[0]:
        print(f"| {row} | " + " | ".join(f"{column[row]:.1f}" for column in columns) + " |")


if __name__ == "__main__":
    main()
