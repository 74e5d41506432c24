"""No other user of a host learns the code with which it joins."""
import contextlib
import pathlib
import subprocess

from kinds import needs_root
from machines import Machines
from nodes import DLOCKCTL, PATIENCE, wait_until


def command_lines():
    """As ps shows them."""
    lines = []
    for path in pathlib.Path("/proc").glob("[0-9]*/cmdline"):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            lines.append(path.read_text(errors="replace").replace("\0", " ").strip())
    return lines


@needs_root
def test_no_process_and_no_file_shows_the_code():
    with Machines(2) as (first, second):
        first.lead()
        _, member, code = first.invite("--uses", "2")
        # This dlockd waits for the test, so that the join is seen while it has a child.
        top = second.top
        (top / "dlockd").write_text(f'#!/bin/sh\ntouch {top}/waits\nuntil test -e {top}/go; do sleep 0.1; done\nexec {DLOCKCTL.resolve().parent}/dlockd "$@"\n')
        (top / "dlockd").chmod(0o755)
        command = second.command(f"DLOCK_DLOCKD={top}/dlockd", DLOCKCTL, "join", member, *code.split("-"))
        with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL) as join:
            try:
                wait_until((top / "waits").exists, "the join starts dlockd")
                lines = command_lines()
            finally:
                (top / "go").touch()
            assert join.wait(2 * PATIENCE) == 0
        secret = code.split("-")[4]
        assert "dlockctl join" in lines and [line for line in lines if secret in line] == []
        files = [path for host in (first, second) for path in host.top.rglob("*") if path.is_file()]
        assert [path for path in files if code[-15:].encode() in path.read_bytes()] == []


@needs_root
def test_a_code_in_the_arguments_of_sudo_can_be_cancelled_as_advised():
    def join(host, word, stdin=""):
        command = host.command(f"SUDO_COMMAND=/usr/bin/dlockctl join {member} {word}", DLOCKCTL, "join", member, word)
        return subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=2 * PATIENCE, check=True).stderr

    with Machines(3) as (first, second, third):
        first.lead()
        _, member, code = first.invite("--uses", "3")
        assert "sudo" not in join(second, "-", stdin=code)
        warning = join(third, code).splitlines()[0]
        assert "sudo has logged the code" in warning and code not in warning
        first.tool(*warning.partition("run on a member: dlockctl ")[2].split())
        assert first.tool("--json", "invite", "--list").stdout == ""
