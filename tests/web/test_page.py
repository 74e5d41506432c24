"""The dashboard in a browser, before a server whose state the test sets."""
import json

from dashboard import HOSTILE, opened
from kinds import needs_browser
from nodes import wait_until
from pasting import NAMES, as_operand, assert_pasted
from stand_in import Many, hold, node, problem, waiter


def rows(page):
    return page.run("[...document.querySelectorAll('#locks tbody tr')].map((row) => row.querySelector('a').textContent)")


@needs_browser
def test_it_says_how_many_nodes_may_fail():
    with opened() as (web, page):
        page.wait_for("#reason", "Locks keep working if up to 1 node fails.")
        web.warnings = ["web2 and web3 cannot reach each other: open TCP port 7402 on web2 and port 7402 on web3"]
        page.wait_for("h1", "No problems so far")
        page.wait_for("#reason", f"{web.warnings[0]}. If one more node fails, locks can stop working.")
        web.nodes, web.warnings = web.nodes[:2], []
        page.wait_for("#reason", "Locks work, but no node may fail: the cluster needs both voters. Add a third node")


@needs_browser
def test_it_says_whether_the_cluster_is_well_and_who_blocks_whom():
    with opened() as (web, page):
        page.wait_for("h1", "The cluster is healthy")
        page.wait_for("#blocked", "backup/database\n\nheld by root@web1 for 3 min")
        page.wait_for("#blocked", ": nightly dump\n\nwanted by uid:1000@web3 for ")
        page.wait_for("#blocked", ": weekly dump and 1 more")
        page.wait_for("#nodes", "web1\tleads\tconnected\t0")
        page.wait_for("#locks", "terraform/production\napply by maria")
        page.wait_for("#locks h2", "Locks 8 held")
        page.wait_for("#times", "2,378 times, half of them for up to 30 s, and 95\u00a0% for up to 30 min")
        web.nodes[1]["state"] = "not connected"
        page.wait_for("#reason", "Locks work, but web2 is not connected")
        web.majority = False
        page.wait_for("h1", "No majority")
        web.majority, web.no_grants = True, "the cluster was restored, and grants no locks for 30 s"
        page.wait_for("#reason", "was restored")
        web.problems = [problem("no-grants", "cluster", web.no_grants)]
        page.wait_for("h1", "No locks are granted yet")


@needs_browser
def test_it_tells_for_whom_dlock_web_holds_locks():
    def change(web):
        web.locks = [hold("shop", waiting=1, holder="nightly", user="uid:998@web1.1a2b3c4d")]
        web.queues = {"shop": [waiter(2, user="uid:998@web2.5e6f7a8b")]}
        web.locks[0]["for"] = {"name": "uid:1000", "id": "uid:1000@web1"}
        web.queues["shop"][0]["for"] = {"name": "uid:1001"}
        web.users = {"uid:998@web1": "dlock-web", "uid:1000@web1": "ann"}

    with opened(change) as (_, page):
        page.wait_for("#blocked", "held by dlock-web@web1 (ann nightly) for ")
        page.wait_for("#blocked", "wanted by uid:998@web2 (uid:1001) for ")
        page.wait_for("#locks", "dlock-web@web1\nann nightly")


@needs_browser
def test_it_names_the_user_of_a_lock_over_http_once():
    def change(web):
        web.locks = [hold("shop", holder="nightly", user="uid:1000@web1.1a2b3c4d")]
        web.locks[0]["for"] = {"name": "uid:1000", "id": "uid:1000@web1"}
        web.users = {"uid:1000@web1": "ann"}

    with opened(change) as (_, page):
        page.wait_for("#locks", "ann@web1\nnightly")


@needs_browser
def test_changes_are_told_as_they_happen_and_can_be_paused():
    with opened() as (web, page):
        page.wait_for("#changes", "Nothing has changed")
        web.change("granted", "cron/hourly", 500, host="web3")
        web.change("released", "cron/hourly", 500)
        web.send("skipped", changes=4321)
        page.wait_for("#changes", "4,321 more changes")
        page.wait_for("#changes", "acquired on web3")
        page.wait_for("#changes", "released on web3 after ")
        page.tab_to("Pause")
        page.press("Enter")
        web.change("granted", "cron/daily", 501, host="web3")
        web.locks = []
        page.wait_for("#locks", "No lock is held")
        assert "cron/daily" not in page.text("#changes")
        page.press("Enter")
        page.wait_for("#changes", "cron/daily")


