"""dlockctl run --once-per: only a command that begins uses up the period."""
import os
import re
import signal
import subprocess

from kinds import takes_long
from nodes import BUILD, DLOCKCTL, DLOCKD, PATIENCE, Cluster, wait_until
from test_run import HELD, UNKNOWN, Run, environment_of, one_line, owner, run
from test_tool import tool
from test_upgrade import released

JOB = ("--once-per", "20h", "job", "echo", "done")
DONE, SKIPPED = (0, "done\n", ""), (0, "", "")


def ask_without_majority(cluster, lock, *command):
    """What dlockctl said of that lock; None: the leader noticed in time, and has no request in its log."""
    for node in cluster.followers:
        node.process.send_signal(signal.SIGSTOP)
    said = tool(cluster, *command, server=cluster.leader.address)
    logged = cluster.leader.sql(f"SELECT 1 FROM log WHERE kind = 'preempt' AND lock = '{lock}'")
    for node in cluster.followers:
        node.process.send_signal(signal.SIGCONT)
    return said if logged else None


def find_unknown(cluster, *command):
    """A lock that was asked for so, and what dlockctl said."""
    for number in range(100):
        lock = f"job-{number}"
        if said := ask_without_majority(cluster, lock, *(lock if word == "LOCK" else word for word in command)):
            return lock, said
    raise AssertionError("the leader always noticed in time")


def test_a_run_that_was_answered_with_unknown_uses_up_no_period():
    with Cluster() as cluster:
        lock, (status, out, error) = find_unknown(cluster, "run", "--timeout", "1s", "--ttl", "2s", "--once-per", "20h", "LOCK", "echo", "done")
        assert (status, out) == (UNKNOWN, "") and one_line(error) and "nothing was run" in error, (status, out, error)
        wait_until(cluster.leader.is_ready, "the majority is back")
        # The lock is granted to the dead process, until the lease expires.
        wait_until(lambda: run(cluster, "--once-per", "20h", lock, "echo", "done") == DONE, "the retry runs")
        assert run(cluster, "--once-per", "20h", lock, "echo", "done") == SKIPPED


def test_a_lock_that_was_answered_with_unknown_is_not_held_for_good():
    with Cluster() as cluster:
        lock, (status, out, error) = find_unknown(cluster, "--timeout", "1s", "lock", "LOCK")
        assert (status, out) == (3, "") and "outcome unknown" in error, (status, out, error)
        wait_until(cluster.leader.is_ready, "the majority is back")
        wait_until(lambda: tool(cluster, "--client", "other", "lock", lock)[0] == 0, "another client gets the lock")


def test_a_run_uses_up_its_period_when_it_begins_whatever_becomes_of_it_and_of_the_leader():
    with Cluster() as cluster, Run(cluster, "--once-per", "20h", "job", "sh", "-c", "echo begun; read line; exit 6", stdin=subprocess.PIPE) as job:
        assert job.process.stdout.readline() == "begun\n"
        assert run(cluster, *JOB)[0] == HELD
        # Clients that are ready to wait need not: another host runs the job.
        assert run(cluster, "--wait", *JOB) == SKIPPED
        cluster.leader.kill()
        job.process.stdin.write("\n")
        job.process.stdin.close()
        assert job.process.wait(PATIENCE) == 6
        wait_until(lambda: owner(cluster) is None, "it is released")
        assert run(cluster, *JOB) == SKIPPED


def power_cut(cluster, *hours):
    """The wall clock of each node is so far ahead afterwards."""
    for node in cluster.nodes:
        node.kill()
    for node, ahead in zip(cluster.nodes, hours):
        node.environment |= {"LD_PRELOAD": str(BUILD / "tests/wall_clock.so"), "WALL_CLOCK": str(3600 * ahead),
                             "ASAN_OPTIONS": "verify_asan_link_order=0"}
        node.start()
    cluster.wait_until_equal()


def test_a_period_counts_an_outage_but_not_one_wrong_clock():
    with Cluster() as cluster:
        assert run(cluster, *JOB) == DONE
        for node in cluster.nodes:
            wait_until(lambda node=node: node.sql("SELECT * FROM period"), "the run is in the base")
        power_cut(cluster, 24, 0, 0)
        assert run(cluster, *JOB) == SKIPPED
        power_cut(cluster, 24, 24, 24)
        assert run(cluster, *JOB) == DONE
        assert run(cluster, *JOB) == SKIPPED


def test_the_journal_tells_of_a_skipped_run_and_cron_has_nothing_to_mail():
    with Cluster(followers=0) as cluster, open(cluster.directory / "journal", "w+") as journal:
        assert run(cluster, *JOB) == DONE
        assert run(cluster, *JOB) == SKIPPED
        status = os.fstat(journal.fileno())
        environment = environment_of(cluster, JOURNAL_STREAM=f"{status.st_dev}:{status.st_ino}")
        done = subprocess.run([DLOCKCTL, "run", *JOB], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=journal,
                              env=environment, timeout=PATIENCE, check=False)
        journal.seek(0)
        line = journal.read()
        assert (done.returncode, done.stdout) == (0, b"")
        assert re.fullmatch(r"dlockctl: job: skipped: the last run began .* ago; the next one can begin in (19|20) h.*\n", line), line


@takes_long
def test_nodes_of_the_released_version_use_up_the_period_when_they_grant_the_lock():
    cluster = Cluster()
    for node in cluster.nodes:
        node.program = released()
    with cluster:
        assert run(cluster, *JOB) == DONE
        assert run(cluster, *JOB) == SKIPPED
        for node in cluster.nodes:
            assert run(cluster, "--once-per", "20h", f"before-{node.name}", "echo", "done") == DONE
            node.stop()
            node.program = DLOCKD
            node.start()
            wait_until(node.is_ready, f"{node.name} is back")
            assert run(cluster, "--once-per", "20h", f"before-{node.name}", "echo", "done") == SKIPPED
            assert run(cluster, *JOB) == SKIPPED
        wait_until(lambda: cluster.leader.configuration()[0] == 4, "all know level 4")
        assert run(cluster, "--once-per", "20h", "after", "echo", "done") == DONE
        assert cluster.leader.sql("SELECT count(*) FROM log WHERE kind = 'begin'") == [(1,)]
        assert run(cluster, *JOB) == SKIPPED
