"""A dlockctl hold in the background."""
import select
import socket
import subprocess
import time

from nodes import DLOCKCTL, PATIENCE
from runs import environment_of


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
