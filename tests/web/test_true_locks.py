"""The dashboard tells the truth about locks, also through a follower."""
import contextlib
import json
import os
import pwd
import socket

import wire
from asking import pipelined
from commands import tool
from dashboard import OVERPRINTS
from kinds import needs_browser
from nodes import wait_until
from screen import on_terminal
from seen import seconds_after, seen_at_follower
from waiters import started

ME = f"{pwd.getpwuid(os.geteuid()).pw_name}@{socket.gethostname()}"


def lose(page, lock):
    """Its lock-delay of ten minutes begins."""
    page.ctl("lock", "--ttl", "1h", "--lock-delay", "10min", lock)
    page.ctl("break", "--now", "--reason", "dead", lock)


def queue_up(page, lock, count):
    """So many clients wait, each with a lease."""
    with page.cluster.leader.client("queue") as client:
        frames = [(wire.PREEMPT, wire.request_body(wire.PREEMPT, wire.DEADLINE_MS, lock, os.urandom(16), 1, ttl_ms=3_600_000, wait=True))
                  for _ in range(count)]
        assert {each.outcome for each in pipelined(client, frames)} == {wire.WAITING}


@needs_browser
def test_a_break_names_the_one_who_broke_the_lock():
    with seen_at_follower() as page:
        for name in "early", "late":
            page.ctl("--client", "victim", "lock", name)
            for number in range(12 if name == "early" else 0):
                page.ctl("lock", f"other-{number}")
        page.go()
        page.wait_for("#changes", "late")
        for name in "early", "late":
            page.ctl("--client", "admin", "break", "--reason", f"{name} hangs", name)
            page.wait_for("#changes", f"{name} hangs")
        assert [f"taken from its holder by {ME} as admin" in line for line in page.text("#changes .broken .small").splitlines()] == [True] * 2
        assert "victim" not in page.text("#changes .broken")
        assert [each["client"] for each in page.json("history", "early") if each["kind"] == "break"] == ["admin"]
        page.ctl("evict", "--reason", "all must go", f"uid:{os.geteuid()}")
        page.wait_for("#changes .broken", "all must go")
        assert [page.web.ask("GET", f"/v1/breaker{query}").status for query in ("", "?index=x", "?index=1", "?index=999999")] == [400, 400, 404, 404]


@needs_browser
def test_a_lock_in_its_lock_delay_is_shown_with_its_waiter_and_is_found():
    with seen_at_follower() as page:
        page.ctl("lock", "--ttl", "1s", "--lock-delay", "10min", "expired")
        lose(page, "unwanted")
        page.ctl("lock", "held")
        page.go()
        with started(page.cluster, "--client", "patient", "lock", "--wait", "expired"):
            page.wait_for("#blocked", "lock-delay")
            assert "as patient" in page.text("#blocked") and "unwanted" not in page.text("#blocked")
            assert 400 < seconds_after("for another", page.text("#blocked")) <= 600
            assert page.search("EXPIRED") == ["expired"] and page.rows("#locks")["expired"][2] == "1"
            assert page.search("unwanted") == ["unwanted"] and "lock-delay" in page.text("#locks")
            assert page.web.get("/v1/unheld?limit=1")["count"] == 2 and page.web.get("/v1/unheld?waiting=1")["count"] == 1
            page.go("#expired")
            page.wait_for("dialog", "1 waiter")
            assert "lock-delay" in page.text("dialog")


@needs_browser
def test_a_follower_tells_the_rest_of_a_lease_as_the_leader_does():
    def left_at_leader():
        return json.loads(tool(page.cluster, "--json", "show", "x", server=page.cluster.leader.address)[1])["expires_ms"] / 1000

    with seen_at_follower() as page:
        page.ctl("lock", "--ttl", "9min", "x")
        wait_until(lambda: left_at_leader() < 537, "some of the lease is used up")
        before = left_at_leader()
        page.go("#x")
        page.wait_for("dialog", "ends in")
        told = [seconds_after("ends in", page.text("dialog")), seconds_after("ends in", on_terminal(page.cluster, "show", "x", node=page.node)),
                page.json("show", "--consistent", "x")[0]["expires_ms"] / 1000, page.web.get("/v1/locks/x")["holders"][0]["expires_ms"] / 1000]
        assert all(left_at_leader() - 2 <= each <= before + 2 for each in told), (told, before)
        for node in page.cluster.nodes[:2]:
            node.kill()
        page.wait_for("dialog", "the leader has not told how much is left")
        assert "of 9 min" in (printed := on_terminal(page.cluster, "show", "x", node=page.node)) and "ends in" not in printed, printed


@needs_browser
def test_the_search_finds_what_the_table_shows_in_any_case_and_is_in_the_address():
    with seen_at_follower() as page:
        page.ctl("--client", "Anna", "lock", "Замок")
        page.ctl("lock", "--note", "ΟΔΟΣ Ärger", "plain")
        page.go()
        page.wait_for("#locks", f"{ME} as Anna")
        for text in ME, ME.split("@")[0], ME.upper():
            assert page.search(text) == ["plain", "Замок"], text
        for text, found in ("замок", ["Замок"]), (f"{ME} as anna", ["Замок"]), ("οδος ärger", ["plain"]), ("nobody@", []):
            assert page.search(text) == found, text
        if os.geteuid() == 0:
            page.ctl("lock", "other", user=pwd.getpwnam("daemon").pw_uid)
            assert page.search(f"daemon@{socket.gethostname()}") == ["other"]
        page.search("pla")
        page.click("#locks a", "plain")
        page.wait_for("dialog", "Ärger")
        page.press("Escape")
        wait_until(lambda: page.run("location.search + location.hash") == "?search=pla", "the search stays in the address")


