"""Real daemons on loopback, in a scratch directory of their own."""
import atexit
import contextlib
import functools
import os
import pathlib
import random
import re
import resource
import shutil
import signal
import socket
import sqlite3
import struct
import subprocess
import sys
import tempfile
import time

import wire

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
import kept_logs


def plainly_named(directory):
    """The directory, or a link to it. LD_PRELOAD and make cannot quote a space, and PATH cannot quote a colon."""
    if re.fullmatch(r"[\w./+-]+", str(directory), re.ASCII):
        return directory
    link = pathlib.Path(tempfile.mkdtemp(prefix="dlock-link-")) / "tree"
    atexit.register(shutil.rmtree, link.parent, ignore_errors=True)
    link.parent.chmod(0o755)
    link.symlink_to(directory)
    return link


ROOT = plainly_named(pathlib.Path(__file__).resolve().parents[2])
BUILD = plainly_named(ROOT / os.environ.get("BUILD", "build"))
DLOCKD, DLOCKCTL = BUILD / "dlockd", BUILD / "dlockctl"
NETWORK, DISK = BUILD / "tests/network", BUILD / "tests/disk.so"
FILTERED = BUILD / "tests/filtered"
PATIENCE = wire.PATIENCE
# An election takes place when a node is gone, and not when one did not run for a while.
STEADY = f"[election]\ntimeout = {round(1000 * PATIENCE / 6)}ms\n"


def ms(seconds):
    """Of what must not end while a test looks: so long, and longer where all is slow."""
    return round(1000 * seconds * PATIENCE / 30)


def lasting(seconds):
    """The same, as dlockctl takes it."""
    return f"{ms(seconds)}ms"


def wait_until(event, what, bound=PATIENCE):
    """Returns event()'s first true value."""
    end = time.monotonic() + bound
    while True:
        value = event()
        if value:
            return value
        assert time.monotonic() < end, f"waited {bound:.0f} s in vain for: {what() if callable(what) else what}"
        time.sleep(0.02)


def open_files(pid):
    """What the descriptors of a process stand for. It may close some of them meanwhile."""
    files = []
    for link in os.listdir(f"/proc/{pid}/fd"):
        with contextlib.suppress(FileNotFoundError):
            files.append(os.readlink(f"/proc/{pid}/fd/{link}"))
    return files


class LeaseMissed(AssertionError):
    """A test has seen that its short lease or timeout ended before the test was ready for that."""


@contextlib.contextmanager
def missed_if(has_ended):
    """A failure in this context becomes LeaseMissed if has_ended() then says that the short lease is over."""
    try:
        yield
    except AssertionError as error:
        if has_ended():
            raise LeaseMissed(error) from error
        raise


def for_seconds(test):
    """For a test that waits for the end of a lease or a timeout. It gets one second, to be quick. A busy machine may miss so short a lease.
    The test then raises LeaseMissed, and is repeated with more seconds. Any other failure is final, because a repeat could hide a race."""
    @functools.wraps(test)
    def attempts():
        for seconds in (1, 10):
            try:
                return test(seconds)
            except LeaseMissed as error:
                print(f"      {test.__name__[5:].replace('_', ' ')}: not with {seconds} s: {error!r}", flush=True)
        return test(100)
    return attempts


# Below those that the kernel gives to whoever asks for any, or connects: a node that is down has its port for itself.
PORTS = range(10000, int(pathlib.Path("/proc/sys/net/ipv4/ip_local_port_range").read_text().split()[0]))


class Port:
    """Of no other run of tests on this host, for as long as this object lives: who has the name of the claim has the port."""

    def __init__(self):
        while True:
            self.number, self.claim = random.choice(PORTS), socket.socket(socket.AF_UNIX)
            with contextlib.suppress(OSError), socket.socket() as probe:
                self.claim.bind(f"\0dlock-tests-port-{self.number}")
                probe.bind(("", self.number))
                return
            self.claim.close()


