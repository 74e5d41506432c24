"""Tasks over HTTP: one run in each period, which is recorded as that of a job."""
from concurrent.futures import ThreadPoolExecutor

from commands import tool
from exchanges import kind
from job_runs import jobs
from nodes import PATIENCE, STEADY, Cluster, ms, wait_until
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
