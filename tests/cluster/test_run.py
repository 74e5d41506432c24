"""dlockctl run: the command and all that it starts end with the lock, at the latest; and it is otherwise as if it were run without."""
import contextlib
import fcntl
import json
import os
import re
import select
import signal
import subprocess
import sys
import termios
import time

from commands import tool
from kinds import needs_root
from nodes import DLOCKCTL, FILTERED, PATIENCE, Cluster, for_seconds, missed_if, wait_until
from runs import (
    GETAWAY,
    HELD,
    LOST,
    NOT_FOUND,
    NOT_RUN,
    UNKNOWN,
    UNREACHABLE,
    USAGE,
    Run,
    below,
    children_of,
    environment_of,
    interrupt_group,
    is_alive,
    now_ns,
    one_line,
    owner,
    run,
    take_away,
    waiters,
)


def comm_of(pid):
    try:
        with open(f"/proc/{pid}/comm") as file:
            return file.read().strip()
    except OSError:
        return ""


# --- the lock is lost, and the work goes on ---

def test_whoever_loses_the_lock_is_stopped_with_all_that_it_started_also_under_a_system_call_filter():
    for program in ((DLOCKCTL,), (FILTERED, DLOCKCTL)):
        with Cluster(followers=0) as cluster, Run(cluster, "--ttl", "3s", "job", "sh", "-c", GETAWAY, program=program) as job:
            job.wait_for_pids()
            take_away(cluster)
            status, out, error = job.finish()
            assert (status, out) == (LOST, "") and one_line(error) and "the lock was lost" in error, (status, out, error)
            assert not any(is_alive(pid) for pid in job.pids)


def test_without_servers_nothing_lives_at_the_deadline():
    with Cluster(followers=2) as cluster:
        with Run(cluster, "--ttl", "6s", "job", "sh", "-c", GETAWAY) as job:
            job.wait_for_pids()
            for node in cluster.nodes:
                node.process.send_signal(signal.SIGSTOP)
            # No renewal was asked for later that got an answer.
            last = now_ns()
            assert job.wait_until_dead() < last + 6_000_000_000 * 99 // 100
            status, _, error = job.finish()
            assert status == LOST and one_line(error), (status, error)


def test_nothing_of_the_first_lives_when_the_next_is_granted():
    with Cluster(followers=2) as cluster:
        with Run(cluster, "--server", cluster.nodes[0].address, "--ttl", "3s", "job", "sh", "-c", GETAWAY) as first:
            first.wait_for_pids()
            # Its only server goes; to the others nothing has happened.
            cluster.nodes[0].process.send_signal(signal.SIGSTOP)
            look = 'for pid in $(cat "$PIDS"); do kill -0 "$pid" 2>/dev/null && echo "$pid lives"; done; true'

            def next_is_granted():
                status, out, error = run(cluster, "job", "sh", "-c", look, **environment_of(cluster))
                assert status in (0, HELD, UNKNOWN), (status, error)
                return status == 0 and (out,)
            assert wait_until(next_is_granted, "the next is granted") == ("",)
            assert first.finish()[0] == LOST


def test_on_lost_kill_and_on_lost_command():
    trap = 'trap "echo term >>$D/told; exit" TERM; trap "echo hup >>$D/told; exit" HUP; echo $$ >>"$PIDS"; while :; do sleep 0.05; done'
    for on_lost, told in (("term", "term\n"), ("TERM", "term\n"), ("SIGKILL", ""), ('echo "$DLOCK_NAME" >"$D/hook"; kill -HUP $DLOCK_PID', "hup\n")):
        with Cluster(followers=0) as cluster, Run(cluster, "--ttl", "2s", "--on-lost", on_lost, "job", "sh", "-c", trap) as job:
            job.wait_for_pids(1)
            take_away(cluster)
            assert job.finish()[0] == LOST
            file = cluster.directory / "told"
            assert (file.read_text() if file.exists() else "") == told, on_lost
            assert told != "hup\n" or job.wait_for_file("hook") == ["job"]


# --- hosts whose clocks differ ---

def held_for(cluster, lock="job"):
    return json.loads(tool(cluster, "--json", "show", "--consistent", lock)[1])["held_ms"]


