"""Programs in Python that use the module dlock, as users of a cluster run them."""
import contextlib
import os
import queue
import signal
import subprocess
import sys
import textwrap
import threading

from nodes import BUILD, PATIENCE, ROOT, STEADY, Cluster
from runs import environment_of

FOR_PYTHON = {"PYTHONPATH": str(ROOT / "src/python"), "LD_LIBRARY_PATH": str(BUILD)}
if (BUILD / "libdlock.so.0").exists() and b"__asan_init" in (BUILD / "libdlock.so.0").read_bytes():
    # Python has no sanitizer in it, but must begin with its library. It frees little at its end.
    # greenlet throws C++ exceptions, and the sanitizer finds that function only in a library that is there at the start.
    runtime = subprocess.run(["gcc", "-print-file-name=libasan.so"], capture_output=True, text=True, check=True).stdout.strip()
    FOR_PYTHON |= {"LD_PRELOAD": f"{runtime} libstdc++.so.6", "ASAN_OPTIONS": "detect_leaks=0"}


class Program:
    """It runs in the directory of the cluster. All that it started is killed at the end of the context."""

    def __init__(self, cluster, text, nodes=None, command=(sys.executable, "-u", "-c")):
        servers = ",".join(node.address for node in nodes or cluster.nodes)
        environment = environment_of(cluster) | {"DLOCK_SERVER": servers, "PATIENCE": str(PATIENCE)} | FOR_PYTHON
        self.process = subprocess.Popen([*command, textwrap.dedent(text)], cwd=cluster.directory, env=environment, stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, start_new_session=True)
        self.lines, self.errors = queue.Queue(), []
        self.threads = [threading.Thread(target=self.read, daemon=True), threading.Thread(target=self.read_errors, daemon=True)]
        for thread in self.threads:
            thread.start()

    def read(self):
        for line in self.process.stdout:
            self.lines.put(line.rstrip("\n"))
        self.lines.put(None)

    def read_errors(self):
        self.errors += self.process.stderr

    def __enter__(self):
        return self

    def __exit__(self, *_):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()

    def line(self):
        """The next line that it prints; None: it prints no more."""
        try:
            return self.lines.get(timeout=2 * PATIENCE)
        except queue.Empty:
            raise AssertionError(f"it prints nothing: {self.errors}") from None

    def tell(self):
        """It goes on behind its input()."""
        self.process.stdin.write("\n")
        self.process.stdin.flush()

    def finish(self, status=0):
        """The lines that it has printed since, when it has ended with this status."""
        lines = list(iter(self.line, None))
        ended = self.process.wait(PATIENCE)
        self.threads[1].join(PATIENCE)
        assert ended == status, (ended, lines, "".join(self.errors))
        return lines


def run(cluster, text, **options):
    """The lines that such a program prints. It must succeed."""
    with Program(cluster, text, **options) as program:
        return program.finish()


def run_alone(text, **options):
    """The same on a new cluster of one node."""
    with Cluster(followers=0, settings=STEADY) as cluster:
        return run(cluster, text, **options)
