"""The clients for Go, Java and Node.js beside the usual ones of the peers. Prints tables for README.md.

web_clients.py SECONDS ROUNDS PEER...

Each program in programs/ takes the name of a client and an address. A line "USERS SECONDS" lets that many users in its
process each acquire and release a lock of their own. It then prints how many locks they have got, and in how many seconds.
BENCH_LANGUAGES picks some of "Go Java Node.js".
"""
import contextlib
import os
import pathlib
import shutil
import statistics
import subprocess
import sys
from typing import NamedTuple

from services import BUILD, DlockWeb, Etcd, Redis, ZooKeeper
from usage import processor_seconds

PROGRAMS = pathlib.Path(__file__).resolve().parent / "programs"
CLIENTS = PROGRAMS.parents[2] / "src/webclients"
HOME = BUILD / "web-clients"
USERS = 1, 16, 256, 2000
GO_SOURCES = "/usr/share/gocode"
JARS = [f"/usr/share/java/{name}.jar" for name in
        ("curator-client", "curator-framework", "curator-recipes", "guava", "slf4j-api", "slf4j-nop", "zookeeper", "zookeeper-jute")]
NODE_PACKAGES = "etcd3@1.1.2", "ioredis@6.2.0", "redlock@5.0.0-beta.2"


class ThreeRedis(Redis):
    """They share no log, so Redlock is only a yardstick."""
    count = 3


class Result(NamedTuple):
    rate: float
    client_us: float  # processor time of a lock
    servers_us: float


def require(package: str, file: str) -> None:
    if not pathlib.Path(file).exists():
        sys.exit(f"make bench-peers needs: apt-get install {package}")


def build_go() -> list:
    require("golang-go", "/usr/bin/go")
    require("golang-etcd-server-dev", f"{GO_SOURCES}/src/go.etcd.io/etcd/clientv3")
    shutil.copytree(CLIENTS / "go", HOME / "src/dlock", dirs_exist_ok=True)
    variables = {"GO111MODULE": "off", "GOPATH": f"{HOME}:{GO_SOURCES}", "GOCACHE": str(HOME / "go")}
    subprocess.run(["go", "build", "-o", HOME / "load", PROGRAMS / "load.go"], env=os.environ | variables, check=True)
    return [HOME / "load"]


def build_java() -> list:
    require("default-jdk-headless", "/usr/bin/javac")
    require("libcurator-recipes-java", "/usr/share/java/curator-recipes.jar")
    path = ":".join([str(HOME), *JARS])
    subprocess.run(["javac", "-nowarn", "-cp", path, "-d", HOME, CLIENTS / "java/dlock/Dlock.java", PROGRAMS / "Load.java"], check=True)
    return ["java", "-cp", path, "Load"]


def build_node() -> list:
    if not (HOME / "node_modules/redlock").exists():
        subprocess.run(["npm", "install", "--silent", "--ignore-scripts", "--prefix", HOME, *NODE_PACKAGES], check=True)
    for file in CLIENTS / "node/dlock.cjs", PROGRAMS / "load.mjs":
        shutil.copy(file, HOME)
    return ["node", HOME / "load.mjs"]


# For each language: how to build its program, how many measurements it needs to warm up, and the service of each peer.
LANGUAGES = {
    "Go": (build_go, 1, {"etcd": Etcd}),
    "Java": (build_java, 4, {"Curator": ZooKeeper}),
    "Node.js": (build_node, 1, {"etcd3": Etcd, "Redlock": ThreeRedis}),
}


class Load:
    """One process of a program, with a service of its own. Both end with the stack."""

    def __init__(self, stack: contextlib.ExitStack, command: list, client: str, kind: type):
        self.client, self.service = client, stack.enter_context(kind())
        if kind is DlockWeb:
            address = self.service.gateway.socket
        else:
            address = ",".join(self.service.addresses) if kind is ThreeRedis else self.service.leader()
        self.process = stack.enter_context(subprocess.Popen([*command, client, address], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        stack.callback(self.process.kill)

    def count_seconds(self) -> tuple[float, float]:
        return processor_seconds(self.process.pid), sum(map(processor_seconds, self.service.pids()))

    def measure(self, users: int, seconds: int) -> Result:
        before = self.count_seconds()
        print(users, seconds, file=self.process.stdin, flush=True)
        if not (line := self.process.stdout.readline()):
            sys.exit(f"{self.client}: the load of {users} users has failed")
        locks, elapsed = map(float, line.split())
        return Result(locks / elapsed, *(1e6 * (end - begin) / locks for begin, end in zip(before, self.count_seconds(), strict=True)))


def measure_language(language: str, wanted: list[str], seconds: int, rounds: int) -> dict[tuple[str, int], list[Result]]:
    """By client and users. The clients take turns, so that what else the machine does affects all alike."""
    build, warm_ups, peers = LANGUAGES[language]
    command, results = build(), {}
    kinds = {"dlock": DlockWeb} | {client: kind for client, kind in peers.items() if kind.name.lower() in wanted}
    with contextlib.ExitStack() as stack:
        loads = [Load(stack, command, client, kind) for client, kind in kinds.items()]
        for load in warm_ups * loads:
            load.measure(16, seconds)
        for number in range(rounds):
            for users in USERS:
                for load in loads[::-1] if number % 2 else loads:
                    results.setdefault((load.client, users), []).append(load.measure(users, seconds))
    return results


def show(title: str, measured: dict, cell) -> None:
    """cell gets the results of a client, and those of dlock's client in the same language."""
    columns = [(language, client) for language, results in measured.items() for client, users in results if users == USERS[0]]
    print(f"\n{title}\n\n| users in one process | {' | '.join(map(', '.join, columns))} |\n|---|{'---|' * len(columns)}")
    for users in USERS:
        cells = [cell(measured[language][client, users], measured[language]["dlock", users]) for language, client in columns]
        print(f"| {users:,} | {' | '.join(cells)} |")


def describe_rate(results: list[Result], own: list[Result]) -> str:
    rate = f"{statistics.median(each.rate for each in results):,.0f}"
    ratio = statistics.median(ours.rate / theirs.rate for ours, theirs in zip(own, results, strict=True))
    return rate if results is own else f"{rate} ({ratio:.2f})"


def describe_time(results: list[Result], _) -> str:
    return f"{statistics.median(each.client_us for each in results):,.0f} + {statistics.median(each.servers_us for each in results):,.0f}"


def main() -> None:
    seconds, rounds = map(int, sys.argv[1:3])
    HOME.mkdir(parents=True, exist_ok=True)
    languages = os.environ.get("BENCH_LANGUAGES", "").split() or LANGUAGES
    measured = {language: measure_language(language, sys.argv[3:], seconds, rounds) for language in languages}
    show("Locks per second (in brackets: dlock's as a multiple of them):", measured, describe_rate)
    show("Processor time of a lock in us, the client + all servers:", measured, describe_time)


if __name__ == "__main__":
    main()