def test_a_lock_is_held_at_least_as_long_as_was_said_and_renewed_meanwhile():
    with Cluster(followers=0) as cluster:
        begin = time.clock_gettime(time.CLOCK_BOOTTIME)
        with Run(cluster, "--ttl", "4s", "--hold-at-least", "6s", "job", "sh", "-c", "exit 7") as job:
            wait_until(lambda: owner(cluster), "the lock is held")
            wait_until(lambda: (held_for(cluster) or 0) > 4500, "it is held for longer than its time to live")
            assert job.finish() == (7, "", "")
        assert time.clock_gettime(time.CLOCK_BOOTTIME) - begin >= 6
        assert owner(cluster) is None
        # Who takes longer is not kept up.
        begin = time.monotonic()
        assert run(cluster, "--hold-at-least", "100ms", "job", "sleep", "0.3")[0] == 0 and time.monotonic() - begin < PATIENCE
        # Nor who cannot be run.
        assert run(cluster, "--hold-at-least", "1h", "job", "/no/such/thing")[0] == NOT_FOUND


def test_a_signal_ends_the_wait_of_hold_at_least_and_the_status_is_that_of_the_command():
    with Cluster(followers=0) as cluster:
        for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP, signal.SIGQUIT):
            with Run(cluster, "--hold-at-least", "1h", "job", "sh", "-c", 'echo $$ >"$PIDS"; exit 6') as job:
                job.wait_for_pids(1)
                wait_until(lambda: not is_alive(job.pids[0]), "the command has ended")
                os.kill(job.process.pid, number)
                assert job.finish() == (6, "", "") and owner(cluster) is None, number
        # Also one that came before: whoever stops a service does not want to wait.
        with Run(cluster, "--hold-at-least", "1h", "job", "sh", "-c", 'trap "exit 5" TERM; echo $$ >"$PIDS"; while :; do sleep 0.05; done') as job:
            job.wait_for_pids(1)
            os.kill(job.process.pid, signal.SIGTERM)
            assert job.finish() == (5, "", "") and owner(cluster) is None
        # And so does the end of either process.
        for victim in (lambda job: job.process.pid, lambda job: job.guardian()):
            with Run(cluster, "--ttl", "1h", "--hold-at-least", "1h", "job", "sh", "-c", 'echo $$ >"$PIDS"') as job:
                job.wait_for_pids(1)
                wait_until(lambda: not is_alive(job.pids[0]), "the command has ended")
                os.kill(victim(job), signal.SIGKILL)
                wait_until(lambda: owner(cluster) is None, "the lock is free")


def test_a_guardian_that_is_killed_before_hold_at_least_is_over_is_told_and_the_status_is_that_of_the_command():
    with Cluster(followers=0) as cluster, Run(cluster, "--ttl", "1s", "--hold-at-least", "1h", "job", "sh", "-c", 'echo $$ >"$PIDS"; exit 7') as job:
        job.wait_for_pids(1)
        job.wait_until_dead()
        wait_until(lambda: json.loads(tool(cluster, "--json", "show", "job")[1])["held_ms"] > 1500, "it is renewed for longer than the command lived")
        os.kill(job.guardian(), signal.SIGKILL)
        status, _, error = job.finish()
        assert status == 7 and one_line(error) and "--hold-at-least" in error and "was released" in error, (status, error)
        assert owner(cluster) is None


def test_a_lock_that_is_lost_before_hold_at_least_is_over_is_told_and_the_status_is_that_of_the_command():
    with Cluster(followers=0) as cluster, Run(cluster, "--ttl", "2s", "--hold-at-least", "1h", "job", "sh", "-c", 'echo $$ >"$PIDS"; exit 4') as job:
        job.wait_for_pids(1)
        wait_until(lambda: not is_alive(job.pids[0]), "the command has ended")
        take_away(cluster)
        status, out, error = job.finish()
        assert (status, out) == (4, "") and one_line(error) and "hold-at-least" in error, (status, out, error)


# --- exit statuses ---

