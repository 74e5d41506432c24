"""The dashboard in a browser, before a real dlock-web and a real cluster."""
import json
import os

import wire
from asking import pipelined
from browser import Browser
from commands import tool
from dashboard import HOSTILE
from kinds import needs_browser
from nodes import STEADY, Cluster
from serving import Web
from stand_in_holds import ask_as_hold
from waiters import started


@needs_browser
def test_it_stays_right_through_a_failover():
    with Cluster() as cluster, Web(cluster) as web, Browser() as page:
        with cluster.leader.client("me") as client:
            client.preempt("earlier")
            client.release("earlier")
        page.open(f"http://127.0.0.1:{web.port}/")
        page.wait_for("h1", "The cluster is healthy")
        page.wait_for("#locks", "No lock is held")
        page.wait_for("#changes", "released on ")                # and that was earlier
        with cluster.leader.client("me") as client:
            client.preempt("before")
        page.wait_for("#changes", "before")
        page.wait_for("#locks", "before")
        cluster.leader.kill()
        page.wait_for("#reason", "is not connected")
        with cluster.followers[0].client("me") as client:
            client.preempt("meanwhile")
        page.wait_for("#changes", "meanwhile")
        page.wait_for("#locks", "meanwhile")
        cluster.followers[0].kill()
        page.wait_for("h1", "No majority")
        cluster.leader.start()
        cluster.followers[0].start()
        page.wait_for("h1", "The cluster is healthy")


@needs_browser
def test_the_first_page_names_only_a_client_id_that_a_person_has_chosen() -> None:
    with Cluster(followers=0, settings=STEADY) as cluster, Web(cluster) as web, Browser() as page:
        assert tool(cluster, "--client", "alice", "lock", "chosen")[0] == tool(cluster, "lock", "assigned")[0] == 0
        with started(cluster, "--client", "bob", "lock", "--wait", "chosen"):
            page.open(f"http://127.0.0.1:{web.port}/")
            page.wait_for("#blocked", " as alice for ")
            page.wait_for("#blocked", " as bob for ")
            for part in "#locks", "#changes":
                page.wait_for(part, "assigned")
                assert page.text(part).count(" as ") == page.text(part).count(" as alice") == 1, page.text(part)


@needs_browser
def test_names_from_clients_reach_the_page_as_they_are():
    with Cluster(followers=0, settings=STEADY) as cluster, Web(cluster) as web, Browser() as page, cluster.leader.client("me") as client:
        for name in [*HOSTILE, ".."]:
            client.preempt(name)
        page.open(f"http://127.0.0.1:{web.port}/")
        for name in [*HOSTILE, ".."]:
            seen = json.dumps(name.replace("\u202e", "[U+202E]").replace("\u200b", "[U+200B]"))
            page.wait_for("#locks", json.loads(seen))
            page.run(f"[...document.querySelectorAll('#locks a')].find((link) => link.textContent === {seen}).click()")
            page.wait_for("dialog dl", "me")
            page.wait_for("dialog h2", json.loads(seen))
            page.run("document.querySelector('dialog button').click()")


@needs_browser
def test_keys_crowd_out_no_lock_change_or_service():
    def eight_keys(number):
        first, *further = [f"redis-key/0/{number}-{part}" for part in range(8)]
        return wire.PREEMPT, wire.request_body(wire.PREEMPT, wire.DEADLINE_MS, first, os.urandom(16), 1, further=further)

    with Cluster(followers=0) as cluster, Web(cluster) as web, Browser() as page, cluster.leader.client("me") as client:
        client.preempt("early")
        page.open(f"http://127.0.0.1:{web.port}/")
        page.wait_for("#changes", "early")
        assert {each.outcome for each in pipelined(client, [eight_keys(n) for n in range(2700)])} == {wire.YES}
        client.preempt("redis-key0")
        ask_as_hold(cluster.leader, "holder", "shop", "dlock-hold@shop.service")
        for name in ("shop", "redis-key0", "early"):
            page.wait_for("#changes", name)
            page.wait_for("#locks", name)
        services = web.get("/v1/services")
        assert not services["incomplete"] and "shop" in [each["service"] for each in services["services"]]
        assert len(web.get("/v1/locks")["locks"]) == 100 and len(web.get("/v1/locks?keys=0")["locks"]) == 3
        assert [web.ask("GET", f"/v1/{path}?keys=x").status for path in ("locks", "events")] == [400, 400]
        page.wait_for("#found", "search for redis-key/")
        page.run("document.querySelector('#search-text').value = 'redis-key/'; document.querySelector('#search').requestSubmit()")
        page.wait_for("#locks", "redis-key/0/0-0")


@needs_browser
def test_the_locks_and_jobs_of_the_alarm_are_shown_only_by_a_search():
    with Cluster(followers=0) as cluster, Web(cluster) as web, Browser() as page:
        page.open(f"http://127.0.0.1:{web.port}/")
        page.wait_for("#locks", "No lock is held")
        assert tool(cluster, "lock", "dlock/alarm/mail/job/backup")[0] == 0
        for job in ("dlock/alarm/mail", "backup"):
            assert tool(cluster, "run", "--every=1d", job, "true")[0] == 0
        for card, text in (("#changes", "backup"), ("#jobs", "backup"), ("#found", "search for dlock/")):
            page.wait_for(card, text)
        text = page.text("main")
        assert "dlock/alarm/" not in text and page.text("#jobs-count") == "1", text
        assert web.get("/v1/jobs")["count"] == 2 and web.ask("GET", "/v1/jobs?internal=x").status == 400
        page.run("document.querySelector('#search-text').value = 'dlock/'; document.querySelector('#search').requestSubmit()")
        page.wait_for("#locks", "dlock/alarm/mail/job/backup")
