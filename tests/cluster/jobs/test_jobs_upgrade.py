"""Jobs while three hosts of version 1.1.0 are upgraded one at a time."""
import json
import subprocess
import time

from builds import programs_of_level
from commands import tool
from job_runs import jobs, skip_to
from kinds import takes_long
from nodes import DLOCKCTL, DLOCKD, PATIENCE, Cluster, wait_until
from runs import environment_of

LEVEL_DUE = 5
LINES = {"backup": ("--every", "1d"), "report": ("--every", "1d", "--until-success")}


def start(cluster, node, *words):
    """The dlockctl of the node's own version."""
    environment = {**environment_of(cluster), "DLOCK_SERVER": node.address}
    return subprocess.Popen([node.program.parent / "dlockctl", *words], env=environment, text=True,
                            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE)


def count_runs(cluster):
    """All hosts start all their lines at once. Returns the names of the jobs that ran."""
    started = [start(cluster, node, "run", *options, name, "echo", name)
               for node in cluster.nodes for name, options in LINES.items()]
    output = "".join(process.communicate(timeout=PATIENCE)[0] for process in started)
    assert [process.returncode for process in started] == [0] * len(started)
    return sorted(output.split())


def read_as_old(cluster, program):
    """Whether the old dlockctl finds each job late, by name."""
    done = subprocess.run([program, "jobs", "--json"], env=environment_of(cluster), capture_output=True, text=True,
                          timeout=PATIENCE, check=True)
    return {job["job"]: job["late"] for job in map(json.loads, done.stdout.splitlines())}


@takes_long
def test_no_run_is_lost_or_doubled_and_old_readers_see_the_alarm_of_a_schedule():
    old, cluster = programs_of_level(4), Cluster()
    nightly = ("--at", f"0 {(time.localtime().tm_hour + 22) % 24} * * *")
    for node in cluster.nodes:
        node.program = old / "dlockd"
    with cluster:
        assert count_runs(cluster) == sorted(LINES)
        for night, node in enumerate(cluster.nodes, 1):
            status, output, error = tool(cluster, "run", *nightly, "early", "echo", "ran")
            assert (status, output) == (125, "") and node.name in error, error
            node.stop()
            node.program = DLOCKD
            node.bring_up()
            cluster.wait_for_voters(3)
            assert count_runs(cluster) == []
            skip_to(cluster, 24 * night)
            assert count_runs(cluster) == sorted(LINES)
            assert count_runs(cluster) == []
        wait_until(lambda: all(node.level() >= LEVEL_DUE for node in cluster.nodes), "the level rises")
        assert [len(jobs(cluster)[name]["runs"]) for name in LINES] == [4, 4]

        # A repeat in the morning costs no night.
        skip_to(cluster, 24 * 3 + 7)
        assert tool(cluster, "reset-period", "backup")[0] == 0
        assert count_runs(cluster) == ["backup"]
        skip_to(cluster, 24 * 4)
        assert count_runs(cluster) == sorted(LINES)

        # The old program would stop reading at the job without runs, which comes first.
        for name, command, status in (("absent", "/nowhere", 127), ("failed", "false", 1), ("well", "true", 0)):
            assert tool(cluster, "run", *nightly, name, command)[0] == status
        expected = {"backup": False, "failed": True, "report": False, "well": False}
        assert read_as_old(cluster, old / "dlockctl") == expected
        assert read_as_old(cluster, DLOCKCTL) == expected | {"absent": False}