class Node:
    """name: "leader" or "follower-N"."""

    def __init__(self, directory, name, join, settings="", host=None, is_open=True):
        """host: its own address on a network of ours; None: this host's loopback.
        is_open: without encryption for clients of other hosts, and without an invite for new nodes."""
        self.name, self.directory = name, directory
        self.arguments = ["leader"] if name == "leader" else ["follower", name.split("-")[1]]
        self.ports = [] if host else [Port(), Port()]
        self.client_port, self.peer_port = (7401, 7402) if host else [port.number for port in self.ports]
        self.address = str(directory / f"{name}.sock")
        self.tcp = f"{host or '127.0.0.1'}:{self.client_port}" if is_open or not host else None
        self.peer = f"{host or '127.0.0.1'}:{self.peer_port}"
        self.listen = "allow_insecure = yes\n" if host and is_open else ""
        self.prefix, self.program = [], DLOCKD
        self.data, self.config = directory / name, directory / f"{name}.etc"
        self.log_path = directory / f"{name}.log"
        self.process = None
        self.environment = dict(os.environ)
        self.preexec = None
        self.data.mkdir(exist_ok=True)
        self.config.mkdir(exist_ok=True)
        self.configure(join, settings)

    def configure(self, join, settings=""):
        file = self.config / ("leader.ini" if self.name == "leader" else "follower.ini")
        cluster = "bootstrap = now\n" if self.name == "leader" and not join else f"join = {', '.join(join)}\n"
        file.write_text(
            f"[node]\ndirectory = {self.data}\n[listen]\nclients = {', '.join(filter(None, (self.address, self.tcp)))}\npeers = {self.peer}\n{self.listen}"
            f"[cluster]\n{cluster}{settings}"
        )

    def launch(self):
        with open(self.log_path, "ab") as log:
            self.process = subprocess.Popen(
                [*self.prefix, self.program, "--config-dir", self.config, *self.arguments],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=self.environment, preexec_fn=self.preexec,
            )

    def start(self):
        self.launch()
        wait_until(self.answers, lambda: f"{self.name} answers\n{self.log()[-2000:]}")
        return self

    def bring_up(self):
        """Starts it, and waits until it knows a leader."""
        wait_until(self.start().is_ready, lambda: f"{self.name} knows a leader\n{self.log()[-2000:]}")
        return self

    def restart_with_limit(self, kind, limit):
        self.stop()
        self.preexec = lambda: resource.setrlimit(kind, (limit, limit))
        self.bring_up()

    def refusal(self, status=1):
        """It does not start: the one line that says why."""
        said = len(self.log())
        self.launch()
        assert self.wait_for_exit() == status and self.log()[said:].count("\n") == 1, self.log()[said:]
        return self.log()[said:]

    def answers(self):
        assert self.process.poll() is None, f"{self.name} ended with {self.process.returncode}:\n{self.log()[-3000:]}"
        return self.status()

    def status(self):
        with contextlib.suppress(OSError, wire.Closed, wire.Refused):
            with wire.Connection(self.address, timeout=PATIENCE / 6) as connection:
                return connection.status()
        return None

    def is_ready(self):
        """Knows a leader with a majority, and has heard of it."""
        status = self.status()
        return status if status and status["leader"] and status["term"] > 0 else None

    def client(self, client_id="", **more):
        return wire.Connection(self.address, client_id or f"client-of-{self.name}", **more)

    def kill(self, number=signal.SIGKILL):
        if self.process and self.process.poll() is None:
            self.process.send_signal(number)
            self.process.wait(PATIENCE)

    def stop(self):
        """Cleanly; the exit status must say so."""
        self.process.send_signal(signal.SIGTERM)
        status = self.process.wait(PATIENCE)
        assert status == 0, f"{self.name} stopped with status {status}:\n{self.log()[-2000:]}"

    def wait_for_exit(self, bound=PATIENCE):
        return self.process.wait(bound)

    def log(self):
        return self.log_path.read_text(errors="replace") if self.log_path.exists() else ""

    def wait_for_words(self, words):
        wait_until(lambda: words in self.log(), lambda: f"{self.name} says: {words}\n{self.log()[-2000:]}")

    def sql(self, statement):
        with contextlib.closing(sqlite3.connect(f"file:{self.data}/dlock.db?mode=ro", uri=True, timeout=10)) as database:
            return database.execute(statement).fetchall()

    def configuration(self):
        """(level, {name: (votes, is preferred, is a witness)}) of the newest entry of members in its log; None: there is none."""
        rows = self.sql("SELECT body FROM log WHERE kind = 'configuration' ORDER BY idx DESC LIMIT 1")
        if not rows:
            return None
        body, members = rows[0][0], {}
        form, level, count = struct.unpack_from("<BHH", body)
        at = 5
        for _ in range(count):
            standing, flags, size = struct.unpack_from("<BBB", body, at + 24)
            name = body[at + 27 : at + 27 + size].decode()
            members[name] = (standing == 2, bool(flags & 1), bool(flags & 2))
            at += 27 + size + (32 if flags & 8 else 0) + (16 if flags & 32 else 0)  # the digest of its key, and how it joined
            at += 13 + body[at + 12] if flags & 128 else 0  # the names of its users
        assert form == 2 or at == len(body)
        return level, members

    def level(self):
        """The feature level in its log. It is 0 while a new or trimmed log has no entry of members."""
        return (self.configuration() or [0])[0]


