"""Tasks over HTTP: one run in each period, which is recorded as that of a job."""
import re
import shlex
from concurrent.futures import ThreadPoolExecutor

from alarm_hosts import SEND, Alarms
from builds import last_dlockd
from commands import tool
from exchanges import kind
from job_runs import jobs
from kinds import needs_history, needs_root
from nodes import DLOCKD, PATIENCE, STEADY, Cluster, ms, wait_until
from runs import waiters
from serving import Web

HOUR_MS = 3600000
TASK = {"every_ms": HOUR_MS, "ttl_ms": HOUR_MS}


def begin(web, lock, token, every_ms=HOUR_MS):
    return web.ask("POST", f"/v1/locks/{lock}", {"token": token, "every_ms": every_ms})


def start(web, lock, every_ms=HOUR_MS, ttl_ms=HOUR_MS):
    """The token of a run that has begun."""
    token = web.take(lock, every_ms=every_ms, ttl_ms=ttl_ms)
    assert begin(web, lock, token, every_ms).status == 204
    return token


def end(web, lock, token, result):
    return web.ask("DELETE", f"/v1/locks/{lock}?token={token}&result={result}")


def cause_of(answer):
    return answer.status, answer.json().get("cause"), answer.json()["temporary"]


def is_skipped(answer):
    return kind(answer) == (409, "skipped") and cause_of(answer) == (409, "too-soon", True)


def results(cluster, name):
    return [run["result"] for run in jobs(cluster)[name]["runs"]]


def test_the_other_replicas_are_skipped_before_during_and_after_the_run():
    with Cluster(followers=0, settings=STEADY) as cluster, Web(cluster) as web, ThreadPoolExecutor(1) as pool:
        token = web.take("report", holder="first", **TASK)
        assert is_skipped(web.acquire("report", **TASK)) and is_skipped(web.acquire("report", holder="b", wait_ms=1, **TASK))
        waiter = pool.submit(web.acquire, "report", holder="c", wait_ms=ms(PATIENCE), **TASK)
        wait_until(lambda: waiters(cluster, "report"), "a replica waits")
        assert [begin(web, "report", token).status for _ in range(2)] == [204, 204]
        assert web.acquire("report", holder="first", **TASK).json()["token"] == token
        assert is_skipped(web.acquire("report", holder="b", **TASK)) and results(cluster, "report") == ["runs"]
        assert end(web, "report", token, "ok").status == 204
        assert is_skipped(waiter.result()) and is_skipped(web.acquire("report", holder="first", **TASK))
        assert results(cluster, "report") == ["ok"] and jobs(cluster)["report"]["expect_ms"] == HOUR_MS


def test_a_plain_holder_is_no_reason_to_skip():
    with Cluster(followers=0, settings=STEADY) as cluster, Web(cluster) as web:
        token = web.take("report", ttl_ms=HOUR_MS)
        held = web.acquire("report", holder="a", **TASK)
        assert cause_of(held) == (409, "held", True) and held.json()["token"] == token
        assert cause_of(web.acquire("report", wait_ms=1, **TASK)) == (409, "timed-out", True)
        assert kind(begin(web, "report", token)) == (409, "no-task") and jobs(cluster) == {}


def test_work_that_never_began_uses_up_no_period():
    with Cluster(followers=0, settings=STEADY) as cluster, Web(cluster) as web:
        assert web.release("report", web.take("report", **TASK)).status == 204
        assert end(web, "report", start(web, "report"), "unused").status == 204
        assert kind(end(web, "report", web.take("report", **TASK), "ok")) == (409, "not-begun")
        assert jobs(cluster) == {}
        start(web, "report")


def test_each_result_is_recorded_although_dlock_web_restarts():
    with Cluster(followers=0, settings=STEADY) as cluster:
        with Web(cluster) as web:
            tokens = {name: web.take(name, **TASK) for name in ("ok", "failed", "stopped", "lost")}
        with Web(cluster) as web:
            for name, token in tokens.items():
                assert begin(web, name, token).status == 204
                query = "" if name == "lost" else f"&result={name}"
                assert web.ask("DELETE", f"/v1/locks/{name}?token={token}&all=1{query}").status == 204
                assert results(cluster, name) == [name] and is_skipped(web.acquire(name, **TASK))


def test_wrong_fields_of_a_task_change_nothing():
    with Cluster(followers=0, settings=STEADY) as cluster, Web(cluster) as web:
        for fields in ({"every_ms": 999}, {**TASK, "slots": 2}, {**TASK, "slots": "shared"}, {**TASK, "also": ["b"]}):
            assert cause_of(web.acquire("report", **fields)) == (400, "invalid", False), fields
        token = start(web, "report")
        assert end(web, "report", token, "fine").status == 400 and results(cluster, "report") == ["runs"]
        assert web.ask("DELETE", "/v1/locks/report", {"token": token, "result": "ok"}).status == 204
        assert results(cluster, "report") == ["ok"] and tool(cluster, "check", "report")[0] == 1


