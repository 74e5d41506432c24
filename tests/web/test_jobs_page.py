"""The card "Jobs" of the dashboard."""
from browser import Browser
from dashboard import HOSTILE, opened
from days import YEAR, Days
from kinds import needs_browser
from serving import Web
from stand_in import invent_jobs, job


def names(page):
    return page.run("[...document.querySelectorAll('#jobs tbody a')].map((link) => link.textContent)")


@needs_browser
def test_the_card_has_each_result_and_the_headline_is_the_problem():
    def change(web):
        invent_jobs(web)
        web.jobs += [job(name, "ok") for name in (HOSTILE[0], "x" * 255)]
        next(each for each in web.jobs if each["job"] == "cleanup")["runs"][0]["by"] = {"name": "uid:1000"}

    with opened(change, width=360) as (web, page):
        page.wait_for("#verdict[data-level=bad] h1", "certificates failed on web1: status 1")
        page.wait_for("#jobs", "certificates")
        assert names(page) == ["certificates", "cleanup", "import", HOSTILE[0], "backup/database", "report/weekly", "x" * 255]
        assert page.text("#jobs .result").splitlines() == [
            "failed, status 1", "stopped, by uid:1000", "lost", "ok", "ok", "runs, usually for 9 min", "ok"]
        assert page.run("[...document.querySelectorAll('#jobs svg')].map((bars) => bars.children.length)") == [12, 3, 21, 1, 30, 5, 1]
        assert page.text("#jobs h2") == "Jobs 7, 3 failed"
        assert page.run("document.documentElement.scrollWidth") <= 360
        web.majority = False
        page.wait_for("h1", "No majority")


@needs_browser
def test_of_1000_jobs_the_late_ones_are_on_each_page():
    def change(web):
        web.jobs = [job(f"job-{number:03}", "ok", late=number > 997) for number in range(1000)]

    with opened(change) as (_, page):
        page.wait_for("#jobs h2", "1,000, 2 late")
        page.run("document.querySelector('#jobs-next').click()")
        page.wait_for("#jobs", "job-010")
        assert names(page) == [f"job-{number:03}" for number in (998, 999, *range(10, 20))]


@needs_browser
def test_there_is_no_card_without_jobs_or_with_an_older_node():
    with opened(lambda web: setattr(web, "jobs", None)) as (web, page):
        page.wait_for("#locks", "backup/database")
        assert page.text("h1") == "The cluster is healthy" and "Jobs" not in page.text("main")
        for jobs, wait in (([job("import", "ok")], page.wait_for), ([], page.wait_without)):
            web.jobs = jobs
            # The page asks at once when somebody looks at it again.
            page.run("document.dispatchEvent(new Event('visibilitychange'))")
            wait("main", "Jobs")


def scheduled(name, results, trouble=None):
    """A nightly job. Its next due time has passed if it is missed."""
    made = job(name, results or "ok", late=bool(trouble), hours_ago=26 if trouble == "missed" else 5)
    made |= {"schedule": "30 2 * * *", "trouble": trouble, "next_wall_ms": made["since_wall_ms"] + 86400000,
             "grace_ms": 3600000, "expect_ms": None, "unit": f"dlock-job-{name}.service", "output": "journal"}
    made["missed_times"] = [made["next_wall_ms"]] if trouble == "missed" else []
    if not results:
        made |= {"runs": []} | dict.fromkeys(("token", "host", "since_wall_ms", "took_ms", "result", "status"))
    return made


@needs_browser
def test_a_job_with_a_schedule_shows_missed_due_times_and_a_click_tells_how_to_repeat_it():
    def change(web):
        web.jobs = [scheduled("backup", "failed ok", "failed"), scheduled("import", "ok", "missed"), scheduled("new", "")]
        web.jobs[0]["runs"][0] |= {"missed": 2, "missed_times": [web.jobs[0]["since_wall_ms"] - 2 * 86400000]}

    with opened(change, width=360) as (_, page):
        page.wait_for("#jobs", "backup")
        failed, missed, new = page.text("#jobs .result").splitlines()
        assert (failed, new) == ("failed, status 1", "no run yet") and missed.startswith("missed "), missed
        assert page.text("#jobs h2") == "Jobs 3, 1 failed, 1 late" and page.text("#jobs .good") == ""
        assert [text.split()[0] in ("today", "tomorrow") for text in page.text("#jobs .next").splitlines()] == [True, False, True]
        hollow = "[...document.querySelectorAll('#jobs svg')].map((bars) => bars.querySelectorAll('.missed').length)"
        assert page.run(hollow) == [2, 1, 0]
        page.run("document.querySelector('#jobs tbody a').click()")
        page.wait_for("#lock", "dlockctl job run backup")
        text = page.text("#lock")
        assert "Nobody holds" not in text and text.count("missed") == 2, text
        for part in ("30 2 * * *", "on web1, journalctl -u dlock-job-backup.service", "failed, status 1"):
            assert part in text, text
        assert page.run("document.documentElement.scrollWidth") <= 360


@needs_browser
def test_the_page_and_dlockctl_list_the_same_missed_due_times():
    with Days() as days:
        days.start()
        assert days.night("03-02 02:30", hosts=1) == days.night("03-05 02:30", hosts=1) == 1
        days.go_to("03-08 12:00")
        printed = days.ctl("jobs", "backup")[1]
        with Web(days) as web, Browser() as page:
            page.open(f"http://127.0.0.1:{web.port}/#backup")
            page.wait_for("#lock", f"It has had no run for {YEAR}-03-06 02:30 and 2 more")
            for text in printed, page.text("#lock"):
                missed = "".join(line for line in text.splitlines() if line.endswith("missed"))
                assert [day for day in range(2, 10) if f"{YEAR}-03-0{day} 02:30" in missed] == [3, 4, 6, 7, 8], text


@needs_browser
def test_the_page_shows_the_hosts_the_pause_and_the_signal_of_a_job():
    with Days() as days:
        days.start(command=("sh", "-c", "kill -KILL $$"))
        assert days.ctl("job", "pause", "backup")[0] == 0
        (host,) = (each["host"] for each in days.job()["hosts"])
        with Web(days) as web, Browser() as page:
            page.open(f"http://127.0.0.1:{web.port}/#backup")
            page.wait_for("#lock", "dlockctl job resume backup")
            page.wait_for("#jobs .next", "paused")
            assert host in page.text("#jobs tbody th") and "Hosts" in page.text("#lock")
            assert page.text("#jobs .result") == "failed, status 137 (SIGKILL)"
