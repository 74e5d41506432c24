"""packaging/container/dlock-dev without an engine. It runs as an ordinary user, and its clients are on another host."""
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess

from dev_nodes import Programmer, finish, stop
from kinds import needs_root
from network import CLIENTS, Network, address
from nodes import BUILD, ROOT, Cluster

HOST, UID = 1, 7401
URL = f"http://{address(HOST)}:7480"


class Container(Programmer):
    def __init__(self) -> None:
        super().__init__()
        self.network = Network(BUILD / "tests/network", [HOST])
        self.callback(self.network.close)
        self.home.chmod(0o755)
        # The user may be unable to reach the source directory.
        for program in (ROOT / "packaging/container/dlock-dev", *(BUILD / f"dlock{end}" for end in ("d", "ctl", "-web", "-redis"))):
            shutil.copy(program, self.home)
            (self.home / program.name).chmod(0o755)
        self.variables["PATH"] = f"{self.home}:/usr/bin:/bin"
        self.volume = self.home / "data"
        self.volume.mkdir()
        os.chown(self.volume, UID, UID)

    def script(self, argument: str = "data") -> subprocess.Popen[str]:
        """Each start gets another host name, as from an engine."""
        return self.start(*self.network.prefix(HOST), "unshare", "--uts", "sh", "-ec", 'hostname "c$$"; exec "$@"', "-",
                          "setpriv", f"--reuid={UID}", f"--regid={UID}", "--clear-groups", "dlock-dev", argument)

    def up(self) -> subprocess.Popen[str]:
        script = self.script()
        assert "for development only" in script.stdout.readline()
        lines = []
        for line in script.stdout:
            if line.startswith("dlock-dev: ready"):
                return script
            lines.append(line)
        raise AssertionError(lines)

    def client(self, *command: str, status: int = 0) -> str:
        return self.run(*self.network.prefix(CLIENTS), *command, status=status).strip()

    def dlockctl(self, *words: str, status: int = 0) -> str:
        return self.client("dlockctl", "--server", address(HOST), *words, status=status)

    def redis(self, *words: str) -> str:
        return self.client("redis-cli", "-h", address(HOST), "-p", "7479", *words)

    def http(self, method: str, path: str, *options: str) -> tuple[int, dict]:
        output = self.client("curl", "-sS", "-w", "%{http_code}", "-X", method, *options, URL + path)
        return int(output[-3:]), json.loads(output[:-3] or "{}")

    def lock_through_each_port(self) -> int:
        """Returns the token of the lock over HTTP."""
        self.dlockctl("lock", "native")
        assert self.redis("set", "key", "mine", "nx", "ex", "600") == "OK"
        status, hold = self.http("PUT", "/v1/locks/web", "--json", '{"ttl_ms": 600000}')
        assert status == 201, hold
        return hold["token"]


def children_of(script: subprocess.Popen[str]) -> list[int]:
    return [int(pid) for pid in pathlib.Path(f"/proc/{script.pid}/task/{script.pid}/children").read_text().split()]


@needs_root
def test_three_ports_serve_another_host_and_the_volume_keeps_their_locks() -> None:
    with Container() as container:
        script = container.up()
        assert finish(container.script("health")) == ""
        assert container.http("GET", "/v1/nodes")[1]["development"]
        token = container.lock_through_each_port()
        stop(script)
        assert container.script("health").wait() == 1

        script = container.up()
        container.dlockctl("unlock", "native")
        assert container.redis("del", "key") == "1"
        assert container.http("DELETE", f"/v1/locks/web?token={token}") == (204, {})
        stop(script, signal.SIGINT)


@needs_root
def test_a_token_from_before_a_new_volume_neither_renews_nor_releases_a_new_hold() -> None:
    """SAFETY.md A9. A client of HTTP names its hold only by the token."""
    with Container() as container:
        request = "PUT", "/v1/locks/web", "--json", '{"ttl_ms": 600000}'
        script = container.up()
        old = container.http(*request)[1]["token"]
        stop(script)
        shutil.rmtree(container.volume / "dlock.state")

        script = container.up()
        new = container.http(*request)[1]["token"]
        assert container.http("POST", "/v1/locks/web", "--json", json.dumps({"token": old}))[0] == 404
        container.http("DELETE", f"/v1/locks/web?token={old}")
        assert container.http(*request)[0] == 409
        assert old < new
        stop(script)


