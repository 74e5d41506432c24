"""make bench: how long clients wait while strangers begin 2,000 TLS handshakes a second with the leader, and finish none.

The flood takes processor time from the nodes, too. So each round also measures the same flood against a program that only accepts connections.
"""
import contextlib
import ctypes
import json
import os
import pathlib
import socket
import statistics
import subprocess
import sys
import threading
from collections.abc import Iterator

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "cluster"))
from commands import variables_of
from hostile import Flood
from hosts import Encrypted
from nodes import DLOCKCTL

ROUNDS = 8
CLIENTS = (1, 64)
PER_SECOND = 2000
NOBODY = 65534


class Strangers(Flood):
    """Of another user, whom the nodes trust no more than another host."""

    def run(self) -> None:
        if os.geteuid() == 0:
            ctypes.CDLL(None).setfsuid(NOBODY)      # of this thread
        super().run()


@contextlib.contextmanager
def somebody_else() -> Iterator[str]:
    """The address of a program that accepts connections and reads nothing."""
    with socket.create_server(("127.0.0.1", 0), backlog=1024) as server:
        def accept() -> None:
            kept = []
            with contextlib.suppress(OSError):      # it is closed
                while True:
                    kept = [*kept[-64:], server.accept()[0]]
        threading.Thread(target=accept, daemon=True).start()
        yield f"127.0.0.1:{server.getsockname()[1]}"
        server.shutdown(socket.SHUT_RDWR)


def measure(cluster: Encrypted, seconds: str) -> list[dict[str, float]]:
    """One result for each of CLIENTS."""
    command = [DLOCKCTL, "--json", "--client", "bench", "bench", "--clients", ",".join(map(str, CLIENTS)), "--seconds", seconds]
    done = subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True, env=variables_of(cluster, cluster.directory, cluster.leader.address))
    return [json.loads(line) for line in done.stdout.splitlines()]


def main() -> None:
    seconds = sys.argv[1] if len(sys.argv) > 1 else "2"
    with Encrypted() as cluster, somebody_else() as other:
        cluster.wait_until_encrypted()
        term, begun = cluster.leader.status()["term"], 0
        results: dict[str, list[list[dict[str, float]]]] = {"none": [], "elsewhere": [], "at the leader": []}
        for _ in range(ROUNDS):
            results["none"].append(measure(cluster, seconds))
            for where, address in ("elsewhere", other), ("at the leader", cluster.leader.peer):
                with Strangers(address, PER_SECOND) as flood:
                    results[where].append(measure(cluster, seconds))
                begun += flood.count
        print(f"{'FLOOD':<13}  {'CLIENTS':>7}  {'P50':>8}  {'P99':>8}  OPS/S", flush=True)
        for i, clients in enumerate(CLIENTS):
            for where, rounds in results.items():
                p50, p99, speed = (statistics.median(result[i][name] for result in rounds) for name in ("p50_us", "p99_us", "ops_per_second"))
                print(f"{where:<13}  {clients:>7}  {p50:>5.0f} us  {p99:>5.0f} us  {speed:.0f}", flush=True)
        print(f"{begun} handshakes were begun. The leader {'stayed' if cluster.leader.status()['term'] == term else 'CHANGED'}.")


if __name__ == "__main__":
    main()
