"""Real gateways in front of a cluster, Debian's redis-server, and a client that shows replies as they are."""
import contextlib
import os
import pathlib
import pwd
import signal
import socket
import subprocess
import tempfile

import npm_packages
from commands import tool
from nodes import BUILD, PATIENCE, STEADY, Cluster, Port, lasting, wait_until

CLIENTS = pathlib.Path(__file__).resolve().parent / "clients"
# It has the modules of Debian's packages.
DEBIAN_PYTHON = "/usr/bin/python3"
# No rule refuses root. So root runs the gateways as two other users, and any other user as itself.
USERS = ("nobody", "daemon") if os.geteuid() == 0 else (pwd.getpwuid(os.geteuid()).pw_name,) * 2
RELEASE = "if redis.call('get', KEYS[1]) ~= ARGV[1] then return 0 end return redis.call('del', KEYS[1])"


class Error(str):
    pass


class Status(str):
    pass


def encode(*words):
    words = [word if isinstance(word, bytes) else str(word).encode() for word in words]
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words)


class Client:
    """address: a port, or the path of a socket."""

    def __init__(self, address):
        is_port = isinstance(address, int)
        self.socket = socket.socket(socket.AF_INET if is_port else socket.AF_UNIX)
        self.socket.settimeout(PATIENCE)
        self.file = self.socket.makefile("rb")
        self.socket.connect(("127.0.0.1", address) if is_port else str(address))

    def close(self):
        self.file.close()
        self.socket.close()

    def send(self, *words):
        self.socket.sendall(encode(*words))

    def read(self):
        line = self.file.readline()
        if not line:
            raise ConnectionResetError("the server has closed the connection")
        kind, text = line[:1], line[1:-2].decode(errors="replace")
        if kind in b"+-":
            return Status(text) if kind == b"+" else Error(text)
        if kind == b"_" or (kind == b"$" and text == "-1"):
            return None
        if kind == b"$":
            return self.file.read(int(text) + 2)[:-2]
        if kind == b"%":
            return {self.read(): self.read() for _ in range(int(text))}
        return [self.read() for _ in range(int(text))] if kind == b"*" else int(text)

    def __call__(self, *words):
        self.send(*words)
        return self.read()

    def fails(self, reason, *words):
        reply = self(*words)
        assert isinstance(reply, Error) and reason in reply, (words, reply)
        return reply

    def is_closed(self):
        with contextlib.suppress(ConnectionResetError):
            return self.file.read() == b""
        return True


def answers(address):
    with contextlib.suppress(OSError), contextlib.closing(Client(address)) as client:
        return client("PING") == "PONG"


class Gateway:
    """Use as a context manager. It asks these nodes, in this order."""

    def __init__(self, cluster, nodes, user=USERS[0]):
        self.claim, self.user = Port(), pwd.getpwnam(user)
        self.port, self.home = self.claim.number, cluster.directory / f"gateway-{self.claim.number}"
        self.socket, self.log_path = self.home / "redis.sock", self.home / "log"
        self.environment = {**os.environ, "DLOCK_SERVER": ",".join(node.address for node in nodes), "XDG_STATE_HOME": str(self.home)}
        self.prefix = []
        cluster.directory.chmod(0o755)
        self.home.mkdir()
        # The tree may be in a home that others may not look into.
        # cp writes it, because the child of another thread could inherit an open file, and then it would not start.
        self.program = self.home / "dlock-redis"
        subprocess.run(["cp", BUILD / "dlock-redis", self.program], check=True)
        os.chown(self.home, self.user.pw_uid, -1)

    def __enter__(self):
        with open(self.log_path, "ab") as log:
            self.process = subprocess.Popen([*self.prefix, self.program, f"--listen={self.socket}, 127.0.0.1:{self.port}"], env=self.environment,
                                            user=self.user.pw_uid, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        wait_until(lambda: self.process.poll() is not None or answers(self.port), "dlock-redis answers")
        assert self.process.poll() is None, self.log_path.read_text()
        return self

    def __exit__(self, kind, *_):
        self.process.send_signal(signal.SIGCONT)
        self.process.terminate()
        status = self.process.wait(PATIENCE)
        assert kind or status == 0, f"dlock-redis ended with {status}\n{self.log_path.read_text()}"

    def kill_and_start(self):
        self.process.kill()
        assert self.process.wait() == -signal.SIGKILL, self.log_path.read_text()
        self.__enter__()

    def restart(self):
        self.__exit__(None)
        self.__enter__()

    def client(self):
        return Client(self.port)

    def memory_mib(self):
        status = pathlib.Path(f"/proc/{self.process.pid}/status").read_text()
        return int(status.partition("VmRSS:")[2].split()[0]) / 1024


def dlockctl(cluster, *words):
    status, out, error = tool(cluster, "--timeout", lasting(30), *words)
    assert status == 0, (words, out, error)
    return out


def allow_gateways(cluster):
    dlockctl(cluster, "allow", "--yes", "redis-key/", *sorted(set(USERS)))


@contextlib.contextmanager
def two_gateways(followers=2, settings=STEADY):
    """(cluster, a gateway on the leader, one of another user on the last follower)"""
    with Cluster(followers, settings) as cluster:
        allow_gateways(cluster)
        with Gateway(cluster, cluster.nodes) as first, Gateway(cluster, cluster.nodes[::-1], USERS[1]) as second:
            yield cluster, first, second


@contextlib.contextmanager
def redis_server(program="redis-server"):
    """Its port."""
    port = Port()
    with tempfile.TemporaryDirectory(prefix="dlock-redis-") as directory:
        command = [program, "--bind", "127.0.0.1", "--port", str(port.number), "--save", ""]
        with subprocess.Popen(command, cwd=directory, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL) as process:
            try:
                wait_until(lambda: answers(port.number), "redis-server answers")
                yield port.number
            finally:
                process.kill()


def node_modules():
    return npm_packages.install(CLIENTS / "package.json", BUILD)