@needs_browser
def test_all_holders_and_waiters_can_be_reached():
    def count(selector):
        return page.run(f"document.querySelectorAll('{selector}').length")

    with seen_at_follower() as page:
        for number in range(25):
            page.ctl("--client", f"reader-{number}", "lock", "--shared", "docs")
        queue_up(page, "docs", 1003)
        for number in range(6):
            page.ctl("lock", f"more-{number}")
            queue_up(page, f"more-{number}", 1)
        page.go()
        page.wait_for("#blocked", "and 24 more")
        page.click("#more-blocked")
        page.wait_for("#blocked", "more-5")
        page.click("#blocked a", "and over 999 more")
        page.wait_for("dialog", "25 holders")
        assert all(f"as reader-{number}\n" in page.text("dialog") for number in range(25))
        for shown in 200, 400, 800, 1003:
            page.click("dialog button", "Show more waiters")
            wait_until(lambda shown=shown: count("dialog ol li") == shown, f"{shown} waiters are shown")
        assert "1,003 waiters" in page.text("dialog") and count("dialog .more") == 0


@needs_browser
def test_the_focus_stays_when_a_lock_passes_on_and_a_dot_has_its_waiters():
    with seen_at_follower() as page:
        page.ctl("--client", "holder-0", "lock", "--exact-name", ".")
        page.go("#.")
        with contextlib.ExitStack() as stack:
            for number in 1, 2:
                stack.enter_context(started(page.cluster, "--client", f"holder-{number}", "lock", "--wait", "--exact-name", "."))
                page.wait_for("dialog ol", f"holder-{number}")
            page.press("Escape")
            for number, card in enumerate(("#locks", "#blocked")):
                page.wait_for("#blocked", "wanted by")
                page.run(f"document.querySelector('{card} a').focus()")
                page.ctl("--client", f"holder-{number}", "unlock", ".")
                page.wait_for("#locks", f"holder-{number + 1}")
                page.wait_without("#blocked", f"held by {ME} as holder-{number}")
                assert page.focused() == "."
        assert page.failed_requests == []


@needs_browser
def test_the_page_and_dlockctl_agree_on_each_state_of_a_lock():
    with seen_at_follower() as page:
        page.ctl("lock", "--note", "a note", "endless")
        page.ctl("lock", "--ttl", "90s", "--lock-delay", "125s", "leased")
        page.ctl("lock", "--ttl", "3h", "broken")
        page.ctl("break", "--reason", "why", "broken")
        for _ in range(2):
            page.ctl("lock", "--shared", "shared")
            page.ctl("lock", "--slots", "3", "slots")
        queue_up(page, "endless", 2)
        lose(page, "delayed")
        page.go()
        page.wait_for("#locks", "delayed")
        for name in "endless", "leased", "broken", "shared", "slots", "delayed", "free":
            status = int(name in ("delayed", "free"))
            (shown,), printed = page.json("show", name, status=status), page.ctl("show", "--consistent", name, status=status)
            page.run(f"location.hash = '{name}'")
            page.wait_for("dialog", f"dlockctl history {name}")
            text = page.text("dialog")
            assert (name in page.rows("#locks")) == (name != "free")
            assert text.count("Held by") == len(shown["holders"]) and len(page.text("dialog ol li").splitlines()) == len(shown["queue"])
            assert all(f"Token\n{hold['token']}\n" in text and hold["owner"] in text for hold in shown["holders"]), text
            assert ("cannot be renewed" in text, "lock-delay:" in text) == (bool(shown["broken"]), bool(shown["free_in_ms"])), text
            if shown["ttl_ms"]:
                length = printed.split("lease   of ")[1].split(",")[0]
                assert f"Lease\n{length}, ends in" in text, (text, printed)
            if shown["lock_delay_ms"]:
                assert f"Lock-delay\n{printed.split('lock-delay ')[1].splitlines()[0]} if" in text, (text, printed)


@needs_browser
def test_a_long_rule_breaks_no_word():
    broken_words = """[...document.querySelectorAll('#rules tbody th, #rules td')].flatMap((cell) => [...cell.querySelectorAll('span')])
        .filter((word) => word.getClientRects().length > 1).map((word) => word.textContent)"""
    with seen_at_follower() as page:
        page.ctl("allow", "--yes", "deploy/production/", "root", *(f"@application-server-{number}" for number in range(8)))
        page.go()
        page.wait_for("#rules", "application-server-7")
        for width in 1280, 820, 360:
            page.resize(width)
            wait_until(lambda: page.run(OVERPRINTS) == [], "the table fits its card")
            assert page.run(broken_words) == [] and page.run("document.documentElement.scrollWidth") <= width, width