def test_exit_statuses_are_those_of_the_command_or_tell_what_was():
    with Cluster(followers=0) as cluster:
        for status in (0, 1, 7, 119, 255):
            assert run(cluster, "job", "sh", "-c", f"exit {status}") == (status, "", "")
        for number in (signal.SIGKILL, signal.SIGTERM, signal.SIGINT, signal.SIGSEGV, signal.SIGRTMIN):
            assert run(cluster, "job", "sh", "-c", f"ulimit -c 0; kill -{number:d} $$") == (128 + number, "", "")
        assert run(cluster, "job", cluster.directory / "nothing")[0] == NOT_FOUND and run(cluster, "job", "/etc/passwd")[0] == NOT_RUN
        assert tool(cluster, "preempt", "--note", "by\u00a0hand", "job")[0] == 0
        touch = ("job", "touch", cluster.directory / "ran")
        for options, code in (((), HELD), (("--try",), HELD), (("-E", "0"), 0), (("--conflict-exit-code", "75"), 75)):
            status, out, error = run(cluster, *options, *touch)
            assert (status, out) == (code, "") and one_line(error) and "job is held by " in error and "by\u00a0hand" in error, (status, out, error)
        status, out, error = run(cluster, *touch, server=str(cluster.directory / "nobody.sock"))
        assert (status, out) == (UNREACHABLE, "") and one_line(error), (status, error)
        assert not (cluster.directory / "ran").exists()
        assert tool(cluster, "release", "job")[0] == 0
        assert run(cluster, "-E", "9", "job", "sh", "-c", "exit 119")[0] == 119


@needs_root
def test_without_the_proc_of_its_processes_nothing_is_run():
    with Cluster(followers=0) as cluster:
        # In a name space of processes, but with the /proc of another. A sanitizer may look for leaks there in vain.
        done = subprocess.run(["unshare", "--pid", "--fork", DLOCKCTL, "run", "job", "touch", cluster.directory / "ran"],
                              env=environment_of(cluster, LD_LIBRARY_PATH=str(DLOCKCTL.parent), ASAN_OPTIONS="detect_leaks=0"), capture_output=True, text=True, timeout=PATIENCE)
        assert done.returncode == USAGE and one_line(done.stderr) and "/proc is not mounted" in done.stderr, done
        assert not (cluster.directory / "ran").exists() and owner(cluster) is None


def test_options_stop_at_the_command():
    with Cluster(followers=0) as cluster:
        for line in ("job echo --ttl -x", "job -- echo --ttl -x", "--ttl 5s -- job echo --ttl -x", "job --ttl 5s -- echo --ttl -x", "--try job --ttl 5s echo --ttl -x"):
            assert run(cluster, *line.split()) == (0, "--ttl -x\n", ""), line


# --- a blip of the servers ---

def test_a_failover_and_a_rolling_restart_do_not_end_the_job():
    with Cluster(followers=2) as cluster:
        with Run(cluster, "--ttl", "6s", "job", "sh", "-c", 'echo $DLOCK_TOKEN >>"$PIDS"; read line; exit 6', stdin=subprocess.PIPE) as job:
            token = job.wait_for_pids(1)[0]
            job.pids = []
            cluster.leader.kill()
            wait_until(lambda: any((node.status() or {}).get("role") == "leader" for node in cluster.followers), "a follower leads")
            cluster.leader.start()
            cluster.wait_for_voters(3)
            for node in cluster.nodes:
                node.stop()
                node.start()
                cluster.wait_for_voters(3)
            # Long enough that it has needed a renewal since.
            end = now_ns() + 7_000_000_000
            wait_until(lambda: now_ns() > end or job.process.poll() is not None, "more than a ttl is over")
            assert json.loads(tool(cluster, "--json", "check", "--consistent", "job")[1])["token"] == token
            job.process.stdin.write("\n")
            job.process.stdin.flush()
            assert job.finish() == (6, "", "")


# --- outcome unknown ---

def test_an_unknown_outcome_never_runs_the_command_and_leaves_no_lock():
    with Cluster(followers=2) as cluster:
        for node in cluster.nodes[:2]:
            node.process.send_signal(signal.SIGSTOP)
        status, out, error = run(cluster, "--timeout", "1500ms", "--ttl", "5s", "job", "touch", cluster.directory / "ran")
        assert (status, out) == (UNKNOWN, "") and one_line(error) and "nothing was run" in error, (status, error)
        assert not (cluster.directory / "ran").exists()
        for node in cluster.nodes[:2]:
            node.process.send_signal(signal.SIGCONT)
        wait_until(lambda: tool(cluster, "--timeout", "1s", "check", "--consistent", "job")[0] == 1, "the lock is free")


