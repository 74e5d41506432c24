"""dlockctl run: no process outlives the lock, even if dlockctl itself is killed or paused."""
import contextlib
import os
import select
import shutil
import signal
import subprocess
import sys
import time

from commands import tool
from job_runs import journal_of
from kinds import needs_idle_machine, needs_root
from nodes import DLOCKCTL, PATIENCE, Cluster, for_seconds, wait_until
from runs import (
    CGROUPS,
    GETAWAY,
    LOST,
    UNKNOWN,
    Run,
    at_moment,
    cgroup_in,
    cgroups_are_given,
    children_of,
    environment_of,
    is_alive,
    keeps,
    kill_both,
    now_ns,
    one_line,
    owner,
    run,
    sockets_of,
    state_of,
    take_away,
    waiters,
)


def test_what_the_command_leaves_behind_is_stopped_before_the_lock_is_free():
    leave = """
    (setsid sh -c 'echo $$ >>"$PIDS"; exec sleep 1000' &)
    (setsid sh -c 'trap "" TERM; echo $$ >>"$PIDS"; while :; do sleep 0.05; done' &)
    until [ "$(wc -l <"$PIDS")" = 2 ]; do sleep 0.01; done 2>/dev/null
    exit 3
    """
    with Cluster(followers=0) as cluster:
        journal = journal_of(cluster, "journal")
        with journal["stderr"], Run(cluster, "--kill-after", "300ms", "job", "sh", "-c", leave, **journal) as job:
            assert job.finish()[0] == 3
            assert not any(is_alive(pid) for pid in job.wait_for_pids())
        assert owner(cluster) is None
        said = (cluster.directory / "journal").read_text()
        assert all(f"(PID {pid})" in said for pid in job.pids), said
        assert "job: stopped what sh left behind, after 2.0 s: " in said and "sleep (PID" in said, said


def test_a_run_that_cuts_background_work_short_says_so_and_fails():
    leave = ("sh", "-c", "sleep 1000 &")
    with Cluster(followers=0) as cluster, Run(cluster, "--quiet", "cut", *leave) as cut, \
            Run(cluster, "--ignore-leftovers", "ignored", *leave) as ignored, \
            Run(cluster, "agent", "sh", "-c", 'cp /bin/sleep "$D/gpg-agent"; "$D/gpg-agent" 1000 &') as agent, \
            Run(cluster, "waited", "sh", "-c", "sleep 0.1 & wait") as waited:
        status, _, error = cut.finish()
        assert status == LOST and one_line(error) and "sleep (PID" in error and "--ignore-leftovers" in error, (status, error)
        assert ignored.finish() == agent.finish() == waited.finish() == (0, "", "")


def test_background_work_that_loses_its_lock_is_no_success():
    with Cluster(followers=0) as cluster, Run(cluster, "job", "sh", "-c", 'sleep 1000 & echo $$ >"$PIDS"') as job:
        job.wait_for_pids(1)
        wait_until(lambda: state_of(job.pids[0]) == "X", "the guardian has reaped the command")
        tool(cluster, "break", "--reason", "test", "job")
        assert job.finish()[0] == LOST


def test_after_sigterm_a_run_is_no_success_only_if_its_work_needs_sigkill():
    for worker_trap, expected in (("-", 0), ('""', LOST)):
        script = f"""trap 'exit 0' TERM; sh -c 'trap {worker_trap} TERM; echo $$ >"$PIDS"; exec sleep 1000' & wait"""
        with Cluster(followers=0) as cluster, Run(cluster, "--kill-after", "1s", "job", "sh", "-c", script) as job:
            job.wait_for_pids(1)
            job.process.terminate()
            status, _, error = job.finish()
            assert status == expected and ("sleep (PID" in error) == (expected == LOST), (status, error)


def expect_freed_at_once(kill):
    """Long before the lease would end. kill is given the job."""
    with Cluster(followers=0) as cluster, Run(cluster, "--ttl", "1h", "--kill-after", "300ms", "job", "sh", "-c", GETAWAY) as job:
        job.wait_for_pids()
        kill(job)
        wait_until(lambda: owner(cluster) is None, "the lock is free")
        assert not any(is_alive(pid) for pid in job.pids)
        job.finish()


def test_sigkill_of_the_front_kills_the_tree_and_frees_the_lock_at_once():
    expect_freed_at_once(lambda job: os.kill(job.process.pid, signal.SIGKILL))


def test_sigkill_of_the_process_group_frees_the_lock_at_once():
    expect_freed_at_once(lambda job: os.killpg(job.process.pid, signal.SIGKILL))


