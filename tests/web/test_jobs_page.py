"""The card "Jobs" of the dashboard."""
from dashboard import HOSTILE, opened
from kinds import needs_browser
from stand_in import invent_jobs, job


def names(page):
    return page.run("[...document.querySelectorAll('#jobs tbody a')].map((link) => link.textContent)")


@needs_browser
def test_the_card_comes_first_with_each_result_and_a_late_job_is_the_headline():
    def change(web):
        invent_jobs(web)
        web.jobs += [job(name, "ok") for name in (HOSTILE[0], "x" * 255)]
        next(each for each in web.jobs if each["job"] == "cleanup")["runs"][0]["user"] = "uid:1000"

    with opened(change, width=360) as (web, page):
        page.wait_for("h1", "1 job is late")
        page.wait_for("#verdict[data-level=warning]", "certificates has had no success for 2 days.")
        assert names(page) == ["certificates", HOSTILE[0], "backup/database", "cleanup", "import", "report/weekly", "x" * 255]
        assert page.text("#jobs .result").splitlines() == [
            "failed, status 1; late", "ok", "ok", "stopped, by uid:1000", "lost", "runs, usually for 9 min", "ok"]
        assert page.run("[...document.querySelectorAll('#jobs svg')].map((bars) => bars.children.length)") == [12, 1, 30, 3, 21, 5, 1]
        assert page.run("document.querySelector('#jobs').offsetTop == document.querySelector('main').offsetTop")
        assert page.run("document.documentElement.scrollWidth") <= 360
        web.majority = False
        page.wait_for("h1", "No majority")


@needs_browser
def test_of_1000_jobs_the_late_ones_are_on_each_page():
    def change(web):
        web.jobs = [job(f"job-{number:03}", "ok", late=number > 997) for number in range(1000)]

    with opened(change) as (_, page):
        page.wait_for("h1", "2 jobs are late")
        assert "1,000, 2 late" in page.text("#jobs h2")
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
