"""make bench: what a dashboard and Prometheus cost a cluster under load.

Rounds with and without them take turns. In those with them, a client asks as often as the page of dlock-web does, and as a Prometheus that reads every 5 s.
The nodes, dlock-web and the load share the processors, so the cost is higher than on three hosts.
"""
import contextlib
import http.client
import json
import pathlib
import socket
import statistics
import subprocess
import sys
import threading

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "cluster"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "web"))
from commands import variables_of
from nodes import DLOCKCTL, Cluster
from serving import Events, Web
from usage import processor_seconds

CLIENTS = 64
ROUND_S = 2
TICK_S = 0.1
# Seconds between two requests.
PATHS = {"/v1/nodes": 2, "/v1/locks?limit=25": 2, "/v1/locks?waiting=1&limit=5": 3, "/metrics": 5}


class Visitors:
    """Their clock stands still between the rounds with them."""

    def __init__(self, web: Web):
        self.web, self.connection, self.ticks = web, web.connect(), 0

    @contextlib.contextmanager
    def here(self):
        over, events = threading.Event(), Events(self.web, "?per_second=10")
        threads = [threading.Thread(target=self.ask, args=(over,)), threading.Thread(target=read_all, args=(events,))]
        for thread in threads:
            thread.start()
        yield
        over.set()
        events.connection.sock.shutdown(socket.SHUT_RDWR)
        for thread in threads:
            thread.join()
        events.connection.close()

    def ask(self, over: threading.Event) -> None:
        while not over.wait(TICK_S):
            self.ticks += 1
            for path, seconds in PATHS.items():
                if self.ticks % round(seconds / TICK_S) == 0:
                    self.connection.request("GET", path)
                    answer = self.connection.getresponse()
                    assert answer.read() and answer.status == 200, path


def read_all(events: Events) -> None:
    with contextlib.suppress(http.client.HTTPException, OSError):
        events.response.read()


def measure(cluster: Cluster, web: Web) -> tuple[float, float]:
    """(operations per second, microseconds of processor time that the servers take for one)"""
    pids = [web.process.pid, *(node.process.pid for node in cluster.nodes)]
    command = [DLOCKCTL, "--json", "--client", "bench", "bench", "--spread", "--clients", str(CLIENTS), "--seconds", str(ROUND_S)]
    begin = sum(map(processor_seconds, pids))
    done = subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True, env=variables_of(cluster, cluster.directory, cluster.leader.address))
    speed = json.loads(done.stdout)["ops_per_second"]
    return speed, 1e6 * (sum(map(processor_seconds, pids)) - begin) / (speed * ROUND_S)


def show(what: str, pairs: list[tuple[float, float]]) -> None:
    """Medians, and in brackets the middle half of the changes."""
    without, visited = (statistics.median(values) for values in zip(*pairs))
    low, middle, high = statistics.quantiles([100 * (b / a - 1) for a, b in pairs], n=4)
    print(f"{what:26}  {without:>8.1f}  {visited:>8.1f}  {middle:+.1f} % ({low:+.1f} to {high:+.1f})")


def main() -> None:
    rounds = int(sys.argv[1]) if len(sys.argv) > 1 else 20
    with Cluster() as cluster, Web(cluster) as web:
        visitors, results = Visitors(web), []
        measure(cluster, web)
        for number in range(rounds):
            pair = {}
            for visited in (number % 2 == 0, number % 2 == 1):
                with visitors.here() if visited else contextlib.nullcontext():
                    pair[visited] = measure(cluster, web)
            results.append((pair[False], pair[True]))
    print(f"\n{CLIENTS} clients                    ALONE   VISITED  CHANGE")
    show("operations per second", [(a[0], b[0]) for a, b in results])
    show("processor time of one, us", [(a[1], b[1]) for a, b in results])


if __name__ == "__main__":
    main()
