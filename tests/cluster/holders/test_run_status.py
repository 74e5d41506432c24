"""The exit status and the last message of dlockctl run are true, also if the command ends at a bad moment."""
import contextlib
import os
import signal
import subprocess
import time

from commands import tool
from kinds import needs_root, takes_long
from nodes import DLOCKCTL, Cluster, go_on, pause, wait_until
from runs import LOST, UNKNOWN, Run, at_moment, now_ns, one_line, own_cgroup, owner, state_of, take_away

ENDS_WITH_INPUT = 'echo $$ >"$PIDS"; read line; exit 7'
WITHOUT_CGROUP = ("unshare", "--mount", "sh", "-ec", 'mount -t tmpfs none /sys/fs/cgroup; exec "$@"', "sh", DLOCKCTL)


def start(cluster, *options, script=ENDS_WITH_INPUT, **more):
    """The run shares the process group of the test. In one of its own, the kernel would wake a stopped parent at the end of the command."""
    return Run(cluster, *options, "job", "sh", "-c", script, stdin=subprocess.PIPE, start_new_session=False, **more)


def end_command(job):
    job.process.stdin.write("\n")
    job.process.stdin.flush()
    job.wait_until_dead()


@contextlib.contextmanager
def paused(job):
    """After a freeze, the processes wake up in any order. Here the command is the first and ends, and the parent is the last."""
    job.wait_for_pids(1)
    guardian = job.guardian()
    for pid in job.process.pid, guardian:
        os.kill(pid, signal.SIGSTOP)
        wait_until(lambda pid=pid: state_of(pid) == "T", "it has stopped")
    yield
    end_command(job)
    wake_up(job, guardian)


def wake_up(job, guardian):
    os.kill(guardian, signal.SIGCONT)
    wait_until(lambda: state_of(guardian) in "ZX", "the guardian has ended")
    job.process.send_signal(signal.SIGCONT)


def let_another_client_hold(cluster):
    assert tool(cluster, "run", "--wait", "job", "true")[0] == 0


def expect_loss(job):
    status, _, error = job.finish()
    assert status == LOST and one_line(error) and "the lock was lost" in error and "--hold-at-least" not in error, (status, error)


# --- a pause ---


@needs_root
def test_a_command_that_ends_after_its_lease_has_lost_the_lock():
    for script in ENDS_WITH_INPUT, f"sleep 600 & {ENDS_WITH_INPUT}":
        with Cluster(followers=0) as cluster:
            with start(cluster, "--ttl", "2s", "--lock-delay", "0", script=script, program=WITHOUT_CGROUP) as job:
                with paused(job):
                    let_another_client_hold(cluster)
                expect_loss(job)


def test_a_run_learns_from_its_release_that_the_lock_was_taken_during_a_pause():
    """Its own clock shows nothing wrong, as in a virtual machine that was paused."""
    with Cluster(followers=0) as cluster:
        for options in (), ("--also", "other"), ("--once-per", "1d"):
            with start(cluster, "--ttl", "1h", "--lock-delay", "0", *options) as job:
                with paused(job):
                    assert tool(cluster, "break", "--now", "--reason", "test", "job")[0] == 0
                    let_another_client_hold(cluster)
                expect_loss(job)


@takes_long
def test_a_pause_that_ends_within_the_lease_keeps_the_status():
    """The guardian hangs from the start, so the first deadline holds. A command that still ran would get SIGTERM 3.75 s before it."""
    script = f'echo $DLOCK_DEADLINE_BOOTTIME_NS >"$D/deadline"; {ENDS_WITH_INPUT}'
    with Cluster(followers=0) as cluster:
        with start(cluster, "--ttl", "15s", script=script, environment=at_moment(cluster, "started")) as job:
            with paused(job):
                time.sleep((int(job.wait_for_file("deadline")[0]) - now_ns()) / 1e9 - 3.5)
            assert job.finish() == (7, "", "")


@takes_long
def test_a_lock_that_the_cluster_has_kept_beyond_the_deadline_is_not_lost():
    """A node that starts gives each lease its whole time again."""
    with Cluster(followers=0) as cluster:
        with start(cluster, "--ttl", "6s", program=WITHOUT_CGROUP) as job:
            with paused(job):
                cluster.leader.kill()
                time.sleep(6)
                cluster.leader.bring_up()
            assert job.finish() == (7, "", "") and owner(cluster) is None


