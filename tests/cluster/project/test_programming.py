"""The examples of dlock-programming(7). tests/tarball.sh runs those for a container."""
import signal
import socket
import sys

from builds import make
from dev_nodes import Programmer, finish
from kinds import needs_more_packages, takes_long
from nodes import ROOT, Port, ms, wait_until
from programs import FOR_PYTHON

sys.path.append(str(ROOT / "tests"))
from guides import for_programmers


def test_the_shell_test_passes_twice():
    with Programmer() as ann:
        for _ in range(2):
            assert "db: released" in ann.run("sh", "-c", for_programmers("A SHELL TEST"))
        assert not list(ann.tmp.iterdir())


@needs_more_packages
def test_pytest_passes_with_an_installation_in_a_home():
    with Programmer() as ann:
        home = ann.home / "my home"
        ann.variables |= {"HOME": str(home), "PATH": f"{home}/.local/bin:/usr/bin:/bin"}
        # As root, a mistake would install into this machine.
        assert "/etc" not in make("--dry-run", "install", "PREFIX=~/.local", **ann.variables)
        make("install", f"PREFIX={home}/.local", **ann.variables)
        (ann.home / "test_locks.py").write_text(for_programmers("PYTEST"))
        sanitizer = [f"{name}={value}" for name, value in FOR_PYTHON.items() if not name.endswith("PATH")]
        assert "2 passed" in ann.run("env", *sanitizer, "python3", "-m", "pytest", "test_locks.py")
        make("uninstall", "PREFIX=~/.local", **ann.variables)
        left = [path for path in home.rglob("*") if not path.is_dir() and "state" not in path.parts]
        assert not left


def listens(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port.number)) == 0


def start_gateways(ann):
    """Returns the ports of HTTP and Redis."""
    web, redis = Port(), Port()
    lines = for_programmers("HTTP AND REDIS").replace(":7480", f":{web.number}").replace(":7479", f":{redis.number}")
    ann.start("sh", "-c", lines + "wait")
    wait_until(lambda: listens(web) and listens(redis), "the gateways")
    return web, redis


def start_client(ann, web, *arguments, ttl_ms=30000, work_ms=1):
    text = (ROOT / "packaging/examples/lock.mjs").read_text(encoding="utf-8").replace("../..", str(ROOT))
    text = text.replace("= 30000", f"= {ttl_ms}").replace("sleep(1000", f"sleep({work_ms}")
    (ann.home / "lock.mjs").write_text(text.replace(":7480", f":{web.number}"))
    client = ann.start("node", "--no-warnings", "lock.mjs", *arguments)
    assert client.stdout.readline().startswith("working with token "), client.stdout.read()
    return client


@needs_more_packages
def test_redis_and_the_client_for_node_lock_through_the_gateways():
    with Programmer() as ann:
        ann.start_node()
        web, redis = start_gateways(ann)
        for expected in ("OK\n", "\n"):
            assert ann.run("redis-cli", "-p", str(redis.number), "set", "db", "mine", "nx", "ex", "600") == expected
        finish(start_client(ann, web))
        ann.run("dlockctl", "preempt", "shop/deploy")


@needs_more_packages
def test_the_client_for_node_takes_a_url_or_a_unix_socket():
    with Programmer() as ann:
        ann.start_node()
        web, unused, path = Port(), Port(), ann.home / "http.sock"
        ann.start("dlock-web", "--listen", f"{path},127.0.0.1:{web.number}")
        wait_until(lambda: listens(web), "dlock-web")
        for server in (path, f"http://127.0.0.1:{web.number}/"):
            finish(start_client(ann, unused, server))
            ann.run("dlockctl", "check", "shop/deploy", status=1)


@takes_long
def test_the_client_for_node_renews_and_stops_its_work_without_the_lock():
    with Programmer() as ann:
        node = ann.start_node()
        web, _ = start_gateways(ann)
        finish(start_client(ann, web, ttl_ms=ms(3), work_ms=ms(7)))
        for fault in (lambda: ann.run("dlockctl", "break", "--reason", "a test", "shop/deploy"),
                      lambda: node.send_signal(signal.SIGSTOP)):
            client = start_client(ann, web, ttl_ms=ms(3), work_ms=3600000)
            fault()
            assert "shop/deploy is lost" in finish(client, 1)
