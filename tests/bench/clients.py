"""The second part of make bench-peers: Python against kazoo, and checks against etcd.

clients.py SECONDS ROUNDS PEER...
"""
import contextlib
import json
import os
import pathlib
import statistics
import subprocess
import sys
import tempfile

from services import LOAD_PROGRAMS, PEERS, Dlock, repeated_once

HERE = pathlib.Path(__file__).resolve().parent


@repeated_once
def measure_python(service, threads, held, seconds):
    command = ["/usr/bin/python3", HERE / "load_python.py", service.name, service.leader(), threads, held, seconds]
    return float(subprocess.check_output(list(map(str, command))).split()[0])


@repeated_once
def measure_checks(service, clients, kind, seconds):
    command = [LOAD_PROGRAMS / f"load_{service.load}", service.follower(), str(clients), str(seconds), kind]
    return json.loads(subprocess.check_output(command, input=b"\n").splitlines()[-1])["operations"] / seconds


def prepare_environment(stack):
    """The loads use this build, and a state directory of their own. Returns that directory."""
    state = stack.enter_context(tempfile.TemporaryDirectory(prefix="dlock-bench-"))
    os.environ.update(PYTHONPATH=str(HERE.parents[1] / "src/python"), LD_LIBRARY_PATH=str(LOAD_PROGRAMS.parent), XDG_STATE_HOME=state)
    return state


def list_rows(dlock, zookeeper=None, etcd=None):
    """Each row has a title, and the two loads that it compares."""
    for held in (1000, 10000):
        yield (f"Python with {held:,} other locks held, against none",
               (measure_python, dlock, 1, held), (measure_python, dlock, 1, 0))
    for title, *load in (("1 thread", 1, 0), ("16 threads", 16, 0), ("1,000 held", 1, 1000)) if zookeeper else ():
        yield f"Python against kazoo, {title}", (measure_python, dlock, *load), (measure_python, zookeeper, *load)
    for kind in ("plain", "consistent") if etcd else ():
        for title, clients in (("1 client", 1), ("16 clients", 16)):
            yield (f"{kind} checks against etcd, {title}",
                   (measure_checks, dlock, clients, kind), (measure_checks, etcd, clients, kind))


def main():
    seconds, rounds = map(int, sys.argv[1:3])
    with contextlib.ExitStack() as stack:
        prepare_environment(stack)
        peers = {name: stack.enter_context(PEERS[name]()) for name in ("zookeeper", "etcd") if name in sys.argv[3:]}
        dlock = stack.enter_context(Dlock())
        rows = list(list_rows(dlock, **peers))
        rates = {load: [] for _, *loads in rows for load in loads}
        if "zookeeper" in peers:
            measure_python(peers["zookeeper"], 16, 0, 15)   # Java compiles while it runs
        for _ in range(rounds):
            for (measure, *arguments), results in rates.items():
                results.append(measure(*arguments, seconds))
    print("\n| locks or checks per second | dlock | against | ratio |\n|---|---|---|---|")
    for title, own, other in rows:
        ratio = statistics.median(a / b for a, b in zip(rates[own], rates[other]))
        own_rate, other_rate = statistics.median(rates[own]), statistics.median(rates[other])
        print(f"| {title} | {own_rate:,.0f} | {other_rate:,.0f} | {ratio:.2f} |")


if __name__ == "__main__":
    main()
