"""Addresses such as ssh://ci@web1, with Debian's ssh and sshd on loopback: dlock-remote(7)."""
import contextlib
import json
import os
import signal
import socket
import subprocess
import sys
import time

from commands import tool
from kinds import needs_root, takes_long
from logins import Logins, below, have_ended, named, send
from nodes import BUILD, DLOCKCTL, PATIENCE, STEADY, Cluster, wait_until
from programs import FOR_PYTHON
from runs import environment_of
from serving import Web


@contextlib.contextmanager
def members(followers=0, sshd=""):
    with Cluster(followers=followers, settings=STEADY) as cluster, Logins(cluster, sshd) as logins:
        yield cluster, logins


def remote(logins, *words, **more):
    return tool(logins.cluster, *words, **logins.variables | more)


@contextlib.contextmanager
def started(logins, *command, **options):
    environment = environment_of(logins.cluster) | FOR_PYTHON | logins.variables
    options = {"stdin": subprocess.PIPE, "start_new_session": True} | options
    with subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, **options) as process:
        try:
            yield process
        finally:
            if process.poll() is None:
                send(below(process.pid), signal.SIGKILL)


def holding(logins, *options, **more):
    """A run whose command prints a line, and ends with its input."""
    return started(logins, DLOCKCTL, "run", *options, "db", "--", "sh", "-c", "echo begun; exec cat", **more)


def ends_well(process):
    out, error = process.communicate(timeout=PATIENCE)
    assert (process.returncode, error) == (0, ""), (process.returncode, out, error)


def is_free(cluster, lock="db"):
    return tool(cluster, "check", "--consistent", lock)[0] == 1


def assert_refused(logins, words, *command, **more):
    """At once, in one line, and after one login."""
    (logins.home / "starts").write_text("")
    status, out, error = remote(logins, *command or ("lock", "--wait", "db"), **more)
    assert status != 0 and out == "" and words in error and error.count("\n") == 1, (status, out, error)
    assert len(logins.starts()) <= 1, logins.starts()


@needs_root
def test_a_holder_behind_ssh_is_on_its_own_machine():
    """Y9. Root's relay has no tag of its own."""
    with members() as (cluster, logins), Web(cluster) as web:
        for user in ("daemon", "root"):
            lock, host = f"of-{user}", "runner"
            logins.variables["DLOCK_SERVER"] = logins.addresses[0].replace("daemon", user)
            with started(logins, "unshare", "--uts", "sh", "-c", 'hostname "$0" && exec "$@"', host, DLOCKCTL, "--client", lock, "lock", lock) as process:
                assert process.wait(PATIENCE) == 0, process.stderr.read()
            shown = json.loads(tool(cluster, "--json", "show", lock)[1])
            assert (shown["host"], shown["host_verified"]) == (host, False), shown
            assert f"{host}?" in tool(cluster, "show", lock)[1] and "break" not in tool(cluster, "show", lock)[1]
            assert web.ask("GET", f"/here/{lock}").status == 503
        assert tool(cluster, "lock", "own")[0] == 0 and web.ask("GET", "/here/own").status == 200
        assert remote(logins, "lock", "dlock/alarm/record")[0] == 0
        assert json.loads(tool(cluster, "--json", "show", "dlock/alarm/record")[1])["host_verified"]


@needs_root
def test_a_run_through_ssh_survives_its_tunnel_and_leaves_nothing_behind():
    with members(followers=1) as (cluster, logins), holding(logins) as run:
        assert run.stdout.readline() == "begun\n", run.stderr.read()
        assert json.loads(tool(cluster, "--json", "show", "db")[1])["user"].startswith("uid:1")
        seen = named("dlock-tunnel", run.pid) + named("ssh", run.pid)
        assert len(seen) == 2
        for victims in (lambda: named("ssh", run.pid), logins.relays, lambda: named("dlock-tunnel", run.pid)):
            before = logins.relays()
            send(victims(), signal.SIGKILL)
            wait_until(lambda before=before: have_ended(before) and logins.relays(), "the next tunnel")
            seen += named("dlock-tunnel", run.pid) + named("ssh", run.pid)
        ends_well(run)
        assert is_free(cluster) and not [pid for pid in seen if os.path.exists(f"/proc/{pid}")]


