"""What people learn of locks by real daemons: on a terminal, from the log, and about periods that they reset."""
import fcntl
import os
import pty
import pwd
import socket
import struct
import subprocess
import termios

from asking import Waiter, give_back, history, shown, take, wait_for_queue
from nodes import DLOCKCTL, PATIENCE, Cluster, wait_until
from test_run import Terminal, environment_of
from test_tool import tool


def on_terminal(cluster, *words, columns=80):
    """What dlockctl writes on a terminal of so many columns."""
    master, slave = pty.openpty()
    fcntl.ioctl(slave, termios.TIOCSWINSZ, struct.pack("HHHH", 24, columns, 0, 0))
    with open(master, "rb", buffering=0) as screen:
        subprocess.run([DLOCKCTL, *words], env=environment_of(cluster), stdin=subprocess.DEVNULL, stdout=slave, timeout=PATIENCE, check=True)
        os.close(slave)
        seen = b""
        try:
            while part := screen.read(65536):
                seen += part
        except OSError:                 # the end of a terminal
            pass
    return seen.decode().replace("\r\n", "\n")


def test_a_list_fits_its_terminal_and_names_who_and_where():
    with Cluster(followers=0) as cluster:
        take(cluster, "--note", "moves all tables of the shop to the new disks, which takes a while", "a/lock/with/quite/a/long/name")
        lines = on_terminal(cluster, "list").splitlines()
        assert lines[0].split() == ["LOCK", "HOLDER", "SINCE", "WAITING", "NOTE"] and len(lines) == 2 and all(len(line) <= 80 for line in lines), lines
        wide = on_terminal(cluster, "list", columns=200)
        assert f"@{socket.gethostname()} " in wide and "which takes a while\n" in wide, wide
        assert on_terminal(cluster, "list", "--wide") == wide
        assert on_terminal(cluster, "list", "none/") == "No lock that begins with none/ is held.\n"


def test_a_command_after_a_name_is_not_taken_for_more_locks():
    """etcdctl and consul run it."""
    with Cluster(followers=0) as cluster, Terminal(cluster) as terminal:
        terminal.say(f"{DLOCKCTL} lock x sleep 10\n")
        terminal.expect("sleep is a program: expected dlockctl run x sleep")
        terminal.expect("ready> ")
        assert shown(cluster, "x")["owner"] is None
        terminal.say(f"{DLOCKCTL} lock --exact-name x sleep\n")
        terminal.expect("x, sleep: granted")
        # A script does not depend on the programs of its host.
        take(cluster, "y", "true")


def test_a_refusal_names_the_holder_to_a_person():
    """A script reads only the line with the owner's id."""
    with Cluster(followers=0) as cluster, Terminal(cluster) as terminal:
        take(cluster, "--note", "nightly", "db")
        for command in ("lock", "unlock"):
            terminal.say(f"{DLOCKCTL} {command} db; echo status $?\n")
            terminal.expect(", owner first")
            terminal.expect(f"dlockctl: db is held by {pwd.getpwuid(os.getuid()).pw_name}@{socket.gethostname()}, process ")
            assert ": nightly" in terminal.expect("status 1")
            status, out, error = tool(cluster, command, "db")
            assert (status, error) == (1, "") and out.count("\n") == 1, (status, out, error)


def test_every_node_tells_who_got_a_lock_from_the_queue():
    with Cluster() as cluster:
        token = take(cluster, "job")
        with Waiter(cluster, "--json", "preempt", "--wait", "--note", "weekly", "job", client="next") as waiter:
            wait_for_queue(cluster, "job", 1)
            give_back(cluster, token, "job")
            granted = waiter.next_line()["token"]
        cluster.wait_until_equal()
        for node in cluster.nodes:
            events = [event for event in history(cluster, "job", server=node.address) if event["kind"] != "keep"]
            assert [(event["kind"], event["note"]) for event in events[:3]] == [("preempt", None), ("wait", "weekly"), ("release", None)], events
            assert all(event["host"] == socket.gethostname() and event["user"] == f"uid:{os.getuid()}" for event in events[:2]), events
            assert [(grant["owner"], grant["token"], grant["note"]) for event in events for grant in event["granted"]] == [("next", granted, "weekly")], events
        give_back(cluster, granted, "job", client="next")
        last = shown(cluster, "job")["last"]
        assert (last["owner"], last["token"], last["host"]) == ("next", granted, socket.gethostname()), last


def test_a_reset_period_lets_a_job_run_again_through_every_node():
    with Cluster(followers=1) as cluster:
        wait_until(cluster.followers[0].is_ready, "it has joined")
        for node in cluster.nodes:
            token = take(cluster, "--once-per", "1h", "job")
            # The lock stays with its holder.
            assert tool(cluster, "reset-period", "--reason", "it failed", "job", server=node.address) == (0, "job: --once-per allows it again now\n", "")
            assert shown(cluster, "job")["token"] == token
            give_back(cluster, token, "job")
        give_back(cluster, take(cluster, "--once-per", "1h", "job"), "job")
        assert tool(cluster, "preempt", "--once-per", "1h", "job")[0] == 1
        assert 3500000 < shown(cluster, "job")["once_per_free_in_ms"] <= 3600000
        assert tool(cluster, "reset-period", "job")[0] == 0
        assert tool(cluster, "reset-period", "job") == (1, "job: no grant counts for --once-per\n", "")
        assert shown(cluster, "job")["once_per_free_in_ms"] is None
        resets = [event["detail"] for event in history(cluster, "job") if event["kind"] == "reset-period"]
        who = f"uid:{os.getuid()} on {socket.gethostname()}"
        assert resets == [f"{who}: it failed", f"{who}: it failed", who], resets


def test_status_check_fails_when_the_majority_is_gone():
    with Cluster(followers=1) as cluster:
        cluster.wait_for_voters(2)
        assert tool(cluster, "status", "--check")[0] == 0
        cluster.leader.kill()
        survivor = cluster.followers[0]
        wait_until(lambda: tool(cluster, "status", "--check", server=survivor.address)[0] == 1, lambda: f"it knows that it is alone\n{survivor.log()}")
        assert tool(cluster, "status", server=survivor.address)[0] == 0
