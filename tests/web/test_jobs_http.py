"""Jobs over HTTP: /v1/jobs and /metrics."""
from concurrent.futures import ThreadPoolExecutor

from exchanges import read
from job_runs import jobs, make_late
from kinds import takes_long
from nodes import STEADY, Cluster
from runs import run
from serving import Web


def by_job(metrics, name):
    return {dict(labels)["lock"]: value for labels, value in metrics.get(name, {}).items()}


def test_http_has_the_jobs_of_dlockctl_and_their_metrics():
    odd = 'c/"} 1\\'
    with Cluster(followers=0, settings=STEADY) as cluster, Web(cluster) as web:
        assert web.get("/v1/jobs") == {"jobs": [], "next": None, "count": 0, "late_count": 0}
        run(cluster, "--every", "1d", "a", "true")
        run(cluster, "--once-for", "v1", odd, "true")
        make_late(cluster, "b", command="false")
        a, b, c = jobs(cluster).values()
        totals = {"count": 3, "late_count": 1}
        assert web.get("/v1/jobs") == {"jobs": [a, b, c], "next": None, **totals}
        assert web.get("/v1/jobs?limit=2") == {"jobs": [a, b], "next": "b", **totals}
        assert web.get("/v1/jobs?limit=1&after=b") == {"jobs": [c], "next": None, **totals}
        assert web.get("/v1/jobs?late=1")["jobs"] == [b]
        assert web.get("/v1/jobs/c/%22%7D%201%5C") == c
        for path, status in (("/c", 404), ("?limit=0", 400), ("?limit=1001", 400), ("?late=2", 400), ("/" + "x" * 256, 400)):
            assert web.ask("GET", f"/v1/jobs{path}").status == status, path
        metrics = read(web)
        assert by_job(metrics, "dlock_job_late") == {"a": 0, "b": 1, odd: 0}
        assert by_job(metrics, "dlock_job_last_success_timestamp_seconds") == {job["job"]: job["succeeded_wall_ms"] / 1000 for job in (a, c)}
        assert by_job(metrics, "dlock_job_last_duration_seconds") == {job["job"]: job["took_ms"] / 1000 for job in (a, b, c)}
        assert metrics["dlock_jobs_left_out"] == {(): 0}
        cluster.leader.kill()
        assert web.ask("GET", "/v1/jobs").status == web.ask("GET", "/v1/jobs/a").status == 503


@takes_long
def test_of_more_than_1000_jobs_all_are_listed_and_late_ones_have_metrics():
    names = [f"job-{number:04}-{'x' * 200}" for number in range(1010)]
    with Cluster(followers=0, settings=STEADY) as cluster, Web(cluster) as web, ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda name: run(cluster, "--every", "1d", name, "true"), names))
        make_late(cluster, "last")
        first, *others = pool.map(web.get, ["/v1/jobs"] * 4)
        assert others == [first] * 3 and len(first["jobs"]) == 1000
        found = first["jobs"] + web.get(f"/v1/jobs?after={first['next']}")["jobs"]
        assert [job["job"] for job in found] == list(jobs(cluster)) == [*names, "last"]
        metrics = read(web)
        late = by_job(metrics, "dlock_job_late")
        assert len(late) == 1000 and late["last"] == 1 and metrics["dlock_jobs_left_out"] == {(): 1}