def problems(cluster):
    return tool(cluster, "status", "--problems")[1]


def follow(cluster, name, title):
    """Types the command in this line of "dlockctl jobs NAME". Returns what it prints."""
    said = tool(cluster, "jobs", name)[1]
    command = re.search(rf"^{title}: .*?dlockctl (.*)$", said, re.M)
    assert command, said
    status, out, error = tool(cluster, *shlex.split(command[1]))
    assert status == 0, (said, out, error)
    return out


@needs_root
def test_the_alarm_tells_of_a_failure_a_crash_and_a_task_that_nobody_runs():
    with Cluster(followers=0, settings=STEADY) as cluster, Web(cluster) as web:
        alarms = Alarms(cluster, SEND)
        end(web, "failing", start(web, "failing"), "failed")
        web.release("crashed", start(web, "crashed"))
        end(web, "good", start(web, "good"), "ok")
        end(web, "forgotten", start(web, "forgotten", every_ms=1000), "ok")
        wait_until(lambda: jobs(cluster)["forgotten"]["late"], "the task is late")
        assert all((job["task"], job["output"]) == (True, "application") for job in web.get("/v1/jobs")["jobs"])

        text = "\n".join(text for _, text in alarms.look())
        for words in ("failing failed on ", "crashed was lost on ", "No replica of its application runs it"):
            assert words in text, text
        assert "good" not in text and "status 1" not in text and "job run" not in text, text


def test_the_advice_for_a_task_works_as_printed():
    with Cluster(followers=0, settings=STEADY) as cluster, Web(cluster) as web:
        end(web, "report", start(web, "report"), "failed")
        said = tool(cluster, "jobs", "report")[1]
        assert "in the log of its application" in said and "start it" not in said and "journalctl" not in said, said
        for verb in ("run", "pause"):
            status, _, error = tool(cluster, "job", verb, "report")
            assert status == 1 and "only its application" in error, error
        assert is_skipped(web.acquire("report", **TASK))

        assert "the next replica" in follow(cluster, "report", "Task")
        assert jobs(cluster)["report"]["expect_ms"] == HOUR_MS and "report failed" in problems(cluster)
        end(web, "report", start(web, "report"), "ok")
        assert "report" not in problems(cluster)

        token = start(web, "slow", every_ms=1000)
        wait_until(lambda: "Its last run still goes on" in problems(cluster), "the task is late")
        follow(cluster, "slow", "If it hangs")
        assert web.ask("POST", "/v1/locks/slow", {"token": token}).status == 404
        assert "If a replica" in follow(cluster, "slow", "Retire")
        assert "slow" not in jobs(cluster) and "slow is late" not in problems(cluster)


def test_one_replica_runs_each_task_through_an_election_and_a_restart():
    def replica(web, name, holder):
        """Repeats each request as dlock-web(8) says. Returns whether it has done the work."""
        def settle(ask):
            answers = []
            wait_until(lambda: answers.append(ask()) or answers[-1].status != 503, "the cluster answers")
            return answers[-1]

        grant = settle(lambda: web.acquire(name, holder=holder, **TASK))
        if grant.status == 409:
            assert is_skipped(grant), grant
            return False
        token = grant.json()["token"]
        assert settle(lambda: begin(web, name, token)).status == 204
        assert settle(lambda: end(web, name, token, "ok")).status in (204, 404)
        return True

    with Cluster() as cluster, Web(cluster) as web, ThreadPoolExecutor(3) as pool:
        faults = {5: cluster.leader.kill, 10: cluster.leader.start, 15: cluster.followers[0].stop}
        for number in range(20):
            name = f"task-{number}"
            replicas = [pool.submit(replica, web, name, f"{name}-{each}") for each in range(3)]
            faults.get(number, lambda: None)()
            assert sum(each.result() for each in replicas) == 1, name
        wait_until(lambda: [[run["result"] for run in job["runs"]] for job in jobs(cluster).values()] == [["ok"]] * 20,
                   lambda: f"each task has one run: {jobs(cluster)}")


@needs_history
def test_a_task_runs_once_before_and_after_the_upgrade_of_its_cluster():
    cluster = Cluster(followers=0, settings=STEADY)
    cluster.leader.program = last_dlockd()
    with cluster, Web(cluster) as web:
        token = start(web, "report")
        assert is_skipped(web.acquire("report", **TASK))
        end(web, "report", token, "failed")
        assert jobs(cluster)["report"]["task"] and "report failed" in problems(cluster)
        cluster.leader.stop()
        cluster.leader.program = DLOCKD
        cluster.leader.bring_up()
        assert is_skipped(web.acquire("report", **TASK)) and jobs(cluster)["report"]["task"]