@needs_browser
def test_an_empty_cluster_shows_how_to_take_a_first_lock():
    with opened(lambda web: web.locks.clear()) as (_, page):
        page.wait_for("#locks", "dlockctl run backup -- sleep 60")
        page.wait_for("#blocked", "Nobody waits")


@needs_browser
def test_the_keyboard_is_enough():
    with opened(lambda web: setattr(web, "locks", Many(60))) as (_, page):
        page.wait_for("#locks", "job/0000000")
        page.tab_to("Search by lock, holder, host, unit or note")
        page.write("000004")
        page.wait_for("#found", "11 locks found")
        page.tab_to("job/0000042")
        page.press("Enter")
        page.wait_for("dialog", "client-43")
        # The focus stays inside until the dialog is closed, and returns to the link.
        assert page.focused() == "Close"
        page.press("Escape")
        wait_until(lambda: page.focused() == "job/0000042", lambda: f"the link has the focus again, not {page.focused()!r}")
        page.press("Tab", shift=True)
        assert page.focused() == "job/0000041"


@needs_browser
def test_of_very_many_locks_the_page_has_a_few():
    with opened(lambda web: setattr(web, "locks", Many(200000))) as (web, page):
        page.wait_for("#page", "Page 1, 200,000 holders in all")
        assert page.text("#held") == "25 shown"
        first = rows(page)
        page.tab_to("Next")
        page.press("Enter")
        page.wait_for("#page", "Page 2")
        page.wait_for("#locks", "job/0000025")
        assert page.focused() == "Next" and len(rows(page)) == len(first) == 25
        page.press("Tab", shift=True)
        page.press("Enter")
        page.wait_for("#page", "Page 1")
        page.wait_for("#locks", "job/0000000")
        # The server looks at some thousand locks for an answer, and the page goes on by itself.
        page.tab_to("Search by lock, holder, host, unit or note")
        page.write("19999")
        page.wait_for("#locks", "job/0199990")
        assert page.run("document.querySelectorAll('*').length") < 1000
        for number in range(5000):
            web.change("granted", f"burst/{number}", 2000000 + number, host="web3")
        page.wait_for("#changes", "burst/4999")
        assert page.run("document.querySelectorAll('*').length") < 1000


@needs_browser
def test_texts_from_outside_stay_texts():
    def change(web):
        web.locks = [hold(name, number, waiting=1, note=name, owner="<b>", host="<i>web</i>", unit=name) for number, name in enumerate(HOSTILE, 1)]
        web.queues = {name: [waiter(number, note=name)] for number, name in enumerate(HOSTILE, 1)}
        web.nodes = [node("web1", "leader", host="<u>host</u>"), node("visitor", "learner", guest=True, host_name="web1")]

    with opened(change, width=360) as (web, page):
        page.wait_for("#locks", "[U+202E]txt.exe")
        page.wait_for("body", "web1?")  # a guest may report any host name
        for number, name in enumerate(HOSTILE, 1):
            web.change("granted", name, number, note=name, host=name)
            seen = name.replace("\u202e", "[U+202E]").replace("\u200b", "[U+200B]")
            assert seen in rows(page)
            page.run(f"[...document.querySelectorAll('#locks a')].find((link) => link.textContent === {json.dumps(seen)}).click()")
            page.wait_for("#lock-name", seen)
            page.wait_for("dialog", "<b>")
            if name == "--now":
                page.wait_for("dialog code", "break --reason 'why' -- --now")
            page.run("document.querySelector('dialog button').click()")
        page.wait_for("#changes", "#?/../")
        # Nothing was made of them but text, and nothing is wider than the window.
        assert page.run("document.querySelectorAll('img, i, u, script:not([type])').length") == 0
        assert page.run("document.documentElement.scrollWidth") <= 360


