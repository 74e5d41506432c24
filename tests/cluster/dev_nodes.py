"""A user who runs "dlockd --dev"."""
import contextlib
import os
import pathlib
import signal
import subprocess
import tempfile

from nodes import BUILD, PATIENCE


class Programmer(contextlib.ExitStack):
    """Has a new home. All that this user has started is killed at the end of the context."""

    def __init__(self):
        super().__init__()
        self.home = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory()))
        self.tmp = self.home / "tmp"
        self.tmp.mkdir()
        self.variables = {"PATH": f"{BUILD}:{os.environ['PATH']}", "HOME": str(self.home), "TMPDIR": str(self.tmp),
                          "DLOCK_SERVER": str(self.home / "none.sock"), "MUTATION": os.environ.get("MUTATION", "")}

    def start(self, *command):
        process = self.enter_context(subprocess.Popen(
            command, cwd=self.home, env=self.variables, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT, text=True, start_new_session=True))
        self.callback(kill_group, process)
        return process

    def run(self, *command, status=0):
        return finish(self.start(*command), status)

    def use(self, node):
        """Waits until the node is ready, and exports its line."""
        line = node.stdout.readline()
        assert line.startswith("DLOCK_SERVER=/"), line
        self.variables["DLOCK_SERVER"] = line.rstrip("\n").partition("=")[2]
        return node

    def start_node(self, *words):
        return self.use(self.start("dlockd", "--dev", *words))


def kill_group(process):
    if process.poll() is None:
        os.killpg(process.pid, signal.SIGKILL)


def finish(process, status=0):
    """The rest of its output."""
    output = process.communicate(timeout=PATIENCE)[0]
    assert process.returncode == status, output
    return output


def stop(node, number=signal.SIGTERM):
    node.send_signal(number)
    finish(node)
