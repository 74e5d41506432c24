"""dlockctl jobs: what people and scripts see of real runs."""
import re
import subprocess
import time

from commands import tool
from job_runs import HOST, jobs, make_late
from kinds import needs_root
from nodes import STEADY, Cluster, wait_until
from runs import Run, run

RUN_FIELDS = {"token", "host", "since_wall_ms", "took_ms", "result", "status"}
FIELDS = RUN_FIELDS | {"job", "unit", "late", "expect_ms", "succeeded_wall_ms", "failing", "usual_ms", "output", "runs"}


def cells(text):
    return [re.split(" {2,}", line) for line in text.splitlines()]


def test_the_table_and_the_json_tell_how_each_job_last_ran():
    with Cluster(followers=0, settings=STEADY) as cluster:
        assert tool(cluster, "jobs")[1].startswith("No job has run yet.") and jobs(cluster) == {}
        run(cluster, "no-job", "true")
        run(cluster, "--every", "1d", "backup", "true")
        run(cluster, "--once-per", "1h", "import", "sh", "-c", "exit 3")
        run(cluster, "--once-for", "v1", "migrate", "sleep", "0.01")
        with Run(cluster, "--once-for", "v2", "migrate", "sh", "-c", "echo begun; read line", stdin=subprocess.PIPE) as job:
            assert job.process.stdout.readline() == "begun\n"
            status, out, _ = tool(cluster, "jobs", "--check")
            found = jobs(cluster)
            assert "\nFor: v2\n" in tool(cluster, "jobs", "migrate")[1]
        title, *rows = cells(out)
        assert status == 0 and title == ["JOB", "LAST RUN", "ON", "TOOK", "RESULT"], out
        assert [re.sub(r"[\d.]+", "0", " | ".join(row).replace(HOST, "host").replace("yesterday", "today")) for row in rows] == [
            "backup | today 0:0 | host | 0 s | ok",
            "import | today 0:0 | host | 0 s | failed, status 0",
            "migrate | now | host | 0 s | runs, usually for 0 s"], out
        assert all(each.keys() == FIELDS and each["runs"][0].keys() == RUN_FIELDS | {"user"}
                   for each in found.values()), found
        assert [(each["result"], each["status"], each["expect_ms"], bool(each["succeeded_wall_ms"]), len(each["runs"]))
                for each in found.values()] == [("ok", 0, 86400000, True, 1), ("failed", 3, None, False, 1), ("runs", None, None, True, 2)]
        assert tool(cluster, "jobs", "--check", "")[:2] == (2, "")
        assert tool(cluster, "--complete", "jobs", "i")[1] == "import\tfailed\n"
        assert tool(cluster, "--complete", "reset-period", "b")[1] == "backup\tok\n"


@needs_root
def test_a_job_of_root_stays_late_whatever_another_user_tries():
    with Cluster(followers=0, settings=STEADY) as cluster:
        make_late(cluster, "backup", "import")
        for words in (("lock", "--once-per", "1s", "backup"), ("reset-period", "backup"), ("run", "--once-per", "1s", "import", "true")):
            assert tool(cluster, *words, user=1000)[0] != 0, words
        for words in (("run", "--every", "1d", "own", "true"), ("reset-period", "own")):
            assert tool(cluster, *words, user=1000)[0] == 0, words
        assert jobs(cluster)["own"]["expect_ms"] is None
        assert tool(cluster, "run", "--every", "1d", "own", "true", user=1000)[0] == 0
        assert tool(cluster, "evict", "uid:1000", "--reason", "test")[0] == 0
        assert {name: job["late"] for name, job in jobs(cluster).items()} == {"backup": True, "import": True}
        for name in ("backup", "import"):
            assert tool(cluster, "reset-period", name)[0] == 0
        assert tool(cluster, "jobs", "--check")[0] == 0


