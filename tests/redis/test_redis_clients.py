"""The libraries that the manual names, unchanged, through two gateways of different users. The programs are in clients/."""
import contextlib
import os
import shutil
import subprocess

from gateways import CLIENTS, DEBIAN_PYTHON, USERS, Gateway, allow_gateways, node_modules, redis_server, two_gateways
from kinds import needs_root, takes_long
from nodes import BUILD, PATIENCE, STEADY, Cluster


def run_clients(command, names, *more, **environment):
    """A program gets the two ports, and prints the name of each library that has passed."""
    with two_gateways() as (_, first, second):
        done = subprocess.run([*command, str(first.port), str(second.port), *more], capture_output=True, text=True, check=False,
                              timeout=10 * PATIENCE, env={**os.environ, "PATIENCE": str(PATIENCE), **environment})
    assert done.returncode == 0 and done.stdout.splitlines() == names, done.stdout + done.stderr


@needs_root
def test_libraries_for_python():
    run_clients([DEBIAN_PYTHON, CLIENTS / "locks.py"], ["redis-py", "Django lock", "Django add", "tooz"])


@takes_long
def test_libraries_for_php():
    with redis_server() as cache:
        run_clients(["php", CLIENTS / "locks.php"], ["Laravel, phpredis", "Laravel, predis", "malkusch, phpredis", "malkusch, predis"], str(cache))


@needs_root
def test_the_store_for_symfony():
    run_clients(["php", CLIENTS / "symfony.php"], ["excludes", "extends", "expires", "waits", "fails"])


@takes_long
def test_libraries_for_node():
    names = [f"{library}, {keys}" for library in ("redlock 4", "redlock 5", "sesamecare") for keys in ("one key", "two keys")]
    run_clients(["node", CLIENTS / "locks.cjs"], [*names, "redis-semaphore", "ioredis 6", "redis 6"], NODE_PATH=str(node_modules()))


@takes_long
def test_libraries_for_ruby_and_go():
    run_clients(["ruby", CLIENTS / "locks.rb"], ["redis-rb"])
    run_clients(["go", "run", CLIENTS / "locks.go"], [f"{reply} <nil>" for reply in ("OK", "<nil>", 0, 1)],
                GO111MODULE="off", GOPATH="/usr/share/gocode", GOCACHE=str(BUILD.resolve() / "go"), CGO_ENABLED="0")


def try_libraries(gateway, home, user=None):
    """The words that all libraries say."""
    with contextlib.ExitStack() as stack:
        programs = [stack.enter_context(subprocess.Popen([program, f"failures.{ending}", str(gateway.port)], cwd=home, user=user,
                                                         stdout=subprocess.PIPE, text=True))
                    for program, ending in ((DEBIAN_PYTHON, "py"), ("php", "php"), ("node", "cjs"))]
        return [word for program in programs for word in program.stdout.read().split()]


@takes_long
def test_each_library_throws_without_rule_group_majority_or_node():
    with Cluster(2, STEADY) as cluster, Gateway(cluster, [cluster.leader]) as gateway:
        home = shutil.copytree(CLIENTS, gateway.home / "clients")
        shutil.copytree(node_modules(), home / "node_modules")
        seen = {"no rule": try_libraries(gateway, home)}
        allow_gateways(cluster)
        seen["no group"] = try_libraries(gateway, home, USERS[1])
        assert try_libraries(gateway, home) == ["acquired"] * 14
        for state, nodes in ("no majority", cluster.followers), ("no node", [cluster.leader]):
            for node in nodes:
                node.kill()
            seen[state] = try_libraries(gateway, home)
        assert all(words == ["throws"] * 14 for words in seen.values()), seen
