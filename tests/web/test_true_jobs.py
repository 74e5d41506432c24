"""The dashboard says about jobs what dlockctl says, and its advice works."""
import json
import re
import shlex
import time

from kinds import needs_browser
from nodes import wait_until
from runs import Run
from seen import seen_at_follower

EACH_MINUTE = ("run", "--at", "* * * * *")


def printed_rows(page):
    """{job: [schedule, next, last run, on, took, result]}"""
    return {name: cells for name, *cells in (re.split("  +", line) for line in page.ctl("jobs").splitlines()[1:])}


def shown_rows(page):
    schedules = page.run("""Object.fromEntries([...document.querySelectorAll('#jobs tbody th')].map((cell) =>
        [cell.querySelector('a').textContent, cell.querySelector('.small')?.textContent ?? '-']))""")
    return {name: [schedules.get(name), *cells[:5]] for name, cells in page.rows("#jobs").items()}


def without_running_time(rows):
    return {name: [*cells[:4], "" if cells[2] == "now" else cells[4], cells[5]] for name, cells in rows.items()}


def expect_equal_tables(page):
    wait_until(lambda: without_running_time(shown_rows(page)) == without_running_time(printed_rows(page)),
               lambda: f"{shown_rows(page)} equals {printed_rows(page)}")


def expect_equal_details(page, name):
    """The dialog has each line below the runs. It sets the titles and commands apart, so only the words count."""
    def missing():
        text = " ".join(re.findall(r"[\w*-]+", page.text("dialog").replace("Copy", "")))
        lines = [line for line in page.ctl("jobs", name).splitlines() if re.match(r"[A-Z][a-z ]+: ", line)]
        return [line for line in lines if " ".join(re.findall(r"[\w*-]+", line)) not in text]

    page.run(f"location.hash = {json.dumps(name)}")
    page.wait_for("dialog", f"dlockctl history {name}")
    wait_until(lambda: not missing(), lambda: f"{missing()} in {page.text('dialog')}")


def look_of(page, name):
    """(the sign before the result, its colour)"""
    return tuple(page.run(f"""((cell) => [getComputedStyle(cell, '::before').content, getComputedStyle(cell).color])(
        document.querySelector('#jobs tr[data-key={name}] .result'))"""))


@needs_browser
def test_the_page_and_dlockctl_agree_on_each_state_of_a_job():
    with seen_at_follower() as page:
        page.ctl("run", "--every=1s", "late", "--", "true")
        page.ctl("run", "--every=6h", "good", "--", "true")
        page.ctl("run", "--every=1d", "failed", "--", "sh", "-c", "exit 3", status=3)
        page.ctl("run", "--once-per=1h", "period", "--", "true")
        token = page.web.take("task", every_ms=3_600_000)
        assert page.web.ask("POST", "/v1/locks/task", {"token": token, "every_ms": 3_600_000}).status == 204
        assert page.web.ask("DELETE", f"/v1/locks/task?token={token}&result=failed").status == 204
        page.ctl("run", "--once-for=v2", "word", "--", "true")
        page.ctl(*EACH_MINUTE, "minute", "--", "true")
        for name in "rare", "paused":
            page.ctl("run", "--at", "30 2 29 2 *", name, "--", "true")
        page.ctl("job", "pause", "paused")
        with Run(page.cluster, "--every=1d", "running", "--", "sleep", "600"):
            page.go()
            page.wait_for("#jobs", "late; last run ok")
            page.wait_for("#jobs", "runs")
            expect_equal_tables(page)
            assert shown_rows(page)["good"][0] == "every 6 hours"
            signs, colours = zip(*(look_of(page, name) for name in ("good", "late", "failed")))
            assert len(set(signs)) == len(set(colours)) == 3, (signs, colours)
            for name in "late", "good", "failed", "period", "task", "word", "minute", "rare", "paused":
                expect_equal_details(page, name)
        assert page.failed_requests == []


@needs_browser
def test_a_due_time_that_has_passed_is_followed_by_the_next_one():
    with seen_at_follower() as page:
        page.ctl(*EACH_MINUTE, "minute", "--", "true")
        due_ms = page.json("jobs", "minute")[0]["next_wall_ms"]
        page.go()
        page.wait_for("#jobs", "minute")
        wait_until(lambda: time.time() * 1000 > due_ms, "the next minute begins", bound=120)
        passed = time.strftime("%H:%M", time.localtime(due_ms / 1000))
        page.wait_without("#jobs .next", passed)
        expect_equal_tables(page)
        assert re.fullmatch(r"to\w+ \d\d:\d\d", page.text("#jobs .next"))
        page.ask("Emulation.setTimezoneOverride", timezoneId="Pacific/Chatham")
        page.go()
        page.wait_for("#jobs-note", "those of the server")


@needs_browser
def test_the_advice_for_a_job_from_a_crontab_works():
    start = ("run", "--at", "30 2 29 2 *", "rare", "--", "echo", "ran")
    with seen_at_follower() as page:
        page.ctl(*start)
        for _ in range(2):
            assert page.ctl(*start) == ""
            page.go("#rare")
            page.wait_for("dialog", "type its run --at command")
            program, *words = shlex.split(page.text("dialog code").splitlines()[0])
            assert program == "dlockctl"
            page.ctl(*words)
            assert page.ctl(*start) == "ran\n"


@needs_browser
def test_a_problem_links_to_its_job_and_its_command_can_be_copied():
    with seen_at_follower() as page:
        page.ctl("run", "--every=1d", "a  b", "--", "false", status=1)
        page.go()
        page.wait_for("#problems", "Copy")
        assert f"since {page.text('#problems .advice').split('. Try')[0].removeprefix('Since ')};" in page.ctl("--problems", status=1)
        # A page from another host has no navigator.clipboard.
        for change in "", "Object.defineProperty(navigator, 'clipboard', { value: undefined })":
            page.wait_without("#problems", "Copied")
            page.run(change)
            page.click("#problems button")
            page.wait_for("#problems", "Copied")
            page.run("document.querySelector('#search-text').select()")
            page.ask("Input.dispatchKeyEvent", type="keyDown", commands=["paste"])
            wait_until(lambda: page.run("document.querySelector('#search-text').value") == "dlockctl jobs 'a  b'", "it is pasted")
            page.write(" and more")
            page.run("document.querySelector('#search-text').select()")
            page.ask("Input.dispatchKeyEvent", type="keyDown", commands=["cut"])
        page.click("#problems a")
        page.wait_for("dialog", "failed, status 1")
