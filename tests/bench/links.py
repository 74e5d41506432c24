"""make bench: what encrypted links cost. Two clusters on loopback take turns: one encrypts its links, one does not.

Each round measures both, one right after the other. The rounds are short and many, because the speed of the disk changes from second to second.
All nodes and the load share the processors, so the cost is higher than on three hosts.
"""
import json
import pathlib
import statistics
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "cluster"))
from commands import variables_of
from hosts import Encrypted
from nodes import DLOCKCTL, Cluster

ROUNDS = 60
CLIENTS = (1, 64)


def servers_of(cluster: Cluster, route: str) -> list[str]:
    return [node.address for node in ([cluster.leader] if route == "leader" else cluster.followers)]


def measure(cluster: Cluster, route: str, milliseconds: str) -> list[dict[str, float]]:
    """One result for each of CLIENTS."""
    servers = ",".join(servers_of(cluster, route))
    command = [DLOCKCTL, "--json", "--client", "bench", "bench", "--spread", "--clients", ",".join(map(str, CLIENTS)), "--seconds", milliseconds + "ms"]
    done = subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True, env=variables_of(cluster, cluster.directory, servers))
    return [json.loads(line) for line in done.stdout.splitlines()]


def show(route: str, clients: int, unit: str, pairs: list[tuple[float, float]], costs: list[float], cost_unit: str) -> None:
    """The cost is the median of all rounds. The range in brackets has the middle half of them."""
    plain, encrypted = (statistics.median(values) for values in zip(*pairs))
    low, middle, high = statistics.quantiles(costs, n=4)
    print(f"{route:>8}  {clients:>7}  {plain:>10.0f}  {encrypted:>10.0f} {unit:<6}  {middle:.1f} {cost_unit} ({low:.1f} to {high:.1f})", flush=True)


def compare(plain: Cluster, encrypted: Cluster, route: str, milliseconds: str) -> None:
    results = []
    for number in range(ROUNDS):
        order = (plain, encrypted) if number % 2 == 0 else (encrypted, plain)
        measured = {cluster: measure(cluster, route, milliseconds) for cluster in order}
        results.append((measured[plain], measured[encrypted]))
    for i, clients in enumerate(CLIENTS):
        if clients == 1:
            pairs = [(a[i]["p50_us"], b[i]["p50_us"]) for a, b in results]
            show(route, clients, "us", pairs, [b - a for a, b in pairs], "us")
        else:
            pairs = [(a[i]["ops_per_second"], b[i]["ops_per_second"]) for a, b in results]
            show(route, clients, "ops/s", pairs, [100 * (1 - b / a) for a, b in pairs], "%")


def main() -> None:
    milliseconds = sys.argv[1] if len(sys.argv) > 1 else "250"
    with Cluster() as plain, Encrypted() as encrypted:
        encrypted.wait_until_encrypted()
        print(f"{'THROUGH':>8}  {'CLIENTS':>7}  {'PLAIN':>10}  {'ENCRYPTED':>10} {'':<6}  COST")
        for route in ("leader", "followers"):
            compare(plain, encrypted, route, milliseconds)


if __name__ == "__main__":
    main()