@needs_root
def test_a_refused_key_or_host_key_ends_a_wait():
    with members() as (_, logins):
        logins.authorize(key="other")
        assert_refused(logins, "Permission denied (publickey")
        assert_refused(logins, "Permission denied (publickey", "run", "--wait", "db", "true")
        logins.authorize()
        for key in ("other", None):
            logins.trust(key)
            assert_refused(logins, "Host key verification failed")


@needs_root
def test_a_refusal_needs_one_login():
    """The holder is on another host, so dlockctl also asks for the name of its user, and whether that host is gone."""
    with members() as (cluster, logins):
        assert tool(cluster, "lock", "a", "b", "c", "d", user=4321)[0] == 0
        elsewhere = ["unshare", "--uts", "sh", "-c", 'hostname runner && exec script -qec "$0" /dev/null']
        for words, status in ("lock a b c d", 1), ("lock a", 1), ("run a true", 119), ("unlock a", 1), ("check a", 0), ("lock --wait=1500ms a", 1):
            logins.configure()
            with started(logins, *elsewhere, f"{DLOCKCTL} {words}") as person:
                assert person.wait(PATIENCE) == status and "held" in person.stdout.read(), words
            assert len(logins.starts()) == 1, (words, logins.starts())


@takes_long
def test_30_jobs_that_start_together_on_a_small_runner_all_run():
    """The runner has one slow processor: each start of ssh needs a further 0.4 seconds of it."""
    with members(followers=1, sshd="Include /usr/share/openssh/sshd_config\n") as (_, logins), contextlib.ExitStack() as stack:
        logins.configure("KexAlgorithms +curve25519-sha256", before=f"{sys.executable} -Sc 'import time\nwhile time.process_time() < 0.4: pass'")
        runner = ["taskset", "--cpu-list", str(min(os.sched_getaffinity(0))), DLOCKCTL]
        jobs = [stack.enter_context(started(logins, *runner, "run", "--wait=5min", "deploy", "echo", "ran")) for _ in range(30)]
        assert [(job.communicate(timeout=20 * PATIENCE)[0], job.returncode) for job in jobs] == 30 * [("ran\n", 0)]


@takes_long
def test_a_slow_login_delays_a_job_and_the_next_login_gets_as_long():
    with members(followers=1) as (_, logins):
        logins.configure(before="sleep 4.2")
        assert remote(logins, "run", "db", "true") == (0, "", "")
        logins.configure(before="sleep 9")
        with holding(logins, "--wait=90", "--quiet", "--ttl", "1min") as run:
            assert run.stdout.readline() == "begun\n", run.stderr.read()
            before = logins.relays()
            logins.configure(before="sleep 9")
            send(before, signal.SIGKILL)
            wait_until(lambda: have_ended(before) and logins.relays(), "the next tunnel")
            assert len(logins.starts()) == 1
            ends_well(run)


@takes_long
def test_two_silent_hosts_leave_time_for_the_third():
    with members(followers=2) as (_, logins):
        send([server.pid for server in logins.servers[:2]], signal.SIGSTOP)
        assert remote(logins, "run", "db", "true") == (0, "", "")


@takes_long
def test_a_login_that_sshd_drops_is_repeated_and_a_closed_port_is_not():
    with members(sshd="MaxStartups 1\n") as (_, logins):
        def begin_login():
            connection = socket.create_connection(("127.0.0.1", logins.ports[0].number))
            return connection if connection.recv(4) == b"SSH-" else connection.close()

        with wait_until(begin_login, "another login") as other, holding(logins, "--timeout", "1min") as run:
            wait_until(lambda: len(logins.starts()) >= 10, "ten dropped logins")
            other.close()
            assert run.stdout.readline() == "begun\n", run.stderr.read()
            ends_well(run)
        logins.servers[0].kill()
        status, _, error = remote(logins, "run", "--timeout", "1h", "db", "true")
        assert status == 122 and "Connection refused" in error, error


