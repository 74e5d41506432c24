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
            "failed, status 1", "stopped, by uid:1000", "lost", "ok", "ok", "runs", "ok"]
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


@needs_browser
def test_the_page_and_dlockctl_list_the_same_missed_due_times():
    with Days() as days:
        days.start()
        assert days.night("03-02 02:30", hosts=1) == days.night("03-05 02:30", hosts=1) == 1
        days.go_to("03-08 12:00")
        printed = days.ctl("jobs", "backup")[1]
        with Web(days) as web, Browser() as page:
            page.open(f"http://127.0.0.1:{web.port}/#backup")
            page.wait_for("#lock", f"backup is late: no run for {YEAR}-03-06 02:30 and 2 more")
            page.wait_for("#jobs .result.warning", "missed")
            newest = printed.splitlines()[1:31]
            assert page.run("document.querySelectorAll('#jobs svg .missed').length") == sum("missed" in line for line in newest)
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
