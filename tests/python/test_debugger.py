"""A program under debugpy, the debugger of VS Code. The test takes the place of the editor."""
import contextlib
import itertools
import json
import socket
import subprocess
import sys

from kinds import needs_more_packages, takes_long
from nodes import PATIENCE, STEADY, Cluster, Port
from programs import Program
from runs import keeps

TTL_S = 3
HOLDER = f"""
import dlock
with dlock.lock("job", ttl={TTL_S}) as held:
    print(held.lost)
"""


class Editor:
    """Speaks the Debug Adapter Protocol."""

    def __init__(self, stream):
        self.stream, self.numbers = stream, itertools.count(1)

    def ask(self, command, **arguments):
        body = json.dumps({"seq": next(self.numbers), "type": "request", "command": command, "arguments": arguments}).encode()
        self.stream.write(b"Content-Length: %d\r\n\r\n%s" % (len(body), body))
        self.stream.flush()

    def wait_for(self, name):
        """Returns the body of the next event or response of this name."""
        while True:
            size = int(self.stream.readline().split()[1])
            self.stream.readline()
            message = json.loads(self.stream.read(size))
            assert message.get("success", True), message
            if name in (message.get("event"), message.get("command")):
                return message.get("body")


@contextlib.contextmanager
def stopped_at_last_line(cluster, text, *variables):
    """The program then goes on, and must still have its lock."""
    file, port = cluster.directory / "holder.py", Port()
    file.write_text(text)
    near, far = socket.socketpair()
    near.settimeout(2 * PATIENCE)
    with contextlib.ExitStack() as stack:
        adapter = stack.enter_context(subprocess.Popen([sys.executable, "-m", "debugpy.adapter"], stdin=far, stdout=far, stderr=subprocess.DEVNULL))
        stack.callback(adapter.kill)
        far.close()
        editor = Editor(stack.enter_context(stack.enter_context(near).makefile("rwb")))
        editor.ask("initialize", adapterID="test")
        editor.ask("attach", listen={"host": "127.0.0.1", "port": port.number}, justMyCode=False)
        editor.wait_for("debugpyWaitingForServer")
        command = ("env", *variables, sys.executable, "-m", "debugpy", "--connect", f"127.0.0.1:{port.number}", "--wait-for-client")
        program = stack.enter_context(Program(cluster, str(file), command=command))
        editor.wait_for("initialized")
        editor.ask("setBreakpoints", source={"path": str(file)}, breakpoints=[{"line": text.count("\n")}])
        editor.ask("configurationDone")
        stop = editor.wait_for("stopped")
        yield stop
        editor.ask("continue", threadId=stop["threadId"])
        assert program.finish() == ["False"]


@needs_more_packages
def test_a_lock_stays_while_its_program_stands_at_a_breakpoint():
    with Cluster(followers=0, settings=STEADY) as cluster, stopped_at_last_line(cluster, HOLDER) as stop:
        assert stop["allThreadsStopped"] and keeps(cluster, 1.5 * TTL_S)


@takes_long
def test_breakpoints_still_work_if_the_thread_of_dlock_is_green():
    text = "import gevent.monkey; gevent.monkey.patch_all()" + HOLDER.replace(f"ttl={TTL_S}", "ttl=600")
    with Cluster(followers=0, settings=STEADY) as cluster, stopped_at_last_line(cluster, text, "GEVENT_SUPPORT=True") as stop:
        assert stop["reason"] == "breakpoint"