def test_sigkill_of_the_guardian_kills_the_tree_and_frees_the_lock_at_once():
    with Cluster(followers=0) as cluster, Run(cluster, "--ttl", "1h", "--kill-after", "300ms", "job", "sh", "-c", GETAWAY) as job:
        job.wait_for_pids()
        os.kill(job.guardian(), signal.SIGKILL)
        status, _, error = job.finish()
        assert status == LOST and one_line(error) and "was killed" in error and "was released" in error, (status, error)
        assert not any(is_alive(pid) for pid in job.pids)
        assert owner(cluster) is None


def test_a_command_does_not_begin_when_the_guardian_dies_before_the_lock_is_granted():
    with Cluster(followers=2) as cluster:
        for node in cluster.followers:
            node.process.send_signal(signal.SIGSTOP)
        last = cluster.leader.status()["log_last"]
        environment = environment_of(cluster, DLOCK_SERVER=cluster.leader.address)
        with Run(cluster, "--ttl", "2s", "--timeout", "20s", "job", "touch", cluster.directory / "ran", environment=environment) as job:
            guardian = job.guardian()
            wait_until(lambda: cluster.leader.status()["log_last"] > last, "the leader has the request")
            os.kill(guardian, signal.SIGKILL)
            for node in cluster.followers:
                node.process.send_signal(signal.SIGCONT)
            status, _, error = job.finish()
            free = owner(cluster) is None
        assert status == UNKNOWN and one_line(error) and "nothing was run" in error, (status, error)
        assert free or "was released" not in error, error
        # A new leader may grant the lock later. Then it expires.
        wait_until(lambda: owner(cluster) is None, "the lock is free")
        assert not (cluster.directory / "ran").exists()


def test_a_command_does_not_begin_when_the_guardian_dies_while_the_front_is_stopped():
    with Cluster(followers=0) as cluster, Run(cluster, "job", "sleep", "1000") as holder:
        wait_until(lambda: owner(cluster), "it is held")
        with Run(cluster, "--wait", "job", "touch", cluster.directory / "ran") as job:
            wait_until(lambda: waiters(cluster) == 1, "it waits")
            guardian = job.guardian()
            job.process.send_signal(signal.SIGSTOP)
            holder.process.send_signal(signal.SIGTERM)
            process = wait_until(lambda: children_of(guardian), "the process of the command waits")[0]
            os.kill(guardian, signal.SIGKILL)
            wait_until(lambda: not is_alive(process), "it ends")
            job.process.send_signal(signal.SIGCONT)
            job.finish()
        assert not (cluster.directory / "ran").exists()


def test_sigkill_of_the_guardian_of_one_that_waits_leaves_nobody_in_the_queue():
    with Cluster(followers=0) as cluster, Run(cluster, "job", "sleep", "1000") as holder:
        wait_until(lambda: owner(cluster), "it is held")
        for more in ((), ("--also", "other")):
            # What is told then depends on who is the first to notice what: often enough, on the whole.
            for _ in range(8):
                with Run(cluster, "--ttl", "1h", "--wait", *more, "job", "touch", cluster.directory / "ran") as job:
                    guardian = job.guardian()
                    wait_until(lambda: waiters(cluster) == 1, "it waits")
                    os.kill(guardian, signal.SIGKILL)
                    status, _, error = job.finish()
                assert status == UNKNOWN and one_line(error) and "nothing was run" in error, (status, error)
                assert waiters(cluster) == 0
        holder.process.send_signal(signal.SIGTERM)
        holder.finish()
        assert owner(cluster) is None and not (cluster.directory / "ran").exists()


@needs_root
def test_the_tree_of_a_user_without_privileges_dies_too():
    with Cluster(followers=0) as cluster:
        cluster.directory.chmod(0o777)
        # The tree may be in a home that others may not look into.
        shutil.copy(DLOCKCTL, cluster.directory)
        for victim in ("front", "guardian", "lock"):
            with Run(cluster, "--ttl", "3s", "job", "sh", "-c", GETAWAY, program=(cluster.directory / "dlockctl",), user=54321, cwd=cluster.directory) as job:
                job.wait_for_pids()
                if victim == "lock":
                    take_away(cluster)
                else:
                    os.kill(job.process.pid if victim == "front" else job.guardian(), signal.SIGKILL)
                wait_until(lambda: owner(cluster) is None, "the lock is free")
                job.wait_until_dead()
                job.finish()


def hides_cgroups(cluster):
    """A program that is dlockctl where no cgroup is to be seen."""
    program = cluster.directory / "without-cgroups"
    program.write_text(f"""#!/bin/sh
exec unshare --mount sh -ec 'if [ -d /sys/fs/cgroup ]; then mount -t tmpfs none /sys/fs/cgroup; fi; exec "$0" "$@"' {DLOCKCTL} "$@"
""")
    program.chmod(0o755)
    return (program,)


def cgroup_of(pid):
    with open(f"/proc/{pid}/cgroup") as file:
        return next(line.strip() for line in file if line.startswith("0::"))


