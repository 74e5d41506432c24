"""Debian's redis-server on three hosts, and a watcher outside of them that sees where it runs."""
import contextlib
import json
import os
import pathlib
import signal
import threading
import time

from base import LAB
from dlock import three_hosts
from lab import wait_until

NAME, LOCK = "redis-server", "redis/server"
HOLD = f"dlock-hold@{NAME}.service"
PACKAGES = ("adduser", "libatomic1", "libjemalloc2", "liblzf1", "redis-tools", "redis-server")


def redis_hosts(labs):
    """(lab, hosts). Each host runs redis-server, as its package leaves it."""
    lab, hosts = three_hosts(labs)
    files = " ".join(f"{LAB}/{package}_*.deb" for package in PACKAGES)
    lab.each(lambda host: host.run(f"dpkg -i {files} && systemctl start {NAME} && sync", bound=300))
    return lab, hosts


def runs_on(host):
    """Whether the unit has processes. This needs nothing of the host, which may be paused or cut off."""
    for hierarchy in ("", "unified/", "systemd/"):
        with contextlib.suppress(OSError):
            path = f"/proc/{host.leader}/root/sys/fs/cgroup/{hierarchy}system.slice/{NAME}.service/cgroup.procs"
            return bool(pathlib.Path(path).read_text().strip())
    return False


class Watcher:
    """A context manager that fails if the service runs on two hosts. starts has each (time, host)."""

    def __init__(self, hosts):
        self.hosts, self.starts, self.twice = hosts, [], []
        self.paused = None
        self.ends = threading.Event()
        self.thread = threading.Thread(target=self.watch)

    def watch(self):
        before = []
        while not self.ends.wait(0.01):
            now = [host for host in self.hosts if host is not self.paused and runs_on(host)]
            self.starts += [(time.time(), host) for host in now if host not in before]
            # The first one may have stopped while the others were read.
            if len(now) > 1 and runs_on(now[0]) and now[0] is not self.paused:
                self.twice.append([host.name for host in now])
            before = now

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, kind, *_):
        self.ends.set()
        self.thread.join()
        assert kind or not self.twice, f"it ran on two hosts: {self.twice[0]}"


def listed(host):
    """What the host says of the service, and of drained hosts. {} while it cannot tell."""
    done = host.run("dlockctl --json --timeout 2s service", check=False)
    whole = json.loads(done.stdout or "{}")
    found = [service for service in whole.get("services", ()) if service["service"] == NAME]
    return {**found[0], "drained": whole["drained"]} if found else {}


def settle(hosts, ill=()):
    """Waits until one of the hosts runs the service and the others wait. Returns them in this order."""
    by_name = {host.name: host for host in hosts}

    def order():
        service = listed(hosts[0])
        names = [service.get("host"), *(each["host"] for each in service.get("next", ()))]
        if sorted(map(str, names)) != sorted(by_name):
            return None
        marked = {each["host"] for each in service["next"] if each["ill"]}
        is_ready = marked == {host.name for host in ill} and by_name[names[0]].is_active(HOLD, NAME)
        return [by_name[name] for name in names] if is_ready else None
    return wait_until(order, f"one of {', '.join(by_name)} to run the service, and the others to wait")


def moved(watcher, since, away_from):
    """Waits until the service starts on another host. Returns (that time, that host)."""
    def found():
        return [start for start in watcher.starts if start[0] > since and start[1] is not away_from]
    return wait_until(found, f"the service to leave {away_from.name}")[0]


def signal_all(host, number):
    """To every process of the host."""
    space = os.readlink(f"/proc/{host.leader}/ns/pid")
    for process in pathlib.Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if os.readlink(process / "ns/pid") == space:
                os.kill(int(process.name), number)


@contextlib.contextmanager
def paused(watcher, host):
    signal_all(host, signal.SIGSTOP)
    watcher.paused = host
    try:
        yield
    finally:
        signal_all(host, signal.SIGCONT)