@needs_browser
def test_a_copied_command_names_its_lock_in_each_shell():
    def change(web):
        web.locks = [hold(name, number) for number, name in enumerate(NAMES, 1)]
        web.problems = [problem("job-failed", "a  b", "it failed", "dlockctl jobs 'a  b'")]

    def copy(selector):
        return page.run(f"getSelection().selectAllChildren(document.querySelector('{selector}')), getSelection().toString()")

    with opened(change) as (_, page):
        page.wait_for("#problems code", "dlockctl jobs")
        assert_pasted(copy("#problems code"), "jobs", "a  b")
        for name in NAMES:
            page.run(f"location.hash = encodeURIComponent({json.dumps(name)})")
            page.wait_for("dialog[open] code", "dlockctl history")
            assert_pasted(copy("dialog code"), "history", *as_operand(name))
            page.run("document.querySelector('dialog button').click()")
            page.wait_without("dialog[open]", "dlockctl history")


@needs_browser
def test_it_is_readable_on_a_phone_light_and_dark():
    for dark in (False, True):
        with opened(width=360, height=740, dark=dark) as (_, page):
            page.wait_for("#locks", "terraform/production")
            page.wait_for("#blocked", "deploy/shop")
            assert page.run("document.documentElement.scrollWidth") <= 360
            assert (page.run("getComputedStyle(document.body).backgroundColor") == "rgb(18, 21, 26)") == dark
            assert page.run(CONTRASTS) == []


# What has less contrast with its background than WCAG 2.2 wants for text: 4.5.
CONTRASTS = """(() => {
    const numbers = (colour) => colour.match(/[\\d.]+/g).map(Number);
    const linear = (part) => part <= 0.04045 ? part / 12.92 : ((part + 0.055) / 1.055) ** 2.4;
    const light = (colour) => numbers(colour).slice(0, 3).reduce((sum, part, place) => sum + linear(part / 255) * [0.2126, 0.7152, 0.0722][place], 0);
    const behind = (element) => {
        const colour = getComputedStyle(element).backgroundColor;
        return numbers(colour)[3] === 0 ? behind(element.parentElement) : colour;
    };
    const contrast = (element) => {
        const [low, high] = [getComputedStyle(element).color, behind(element)].map(light).sort((a, b) => a - b);
        return (high + 0.05) / (low + 0.05);
    };
    const hasText = (element) => !element.closest('svg') && element.checkVisibility() && [...element.childNodes].some((child) => child.data?.trim());
    return [...document.querySelectorAll('main *, header *')].filter((each) => hasText(each) && contrast(each) < 4.5).map((each) => each.textContent);
})()"""


@needs_browser
def test_the_server_goes_and_comes_back():
    with opened() as (web, page):
        page.wait_for("#locks", "certificates")
        web.stop()
        page.wait_for("h1", "No connection")
        page.wait_for("#age", "What you see is from")
        assert "certificates" in page.text("#locks")
        web.locks = [hold("after/the-break", 900)]
        web.start()
        page.wait_for("h1", "The cluster is healthy")
        page.wait_for("#locks", "after/the-break")
        page.wait_without("#age", "from")
        wait_until(lambda: web.streams, "the page listens again")
        web.change("granted", "after/it", 901, host="web1")
        page.wait_for("#changes", "after/it")
        web.problem = "no node of the cluster could be reached"
        page.wait_for("h1", "No answer")
        page.wait_for("#reason", "no node of the cluster could be reached")


@needs_browser
def test_it_asks_seldom_until_something_changes():
    """The page has a clock of the test, which is a minute ahead. Its timers show the pauses."""
    with opened() as (web, page):
        page.wait_for("#locks h2", "Locks 8 held")
        page.run("""window.pauses = [];
            const [now, wait] = [performance.now.bind(performance), setTimeout];
            performance.now = () => now() + 60000;
            window.setTimeout = (work, ms) => { pauses.push(Math.round(ms / 1000)); return wait(work, ms); }""")
        wait_until(lambda: page.run("pauses.includes(4) && pauses.some((pause) => pause > 15)"), lambda: f"long pauses: {page.run('pauses')}")
        page.run("pauses.length = 0")
        web.locks.append(hold("zebra", 200))
        web.change("granted", "zebra", 200)
        page.wait_for("#locks", "zebra")
        wait_until(lambda: 2 in page.run("pauses"), "the usual pause")