def pause(nodes):
    for node in nodes:
        node.process.send_signal(signal.SIGSTOP)


def go_on(nodes):
    for node in nodes:
        node.process.send_signal(signal.SIGCONT)


def empty(node):
    shutil.rmtree(node.data)
    node.data.mkdir()


def edit(database_file, *statements):
    """As a person with sqlite3 would. Returns how many rows the last statement has changed."""
    with contextlib.closing(sqlite3.connect(database_file)) as database, database:
        return [database.execute(statement).rowcount for statement in statements][-1]


def picture(directory):
    return {file.name: file.read_bytes() for file in directory.iterdir()}


def remove_scratch(directory, has_failed):
    """Removes the directory of some nodes. Their logs outlive it if the test fails, and with KEEP=1 all of it does."""
    kept_logs.add_directory(directory)
    if has_failed and os.environ.get("KEEP"):
        print(f"      kept {directory}", flush=True)
    else:
        shutil.rmtree(directory, ignore_errors=True)


class Cluster:
    """A leader and followers; use as a context manager."""

    def __init__(self, followers=2, settings=""):
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix="dlock-cluster-"))
        self.settings = settings
        self.leader = self.node("leader", [])
        self.nodes = [self.leader]
        for number in range(1, followers + 1):
            self.add(number)

    def node(self, name, join):
        return Node(self.directory, name, join, self.settings)

    def add(self, number):
        node = self.node(f"follower-{number}", [self.leader.peer])
        self.nodes.append(node)
        return node

    @property
    def followers(self):
        return self.nodes[1:]

    def __enter__(self):
        new = [node for node in self.nodes if not (node.data / "dlock.db").exists()]
        try:
            for node in self.nodes:
                node.start()
                # New nodes join one after the other, so that the members are always in this order.
                if node in new:
                    wait_until(node.is_ready, lambda node=node: f"{node.name} has joined\n{node.log()[-2000:]}")
            self.wait_for_voters(min(len(self.nodes), 5))
            # A database from elsewhere may have members that never run, and older programs may tell no name.
            if all(node in new and node.program == DLOCKD for node in self.nodes):
                self.wait_for_host_names()
        except BaseException:
            self.__exit__(None)
            raise
        return self

    def __exit__(self, kind, *_):
        for node in self.nodes:
            if node.process and node.process.poll() is None:
                node.process.send_signal(signal.SIGCONT)
                node.kill()
        remove_scratch(self.directory, has_failed=kind is not None)

    def kill(self):
        for node in self.nodes:
            node.kill()

    def wait_for_voters(self, count):
        for node in self.nodes:
            wait_until(lambda: (node.status() or {}).get("voters") == count, lambda: f"{node.name} sees {count} voters\n{node.log()[-2000:]}")
        self.wait_until_equal()

    def wait_for_host_names(self):
        """A new member can have its vote half a second before it has told the name of its host, which many messages depend on."""
        def knows_all():
            with wire.Connection(self.leader.address) as connection:
                return "-" not in connection.host_names()
        wait_until(knows_all, "the leader knows the host of each member")
        self.wait_until_equal()

    def wait_until_equal(self):
        """All nodes that run have applied all that the leader has appended."""
        def equal():
            states = [node.status() for node in self.nodes if node.process and node.process.poll() is None]
            return all(states) and all(state["leader"] for state in states) and len({(s["applied"], s["log_last"]) for s in states}) == 1
        wait_until(equal, lambda: "all nodes are at the same index\n" + "\n".join(node.log()[-600:] for node in self.nodes))
