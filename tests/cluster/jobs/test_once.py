"""dlockctl run --once-per: in the journal, and with nodes of the released version."""
import re

from builds import released
from job_runs import DONE, SKIPPED, journal_of
from kinds import takes_long
from nodes import DLOCKD, Cluster, wait_until
from runs import Run, run

JOB = ("--once-per", "20h", "job", "echo", "done")


def test_the_journal_tells_of_a_skipped_run_and_cron_has_nothing_to_mail():
    with Cluster(followers=0) as cluster:
        assert run(cluster, *JOB) == DONE
        assert run(cluster, *JOB) == SKIPPED
        with Run(cluster, *JOB, **journal_of(cluster, "journal")) as job:
            assert job.finish()[:2] == (0, "")
        line = (cluster.directory / "journal").read_text()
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
        wait_until(lambda: cluster.leader.level() >= 4, "all know level 4")
        assert run(cluster, "--once-per", "20h", "after", "echo", "done") == DONE
        assert cluster.leader.sql("SELECT count(*) FROM log WHERE kind = 'begin'") == [(1,)]
        assert run(cluster, *JOB) == SKIPPED
