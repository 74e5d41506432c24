"""What dlockctl gets from systemd is for its command, and what is around dlockctl stays as it is."""
import contextlib
import os
import signal
import socket
import struct
import subprocess
import sys
import threading

from commands import tool
from kinds import needs_root
from nodes import DLOCKCTL, PATIENCE, Cluster, wait_until
from runs import LOST, Run, at_moment, children_of, environment_of, is_alive, run, state_of
from waiters import queue_of, started, wait_for_queue

# A command that writes its own pid and that of its guardian.
SLEEPER = "sh", "-c", 'echo $$ $PPID >"$PIDS"; exec sleep 1000'
NOTIFY = """
import os, socket, sys
def notify(text, *files):
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as sender:
        sender.connect(os.environ["NOTIFY_SOCKET"].replace("@", "\\0"))
        socket.send_fds(sender, [text.encode()], files)
"""


@contextlib.contextmanager
def service(cluster, program, **more):
    """A run of this program, and a function that returns (sender, text, descriptors) of its next message to systemd."""
    path = str(cluster.directory / "notify")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(path)
        systemd.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
        systemd.settimeout(PATIENCE)

        def receive():
            text, parts, _, _ = systemd.recvmsg(4096, 1024)
            parts = {kind: data for _, kind, data in parts}
            files = [fd for (fd,) in struct.iter_unpack("i", parts.get(socket.SCM_RIGHTS, b""))]
            return struct.unpack("iII", parts[socket.SCM_CREDENTIALS])[0], text.decode(), files

        with Run(cluster, "x", sys.executable, "-c", NOTIFY + program, environment=environment_of(cluster, NOTIFY_SOCKET=path), **more) as job:
            yield job, receive


def test_sockets_and_watchdog_of_the_front_are_for_the_command():
    show = "sh", "-c", 'echo $$ $LISTEN_PID $WATCHDOG_PID $LISTEN_FDS $LISTEN_PIDFDID'
    with Cluster(followers=0) as cluster:
        for arguments in (("x",), ("--wait", "x", DLOCKCTL, "run", "y")):
            systemd = "sh", "-c", 'LISTEN_PID=$$ WATCHDOG_PID=$$ LISTEN_FDS=1 LISTEN_PIDFDID=5 exec "$@"', "sh", DLOCKCTL
            with Run(cluster, *arguments, *show, program=systemd) as job:
                pid, *values = job.finish()[1].split()
            assert values == [pid, pid, "1"], (pid, values)
        assert run(cluster, "x", *show, LISTEN_PID="1", WATCHDOG_PID="1")[1].split()[1:] == ["1", "1"]


def test_notifications_come_from_the_main_process():
    program = """
notify(f"MAINPID={os.getpid()}\\nREADY=1")
reader, writer = os.pipe()
notify("BARRIER=1", writer)
os.close(writer)
print(os.read(reader, 10).decode(), os.read(reader, 10))
notify("STOPPING=1")
"""
    with Cluster(followers=0) as cluster, service(cluster, program) as (job, receive):
        assert receive() == (job.process.pid, "READY=1", [])
        _, text, (writer,) = receive()
        os.write(writer, text.encode())
        os.close(writer)
        assert job.finish() == (0, "BARRIER=1 b''\n", "")
        assert receive() == (job.process.pid, "STOPPING=1", [])


@needs_root
def test_notifications_of_other_users_count_only_below_the_run():
    program = """
print(os.environ["NOTIFY_SOCKET"], flush=True)
input()
os.setuid(65534)
notify("READY=1")
input()
"""
    with Cluster(followers=0) as cluster, service(cluster, program, stdin=subprocess.PIPE) as (job, receive):
        address = job.process.stdout.readline().strip()
        subprocess.run([sys.executable, "-c", NOTIFY + "os.setuid(65534); notify('WATCHDOG=trigger')"], env={"NOTIFY_SOCKET": address}, check=True)
        print(file=job.process.stdin, flush=True)
        assert receive()[1] == "READY=1"


