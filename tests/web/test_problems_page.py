"""The command line, /v1/problems, the metrics and the dashboard show one list."""

import json

from browser import Browser
from commands import tool
from dashboard import HOSTILE, opened
from exchanges import read, text_of
from headline import headline, problems_in_metrics
from kinds import needs_browser
from nodes import Cluster, wait_until
from serving import Web
from stand_in import job, problem
from stand_in_holds import ask_as_hold, set_state
from written import written


def expect(cluster, web, *expected):
    def found():
        return [(each["kind"], each["subject"]) for each in web.get("/v1/problems")["problems"]]

    wait_until(lambda: found() == list(expected), lambda: f"{expected}, not {found()}")
    assert problems_in_metrics(text_of(web)) == list(expected)
    printed = json.loads(tool(cluster, "--problems", "--json", "--timeout=3s", server=cluster.leader.address)[1])
    assert [(each["kind"], each["subject"]) for each in printed["problems"]] == list(expected)


def red_jobs(page):
    return page.run("[...document.querySelectorAll('#jobs tbody tr:has(.bad) a')].map((link) => link.textContent)")


def test_http_and_the_metrics_have_the_list_of_the_command_line():
    odd = 'a"} 1\\'
    with Cluster(followers=1) as cluster, Web(cluster) as web:
        expect(cluster, web)
        assert tool(cluster, "run", "--every=7d", "--exact-name", odd, "--", "false")[0] == 1
        for client in ("first", written("unhealthy"), "third"):
            ask_as_hold(cluster.leader, client, "app", "dlock-hold@app.service")
        assert read(web)["dlock_service_running"] == read(web)["dlock_service_standbys"] == {(("service", "app"),): 1}
        set_state(cluster, "first", "app", "failing")
        expect(cluster, web, ("service-unhealthy", "app"), ("job-failed", odd))
        assert read(web)["dlock_service_running"] == {(("service", "app"),): 0}
        first = web.get("/v1/problems?limit=1")
        assert (len(first["problems"]), first["count"]) == (1, 2), first
        assert [web.ask("GET", f"/v1/problems?limit={limit}").status for limit in (0, 1001, "x")] == [400] * 3
        assert web.ask("GET", "/health").status == 200
        cluster.followers[0].kill()
        expect(cluster, web, ("no-majority", "cluster"))


@needs_browser
def test_status_top_and_the_dashboard_name_the_same_jobs_and_locks():
    with Cluster(followers=0) as cluster, Web(cluster) as web, Browser() as page:
        # The first page has ten jobs. It shows three that failed, and one whose last run succeeded after many failures.
        runs = [(f"job{number:02}", "false" if number in (1, 2, 3, 11) else "true") for number in range(12)]
        for name, command in [("job04", "true"), ("job04", "false")] * 5 + runs:
            tool(cluster, "reset-period", name)
            assert tool(cluster, "run", "--every=7d", name, "--", command)[0] == (command == "false")
        for name in "dlock/alarm/mail/job/job01", "db":
            assert tool(cluster, "lock", name)[0] == 0
        listed = json.loads(tool(cluster, "status", "--problems", "--json")[1])["problems"]
        top = json.loads(tool(cluster, "top", "--once", "--json")[1])
        assert sorted(each["subject"] for each in listed) == ["job01", "job02", "job03", "job04", "job11"], listed
        assert [each["text"] for each in top["problems"]] == [each["text"] for each in listed], top

        page.open(f"http://127.0.0.1:{web.port}/")
        page.wait_for("h1", "5 problems")
        page.wait_for("#jobs h2", "Jobs 12, 5 in trouble")
        assert all(each["text"] in page.text("#problems") for each in listed)
        page.wait_for("#jobs", "job11")
        red = ["job01", "job02", "job03", "job04", "job11"]
        assert red_jobs(page) == red and "ok; see the problems" in page.text("#jobs") and page.text("#jobs-note") == ""
        page.run("document.querySelector('#jobs-next').click()")
        page.wait_for("#jobs", "job10")
        assert sorted(red_jobs(page)) == red and page.text("#jobs h2") == "Jobs 12, 5 in trouble"
        page.wait_for("#locks-table", "db")
        assert page.text("#locks-table a").split() == [hold["lock"] for hold in top["longest_held"]] == ["db"]


@needs_browser
def test_each_red_job_is_counted_also_beyond_the_problems_of_the_headline():
    def change(web):
        web.jobs = [job(f"job-{number:02}", "failed" if number < 3 or number > 19 else "ok", late=number == 0) for number in range(30)]
        web.problems = [problem("job-failed", each["job"], f"{each['job']} failed") for each in web.jobs if each["failing"]]

    with opened(change) as (_, page):
        page.wait_for("#jobs-note", "Other pages have 1 more job in trouble.")
        assert (page.text("h1"), page.text("#jobs h2"), len(red_jobs(page))) == ("13 problems", "Jobs 30, 13 in trouble", 12)


@needs_browser
def test_a_failed_job_on_the_second_page_is_in_the_headline_and_in_the_tab():
    with Cluster(followers=0) as cluster, Web(cluster) as web, Browser() as page:
        for number in range(10):
            assert tool(cluster, "run", "--every=1d", f"job{number}", "--", "true")[0] == 0
        assert tool(cluster, "run", "--every=7d", "weekly", "--", "false")[0] == 1
        page.open(f"http://127.0.0.1:{web.port}/")
        page.wait_for("h1", "weekly failed")
        (listed,), seen = web.get("/v1/problems")["problems"], headline(page)
        assert (seen["level"], seen["title"]) == ("bad", listed["text"]) and listed["command"] in seen["text"], seen
        assert seen["tab"] == f"\u2715 {listed['text']} - dlock", seen
        assert tool(cluster, "job", "remove", "weekly")[0] == 0
        page.wait_for("#verdict[data-level=good]", "The cluster is healthy")
        cluster.kill()
        page.wait_for("#verdict[data-level=unknown]", "It is not known whether all is well")


@needs_browser
def test_an_abandoned_lock_and_the_trouble_of_a_host_are_red():
    def change(web):
        web.problems = [problem("lock-abandoned", "shipment", "1 client waits for the lock shipment")]

    with opened(change) as (web, page):
        page.wait_for("#verdict[data-level=bad] h1", "1 client waits for the lock shipment")
        web.problems = [problem("host-trouble", "dlock-web.socket/web2", "On web2, dlock-web.socket has failed")]
        page.wait_for("#verdict[data-level=bad] h1", "On web2, dlock-web.socket has failed")


@needs_browser
def test_many_problems_with_any_names_fit_on_a_phone():
    def change(web):
        web.problems = [problem("job-failed", name, f"{name} failed", f"dlockctl jobs {name}") for name in HOSTILE]

    with opened(change, width=360) as (web, page):
        page.wait_for("h1", f"{len(HOSTILE)} problems")
        text = page.text("#problems")
        assert f"{HOSTILE[0]} failed" in text and f"{len(HOSTILE) - 10} more: dlockctl status --problems" in text, text
        assert page.text("#help").endswith("dlock-troubleshooting(7) for: job-failed") and "by itself" not in text, text
        assert page.run("document.documentElement.scrollWidth") <= 360
        web.problems = [web.problems[7] | {"may_heal": True}]
        page.wait_for("#verdict[data-level=warning] h1", "x" * 255)
        assert "may still end by itself" in page.text("#problems")
        assert page.run("document.documentElement.scrollWidth") <= 360