# --- containers: when process 1 ends, the kernel kills all others ---

CONTAINER = ("unshare", "--pid", "--fork", "--mount-proc", "--kill-child")


def front_of(job):
    return next(pid for pid in below(job.process.pid) if comm_of(pid) == "dlockctl")


@needs_root
def test_a_container_that_is_stopped_while_it_waits_leaves_the_queue():
    # As process 1, and below one that only waits for it, as of docker run --init.
    for program in ((*CONTAINER, DLOCKCTL), (*CONTAINER, "sh", "-c", '"$0" "$@"; exit $?', DLOCKCTL)):
        with Cluster(followers=0) as cluster:
            assert tool(cluster, "preempt", "job")[0] == 0
            environment = environment_of(cluster, DLOCK_SERVER=cluster.leader.tcp)
            with Run(cluster, "--wait", "--ttl", "1h", "job", "true", program=program, environment=environment) as job:
                wait_until(lambda: waiters(cluster) == 1, "it waits")
                os.kill(front_of(job), signal.SIGTERM)
                assert job.finish() == (128 + signal.SIGTERM, "", "")
                assert waiters(cluster) == 0


@needs_root
def test_a_container_that_is_killed_while_it_waits_leaves_the_queue_of_a_node_on_its_host():
    with Cluster(followers=0) as cluster:
        assert tool(cluster, "preempt", "job")[0] == 0
        with Run(cluster, "--wait", "--ttl", "1h", "job", "true", program=(*CONTAINER, DLOCKCTL)) as job:
            wait_until(lambda: waiters(cluster) == 1, "it waits")
            os.kill(front_of(job), signal.SIGKILL)
            wait_until(lambda: waiters(cluster) == 0, "it has left the queue")


@needs_root
def test_process_1_of_a_container_reaps_orphans_while_a_command_runs():
    with Cluster(followers=0) as cluster, Run(cluster, "job", "sh", "-c", 'echo ready >"$D/ready"; exec sleep 1000', program=(*CONTAINER, DLOCKCTL)) as job:
        job.wait_for_file("ready")
        front = front_of(job)
        # As docker exec does it: a process from outside, whose child outlives it.
        enter = ["nsenter", "--target", str(front), "--pid", "--mount", "sh", "-c", "sleep 0.1 & echo $!"]
        assert subprocess.run(enter, stdout=subprocess.PIPE, timeout=PATIENCE, check=True).stdout
        wait_until(lambda: all(comm_of(pid) != "sleep" for pid in children_of(front)), "the orphan is gone")


# --- commands that cannot be run ---

def test_a_command_that_is_not_there_is_found_out_before_any_server_is_asked():
    with Cluster(followers=0) as cluster:
        directory = cluster.directory / "programs"
        (directory / "directory").mkdir(parents=True)
        for name, mode in (("plain", 0o644), ("good", 0o755)):
            (directory / name).write_text("#!/bin/sh\n")
            (directory / name).chmod(mode)
        nowhere = {"server": str(cluster.directory / "nowhere.sock"), "PATH": f"{cluster.directory}/none:{directory}:/usr/bin:/bin"}
        for command, code in (("/not/installed", NOT_FOUND), ("./not-installed", NOT_FOUND), ("not-installed", NOT_FOUND), ("", NOT_FOUND), (directory / "plain", NOT_RUN), ("plain", NOT_RUN),
                              ("directory", NOT_RUN), (directory / "good", UNREACHABLE), ("good", UNREACHABLE)):
            for options in ((), ("--wait", "--once-per", "20h")):
                status, out, error = run(cluster, *options, "job", command, **nowhere)
                assert (status, out) == (code, "") and one_line(error) and ("cannot be run" in error) == (code != UNREACHABLE), (command, options, status, error)


# --- as if it were run without ---