@takes_long
def test_a_login_that_cannot_relay_gives_one_clear_line():
    with members() as (cluster, logins):
        assert_refused(logins, "install openssh-client", PATH="/nonexistent")
        assert_refused(logins, "the login prints text", DLOCK_SERVER=logins.addresses[0].replace("daemon@", "sys@"))
        for command, words in (("echo hi; dlockctl relay", "the login prints text"), ("echo Welcome to web1", "the login prints text"),
                               ("echo; dlockctl relay", "the login prints text"),
                               ("echo a banner >&2", 'did not run "dlockctl relay"'), ("PATH=/nonexistent dlockctl relay", "dlockctl: not found"),
                               ("dlockctl relais", "unknown command")):
            logins.authorize(f'command="{command}"')
            assert_refused(logins, words)
        logins.authorize('command="echo a warning >&2; dlockctl relay"')
        assert remote(logins, "run", "db", "true") == (0, "", "")
        logins.configure("NoSuchOption yes")
        assert_refused(logins, "bad configuration options")
        logins.configure("HostKeyAlgorithms ecdsa-sha2-nistp256")
        assert_refused(logins, "no matching host key type")
        logins.configure()
        (cluster.directory / "a=b").symlink_to(logins.home / "local")
        assert remote(logins, "run", "db", "true", PATH=f"{cluster.directory}/a=b:{os.environ['PATH']}") == (0, "", "")
        cluster.leader.kill()
        status, _, error = remote(logins, "check", "db")
        assert status == 4 and "/run/dlock/leader.sock" in error and error.count("\n") == 1, error


@takes_long
def test_nothing_prompts_with_or_without_a_terminal():
    with members() as (cluster, logins):
        asked = cluster.directory / "asked"
        askpass = cluster.directory / "askpass"
        askpass.write_text(f"#!/bin/sh\ntouch {asked}\n")
        askpass.chmod(0o755)
        logins.trust(None)
        for settings in (["BatchMode no"], ["Host web0", f"ProxyJump jump:{logins.ports[0].number}"]):
            logins.configure(*settings)
            assert_refused(logins, "Host key verification failed", DISPLAY=":none", SSH_ASKPASS=str(askpass), SSH_ASKPASS_REQUIRE="force")
            with started(logins, "script", "-qec", f"{DLOCKCTL} lock --wait db", "/dev/null") as person:
                assert person.wait(PATIENCE) == 4 and "Host key verification failed" in person.stdout.read()
        assert not asked.exists()


@takes_long
def test_a_wait_outlasts_a_host_or_node_that_is_down():
    with members() as (cluster, logins):
        cluster.leader.stop()
        with holding(logins, "--wait") as run:
            wait_until(lambda: len(logins.starts()) >= 3, "three logins")
            logins.configure(before='set -- -p 1 "$@"; echo "ssh: connect to host web0 port 22: Connection refused" >&2; exit 255')
            wait_until(lambda: len(logins.starts()) >= 3, "three attempts")
            logins.configure()
            cluster.leader.bring_up()
            assert run.stdout.readline() == "begun\n", run.stderr.read()


@takes_long
def test_the_settings_of_the_user_do_no_harm():
    with members() as (cluster, logins):
        control = cluster.directory / "control"
        sharing = ["ControlMaster auto", f"ControlPath {control}"]
        logins.authorize("")
        logins.configure(*sharing, "ControlPersist 1h", "RequestTTY force", "RemoteCommand echo hello", "PermitLocalCommand yes",
                         "LocalCommand echo hello", "StdinNull yes", "SessionType none", "ForkAfterAuthentication yes", "LogLevel DEBUG3",
                         f"LocalForward {logins.ports[0].number} 127.0.0.1:{logins.ports[0].number}", "ExitOnForwardFailure yes")
        assert remote(logins, "run", "db", "echo", "done") == (0, "done\n", "") and not control.exists()
        wait_until(lambda: not logins.sessions(0), "the end of the login")

        # It uses a master of the user, leaves that alone, and does without it when it hangs.
        logins.configure(*sharing)
        with started(logins, "ssh", "-MN", "-p", str(logins.ports[0].number), "web0") as master:
            wait_until(control.exists, "the master")
            logins.authorize(key="other")
            assert remote(logins, "run", "db", "true") == (0, "", "") and master.poll() is None
            logins.authorize()
            master.send_signal(signal.SIGSTOP)
            assert remote(logins, "run", "db", "true") == (0, "", "")


@takes_long
def test_a_holder_leaves_a_silent_tunnel_in_time_although_ssh_is_slow():
    with members(followers=2) as (_, logins):
        logins.configure(before="sleep 2")
        with started(logins, BUILD / "tests/holder", "", "db", "10000", "1000") as holder:
            assert holder.stdout.readline().startswith("granted") and holder.stdout.readline().startswith("renewed")
            assert len(logins.starts()) == 1
            send(logins.sessions(0), signal.SIGSTOP)
            said = []
            while said.count("renewed") < 3:
                said.append(holder.stdout.readline().split()[0])
                assert "lost" not in said, said
            assert len(logins.starts()) == 2 and len(named("ssh", holder.pid)) == 1, logins.starts()
        # The first host now accepts connections, and says nothing.
        logins.configure()
        logins.servers[0].send_signal(signal.SIGSTOP)
        assert remote(logins, "run", "other", "true") == (0, "", "")


