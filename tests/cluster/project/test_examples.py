"""Examples of the manual that need more than one reader: the program of libdlock(3), and restarts in turns."""
import contextlib
import os
import re
import signal
import subprocess
import sys

from asking import give_back, shown, take, wait_for_queue
from commands import tool, variables_of
from nodes import BUILD, DLOCKCTL, PATIENCE, ROOT, Cluster, wait_until

sys.path.append(str(ROOT / "tests"))
from guides import HERE, examples, prints


def first_program():
    """(source, commands, output)"""
    page = (ROOT / "packaging/man/libdlock.3").read_text(encoding="utf-8").partition("\n.Sh SYNOPSIS\n")[0]
    blocks = re.findall(r"^\.Bd [^\n]*\n(.*?)^\.Ed$", page, re.M | re.S)
    return [block.replace(r"\&", "").replace(r"\e", "\\") for block in blocks]


def shell(cluster, text, **variables):
    """In a process group of its own."""
    return subprocess.Popen(["sh", "-ec", text], cwd=cluster.directory, stdin=subprocess.DEVNULL, text=True,
                            env=variables_of(cluster, cluster.directory) | variables, stdout=subprocess.PIPE,
                            stderr=subprocess.STDOUT, start_new_session=True)


def end(process):
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)
    process.wait(PATIENCE)


def outcome(process):
    output = process.communicate(timeout=PATIENCE)[0]
    # The linker warns of functions in the sanitizer's library.
    return process.returncode, re.sub(r"(?m)^.*/libasan\.so.*: warning: .*\n", "", output)


def prepare(cluster, source):
    """Saves the program. Returns the variables with which cc and the program find this build."""
    (cluster.directory / "backup.c").write_text(source)
    template = (ROOT / "packaging/libdlock.pc.in").read_text(encoding="utf-8")
    (cluster.directory / "libdlock.pc").write_text(
        template.replace("@libdir@", str(BUILD)).replace("@includedir@", str(ROOT / "include")))
    return {"PKG_CONFIG_PATH": str(cluster.directory), "LD_LIBRARY_PATH": str(BUILD),
            "ASAN_OPTIONS": "verify_asan_link_order=0:detect_leaks=0"}


def test_the_first_program_of_libdlock_works_only_with_the_lock():
    source, commands, output = first_program()
    with Cluster(followers=0) as cluster:
        variables = prepare(cluster, source)
        status, said = outcome(shell(cluster, commands.replace("cc ", "cc -Wall -Wextra -Werror ", 1), **variables))
        assert status == 0 and prints(output, said), said
        take(cluster, "backup", client="other")
        assert outcome(shell(cluster, "./backup", **variables)) == (1, "backup: held by other\n")


def test_the_first_program_of_libdlock_stops_when_its_lock_is_lost():
    """With steps that never end. The program hears of the break when it renews its lease."""
    source, commands, _ = first_program()
    source = source.replace("step <= 3; step++", "; usleep(10000)").replace("printf(", "if (0) printf(")
    with Cluster(followers=0) as cluster, contextlib.ExitStack() as stack:
        program = shell(cluster, commands, **prepare(cluster, f"#include <unistd.h>\n{source}"))
        stack.callback(end, program)
        wait_until(lambda: tool(cluster, "check", "backup")[0] == 0, "the program to hold the lock")
        assert tool(cluster, "break", "--reason", "a test", "backup")[0] == 0
        status, said = outcome(program)
        assert status == 1 and said.startswith("backup: lost: "), said


def test_hosts_restart_one_at_a_time_and_stop_after_a_failure():
    (line,) = [example.text for example in examples("dlock-locks", HERE) if example.heading == "ONE HOST AT A TIME"]
    with Cluster(followers=0) as cluster, contextlib.ExitStack() as stack:
        programs, restarted = cluster.directory / "bin", cluster.directory / "restarted"
        programs.mkdir()
        (programs / "dlockctl").symlink_to(DLOCKCTL)
        (programs / "systemctl").write_text('#!/bin/sh\necho $DLOCK_CLIENT >>restarted\ntest $DLOCK_CLIENT != web2\n')
        (programs / "systemctl").chmod(0o755)

        def on(host, text):
            process = shell(cluster, text, DLOCK_CLIENT=host, PATH=f"{programs}:{os.environ['PATH']}")
            stack.callback(end, process)
            return process

        # The test holds the lock until all hosts wait in a known order.
        token, hosts = take(cluster, "restart"), []
        for host in ("web1", "web2", "web3"):
            hosts.append(on(host, line))
            wait_for_queue(cluster, "restart", len(hosts))
        give_back(cluster, token, "restart")
        assert [outcome(host)[0] for host in hosts[:2]] == [0, 1]
        state = shown(cluster, "restart")
        assert (state["owner"], state["ttl_ms"], state["waiting"]) == ("web2", None, 1), state
        assert restarted.read_text().split() == ["web1", "web2"]
        assert outcome(on("web2", "dlockctl unlock restart"))[0] == 0
        assert outcome(hosts[2])[0] == 0 and restarted.read_text().split() == ["web1", "web2", "web3"]
