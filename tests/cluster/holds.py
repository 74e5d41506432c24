"""A dlockctl hold in the background."""
import contextlib
import os
import pathlib
import select
import socket
import subprocess
import time

from nodes import DLOCKCTL, PATIENCE, Cluster
from outcomes import Skipped
from runs import CGROUPS, environment_of
from slow_bus import SlowBus

HOLD, APP = "dlock-hold@job.service", "job.service"


class Hold:
    """A dlockctl hold in the background, and the socket on which it tells systemd."""

    def __init__(self, cluster, *arguments, notifies=False, environment=None):
        environment = environment or environment_of(cluster)
        self.socket = None
        if notifies:
            path = cluster.directory / f"notify-{time.monotonic_ns()}"
            self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
            self.socket.bind(str(path))
            environment["NOTIFY_SOCKET"] = str(path)
        self.process = subprocess.Popen([DLOCKCTL, "hold", *arguments], env=environment, stdin=subprocess.DEVNULL,
                                        stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        for file in (self.process.stdout, self.process.stderr, self.socket):
            if file:
                file.close()

    def line(self, file=None):
        file = file or self.process.stdout
        assert select.select([file], [], [], PATIENCE)[0], f"nothing is said: {self.process.poll()}"
        return file.readline()

    def told(self):
        """The next that systemd is told, as a dict."""
        self.socket.settimeout(PATIENCE)
        return dict(line.split("=", 1) for line in self.socket.recv(4096).decode().splitlines())

    def wait_for(self, key, value=None):
        end = time.monotonic() + PATIENCE
        while time.monotonic() < end:
            told = self.told()
            if key in told and (value is None or told[key] == value):
                return told
        raise AssertionError(f"systemd is not told {key}")

    def end(self, number=None):
        """(status, stdout, stderr)"""
        if number is not None:
            self.process.send_signal(number)
        out, error = self.process.communicate(timeout=PATIENCE)
        return self.process.returncode, out, error


@contextlib.contextmanager
def added_service(*options):
    """(cluster, bus, hold, the service's process). As in "service add", the service is bound only after the grant. From then on the bus is silent."""
    root = next((root for root in CGROUPS if os.access(f"{root}/cgroup.procs", os.W_OK)), None)
    if not root:
        raise Skipped("it needs the right to make a cgroup")
    cgroup = pathlib.Path(root, f"dlock-test-{os.getpid()}-{time.monotonic_ns()}")
    with Cluster(followers=0) as cluster, contextlib.ExitStack() as stack:
        cgroup.mkdir()
        stack.callback(cgroup.rmdir)
        app = stack.enter_context(subprocess.Popen(["sleep", "600"]))
        stack.callback(app.kill)
        (cgroup / "cgroup.procs").write_text(str(app.pid))
        bus = SlowBus(cluster.directory / "bus")
        bus.properties = {(HOLD, "ActiveState"): "activating", (APP, "ActiveState"): "active", (APP, "ControlGroup"): f"/{cgroup.name}"}
        environment = environment_of(cluster, DBUS_SYSTEM_BUS_ADDRESS=bus.address, SERVICE="--ttl 10s", RUNTIME_DIRECTORY=str(cluster.directory))
        hold = stack.enter_context(Hold(cluster, "--unit", HOLD, *options, "job", notifies=True, environment=environment))
        hold.wait_for("READY")
        bus.is_awake.clear()
        bus.properties |= {(HOLD, "ActiveState"): "deactivating", (HOLD, "PropagatesStopTo"): APP}
        yield cluster, bus, hold, app