def test_stopped_processes_of_a_script_without_a_terminal_stay():
    script = 'sleep 1000 >/dev/null & echo $! $$; read _; "$DLOCKCTL" run "$@" x true; echo $?; read _'
    with Cluster(followers=0) as cluster:
        for options in ((), ("--wait",)):
            with subprocess.Popen(["sh", "-c", script, "sh", *options], env=environment_of(cluster), start_new_session=True,
                                  stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as shell:
                stopped, group = map(int, shell.stdout.readline().split())
                try:
                    os.kill(stopped, signal.SIGSTOP)
                    wait_until(lambda stopped=stopped: state_of(stopped) == "T", "it is stopped")
                    print(file=shell.stdin, flush=True)
                    assert (shell.stdout.readline(), state_of(stopped)) == ("0\n", "T")
                finally:
                    os.killpg(group, signal.SIGKILL)


@needs_root
def test_a_run_in_a_script_reports_the_loss_after_it_stood_still():
    """The watcher has killed the command by then."""
    script = "sh", "-c", '"$@"; exit $?', "sh", DLOCKCTL
    with Cluster(followers=0) as cluster, Run(cluster, "--ttl", "4s", "x", *SLEEPER, program=script) as job:
        command, guardian = job.wait_for_pids()
        (front,) = children_of(job.process.pid)
        job.pids.append(front)
        for pid in (guardian, front):
            os.kill(pid, signal.SIGSTOP)
        wait_until(lambda: not is_alive(command), "the command is killed")
        os.kill(guardian, signal.SIGCONT)
        wait_until(lambda: not is_alive(guardian), "the guardian has reported")
        os.kill(front, signal.SIGCONT)
        assert job.finish()[0] == LOST


def test_the_parent_kills_a_command_whose_guardian_hangs_from_its_start():
    with Cluster(followers=0) as cluster, Run(cluster, "--ttl", "4s", "x", *SLEEPER, environment=at_moment(cluster, "started")) as job:
        command, _ = job.wait_for_pids()
        wait_until(lambda: not is_alive(command), "the command is killed")
        status, _, error = job.finish()
        assert status == LOST and "hung or was paused" in error, (status, error)


@needs_root
def test_the_watcher_kills_a_command_whose_guardian_hangs_from_its_start():
    with Cluster(followers=0) as cluster, Run(cluster, "--ttl", "4s", "x", *SLEEPER, environment=at_moment(cluster, "started")) as job:
        command, _ = job.wait_for_pids()
        job.process.send_signal(signal.SIGSTOP)
        wait_until(lambda: not is_alive(command), "the command is killed")
        job.process.send_signal(signal.SIGCONT)
        assert job.finish()[0] == LOST


def test_an_interrupted_bench_leaves_no_locks():
    with Cluster(followers=0) as cluster:
        for number in (signal.SIGINT, signal.SIGTERM):
            with started(cluster, "bench", "--clients", "32", "--seconds", "1min", "--prefix", "b") as bench:
                wait_until(lambda: "b/" in tool(cluster, "list")[1], "it holds locks")
                bench.send_signal(number)
                assert (bench.wait(PATIENCE), bench.stderr.read()) == (-number, "")
            assert "b/" not in tool(cluster, "list")[1]


def test_a_killed_bench_with_leases_leaves_no_locks():
    with Cluster(followers=0) as cluster:
        with started(cluster, "bench", "--clients", "32", "--seconds", "1min", "--prefix", "b", "--ttl", "2s") as bench:
            wait_until(lambda: '"ttl_ms":2000' in tool(cluster, "--json", "list")[1], "it holds leases")
            bench.kill()
        wait_until(lambda: "b/" not in tool(cluster, "list")[1], "its leases have expired")


def test_a_waiter_is_dead_if_a_thread_has_its_number():
    cluster = Cluster(followers=0)
    cluster.leader.environment = at_moment(cluster, "thread")
    with cluster:
        assert tool(cluster, "lock", "x")[0] == 0
        with started(cluster, "lock", "--wait", "--ttl", "24h", "x"):
            wait_for_queue(cluster, 1)
        wait_until(lambda: not queue_of(cluster), "the node gives up its place")


def test_a_thread_is_no_process_to_hold_a_lock_for():
    done = threading.Event()
    thread = threading.Thread(target=done.wait)
    with Cluster(followers=0) as cluster:
        thread.start()
        status, _, error = tool(cluster, "lock", "--hold-for", str(thread.native_id), "x")
        done.set()
        assert status == 2 and "this is the number of a thread" in error, (status, error)
