"""Holders survive cuts and full disks. system/failover.py measures the same for services."""
import contextlib
import json
import os
import subprocess
import time

from commands import tool
from holds import Hold
from hosts import Hosts
from kinds import needs_idle_machine, needs_root, takes_long
from network import CUT
from nodes import DLOCKCTL, PATIENCE, Cluster, wait_until
from runs import LOST, environment_of


@contextlib.contextmanager
def running(cluster, node, name, *options):
    """The command runs until its input ends."""
    with subprocess.Popen([DLOCKCTL, "--server", node.address, "run", *options, name, "--", "sh", "-c", "echo runs; exec cat"],
                          env=environment_of(cluster), stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          stderr=subprocess.PIPE, text=True) as process:
        assert process.stdout.readline() == "runs\n", process.stderr.read()
        yield process


def daily():
    """A schedule that is due now."""
    return time.strftime("%M %H * * *")


def lease_of(cluster, lock):
    shown = json.loads(tool(cluster, "--json", "show", lock)[1])
    return shown["ttl_ms"], shown["lock_delay_ms"]


def cut_all(cluster, seconds):
    cluster.network.begin("switch", cluster.network.everywhere(), loss=CUT)
    time.sleep(seconds)
    cluster.network.end("switch")


def test_a_job_has_a_long_lease_and_a_break_stops_it_as_soon_as_any_other():
    """The lock-delay is a second more than the time to stop."""
    cases = ((("--every", "24h"), 300), (("--every", "20min"), 120), (("--every", "1min"), 30), (("--at", daily()), 300),
             (("--at", daily(), "--late-after", "10min"), 60), (("--at", daily(), "--until-success"), 30),
             (("--every", "24h", "--ttl", "30s"), 30), (("--once-per", "24h"), 30))
    with Cluster(followers=0) as cluster, contextlib.ExitStack() as stack:
        jobs = [stack.enter_context(running(cluster, cluster.leader, f"job{number}", *options))
                for number, (options, _) in enumerate(cases)]
        assert [lease_of(cluster, f"job{number}") for number in range(len(cases))] == [(1000 * ttl, 8500) for _, ttl in cases]
        assert tool(cluster, "break", "--reason", "test", "job0")[0] == 0
        assert jobs[0].wait(PATIENCE / 2) == LOST


def test_a_short_ttl_shrinks_only_the_kill_after_that_nobody_typed():
    added = "--ttl 10s --kill-after 1500ms"
    with Cluster(followers=0) as cluster:
        environment = environment_of(cluster, SERVICE=added)
        with Hold(cluster, *added.split(), "--ttl", "5s", "job", environment=environment) as hold:
            assert hold.line().startswith("job: held") and lease_of(cluster, "job") == (5000, 1000)
        with Hold(cluster, *added.split(), "--kill-after", "2s", "--ttl", "5s", "job", environment=environment) as hold:
            status, _, error = hold.end()
            assert status == 125 and "invalid --kill-after 2.0 s" in error, error


@takes_long
def test_a_nightly_job_goes_on_while_the_network_is_gone_for_200_seconds():
    with Hosts() as cluster, contextlib.ExitStack() as stack:
        jobs = [stack.enter_context(running(cluster, node, node.name, "--at", daily())) for node in cluster.nodes]
        cut_all(cluster, 200)
        for node, job in zip(cluster.nodes, jobs, strict=True):
            wait_until(node.is_ready, "a leader")
            assert job.poll() is None and tool(cluster, "check", "--consistent", node.name, server=node.address)[0] == 0
            job.stdin.close()
            assert job.wait(PATIENCE) == 0, job.stderr.read()


@needs_idle_machine
def test_holders_on_voters_and_learners_survive_cuts_of_up_to_5_seconds():
    with Hosts(followers=6) as cluster, contextlib.ExitStack() as stack:
        holds = {name: stack.enter_context(Hold(cluster, "--server", node.address, "--ttl", "10s", "--kill-after", "1500ms", name))
                 for node in cluster.nodes for name in [f"{node.name}/{number}" for number in range(3)]}
        for hold in holds.values():
            assert "held" in hold.line()
        for seconds in 3.5, 4, 4.5, 5, 5:
            cut_all(cluster, seconds)
            time.sleep(10 - seconds)  # the rest of the lease
            stopped = [name for name, hold in holds.items() if hold.process.poll() is not None]
            assert not stopped, (seconds, stopped)


def leave_free(node, free_bytes):
    filler = node.data / "logs"
    with open(filler, "wb") as file:
        disk = os.statvfs(filler)
        os.posix_fallocate(file.fileno(), 0, disk.f_bavail * disk.f_frsize - free_bytes)


def wait_for_disks(cluster, asked, words, *nodes):
    def listed():
        found = json.loads(tool(cluster, "--json", "status", "--problems", server=asked.address)[1])["problems"]
        return [each["subject"] for each in found if each["kind"] == "disk-full" and words in each["text"]]
    wait_until(lambda: listed() == [node.name for node in nodes], listed)


@needs_root
def test_two_full_disks_are_a_problem_before_they_stop_anything():
    cluster = Cluster()
    with contextlib.ExitStack() as stack:
        stack.push(cluster)
        for node in cluster.followers:
            subprocess.run(["mount", "-t", "tmpfs", "-o", "size=64m,mode=700", "tmpfs", node.data], check=True)
            stack.callback(subprocess.run, ["umount", "--lazy", node.data], check=True)
        cluster.__enter__()
        one, two = cluster.followers
        wait_for_disks(cluster, cluster.leader, "")
        for node in one, two:
            leave_free(node, 5 << 20)
        for node in cluster.nodes:
            wait_for_disks(cluster, node, f"on {os.uname().nodename} is nearly full", one, two)
        for node in one, two:
            leave_free(node, 0)
        with cluster.leader.client("alice") as alice:
            while (one.data / "dlock.db-wal").stat().st_size < 6 << 20:
                assert alice.preempt(os.urandom(100).hex()).token
        cluster.wait_until_equal()
        one.kill()
        (two.data / "logs").unlink()
        wait_for_disks(cluster, cluster.leader, "was nearly full", one)
        wait_for_disks(cluster, cluster.leader, "", one)