@takes_long
def test_a_holder_asks_twice_before_it_leaves_a_tunnel_whose_node_has_no_leader():
    with members(followers=1) as (cluster, logins):
        with started(logins, BUILD / "tests/holder", ",".join(reversed(logins.addresses)), "db", "8000", "100") as holder:
            sent_ms = int(holder.stdout.readline().split()[2]) - 7920
            cluster.leader.process.send_signal(signal.SIGSTOP)
            wait_until(lambda: len(logins.starts()) > 1, "the next login")
            # The renewal begins after 30 to 37 % of the lease. One try ends 9 % later, and two end 19 % later.
            assert time.clock_gettime(time.CLOCK_BOOTTIME) * 1000 - sent_ms > 0.48 * 8000


@takes_long
def test_no_process_outlives_a_program_that_is_killed():
    with members() as (_, logins):
        port = logins.ports[0].number
        for settings, program in (([], "dlockctl"), (["ProxyCommand sh -c 'sleep 1000; true'"], "sleep")):
            logins.configure(*settings)
            with started(logins, DLOCKCTL, "watch", "--server", f"ssh://web0:{port}", "db") as watch:
                wait_until(lambda watch=watch, program=program: named(program, watch.pid) if program == "sleep" else logins.relays(), "ssh")
                family = below(watch.pid) + logins.sessions(0)
                watch.kill()
                wait_until(lambda family=family: have_ended(family), "the end of all processes")


UNDISTURBED = """
import ctypes, os, signal, subprocess, threading, dlock
ctypes.CDLL(None).prctl(36, 1)  # It adopts orphans, as process 1 of a pod does.
signals = []
signal.signal(signal.SIGCHLD, lambda *_: signals.append(1))
def has_no_child():
    try:
        os.waitpid(-1, os.WNOHANG)
    except ChildProcessError:
        return True
reader, writer = os.pipe()
os.set_inheritable(writer, True)
with dlock.lock("db") as hold:
    os.close(writer)
    assert os.read(reader, 1) == b"" and has_no_child()
    files = len(os.listdir("/proc/self/fd"))
    print("held", flush=True)
    input()
    with dlock.lock("other"):
        assert has_no_child() and not signals and files == len(os.listdir("/proc/self/fd"))
    child = os.fork()
    if child == 0:
        with dlock.lock("of-child"):
            pass
        os._exit(7)
    while (ended := os.wait())[0] != child:
        pass
    assert ended[1] == 7 << 8
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)
    print("forked", flush=True)
    input()
"""


@takes_long
def test_the_children_signals_and_files_of_a_program_are_not_disturbed():
    with members() as (cluster, logins), started(logins, sys.executable, "-c", UNDISTURBED) as program:
        for line in ("held\n", "forked\n"):
            assert program.stdout.readline() == line, program.stderr.read()
            starts = len(logins.starts())
            assert starts == (1 if line == "held\n" else 3), logins.starts()
            send(named("ssh", program.pid), signal.SIGKILL)
            wait_until(lambda starts=starts: len(logins.starts()) > starts, "the next tunnel")
            program.stdin.write("\n")
            program.stdin.flush()
        ends_well(program)
        assert is_free(cluster)


ADOPTS = """
import ctypes, os, subprocess, sys
ctypes.CDLL(None).prctl(36, 1)  # It adopts orphans and reaps none, as "sleep infinity" does in a container.
subprocess.run([sys.executable, "-c", "import dlock; dlock.lock('db').acquire()"], check=True)
assert open(f"/proc/self/task/{os.getpid()}/children").read() == ""
"""


@takes_long
def test_the_end_of_a_python_program_leaves_no_zombie():
    with members() as (cluster, logins), started(logins, sys.executable, "-c", ADOPTS) as parent:
        ends_well(parent)
        assert is_free(cluster)


