"""How long a lock is held or waited for includes the time in which the cluster had no leader."""
import itertools
import json
import re

from asking import Waiter, give_back, metrics, shown, take, wait_for_queue
from commands import tool
from job_runs import DONE, SKIPPED, jobs, shifted
from nodes import Cluster, go_on, pause, wait_until
from rescues import restore
from runs import Run, environment_of

HOUR = 3600000


def set_clock(node, hours):
    """From its next start on."""
    node.environment |= shifted(hours)


def hours(ms):
    return round(ms / HOUR, 1)


def ask(cluster, *words, server=None):
    status, out, error = tool(cluster, "--json", *words, server=server)
    assert status == 0, error
    return json.loads(out)


def test_durations_include_an_outage_and_leases_do_not():
    with Cluster() as cluster:
        token = take(cluster, "--ttl", "30min", "db")
        with Waiter(cluster, "--json", "lock", "--wait", "--ttl", "30min", "db", client="next"):
            wait_for_queue(cluster, "db", 1)
            cluster.wait_until_equal()
            for node in cluster.nodes:
                node.kill()
                set_clock(node, 1)
            for node in cluster.nodes:
                node.start()
            cluster.wait_until_equal()
            for node in cluster.nodes:
                lock = shown(cluster, "db", node.address)
                assert (hours(lock["held_ms"]), hours(lock["queue"][0]["waiting_ms"])) == (1, 1), lock
                assert lock["expires_ms"] is None or hours(lock["expires_ms"]) == 0.5, lock
            assert hours(ask(cluster, "list")["held_ms"]) == 1
            assert hours(ask(cluster, "top", "--once")["longest_held"][0]["held_ms"]) == 1
            assert re.search(r"since .*, for (59|60) min", tool(cluster, "show", "db")[1])
            take(cluster, "new")
            assert hours(shown(cluster, "new")["held_ms"]) == 0
            give_back(cluster, token, "db")
            cluster.wait_until_equal()
            metrics = ask(cluster, "metrics")
            for name in ("dlock_hold_seconds_sum", "dlock_wait_seconds_sum"):
                assert hours(1000 * metrics[name]) == 1, metrics


def test_durations_go_on_while_there_is_no_leader():
    with Cluster() as cluster:
        take(cluster, "db")
        cluster.wait_until_equal()
        survivor = cluster.followers[0]
        for node in (cluster.leader, cluster.followers[1]):
            node.kill()
        wait_until(lambda: not survivor.is_ready(), "it knows that it is alone")
        before = ask(cluster, "list", server=survivor.address)["held_ms"]
        wait_until(lambda: ask(cluster, "list", server=survivor.address)["held_ms"] > before + 200, "time goes on", 5)


def test_durations_include_the_time_since_a_backup_and_ignore_the_clock_of_another_host():
    cluster = Cluster(followers=1)
    source = cluster.followers[0]
    set_clock(source, 5)
    with cluster:
        take(cluster, "db")
        cluster.wait_until_equal()
        assert hours(shown(cluster, "db", source.address)["held_ms"]) == 0
        assert tool(cluster, "backup", str(cluster.directory / "backup"), server=source.address)[0] == 0
        for node in cluster.nodes:
            node.kill()
        for file in cluster.leader.data.iterdir():
            file.unlink()
        set_clock(cluster.leader, 7)
        done = restore(cluster.leader, cluster.directory / "backup", "--accept-loss", env=cluster.leader.environment)
        assert done[0] == 0, done
        wait_until(cluster.leader.start().is_ready, "it leads")
        assert tool(cluster, "forget-cluster")[0] == 0
        assert hours(shown(cluster, "db", cluster.leader.address)["held_ms"]) == 2


def test_the_time_of_a_suspend_counts_for_jobs():
    cluster = Cluster(followers=0)
    file = cluster.directory / "suspended"
    cluster.leader.environment |= {**shifted(0), "SUSPENDED": str(file)}
    with cluster:
        line = ("run", "--every", "1d", "backup", "echo", "done")
        assert (tool(cluster, *line), tool(cluster, *line)) == (DONE, SKIPPED)
        with open(file, "wb") as suspended:
            suspended.truncate(3 * 86400)
        wait_until(lambda: jobs(cluster)["backup"]["late"], "the job is late")
        assert (tool(cluster, *line), tool(cluster, *line)) == (DONE, SKIPPED)


def test_the_first_job_after_a_long_stop_waits_for_the_leader():
    """Only the leader's clocks skip ten minutes. So the other host is like one without a clock battery."""
    def count_requests():
        return metrics(cluster, node)["dlock_requests_total"]

    cluster = Cluster(followers=1)
    node, skipped = cluster.followers[0], cluster.directory / "skipped"
    cluster.leader.environment |= {**shifted(0), "SKIPPED": str(skipped)}
    with cluster:
        node.stop()
        skipped.write_bytes(bytes(600))
        pause([cluster.leader])
        node.start()
        readings = itertools.count(count_requests() + 1)  # each reading counts itself
        with Run(cluster, "--every", "1d", "backup", "echo", "done",
                 environment=environment_of(cluster, DLOCK_SERVER=node.address)) as job:
            wait_until(lambda: count_requests() > next(readings), "the node has the job's request")
            go_on([cluster.leader])
            assert job.finish() == DONE