def is_left(cgroup):
    """As /proc tells it."""
    return any(os.path.exists(f"{top}/{cgroup.removeprefix('0::/')}") for top in CGROUPS)


@needs_root
def test_sigkill_of_both_without_a_cgroup_kills_the_command_and_the_lock_is_free_after_the_ttl():
    with Cluster(followers=0) as cluster:
        program = hides_cgroups(cluster)
        assert "/run-dlock-" not in cgroup_in(cluster, "where", program=program)
        with Run(cluster, "--ttl", "2s", "job", "sh", "-c", 'echo $$ >>"$PIDS"; while :; do sleep 0.05; done', program=program) as job:
            job.wait_for_pids(1)
            kill_both(job)
            job.wait_until_dead()
            wait_until(lambda: owner(cluster) is None, "the lock is free")


@needs_idle_machine
def test_a_busy_sender_of_a_signal_does_not_delay_the_kill_by_the_parent():
    """The guardian hangs from the start, so the first deadline holds. The parent must kill 100 ms before it."""
    script = 'echo $DLOCK_DEADLINE_BOOTTIME_NS >"$D/deadline"; echo $$ >"$PIDS"; exec sleep 1000'
    with Cluster(followers=0) as cluster:
        with Run(cluster, "--ttl", "4s", "job", "sh", "-c", script, program=hides_cgroups(cluster), environment=at_moment(cluster, "started")) as job:
            (command,) = job.wait_for_pids(1)
            deadline_ns = int(job.wait_for_file("deadline")[0])
            time.sleep((deadline_ns - now_ns()) / 1e9 - 0.2)
            job.process.send_signal(signal.SIGWINCH)
            while is_alive(command):
                assert now_ns() < deadline_ns, "the command has outlived its lock"
            assert job.finish()[0] == LOST


@needs_root
def test_sigkill_of_both_with_a_cgroup_kills_the_tree_and_frees_the_lock_at_once():
    with Cluster(followers=0) as cluster:
        assert cgroups_are_given(cluster), "root can make cgroups here"
        for by_name in (False, True):
            with Run(cluster, "--ttl", "1h", "--kill-after", "2min", "job", "sh", "-c", GETAWAY) as job:
                job.wait_for_pids()
                cgroup = cgroup_of(job.pids[0])
                assert is_left(cgroup)
                if by_name:
                    # What a person does who wants to be rid of it.
                    subprocess.run(["pkill", "-9", "-s", str(job.process.pid), "-x", "dlockctl|dlock-guardian"], check=True)
                else:
                    kill_both(job)
                # Each alone would wait for longer.
                job.wait_until_dead(8)
                wait_until(lambda: owner(cluster) is None, "the lock is free")
                job.finish()
            wait_until(lambda cgroup=cgroup: not is_left(cgroup), "the cgroup is gone")


@needs_root
def test_the_watcher_kills_a_process_whose_main_thread_has_ended():
    """/proc shows such a process as a zombie. Its second thread keeps the pipes open, and the cgroup populated.

    Only some kernels let it survive cgroup.kill. So that file does nothing here.
    """
    program = "import ctypes, threading, time; threading.Thread(target=time.sleep, args=[600]).start(); ctypes.CDLL(None).pthread_exit(0)"
    command = "sh", "-c", '"$@" & echo $! >"$PIDS"; wait', "sh", sys.executable, "-c", program
    with Cluster(followers=0) as cluster, Run(cluster, "--ttl", "1h", "job", *command, program=("unshare", "--mount", DLOCKCTL)) as job:
        (pid,) = job.wait_for_pids(1)
        (kill,) = filter(os.path.exists, (f"{top}/{cgroup_of(pid).removeprefix('0::/')}/cgroup.kill" for top in CGROUPS))
        subprocess.run(["nsenter", "--mount", f"--target={job.process.pid}", "mount", "--bind", "/dev/null", kill], check=True)
        process = os.pidfd_open(pid)
        try:
            wait_until(lambda: state_of(pid) == "Z", "the main thread has ended")
            both = job.guardian(), job.process.pid
            for number in signal.SIGSTOP, signal.SIGKILL:
                for each in both:
                    os.kill(each, number)
            assert select.select([process], [], [], PATIENCE / 3)[0], "the process has survived"
            wait_until(lambda: owner(cluster) is None, "the lock is free")
        finally:
            with contextlib.suppress(ProcessLookupError):
                signal.pidfd_send_signal(process, signal.SIGKILL)
            os.close(process)