@for_seconds
def test_a_lock_that_cannot_be_given_back_is_told_and_the_status_is_that_of_the_command(ttl):
    with Cluster(followers=0) as cluster:
        with Run(cluster, "--ttl", f"{ttl}s", "--timeout", f"{3 * ttl}s", "job", "sh", "-c", 'echo >"$D/begun"; read line; exit 6', stdin=subprocess.PIPE) as job:
            job.wait_for_file("begun")
            cluster.leader.process.send_signal(signal.SIGSTOP)
            # The answer comes only after the deadline.
            status, out, error = job.finish_with("\n", PATIENCE + ttl)
            with missed_if(lambda: status == LOST):
                assert (status, out) == (6, ""), (status, error)
            assert one_line(error) and re.search(rf"could not be released: .*expires within {ttl}(\.0)? s", error), (status, error)
        cluster.leader.process.send_signal(signal.SIGCONT)
        wait_until(lambda: owner(cluster) is None, "the lease ends")


def test_a_signal_ends_the_giving_back_that_no_server_answers_and_so_does_the_end_of_the_lease():
    with Cluster(followers=0) as cluster:
        with Run(cluster, "--ttl", "1h", "--timeout", "10min", "job", "sh", "-c", "echo begun; read line; exit 6", stdin=subprocess.PIPE) as job, \
             Run(cluster, "--ttl", "2s", "--timeout", "10min", "other", "sh", "-c", "echo begun; read line; exit 7", stdin=subprocess.PIPE) as other:
            # A signal that comes before its command has begun ends a run without a word.
            assert [each.process.stdout.readline() for each in (job, other)] == ["begun\n"] * 2
            cluster.leader.process.send_signal(signal.SIGSTOP)
            for each in (job, other):
                each.process.stdin.write("\n")
                each.process.stdin.flush()

            def told():
                """What comes before it gives back is of the command."""
                job.process.send_signal(signal.SIGTERM)
                return job.process.poll() is not None
            wait_until(told, "it ends")
            assert job.process.returncode in (6, 128 + signal.SIGTERM)
            error = job.process.stderr.read()
            assert one_line(error) and "could not be released: a signal ended the wait" in error, error
            assert other.process.wait(PATIENCE) == 7 and "expires within 2.0 s" in other.process.stderr.read()
        cluster.leader.process.send_signal(signal.SIGCONT)


def test_the_signal_that_ends_the_command_does_not_shorten_the_giving_back():
    with Cluster(followers=0) as cluster:
        with Run(cluster, "--ttl", "1h", "--timeout", "3s", "job", "sh", "-c", "echo begun; exec sleep 1000") as job:
            assert job.process.stdout.readline() == "begun\n"
            cluster.leader.process.send_signal(signal.SIGSTOP)
            interrupt_group(job)
            status, _, error = job.finish()
            assert status == 128 + signal.SIGTERM and "could not be released" in error and "a signal ended the wait" not in error, (status, error)
        cluster.leader.process.send_signal(signal.SIGCONT)


def test_two_jobs_of_one_user_exclude_each_other():
    with Cluster(followers=0) as cluster:
        assert run(cluster, "job", "sh", "-c", '"$DLOCKCTL" run job true; echo $?', DLOCK_CLIENT="me", DLOCKCTL=str(DLOCKCTL))[:2] == (0, f"{HELD}\n")


def test_the_innermost_of_nested_locks_wins_in_the_environment():
    with Cluster(followers=0) as cluster:
        status, out, _ = run(cluster, "the outer", DLOCKCTL, "run", "inner", "sh", "-c", 'echo "$DLOCK_NAME $DLOCK_TOKEN $DLOCK_DEADLINE_BOOTTIME_NS"; echo "$DLOCK_HELD"')
        first, *pairs = out.splitlines()
        name, token, deadline = first.split()
        assert status == 0 and name == "inner" and 0 < int(deadline) - now_ns() < 30_000_000_000, out
        outer_token, outer_name = pairs[0].split(" ", 1)
        assert pairs[1] == f"{token} inner" and outer_name == "the outer" and int(outer_token) < int(token), out


