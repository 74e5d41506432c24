"""Several locks at once on real daemons: what becomes of them when a process is killed, and what the log has. Their rules are proved in tests/sim/scenarios."""
import contextlib
import json
import os
import signal
import subprocess

from asking import Waiter, give_back, history, take, wait_for_leader, wait_for_queue
from commands import tool
from kinds import needs_root
from nodes import DLOCKCTL, PATIENCE, Cluster, wait_until
from runs import LOST, Run, cgroups_are_given, environment_of, is_alive, kill_both, one_line, owner

JOB = ("sh", "-c", 'echo $$ >>"$PIDS"; echo $$ >>"$PIDS"; exec sleep 1000')


def owners(cluster, *locks):
    return [owner(cluster, lock) for lock in locks]


def test_run_holds_all_locks_under_one_token_and_gives_them_back_by_one_entry():
    with Cluster() as cluster:
        status, out, error = tool(cluster, "run", "b", "--also", "c", "--also", "a", "--", "sh", "-c", 'echo "$DLOCK_NAME $DLOCK_TOKEN"; echo "$DLOCK_HELD"; "$0" --json check --consistent c', DLOCKCTL)
        assert (status, error) == (0, ""), error
        lines = out.splitlines()
        token = lines[0].split()[1]
        assert lines[:4] == [f"b {token}", f"{token} b", f"{token} c", f"{token} a"] and json.loads(lines[4])["token"] == int(token), lines
        assert owners(cluster, "a", "b", "c") == [None] * 3
        kinds = [each["kind"] for each in history(cluster)]
        assert kinds.count("close") == 1 and kinds.count("release") == 0, kinds


def test_a_run_that_is_killed_or_loses_one_lock_frees_all_of_them():
    with Cluster(followers=0) as cluster:
        for victim, why in (("front", None), ("guardian", "was released"), ("lock", "the lock was lost")):
            with Run(cluster, "--ttl", "1h", "--lock-delay", "0", "--kill-after", "300ms", "--also", "a", "job", *JOB) as job:
                job.wait_for_pids()
                assert owner(cluster, "a") == owner(cluster) is not None
                if victim == "lock":
                    assert tool(cluster, "break", "--now", "--reason", "it hangs", "a")[0] == 0
                else:
                    os.kill(job.process.pid if victim == "front" else job.guardian(), signal.SIGKILL)
                wait_until(lambda: owners(cluster, "job", "a") == [None, None], "both locks are free")
                status, _, error = job.finish()
                assert not why or (status == LOST and one_line(error) and error.startswith("dlockctl: job, a: ") and why in error), (victim, status, error)
                wait_until(lambda: not any(is_alive(pid) for pid in job.pids), "the command ends")


@needs_root
def test_a_run_that_is_killed_with_its_guardian_frees_all_locks_by_one_entry_where_there_are_cgroups():
    with Cluster(followers=0) as cluster:
        assert cgroups_are_given(cluster), "root can make cgroups here"
        with Run(cluster, "--ttl", "1h", "--kill-after", "2min", "--also", "a", "--also", "b", "job", *JOB) as job:
            job.wait_for_pids()
            kill_both(job)
            wait_until(lambda: owners(cluster, "job", "a", "b") == [None] * 3, "all are free")
            job.finish()
        assert [each["kind"] for each in history(cluster)].count("close") == 1


@needs_root
def test_a_run_that_is_killed_while_it_releases_its_locks_frees_them_all_the_same():
    with Cluster(followers=0) as cluster:
        assert cgroups_are_given(cluster), "root can make cgroups here"
        for victim in ("front", "guardian"):
            with Run(cluster, "--ttl", "1h", "--also", "a", "job", *JOB) as job:
                job.wait_for_pids()
                guardian = job.guardian()
                cluster.leader.process.send_signal(signal.SIGSTOP)
                # The one that is left stops the command, and then waits for the leader's answer.
                os.kill(guardian if victim == "front" else job.pids[0], signal.SIGKILL)
                wait_until(lambda: not any(is_alive(pid) for pid in job.pids), "the command is gone")
                for pid in {guardian, job.process.pid} if victim == "guardian" else {job.process.pid}:
                    with contextlib.suppress(ProcessLookupError):    # it may have ended by itself
                        os.kill(pid, signal.SIGKILL)
                cluster.leader.process.send_signal(signal.SIGCONT)
                wait_until(lambda: owners(cluster, "job", "a") == [None] * 2, "both are free")
                job.finish()


def test_what_hold_leaves_when_it_is_killed_is_given_back():
    with Cluster() as cluster:
        runtime = cluster.directory / "runtime"
        runtime.mkdir()
        environment = {**environment_of(cluster), "RUNTIME_DIRECTORY": str(runtime)}
        with subprocess.Popen([DLOCKCTL, "hold", "--ttl", "1h", "--also", "a", "job"], env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True) as held:
            assert held.stdout.readline().startswith("job, a: held, token ")
            held.kill()
        assert owner(cluster, "a")
        assert subprocess.run([DLOCKCTL, "hold", "--finish", "job"], env=environment, stdin=subprocess.DEVNULL, stderr=subprocess.PIPE, timeout=PATIENCE, check=False).returncode == 0
        assert owners(cluster, "job", "a") == [None, None]


def test_the_log_has_a_request_for_several_locks_under_the_name_of_each():
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        token = take(cluster, "c", "a", "b")
        take(cluster, "x")
        waiter = stack.enter_context(Waiter(cluster, "--json", "preempt", "--wait", "b", "d", client="w"))
        wait_for_queue(cluster, "b", 1)
        for server in [node.address for node in cluster.nodes]:
            for lock, others in (("a", "b, c"), ("b", "a, c"), ("c", "a, b")):
                # A follower's log has what it was told of.
                events = wait_until(lambda lock=lock, server=server: history(cluster, lock, server=server), "it is in the log")
                assert [(event["lock"], event["detail"], event["token"]) for event in events if event["kind"] == "preempt"] == [(lock, f"with {others}", token)], events
                assert [event["detail"] for event in events if event["kind"] == "wait"] == (["with d"] if lock == "b" else []), events
        everything = history(cluster)
        assert [(event["lock"], event["detail"]) for event in everything if event["kind"] == "preempt"] == [("a", "with b, c"), ("x", None)], everything
        rows = cluster.leader.sql("SELECT lock FROM log WHERE kind IN ('preempt', 'wait') ORDER BY idx")
        assert rows == [("a\nb\nc",), ("x",), ("b\nd",)], rows
        assert "preempt a, b, c by first at " in cluster.leader.log(), cluster.leader.log()[-500:]
        # What is read back from the disk agrees with what was written.
        for node in cluster.nodes:
            node.stop()
        for node in cluster.nodes:
            node.launch()
        wait_for_leader(cluster)
        give_back(cluster, token, "a", "b", "c")
        assert json.loads(waiter.finish()[1])["granted"]
