"""Runs of jobs, and what dlockctl jobs says about them."""
import contextlib
import json
import os
import socket
import subprocess

from commands import tool
from nodes import BUILD, wait_until
from runs import Run, environment_of, run

EVERY = ("--every", "1d")
# It prints its process, and exits with the status that it reads.
ASKS = ("sh", "-c", "echo $$; read status; exit $status")
DONE, SKIPPED = (0, "done\n", ""), (0, "", "")
HOST = socket.gethostname()


@contextlib.contextmanager
def running(cluster, *options, name="job"):
    with Run(cluster, *options, name, *ASKS, stdin=subprocess.PIPE) as job:
        job.pids = [int(job.process.stdout.readline())]
        yield job


def journal_of(cluster, name):
    """Options for Run, whose standard error then counts as the journal."""
    file = open(cluster.directory / name, "w")
    status = os.fstat(file.fileno())
    return {"stderr": file, "environment": environment_of(cluster, JOURNAL_STREAM=f"{status.st_dev}:{status.st_ino}")}


def jobs(cluster):
    """Their JSON, by name."""
    status, out, error = tool(cluster, "jobs", "--json")
    assert (status, error) == (0, ""), (status, out, error)
    return {job["job"]: job for job in map(json.loads, out.splitlines())}


def make_late(cluster, *names, command="true"):
    for name in names:
        run(cluster, "--every", "2s", "--", name, command)
    wait_until(lambda: set(names) <= {name for name, job in jobs(cluster).items() if job["late"]}, f"{names} are late")


def stop_majority(cluster):
    """The node that dlockctl asks goes on."""
    for node in cluster.nodes[:2]:
        node.kill()


def start_majority(cluster):
    for node in cluster.nodes[:2]:
        node.start()
    wait_until(lambda: tool(cluster, "check", "--consistent", "any")[0] == 1, "the majority is back")


def shifted(hours):
    """Variables for a program whose wall clock is ahead."""
    return {"LD_PRELOAD": str(BUILD / "tests/wall_clock.so"), "WALL_CLOCK": str(3600 * hours),
            "ASAN_OPTIONS": "verify_asan_link_order=0"}


def skip_to(cluster, hours):
    """All nodes are off until so many hours after the beginning. The cluster counts that time."""
    cluster.wait_until_equal()
    for node in cluster.nodes:
        node.kill()
        node.environment |= shifted(hours)
    for node in cluster.nodes:
        node.start()
    wait_until(lambda: all(node.is_ready() for node in cluster.nodes), "all nodes know a leader")