@needs_root
def test_a_foreign_host_or_origin_gets_403_and_the_named_variable_allows_a_host() -> None:
    with Container() as container:
        script = container.up()
        status, problem = container.http("GET", "/health", "-H", "Host: my_locks:7480")
        assert status == 403
        stop(script)

        container.variables[re.search(r"variable (\w+)", problem["detail"])[1]] = "my_locks, locks.test"
        script = container.up()
        for header, expected in (("Host: my_locks:7480", 200), ("Host: locks.test", 200), ("Host: dlock:7480", 200),
                                 ("Host: other.test", 403), ("Origin: http://locks.test", 403), (f"Origin: {URL}", 200)):
            assert (header, container.http("GET", "/health", "-H", header)[0]) == (header, expected)
        stop(script)


@needs_root
def test_no_variable_or_mount_opens_a_real_cluster() -> None:
    """ADD-ONS.md Z13. Links stand for mounts."""
    with Cluster(followers=0) as cluster, Container() as container:
        real = cluster.leader
        cluster.directory.chmod(0o755)
        (real.config / "client.ini").write_text(f"[client]\nservers = {real.address}\n")
        container.variables |= {"DLOCK_SERVER": real.address, "DLOCK_CONFIG_DIR": str(real.config), "STATE_DIRECTORY": str(real.data),
                                "TMPDIR": str(container.volume), "run": str(container.volume)}
        script = container.up()
        for name in ("dlock.sock", "redis.sock", "dlock.state/dlock.sock"):
            (container.volume / name).unlink(missing_ok=True)
            (container.volume / name).symlink_to(real.address)
        container.lock_through_each_port()
        assert len(container.dlockctl("list", "--json").splitlines()) == 3
        assert container.run("dlockctl", "list", "--json") == ""
        stop(script)

        real.stop()
        shutil.rmtree(container.volume / "dlock.state")
        (container.volume / "dlock.state").symlink_to(real.data)
        container.run("chown", "-R", str(UID), real.data)
        output = finish(container.script(), 1)
        assert "is the database of node" in output and "ready" not in output, output


@needs_root
def test_the_script_ends_with_any_of_its_processes_and_leaves_none() -> None:
    with Container() as container:
        for number, name in enumerate(("dlockd", "dlock-web", "dlock-redis", "socat")):
            script = container.up()
            children = children_of(script)
            os.kill(children[number], signal.SIGKILL)
            assert f"{name} has ended" in finish(script, 1)
            assert not [pid for pid in children if os.path.exists(f"/proc/{pid}")]


@needs_root
def test_a_start_that_fails_says_why() -> None:
    with Container() as container:
        assert f"uid {UID} cannot write to" in finish(container.script("."), 1)
        script = container.up()
        assert "another process" in finish(container.script(), 1)
        assert "cannot listen" in finish(container.script("data/second"), 1)
        stop(script)
        for names in ("*", "locks:7480", "locks\nallow_remote = yes"):
            container.variables["DLOCK_WEB_HOSTS"] = names
            assert "invalid DLOCK_WEB_HOSTS" in finish(container.script(), 1)


def test_all_examples_publish_their_ports_on_loopback() -> None:
    for name in ("container/compose.yaml", "man/dlock-programming.7.md"):
        hosts = re.findall(r"([\d.:]*)74\d\d:74\d\d", (ROOT / "packaging" / name).read_text(encoding="utf-8"))
        assert set(hosts) == {"127.0.0.1:"}


def test_no_page_sends_a_fixed_holder() -> None:
    """All who copy such an example are told that they have the lock."""
    for page in ROOT / "README.md", *ROOT.glob("packaging/man/*"), *ROOT.glob("packaging/examples/*"), ROOT / "src/web/openapi.json":
        assert not re.findall(r"""(?:\bholder["']?: *["']|[?&]holder=)\w.*""", page.read_text(encoding="utf-8")), page