@needs_root
def test_when_both_stand_still_past_their_deadline_nothing_in_the_cgroup_lives():
    """The watcher acts an eightieth of the ttl before the deadline. A busy machine needs these 300 ms."""
    with Cluster(followers=0) as cluster:
        assert cgroups_are_given(cluster), "root can make cgroups here"
        with Run(cluster, "--ttl", "24s", "job", "sh", "-c", GETAWAY) as job:
            job.wait_for_pids()
            guardian = job.guardian()
            for pid in (guardian, job.process.pid):
                os.kill(pid, signal.SIGSTOP)
            last = now_ns()
            assert job.wait_until_dead(24 + PATIENCE) < last + 24_000_000_000 * 99 // 100
            wait_until(lambda: owner(cluster) is None, "the lease ends")
            # The kernel lets a stopped group go on that has lost its last member with a parent elsewhere.
            for pid in (guardian, job.process.pid):
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGCONT)
            status, _, error = job.finish()
            assert status == LOST and one_line(error), (status, error)


@needs_root
def test_the_cgroup_of_a_nested_run_is_in_that_of_the_outer_one_and_both_go_with_their_runs():
    with Cluster(followers=0) as cluster:
        assert cgroups_are_given(cluster), "root can make cgroups here"
        outer, inner = run(cluster, "a", "sh", "-c", f"grep ^0:: /proc/self/cgroup; exec {DLOCKCTL} run b grep ^0:: /proc/self/cgroup")[1].split()
        assert inner.startswith(outer + "/run-dlock-") and "/run-dlock-" in outer, (outer, inner)
        wait_until(lambda: not is_left(outer), "the cgroups are gone")


def test_a_signal_ends_the_request_at_once_and_leaves_no_lock():
    with Cluster(followers=0) as cluster:
        for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
            cluster.leader.process.send_signal(signal.SIGSTOP)
            with Run(cluster, "--timeout", "20s", "job", "touch", cluster.directory / "ran") as job:
                guardian = job.guardian()
                # A request that is granted when the server goes on.
                # Besides its end of those to the front and to the watcher.
                wait_until(lambda guardian=guardian: len(sockets_of(guardian) - sockets_of(job.process.pid)) >= 2, "it asks")
                begin = time.monotonic()
                os.kill(job.process.pid, number)
                # Nobody keeps the pipes open either.
                assert job.finish() == (128 + number, "", "") and time.monotonic() - begin < 5
                cluster.leader.process.send_signal(signal.SIGCONT)
                wait_until(lambda guardian=guardian: not is_alive(guardian), "it has withdrawn")
            assert owner(cluster) is None and not (cluster.directory / "ran").exists()


def test_a_fork_bomb_ends_with_its_lock():
    bomb = """
    import os, resource, time
    if os.getuid() == 0:
        os.setresuid(54321, 54321, 54321)
    resource.setrlimit(resource.RLIMIT_NPROC, (100, 100))
    open(os.environ["PIDS"], "a")
    os.write(1, b"go\\n")
    end = time.monotonic() + 60
    while time.monotonic() < end:
        try:
            os.fork()
        except OSError:
            pass
    """
    bomb = "\n".join(line[4:] for line in bomb.splitlines())
    with Cluster(followers=0) as cluster:
        (cluster.directory / "pids").touch()
        (cluster.directory / "pids").chmod(0o666)
        cluster.directory.chmod(0o755)
        with Run(cluster, "--ttl", "3s", "job", sys.executable, "-c", bomb) as job:
            assert job.process.stdout.readline() == "go\n"
            take_away(cluster)
            assert job.finish()[0] == LOST
            # They all have the pipe: finish() came to its end.


# --- a pause ---

def test_a_guardian_that_stands_still_past_its_deadline_is_not_waited_for():
    with Cluster(followers=0) as cluster:
        with Run(cluster, "--ttl", "6s", "job", "sh", "-c", GETAWAY) as job:
            job.wait_for_pids()
            os.kill(job.guardian(), signal.SIGSTOP)
            last = now_ns()
            assert job.wait_until_dead() < last + 6_000_000_000 * 99 // 100
            status, _, error = job.finish()
            assert status == LOST and one_line(error) and "hung or was paused" in error, (status, error)
        wait_until(lambda: owner(cluster) is None, "the lease ends")


@for_seconds
def test_a_front_that_stands_still_past_its_deadline_keeps_the_lock(ttl):
    script = 'echo $$ >>"$PIDS"; read line; exit 4'
    with Cluster(followers=0) as cluster, Run(cluster, "--ttl", f"{ttl}s", "job", "sh", "-c", script, stdin=subprocess.PIPE) as job:
        job.wait_for_pids(1)
        os.kill(job.process.pid, signal.SIGSTOP)
        assert keeps(cluster, 3 * ttl) and is_alive(job.pids[0])
        job.process.stdin.write("\n")
        job.process.stdin.flush()
        wait_until(lambda: owner(cluster) is None, "the lock is free")
        os.kill(job.process.pid, signal.SIGCONT)
        assert job.finish()[0] == 4
