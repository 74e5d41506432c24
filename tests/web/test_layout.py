"""What people stumbled over on the dashboard."""
from browser import Browser
from commands import tool
from dashboard import OVERPRINTS, opened
from kinds import needs_browser
from nodes import Cluster
from serving import Web
from stand_in import hold, invent_jobs, problem, waiter
from stand_in_holds import ask_as_hold, set_state

# For each "user@host" on the page: how many lines it takes.
LINES = """[...document.querySelectorAll('main bdi')].filter((each) => each.textContent.includes('@')).map((each) => {
    const range = document.createRange();
    range.selectNodeContents(each);
    return new Set([...range.getClientRects()].filter((box) => box.width).map((box) => Math.round(box.top))).size;
})"""


@needs_browser
def test_a_holder_stays_on_one_line_beside_a_long_note():
    def change(web):
        web.locks = [hold("backup", 1, host="vm", waiting=1, note="moves all tables of the shop to the new disks " * 5),
                     hold("deploy/" + "x" * 200, 2, held_ms=40_000_000, user="uid:1000", host="build1")]
        web.queues = {"backup": [waiter(3)]}

    for width in (360, 600, 1280):
        with opened(change, width=width) as (_, page):
            page.wait_for("#locks", "build1")
            page.wait_for("#blocked", "wanted by")
            assert page.run(LINES) == [1, 1, 1, 1], width
            assert page.run("document.documentElement.scrollWidth") <= width


@needs_browser
def test_changes_come_before_the_times_which_say_what_has_not_happened():
    def change(web):
        web.times["dlock_wait_seconds"] = dict.fromkeys(web.times["dlock_wait_seconds"], 0)

    for width in (360, 1280):
        with opened(change, width=width) as (_, page):
            page.wait_for("#times", "Nobody has got a lock after waiting")
            assert page.run("document.querySelector('#changes').offsetTop < document.querySelector('#times').offsetTop")


@needs_browser
def test_a_fixed_lease_tells_its_end_or_that_it_has_none():
    def change(web):
        web.locks = [hold("key", 7, fixed=True, ttl_ms=3_600_000, expires_ms=1_790_000)]

    with opened(change) as (web, page):
        page.run("location.hash = 'key'")
        page.wait_for("dialog", "ends in 29 min unless extended")
        web.locks[0].update(session=None, ttl_ms=None, expires_ms=None)
        web.change("granted", "other", 8)
        page.wait_for("dialog", "fixed, without an end")


@needs_browser
def test_a_broken_lease_tells_when_its_lock_is_free_and_which_command_frees_it_now():
    def change(web):
        web.locks = [hold("db", 7, broken=True, ttl_ms=3_600_000, expires_ms=1_790_000, lock_delay_ms=60_000)]

    with opened(change) as (web, page):
        page.wait_for("#locks", "told to stop, free in 30 min")
        page.run("location.hash = 'db'")
        page.wait_for("dialog", "in 30 min, or earlier if its holder releases it")
        assert page.text("dialog code").splitlines()[1:] == ["dlockctl break --now --token 7 --reason 'its holder is dead' db"]
        # Only the leader knows the rest of a lease.
        web.locks[0]["expires_ms"] = None
        web.change("granted", "other", 8)
        page.wait_for("dialog", "in up to 61 min")


@needs_browser
def test_without_jobs_a_laptop_shows_locks_without_scrolling_and_nothing_overprints():
    def change(web):
        web.problems = [problem("job-failed", f"job-{number}", f"job-{number} failed on web1: status 1") for number in range(10)]

    with opened(change, width=1366, height=768) as (web, page):
        page.wait_for("#locks", "backup/database")
        assert page.run("document.querySelectorAll('#locks tbody tr')[2].getBoundingClientRect().bottom") < 768
        invent_jobs(web)
        web.jobs[0]["host"] = "database-primary-01.example.org"
        page.run("document.dispatchEvent(new Event('visibilitychange'))")
        page.wait_for("#jobs", "certificates")
        for width in (1366, 1280, 1180, 1024, 820, 790, 390):
            page.resize(width)
            assert page.run(OVERPRINTS) == [], (width, page.run(OVERPRINTS))


@needs_browser
def test_standbys_are_no_waiters_and_hide_none():
    def change(web):
        web.locks = [hold(f"app{number}", number, of_service=True, waiting=1) for number in range(1, 9)] + [hold("taken", 9, waiting=1)]
        web.queues = {row["lock"]: [waiter(20, of_service=True)] for row in web.locks}
        web.queues["app8"].append(waiter(21, host="laptop"))

    with opened(change) as (_, page):
        page.wait_for("#blocked", "wanted by uid:1000@laptop")
        assert page.text("#blocked h3").split() == ["app8", "taken"] and "more" not in page.text("#blocked").lower()


@needs_browser
def test_with_40_jobs_and_6_services_the_first_screen_shows_what_matters_and_the_counts_agree():
    def on_first_screen(selector):
        return page.run(f"[...document.querySelectorAll('{selector}')].filter((each) => each.getBoundingClientRect().bottom <= innerHeight).length")

    with Cluster(followers=0) as cluster, Web(cluster) as web, Browser(width=1366, height=768) as page:
        for number in range(40):
            fails = number % 10 == 9
            assert tool(cluster, "run", "--every=7d", f"job{number:02}", "--", "false" if fails else "true")[0] == fails
        for name in "grafana", "haproxy", "mailer", "nginx", "postgresql", "worker":
            for client in "first", "second", "third":
                ask_as_hold(cluster.leader, f"{client}-{name}", name, f"dlock-hold@{name}.service")
            set_state(cluster, f"first-{name}", name, "running")
        for name in "dlock/alarm/mail/job/job09", "db":
            assert tool(cluster, "lock", name)[0] == 0
        page.open(f"http://127.0.0.1:{web.port}/")
        page.wait_for("#jobs h2", "Jobs 40, 4 failed")
        page.wait_for("#locks-table", "2\nstandbys")
        page.wait_for("#blocked", "Only the standbys")
        assert [on_first_screen(rows) for rows in ("#problems li", "#services tbody tr", "#jobs tr:has(.bad)")] == [4, 6, 4]
        assert page.text("#held") == "7 held" and len(page.text("#locks-table a").split()) == 7
        assert page.text("#jobs-page") == "Page 1 of 4" and 'the node named "leader"' in page.text("footer")
        for width in (1366, 1024, 360):
            page.resize(width)
            assert page.run(OVERPRINTS) == [], (width, page.run(OVERPRINTS))