def test_one_job_shows_its_runs_and_a_command_that_repeats_it():
    name = "-it's late"
    with Cluster(followers=0, settings=STEADY) as cluster:
        run(cluster, "--every", "1d", "other", "true")
        run(cluster, "--every", "1d", "--", name, "true")
        tool(cluster, "reset-period", "--", name)
        make_late(cluster, name, command="false")
        status, out, _ = tool(cluster, "jobs", "--", name)
        title, newer, older, (late,), (output,), (repeat,) = cells(out)
        assert status == 0 and title == ["RUN", "STARTED", "ON", "TOOK", "RESULT"], out
        assert [int(newer[0]), int(older[0])] == [each["token"] for each in jobs(cluster)[name]["runs"]], out
        assert (newer[4], older[4]) == ("failed, status 1", "ok") and output.startswith(f"Output: on {HOST}, "), out
        assert re.fullmatch(r"Late: no success for \d+ s, expected every 2 s", late), out
        assert repeat.startswith("Repeat: start it on any host. All hosts then skip it for "), out
        run(cluster, "--once-per", "1d", "--", f"{name} too", "true")
        repeat = tool(cluster, "jobs", "--", f"{name} too")[1].splitlines()[-1]
        assert repeat == "Repeat: dlockctl reset-period -- '-it'\\''s late too', then start it on any host"
        status, out, _ = tool(cluster, "jobs", "--check")
        assert status == 1 and "failed, status 1; late\n" in out, out
        assert tool(cluster, "jobs", "--check", "other")[0] == 0
        tool(cluster, "reset-period", "--", name)
        assert tool(cluster, "jobs", "--check")[0] == 0
        assert tool(cluster, "reset-period", "--", name)[0] == 1
        assert tool(cluster, "jobs", "none")[:2] == (1, "")
        assert tool(cluster, "jobs", "--alarm", "other")[0] == 2


def test_without_a_majority_the_list_says_so_and_a_check_does_not_pass():
    with Cluster() as cluster:
        run(cluster, "--every", "1d", "backup", "true")
        wait_until(lambda: "backup" in jobs(cluster), "the follower knows the job")
        for node in cluster.nodes[:2]:
            node.kill()
        wait_until(lambda: "\nNo majority: " in tool(cluster, "jobs")[1], "the list warns")
        assert tool(cluster, "--timeout", "200ms", "jobs", "--check")[0] in (3, 4)


def test_a_node_that_joins_later_keeps_the_jobs_that_the_first_node_keeps():
    with Cluster(followers=0, settings=STEADY) as cluster:
        tool(cluster, "run", "--once-per", "1s", "once", "--", "false")
        # Below feature level 5, the cluster forgets that job after two periods.
        run(cluster, "--once-per", "3s", "clock", "true")
        wait_until(lambda: tool(cluster, "run", "--once-per", "3s", "clock", "--", "echo", "ran")[1], "three seconds have passed")
        follower = cluster.add(1).start()
        wait_until(follower.is_ready, "the follower has joined")
        cluster.wait_until_equal()
        assert "once" in tool(cluster, "jobs", server=follower.address)[1]


@needs_root
def test_another_user_cannot_change_a_schedule_and_rules_apply():
    # A failed job is late at once only if its next due time is far away. So this one is due in about half a year.
    yearly = ("--at", f"0 0 1 {(time.gmtime().tm_mon + 5) % 12 + 1} *")
    with Cluster(followers=1, settings=STEADY) as cluster:
        run(cluster, *yearly, "backup", "false")
        for words in (("job", "remove", "backup"), ("reset-period", "backup")):
            status, _, error = tool(cluster, *words, user=1000)
            assert status != 0 and "user" in error, error
        assert tool(cluster, "run", *yearly, "backup", "echo", "ran", user=1000)[:2] == (125, "")
        assert jobs(cluster)["backup"]["late"]

        # A command that is missing declares its job, and asks for no lock.
        assert tool(cluster, "run", *yearly, "own/a", "/nowhere", user=1000)[0] == 127
        assert tool(cluster, "allow", "own/", "root")[0] == 0
        tool(cluster, "run", *yearly, "own/b", "/nowhere", user=1000)
        status, _, error = tool(cluster, "job", "remove", "own/a", user=1000)
        assert status != 0 and "Rule own/" in error, error
        assert jobs(cluster).keys() == {"backup", "own/a"}
        assert tool(cluster, "allow", "--remove", "own/")[0] == 0
        assert tool(cluster, "job", "remove", "own/a", user=1000)[0] == 0
        assert jobs(cluster).keys() == {"backup"}