@takes_long
def test_an_interrupt_and_the_end_of_leftovers_spare_the_tunnel():
    with members() as (cluster, logins):
        keyboard, terminal = os.openpty()
        command = ["setsid", "--ctty", DLOCKCTL, "run", "db", "--", "sh", "-c", "echo begun; exec sleep 1000"]
        with started(logins, *command, stdin=terminal, start_new_session=False) as run:
            assert run.stdout.readline() == "begun\n"
            os.write(keyboard, b"\x03")
            assert run.wait(PATIENCE) == -signal.SIGINT and is_free(cluster) and len(logins.starts()) == 1
        os.close(keyboard)
        os.close(terminal)

        logins.configure()
        leaves = "trap '' TERM; sleep 1000 >/dev/null 2>&1 &"
        assert remote(logins, "run", "--kill-after", "100ms", "db", "--", "sh", "-c", leaves)[0] == 120
        assert is_free(cluster) and len(logins.starts()) == 1
        begin = time.monotonic()
        assert remote(logins, "run", "--every", "1h", "job", "true") == (0, "", "")
        assert time.monotonic() - begin < 10 and "kill" not in tool(cluster, "jobs", "job")[1]

        with started(logins, "sh", "-c", f"{DLOCKCTL} lock -q --hold-for $$ db >/dev/null; echo $?; exec cat") as script:
            assert script.stdout.readline() == "0\n"
            wait_until(logins.relays, "the tunnel of the keeper")
            ends_well(script)
        wait_until(lambda: is_free(cluster) and not logins.relays(), "the release")


@takes_long
def test_waiters_keep_their_order_when_their_relays_are_killed():
    with members(followers=2) as (cluster, logins), contextlib.ExitStack() as stack:
        order = cluster.directory / "order"
        assert tool(cluster, "lock", "db")[0] == 0
        waiters = []
        for number in range(4):
            waiters.append(stack.enter_context(started(logins, DLOCKCTL, "run", "--wait", "db", "--", "sh", "-c", f"echo {number} >>{order}")))
            wait_until(lambda: len(json.loads(tool(cluster, "--json", "show", "db")[1]).get("queue") or []) == len(waiters), "a place in the queue")
        for _ in range(2):
            before = logins.relays()
            send(before, signal.SIGKILL)
            wait_until(lambda before=before: have_ended(before) and len(logins.relays()) == 4, "new relays")
        assert tool(cluster, "unlock", "db")[0] == 0
        for waiter in waiters:
            ends_well(waiter)
        assert order.read_text().split() == ["0", "1", "2", "3"]


@takes_long
def test_rules_and_client_ids_know_the_user_and_the_key_does_nothing_else():
    with members(followers=1) as (cluster, logins), socket.socket(socket.AF_UNIX) as other:
        first, second = logins.addresses
        as_bin = second.replace("daemon@", "bin@")
        assert tool(cluster, "allow", "deploy/", "daemon")[0] == 0
        assert remote(logins, "lock", "deploy/a", DLOCK_SERVER=f"{cluster.directory}/none.sock,{first},{cluster.leader.tcp}")[0] == 0
        assert "bin on follower-1 may not take it" in remote(logins, "lock", "-c", "b", "deploy/b", DLOCK_SERVER=as_bin)[2]
        assert "belongs to" in remote(logins, "unlock", "deploy/a", DLOCK_SERVER=as_bin)[2]
        assert "root" in remote(logins, "break", "--reason", "test", "deploy/a")[2] and not is_free(cluster, "deploy/a")
        assert remote(logins, "unlock", "--server", second, "deploy/a")[0] == 0
        assert remote(logins, "lock", "--client", "", "assigned")[0] == 0
        assert remote(logins, "lock", "-c", "here", "local")[0] == tool(cluster, "unlock", "-c", "here", "local", user=1)[0] == 0

        other.bind(str(cluster.directory / "other.sock"))
        os.chmod(other.getsockname(), 0o777)
        other.listen()
        other.setblocking(False)
        logins.configure(f"SetEnv DLOCK_SERVER={other.getsockname()}")
        assert remote(logins, "check", "db")[0] == 1
        for command in ("id", f"dlockctl relay --server {other.getsockname()}"):
            with started(logins, "ssh", "-p", str(logins.ports[0].number), "web0", command) as ssh:
                assert ssh.communicate(timeout=PATIENCE) == ("", "")
        with contextlib.suppress(BlockingIOError):
            raise AssertionError(other.accept())
