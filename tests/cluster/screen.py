"""Runs dlockctl on a terminal."""
import fcntl
import os
import pty
import struct
import subprocess
import termios

from commands import variables_of
from nodes import DLOCKCTL, PATIENCE


def on_terminal(cluster, *arguments, node, columns=80, lines=24, **environment):
    """The output of dlockctl."""
    ours, theirs = pty.openpty()
    fcntl.ioctl(theirs, termios.TIOCSWINSZ, struct.pack("HHHH", lines, columns, 0, 0))
    variables = {**variables_of(cluster, cluster.directory, node.address), "TERM": "xterm", **environment}
    with subprocess.Popen([DLOCKCTL, *arguments], stdin=subprocess.DEVNULL, stdout=theirs, stderr=theirs,
                          env=variables) as process:
        os.close(theirs)
        output = b""
        try:
            while part := os.read(ours, 65536):
                output += part
        except OSError:  # the other end is closed
            pass
        process.wait(PATIENCE)
    os.close(ours)
    return output.decode().replace("\r\n", "\n")