def test_the_command_finds_signals_and_files_as_they_were():
    look = """
    import os
    for line in open("/proc/self/status"):
        if line.startswith(("SigBlk", "SigIgn")):
            print(line, end="")
    print(sorted(os.listdir("/proc/self/fd")), os.getpgrp(), os.read(7, 100))
    """
    look = "\n".join(line[4:] for line in look.splitlines())
    with Cluster(followers=0) as cluster:
        def told(*words):
            inside, outside = os.pipe()
            os.write(outside, b"from 7")

            def prepare():
                signal.signal(signal.SIGHUP, signal.SIG_IGN)
                signal.signal(signal.SIGCHLD, signal.SIG_IGN)
                signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGUSR2})
                os.dup2(inside, 7, inheritable=True)
            process = subprocess.Popen([*words, sys.executable, "-c", look], env=environment_of(cluster), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True,
                                       close_fds=False, preexec_fn=prepare, start_new_session=True)
            os.close(inside)
            out = process.communicate(timeout=PATIENCE)[0]
            os.close(outside)
            return out.replace(f" {process.pid} ", " its-group ")
        alone, under_lock = told(), told(DLOCKCTL, "run", "job")
        # Beyond the 31 of old: what the C library keeps for itself, make may hand on as ignored.
        ignored = int(re.search("SigIgn:\t(.*)", alone)[1], 16) & 0x7FFFFFFF
        assert "SigBlk:\t0000000000000800\n" in alone and ignored == 0x01011001 and alone.endswith(" its-group b'from 7'\n"), alone
        assert under_lock == alone, (under_lock, alone)


def test_closed_standard_files_stay_closed():
    with Cluster(followers=0) as cluster:
        environment = environment_of(cluster)
        script = 'for fd in 0 1 2; do [ ! -e /proc/$$/fd/$fd ] || exit 9; done; exit 8'
        for closed in ("<&-", ">&-", "2>&-", "<&- >&- 2>&-"):
            look = script.replace("0 1 2", " ".join(str("<>2".index(word[0])) for word in closed.split()))
            line = f'"$DLOCKCTL" run job sh -c "$LOOK" {closed}'
            assert subprocess.run(["sh", "-c", line], env={**environment, "LOOK": look}, timeout=PATIENCE, stdin=subprocess.DEVNULL).returncode == 8, closed
        # Help that nobody gets to see is no success.
        assert subprocess.run(["sh", "-c", '"$DLOCKCTL" run --help >&-'], env=environment, timeout=PATIENCE, stderr=subprocess.DEVNULL).returncode == 2


def test_input_and_output_are_those_of_the_command_alone():
    with Cluster(followers=0) as cluster:
        script = 'cat; exec <&- >&-; echo closed >"$D/closed"; while :; do sleep 0.05; done'
        with Run(cluster, "job", "sh", "-c", script, stdin=subprocess.PIPE) as job:
            os.write(job.process.stdin.fileno(), b"hello\n")
            job.process.stdin.close()
            job.wait_for_file("closed")
            # The end of the output is there, though the command runs.
            ready = select.select([job.process.stdout], [], [], PATIENCE)[0]
            assert ready and job.process.stdout.read() == "hello\n"
            job.process.stdin = None
            os.kill(job.process.pid, signal.SIGTERM)
            assert job.process.wait(PATIENCE) == 128 + signal.SIGTERM


def test_a_full_pipe_delays_no_stop():
    with Cluster(followers=0) as cluster:
        reader, writer = os.pipe()
        with Run(cluster, "--ttl", "2s", "job", "sh", "-c", 'echo $$ >>"$PIDS"; exec yes', stdout=writer, stderr=writer) as job:
            os.close(writer)
            job.wait_for_pids(1)
            size = fcntl.fcntl(reader, fcntl.F_GETPIPE_SZ)

            def is_full():
                waiting = bytearray(4)
                fcntl.ioctl(reader, termios.FIONREAD, waiting)
                return int.from_bytes(waiting, sys.byteorder) == size
            wait_until(is_full, "the pipe is full")
            take_away(cluster)
            job.wait_until_dead()
            os.set_blocking(reader, False)
            # Now somebody reads, and is told.
            told = b""

            def ended():
                nonlocal told
                with contextlib.suppress(BlockingIOError):
                    told += os.read(reader, 1 << 20)
                return job.process.poll() is not None
            wait_until(ended, "it ends")
            with contextlib.suppress(BlockingIOError):
                told += os.read(reader, 1 << 20)
            assert job.process.returncode == LOST and b"the lock was lost" in told
        os.close(reader)