@takes_long
def test_a_run_that_was_frozen_beyond_its_lease_has_lost_the_lock():
    """As by docker pause. It is repeated, because the kernel chooses which process wakes up first."""
    with Cluster(followers=0) as cluster, own_cgroup() as cgroup:
        program = ("sh", "-ec", f'echo 0 >{cgroup}/cgroup.procs; exec "$@"', "sh", *WITHOUT_CGROUP)
        for _ in range(10):
            with start(cluster, "--ttl", "2s", program=program) as job:
                job.wait_for_pids(1)
                (cgroup / "cgroup.freeze").write_text("1")
                let_another_client_hold(cluster)
                os.write(job.process.stdin.fileno(), b"\n")
                (cgroup / "cgroup.freeze").write_text("0")
                expect_loss(job)


def test_a_command_does_not_begin_after_a_pause_that_nobody_has_watched():
    with Cluster(followers=0) as cluster, start(cluster, "--ttl", "2s", "--lock-delay", "0", environment=at_moment(cluster, "starts")) as job:
        guardian = job.guardian()
        wait_until(lambda: state_of(guardian) == "T", "the guardian has stopped")
        job.process.send_signal(signal.SIGSTOP)
        let_another_client_hold(cluster)
        wake_up(job, guardian)
        status, _, error = job.finish()
        assert status == UNKNOWN and "nothing was run" in error and not (cluster.directory / "pids").exists(), (status, error)


# --- after the end of the command ---


def wait_until_end_is_seen(job):
    wait_until(lambda: state_of(job.pids[0]) == "X" and state_of(job.guardian()) == "S", "the guardian has reaped the command, and sleeps")


def test_a_lock_that_is_lost_while_only_leftovers_run_keeps_the_status():
    """They get 10 s in a job."""
    with Cluster(followers=0) as cluster, Run(cluster, "--once-per", "1d", "job", "sh", "-c", f"sleep 600 & {ENDS_WITH_INPUT}") as job:
        job.wait_for_pids(1)
        wait_until_end_is_seen(job)
        take_away(cluster)
        status, _, error = job.finish()
        assert status == 7 and one_line(error) and "noticed only after sh had ended" in error, (status, error)


def test_a_lock_that_is_lost_while_it_is_only_kept_keeps_the_status():
    """The guardian hears of no loss in its first second, so the release finds it."""
    with Cluster(followers=0) as cluster, start(cluster, "--hold-at-least", "900ms", script='echo $$ >"$PIDS"; exit 7') as job:
        job.wait_for_pids(1)
        wait_until(lambda: state_of(job.pids[0]) == "X", "the guardian has reaped the command")
        tool(cluster, "break", "--now", "--reason", "test", "job")
        assert job.finish()[0] == 7


@takes_long
def test_a_lease_that_ends_while_only_leftovers_run_keeps_the_status_if_the_guardian_hangs():
    with Cluster(followers=0) as cluster, start(cluster, "--ttl", "4s", "--once-per", "1d", script=f"sleep 600 & {ENDS_WITH_INPUT}") as job:
        job.wait_for_pids(1)
        end_command(job)
        wait_until_end_is_seen(job)
        os.kill(job.guardian(), signal.SIGSTOP)
        status, _, error = job.finish()
        assert status == 7 and one_line(error) and "sh had ended, and then the lock was lost" in error, (status, error)


def test_a_guardian_that_is_killed_during_the_release_keeps_the_status():
    with Cluster(followers=0) as cluster, start(cluster, "--ttl", "1h") as job:
        job.wait_for_pids(1)
        pause(cluster.nodes)
        end_command(job)
        wait_until_end_is_seen(job)
        os.kill(job.guardian(), signal.SIGKILL)
        go_on(cluster.nodes)
        status, _, error = job.finish()
        assert status == 7 and one_line(error) and "sh had ended" in error and "--hold-at-least" not in error, (status, error)


@needs_root
def test_a_leftover_with_the_number_of_the_command_does_not_change_the_status():
    """That leftover ends only after its own parent, so the guardian reaps it."""
    script = """sh -c 'until [ "$!" = $0 ]; do
                           echo $(($0 - 1)) >/proc/sys/kernel/ns_last_pid
                           tail --pid=$$ -s 0.01 -f /dev/null &
                           [ $! = $0 ] || { kill -9 $!; wait; } 2>/dev/null
                       done
                       echo reused' $$ &
                exit 7"""
    with Cluster(followers=0) as cluster:
        with Run(cluster, "job", "sh", "-c", script, program=("unshare", "--pid", "--kill-child", "--mount-proc", "setsid", DLOCKCTL)) as job:
            assert job.finish() == (7, "reused\n", "")
