"""A shell script in the background that uses dlockctl."""
import contextlib
import os
import subprocess

from nodes import PATIENCE
from runs import below, environment_of


class Script:
    """A script that runs in the background until it reads a line. It is killed at the end of the context."""

    def __init__(self, cluster, text, shell="sh", **more):
        self.process = subprocess.Popen([shell, "-c", text], env=environment_of(cluster), text=True,
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, **more)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.communicate()

    def line(self):
        return self.process.stdout.readline().strip()

    def say(self, line=""):
        print(line, file=self.process.stdin, flush=True)

    def finish(self, text=None):
        """(status, stdout, stderr), when nobody has these files open any more."""
        out, error = self.process.communicate(text, timeout=PATIENCE)
        return self.process.returncode, out, error

    def keepers(self):
        """The process that renews its lease, behind its parent. None before the command of the script has ended."""
        found, own = [], below(self.process.pid)
        for pid in filter(str.isdigit, os.listdir("/proc")):
            with contextlib.suppress(OSError), open(f"/proc/{pid}/fdinfo/3") as file:      # both have a pidfd of the script there
                if f"\nPid:\t{self.process.pid}\n" in file.read():
                    found.append(int(pid))
        return sorted(set(found) - set(own), key=lambda pid: len(below(pid)), reverse=True)
