"""Locks over HTTP, with real nodes."""
import contextlib
import json
import os
import re
import signal
import socket
import subprocess
import threading
import time
import urllib.parse

from asking import give_back, shown, take, tokens_of, wait_for_queue
from commands import tool
from exchanges import begin, kind
from kinds import takes_long
from memory import is_sanitized, own_mib
from nodes import BUILD, PATIENCE, ROOT, Cluster, go_on, ms, pause, wait_until
from serving import Events, Web, hold_all

HOSTILE = ("<script>alert(1)</script>", "a/b", "../../etc", "%2e", "?token=1&x", "#", 'quo"te', "back\\slash", "\u202eright", "ä 🔒", "x" * 255)


class Asking(threading.Thread):
    """A request that waits; its answer is there after join."""

    def __init__(self, web, lock, **fields):
        super().__init__(daemon=True)
        self.web, self.lock, self.fields, self.answer = web, lock, fields, None
        self.start()

    def run(self):
        self.answer = self.web.acquire(self.lock, **self.fields)

    def wait(self):
        self.join(2 * PATIENCE)
        assert self.answer, "the request has no answer"
        return self.answer


def test_a_put_reads_its_query_and_lists_what_is_unchanged():
    with Cluster(followers=0) as cluster, Web(cluster) as web:
        for query in ("release=12", "release", "ttl_ms=1", "ttl_ms=10s", "ttl_ms", "slots=0", "also=db"):
            assert web.ask("PUT", f"/v1/locks/db?{query}").status == 400, query
        assert web.get("/v1/locks/db")["held"] is False
        nulls = dict.fromkeys(("holder", "ttl_ms", "wait_ms", "lock_delay_ms", "slots", "note", "also"))
        held = web.ask("PUT", "/v1/locks/a?ttl_ms=600000&also=b&also=c", nulls).json()
        assert (held["ttl_ms"], held["locks"]) == (600000, ["a", "b", "c"]), held
        assert web.ask("POST", f"/v1/locks/a?token={held['token']}", {}).status == 200
        assert web.ask("PUT", "/v1/locks/d?ttl_ms=600000&slots=shared", {"ttl_ms": 5000}).json()["ttl_ms"] == 5000
        for path in ("e?holder=me", "db?holder=me&ttl_ms=600000&slots=2&note=x&lock_delay_ms=5"):
            for status in (201, 200):
                answer = web.ask("PUT", f"/v1/locks/{path}")
                assert answer.status == status and "unchanged" not in answer.json(), answer
        again = web.acquire("db", holder="me", ttl_ms=5000).json()
        assert (again["ttl_ms"], again["unchanged"]) == (600000, ["ttl_ms", "lock_delay_ms", "slots", "note"]), again


def test_a_change_with_an_unknown_key_is_refused_and_changes_nothing():
    def assert_refused(key, *request):
        answer = web.ask(*request)
        assert kind(answer) == (400, "bad-field") and answer.json()["detail"] == f"This request has no field {key}.", (request, answer)

    with Cluster(followers=0) as cluster, Web(cluster) as web:
        for key, query in ("ttl", "ttl=600000"), ("TTL_MS", "TTL_MS=600000"), ("wait", "ttl_ms=600000&wait"), ("token", "token=1"):
            assert_refused(key, "PUT", f"/v1/locks/a?{query}")
            assert_refused(key, "PUT", f"/v1/locks/a?{query}", {"ttl_ms": 5000})
        assert web.get("/v1/locks/a?_=1")["held"] is False

        token = web.take("a", also=["b"], ttl_ms=600000)
        assert_refused("ttl_ms", "POST", "/v1/locks/a?ttl_ms=900000", {"token": token})
        assert_refused("al", "DELETE", f"/v1/locks/a?token={token}&al=1")
        assert_refused("al", "DELETE", f"/v1/locks/a?token={token}", {"al": True})
        assert [web.get(f"/v1/locks/{lock}")["held"] for lock in "ab"] == [True, True]
        assert web.ask("DELETE", f"/v1/locks/a?token={token}", {"all": True}).status == 204
        assert [web.get(f"/v1/locks/{lock}")["held"] for lock in "ab"] == [False, False]


def test_a_lock_is_acquired_renewed_and_released():
    with Cluster() as cluster, Web(cluster) as web:
        answer = web.acquire("db", ttl_ms=ms(60), note="moves tables")
        held = answer.json()
        assert answer.status == 201 and 0 < held["expires_ms"] <= held["ttl_ms"] == ms(60), answer
        shown_here, = web.get("/v1/locks/db")["holders"]
        assert (shown_here["token"], shown_here["note"], shown_here["owner"]) == (held["token"], "moves tables", held["owner"])
        assert shown(cluster, "db")["token"] == held["token"]
        # Somebody else, through any door.
        refused = web.acquire("db")
        assert kind(refused) == (409, "held") and refused.json()["token"] == held["token"]
        assert tool(cluster, "preempt", "db")[0] == 1
        renewed = web.ask("POST", "/v1/locks/db", {"token": held["token"]})
        assert renewed.status == 200 and renewed.json()["token"] == held["token"]
        assert web.release("db", held["token"]).status == 204
        assert kind(web.release("db", held["token"])) == (404, "not-held")
        assert kind(web.ask("POST", "/v1/locks/db", {"token": held["token"]})) == (404, "not-held")
        assert web.get("/v1/locks/db")["held"] is False


def test_a_fixed_lease_shows_its_time():
    with Cluster(followers=0) as cluster, Web(cluster) as web:
        environment = {**os.environ, "XDG_STATE_HOME": str(cluster.directory / "state")}
        for lock, time_ms in (("day", 86_400_000), ("endless", "never")):
            subprocess.run([BUILD / "tests/with_fixed", cluster.leader.address, "preempt", "0", str(time_ms), lock],
                           env=environment, capture_output=True, check=True)
        (day,), (endless,) = (web.get(f"/v1/locks/{lock}")["holders"] for lock in ("day", "endless"))
        assert day["fixed"] and 80_000_000 < day["expires_ms"] <= day["ttl_ms"] == 86_400_000, day
        assert endless["fixed"] and (endless["session"], endless["ttl_ms"], endless["expires_ms"]) == (None,) * 3
        assert kind(web.acquire("endless")) == (409, "held")


def test_a_user_has_a_name_only_on_the_host_of_a_member():
    with Cluster(followers=0) as cluster, Web(cluster) as web:
        host = socket.gethostname()
        assert web.get(f"/v1/user?id=uid:33@{host}") == {"name": "www-data"}
        for unknown in (f"uid:4000000123@{host}", f"uid:4294967329@{host}", "uid:33@elsewhere", "uid:33", "tcp", ""):
            assert web.get(f"/v1/user?id={unknown}") == {"name": None}


def test_a_holder_that_asks_again_has_one_lock():
    with Cluster(followers=0) as cluster, Web(cluster) as web:
        token = web.take("job", holder="cron-1", ttl_ms=ms(60))
        for _ in range(3):
            again = web.acquire("job", holder="cron-1", ttl_ms=ms(60))
            assert again.status == 200 and again.json()["token"] == token, again
        assert kind(web.acquire("job", holder="cron-2")) == (409, "held")
        # A shared lock, too.
        shared = web.take("read", holder="a", slots="shared")
        assert web.acquire("read", holder="a", slots="shared").json()["token"] == shared
        other = web.take("read", holder="b", slots="shared")
        assert {hold["token"] for hold in web.get("/v1/locks/read")["holders"]} == {shared, other}
        assert web.release("read", shared).status == web.release("read", other).status == web.release("job", token).status == 204


def send(stack, web, fields):
    """Asks for the lock "db", and waits for no answer."""
    connection = begin(stack, web, "PUT", "/v1/locks/db", fields)
    web.wait_until_read()
    return connection


def test_a_holder_that_asks_again_before_the_answer_has_one_lock():
    with Cluster(followers=0) as cluster, Web(cluster) as web, contextlib.ExitStack() as stack:
        for fields in ({"holder": "job", "ttl_ms": ms(600)}, {"holder": "reader", "ttl_ms": ms(600), "slots": "shared"}):
            cluster.leader.process.send_signal(signal.SIGSTOP)
            requests = [send(stack, web, fields) for _ in range(4)]
            cluster.leader.process.send_signal(signal.SIGCONT)
            answers = [connection.getresponse() for connection in requests]
            assert [answer.status for answer in answers] == [503, 503, 503, 201], answers
            token = json.loads(answers[-1].read())["token"]
            assert [hold["token"] for hold in web.get("/v1/locks/db")["holders"]] == [token]
            assert web.release("db", token).status == 204


def test_a_client_that_left_before_its_answer_holds_no_lock():
    with Cluster(followers=0) as cluster, Web(cluster) as web, contextlib.ExitStack() as stack:
        for fields in ({}, {"holder": "job"}):
            token = take(cluster, "db")
            connection = send(stack, web, {**fields, "ttl_ms": ms(600), "wait_ms": ms(600)})
            wait_for_queue(cluster, "db", 1)
            # It gets the lock while nobody can tell it.
            web.process.send_signal(signal.SIGSTOP)
            give_back(cluster, token, "db")
            wait_until(lambda token=token: tokens_of(cluster, "db") not in ([], [token]), "the grant")
            connection.close()
            web.process.send_signal(signal.SIGCONT)
            wait_until(lambda: not web.get("/v1/locks/db")["held"], "the lock is released again")


def test_clients_whose_answers_are_lost_at_its_end_hold_no_locks():
    info = {"ID": "0c7a5dbf-8a3c-4f0a-9d1e-000000000001"}
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        with Web(cluster) as web:
            pause(cluster.followers)
            connections = [begin(stack, web, "PUT", "/v1/locks/db", {"ttl_ms": ms(600)}), begin(stack, web, "LOCK", "/terraform/shop", info)]
            web.wait_until_read()
            web.process.send_signal(signal.SIGTERM)
            assert [connection.getresponse().status for connection in connections] == [503, 503]
            go_on(cluster.followers)
        wait_until(lambda: tokens_of(cluster, "db") == tokens_of(cluster, "terraform/shop") == [], "the locks are released")


def test_fields_are_read_strictly():
    with Cluster(followers=0) as cluster, Web(cluster) as web:
        for fields in ({"ttl": 1000}, {"ttl_ms": "1000"}, {"ttl_ms": 999}, {"ttl_ms": 1e9}, {"ttl_ms": -1}, {"ttl_ms": 1000.5},
                       {"wait_ms": 3_600_001}, {"note": "a\nb"}, {"note": "x" * 256}, {"nose": None},
                       {"holder": "a b"}, {"holder": "x" * 41}, {"slots": 0}, {"slots": "many"}, {"lock_delay_ms": True}):
            assert kind(web.acquire("a", **fields)) == (400, "bad-field"), fields
        assert web.acquire("a", **{"x" + 60 * "ä": 1}).json()["detail"] == "This request has no field with such a name."
        for body in ({}, {"token": 0}, {"token": 1.5}, {"token": 2**60}):
            assert kind(web.ask("POST", "/v1/locks/a", body)) == (400, "bad-field"), body
        for number in (2**64, 2**70, -(2**70), 2**64 + 1000, 1e300, float("inf"), float("nan")):
            for field in ("ttl_ms", "wait_ms", "lock_delay_ms", "slots"):
                answer = web.acquire("a", **{field: number})
                assert kind(answer) == (400, "bad-field") and answer.json()["detail"].startswith(f"{field} must be a number from "), (answer, number)
            assert kind(web.ask("POST", "/v1/locks/a", {"token": number})) == (400, "bad-field"), number
        for body in (b'{"ttl_ms": 01000}', b'{"ttl_ms": 60000e}', b'{"ttl_ms": 1000,}', b"[]", b"1", b"18446744073709551616"):
            assert kind(web.ask("PUT", "/v1/locks/a", body)) == (400, "bad-json"), body
        for query in ("", "?token=", "?token=0", "?token=x"):
            assert kind(web.ask("DELETE", f"/v1/locks/a{query}")) == (400, "bad-field"), query
        for query in ("limit=0", "limit=1001", "limit=x", "waiting=x", "after=x", "after=1:", "after=x:y"):
            assert kind(web.ask("GET", f"/v1/locks?{query}")) == (400, "bad-query"), query
        assert kind(web.ask("GET", "/v1/events?per_second=0")) == (400, "bad-query")
        assert kind(web.acquire("x" * 256)) == (400, "bad-name")
        assert web.get("/v1/locks")["locks"] == []


def test_whole_numbers_may_have_a_point_or_an_exponent():
    with Cluster(followers=0) as cluster, Web(cluster) as web:
        for number in (b"60000.0", b"6e4", b"0.6E+5"):
            held = web.ask("PUT", "/v1/locks/a", b'{"ttl_ms": %s, "slots": 2.0, "wait_ms": -0.0}' % number)
            assert held.status == 201 and held.json()["ttl_ms"] == 60_000, held
            assert web.ask("POST", "/v1/locks/a", b'{"token": %d.0}' % held.json()["token"]).status == 200
            assert web.release("a", held.json()["token"]).status == 204


def test_names_and_notes_stay_text():
    with Cluster(followers=0) as cluster, Web(cluster) as web:
        for name in HOSTILE:
            path = urllib.parse.quote(name, safe="")
            token = web.take(path, note=name)
            found, = web.get(f"/v1/locks?prefix={path}")["locks"]
            assert (found["lock"], found["note"], found["token"]) == (name, name, token)
            assert web.get(f"/v1/locks/{path}")["lock"] == name
            assert web.release(path, token).status == 204
        # A slash may stay.
        web.take("a/b/c")
        assert web.get("/v1/locks/a%2Fb%2Fc")["held"]


def test_a_wait_ends_with_its_time_or_its_client():
    with Cluster(followers=0) as cluster, Web(cluster) as web, contextlib.ExitStack() as stack:
        token = web.take("db", ttl_ms=ms(600))
        assert kind(web.acquire("db", wait_ms=100)) == (409, "held")
        connection = begin(stack, web, "PUT", "/v1/locks/db", {"wait_ms": 3_600_000})
        wait_for_queue(cluster, "db", 1)
        assert [each["owner"] for each in web.get("/v1/locks/db")["queue"]] == [web.get("/v1/locks/db")["holders"][0]["owner"]]
        connection.close()
        wait_for_queue(cluster, "db", 0)
        assert web.release("db", token).status == 204
        assert web.get("/v1/locks/db")["held"] is False


def test_a_holder_that_lost_its_connection_waits_on():
    with Cluster(followers=0) as cluster, Web(cluster) as web, contextlib.ExitStack() as stack:
        token = web.take("db", ttl_ms=ms(600))
        for _ in range(3):
            connection = begin(stack, web, "PUT", "/v1/locks/db", {"holder": "job", "wait_ms": 3_600_000})
            wait_for_queue(cluster, "db", 1)
            connection.close()
        waiter = Asking(web, "db", holder="job", wait_ms=ms(600), ttl_ms=ms(60))
        wait_for_queue(cluster, "db", 1)
        assert web.release("db", token).status == 204
        held = waiter.wait()
        assert held.status in (200, 201) and [hold["token"] for hold in web.get("/v1/locks/db")["holders"]] == [held.json()["token"]], held


def test_without_a_majority_nobody_is_told_that_he_holds_a_lock():
    with Cluster() as cluster, Web(cluster) as web:
        health = web.get("/health")
        assert health["healthy"] and health["leader"]
        nodes = web.get("/v1/nodes")
        assert {node["name"] for node in nodes["nodes"]} == {"leader", "follower-1", "follower-2"} and nodes["voters"] == 3, nodes
        assert {node["state"] for node in nodes["nodes"]} == {"connected"} and nodes["majority"] and nodes["leader"] == "leader"
        for node in cluster.followers:
            node.kill()
        wait_until(lambda: web.ask("GET", "/health").status == 503, "an unhealthy cluster")
        nodes = web.get("/v1/nodes")
        assert not nodes["majority"] and len(nodes["nodes"]) == 3
        answer = web.acquire("db")
        assert answer.status == 503 and answer.headers["Retry-After"] == "1", answer
        cluster.leader.kill()
        assert web.ask("GET", "/v1/nodes").status == 503
        wait_until(lambda: web.ask("GET", "/health").json()["reason"], "a reason")
        for node in cluster.nodes:
            node.start()
        wait_until(lambda: web.ask("GET", "/health").status == 200, "a healthy cluster")


def test_the_examples_of_the_manual_work():
    """1234 stands for the token."""
    text = (ROOT / "packaging/man/dlock-web.8.md").read_text(encoding="utf-8").partition("\n## LOCKS\n")[2].partition("\n## ")[0]
    examples = re.findall(r"^```sh\n(.*?)^```$", text, re.M | re.S)
    shown = json.loads(re.search(r"^```text\n(.*)", text, re.M)[1])
    with Cluster(followers=0) as cluster, Web(cluster) as web:
        token, tokens = "1234", []
        for example in examples:
            command = example.replace(":7480", f":{web.port}").replace("1234", token)
            done = subprocess.run(["sh", "-ec", command], capture_output=True, text=True, timeout=PATIENCE, check=True)
            if "PUT" in example:
                assert list(json.loads(done.stdout)) == list(shown), done.stdout
            token = str(json.loads(done.stdout)["token"]) if done.stdout else token
            tokens.append(token)
        assert len(tokens) == 3 and len(set(tokens)) == 1 and tokens[0] != "1234", tokens
        assert web.get("/v1/locks")["locks"] == []


def all_pages(web, query):
    """(locks, number of answers)"""
    names, after, answers = [], "", 0
    while after is not None:
        page = web.get(f"/v1/locks?{query}&after={urllib.parse.quote(after)}")
        names += [row["lock"] for row in page["locks"]]
        after, answers = page["next"], answers + 1
    return names, answers


def test_lists_are_paged_and_searched_without_reading_all_at_once():
    """More locks than one request looks at."""
    count = 21_000
    with Cluster(followers=0) as cluster, Web(cluster) as web:
        hold_all(cluster, [f"lock-{number:05}" for number in range(1, count + 1)])
        for _ in range(3):
            take(cluster, "--shared", "lock-shared")
        names, answers = all_pages(web, "prefix=lock-000&limit=7")
        assert names == [f"lock-{number:05}" for number in range(1, 100)] and answers == 15
        names, _ = all_pages(web, "prefix=lock-s&limit=1")
        assert names == 3 * ["lock-shared"]
        # The only match is behind what one request reads.
        first = web.get("/v1/locks?search=LOCK-20999")
        assert first["locks"] == [] and first["next"], first
        assert all_pages(web, "search=LOCK-20999") == (["lock-20999"], 2)
        # Many matches do not wait for the rest of the search.
        first = web.get("/v1/locks?search=lock-00&limit=1000")
        assert 100 <= len(first["locks"]) < 1000 and first["next"], len(first["locks"])
        assert len(all_pages(web, "search=lock-00&limit=1000")[0]) == 999
        assert all_pages(web, "waiting=1") == ([], 1)
        Asking(web, "lock-20999", wait_ms=ms(600))
        wait_for_queue(cluster, "lock-20999", 1)
        assert all_pages(web, "waiting=1") == (["lock-20999"], 1)
        for name in "lock-00007", "lock-shared":
            Asking(web, name, wait_ms=ms(600))
            wait_for_queue(cluster, name, 1)
        assert all_pages(web, "waiting=1&limit=2") == (["lock-00007", "lock-20999", *3 * ["lock-shared"]], 3)
        assert all_pages(web, "waiting=1&prefix=lock-2") == (["lock-20999"], 1)
        assert all_pages(web, "waiting=1&prefix=lock-1") == ([], 1)
        assert len(all_pages(web, "prefix=lock-20&limit=300")[0]) == 1000


@takes_long
def test_a_million_locks_take_no_memory_of_dlock_web():
    # Fewer under sanitizers.
    count, part = int(os.environ.get("MANY_LOCKS", "1000000")), 50_000
    with Cluster(followers=0) as cluster, Web(cluster) as web:
        for first in range(0, count, part):
            hold_all(cluster, [f"lock-{number:06}" for number in range(first, first + part)])
        assert web.get("/v1/nodes")["locks"] == count
        assert len(all_pages(web, "prefix=lock-0500&limit=9")[0]) == 100
        last = f"lock-{count - 1:06}"
        assert all_pages(web, f"search={last}") == ([last], count / 20_000)
        assert all_pages(web, "waiting=1") == ([], 1)
        assert len(web.get("/v1/locks?limit=1000")["locks"]) == 1000
        assert is_sanitized(web) or own_mib(web) < 16


def test_events_tell_every_change_once():
    with Cluster() as cluster, Web(cluster) as web:
        web.take("before")
        with Events(web) as events:
            assert events.next()[0] == "anew"
            token = web.take("db", note="<b>")
            event, last, data = events.next()
            assert (event, data["kind"], data["lock"], data["token"], data["note"], last) == ("change", "granted", "db", token, "<b>", str(data["after"]))
            # While nobody else listens, a browser that comes back misses nothing.
        web.release("db", token)
        with Events(web, last=last) as events:
            assert events.next()[2]["kind"] == "released"
            cluster.leader.kill()
            wait_until(lambda: web.acquire("later").status in (201, 409), "a new leader")
            assert events.next_change("later") == "granted"
            with Events(web, last=last) as second:
                assert second.next()[2]["kind"] == "released" and second.next_change("later") == "granted"
        # An id that never was.
        with Events(web, last=str(2**60)) as events:
            assert events.next()[0] == "anew"


def test_events_can_be_chosen_and_thinned():
    with Cluster(followers=0) as cluster, Web(cluster) as web:
        with Events(web, "?prefix=app/") as some, Events(web, "?per_second=2") as few:
            assert some.next()[0] == few.next()[0] == "anew"
            begin = time.monotonic()
            for number in range(5):
                web.take(f"db-{number}")
            assert time.monotonic() - begin < PATIENCE
            web.take("app/x")
            assert some.next()[2]["lock"] == "app/x"
            changes = skipped = 0
            while changes + skipped < 6:
                event, _, data = few.next()
                changes += event == "change"
                skipped += data["changes"] if event == "skipped" else 0
            assert changes + skipped == 6


def test_of_very_many_changes_a_page_hears_of_some_and_how_many_there_were():
    count = 5000
    with Cluster(followers=0) as cluster, Web(cluster) as web, Events(web, "?per_second=5") as events:
        assert events.next()[0] == "anew"
        hold_all(cluster, [f"lock-{number}" for number in range(count)])
        changes = skipped = 0
        while changes + skipped < count:
            event, _, data = events.next()
            changes += event == "change"
            skipped += data["changes"] if event == "skipped" else 0
        # The estimate counts entries, and the leader may write the sum of its map among them.
        others = cluster.leader.sql("SELECT idx FROM log WHERE kind != 'preempt' "
                                    "AND idx > (SELECT min(idx) FROM log WHERE kind = 'preempt')")
        assert changes + skipped <= count + len(others), (changes, skipped, others)
        # Who wants all of them gets all.
        with Events(web, "?prefix=more/") as every:
            assert every.next()[0] == "anew"
            names = [f"more/{number}" for number in range(1000)]
            hold_all(cluster, names)
            assert [every.next()[2]["lock"] for _ in names] == names


def test_it_stops_while_clients_have_sent_several_requests():
    with Cluster(followers=0) as cluster, contextlib.ExitStack() as stack:
        with Web(cluster) as web:
            body = b'{"wait_ms": 3600000}'
            request = b"PUT /v1/locks/db HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body)
            web.take("db", ttl_ms=ms(600))
            connection = stack.enter_context(socket.create_connection((web.host, web.port), timeout=PATIENCE))
            connection.sendall(3 * request + b"GET /v1/events HTTP/1.1\r\nHost: localhost\r\n\r\n")
            wait_for_queue(cluster, "db", 1)
        assert connection.recv(4096).startswith(b"HTTP/1.1 503 ")


def test_a_browser_that_missed_many_changes_gets_events_again():
    quotes = '"' * 250
    with Cluster(followers=0) as cluster, Web(cluster) as web, Events(web) as events, contextlib.closing(web.connect()) as connection:
        def change(number):
            connection.request("PUT", f"/v1/locks/{urllib.parse.quote(quotes)}{number:04}", json.dumps({"note": quotes + "12345", "holder": "x" * 40}),
                               {"Content-Type": "application/json"})
            answer = connection.getresponse()
            assert answer.read() and answer.status == 201

        assert events.next()[0] == "anew"
        change(0)
        first = events.next()[1]
        for number in range(1, 200):
            change(number)
            last = events.next()[1]
        # As many as are remembered, with the longest texts.
        with Events(web, last=first) as again:
            assert [again.next()[0] for _ in range(1, 200)] == 199 * ["change"]
        for number in range(200, 500):
            change(number)
            events.next()
        with Events(web, last=last) as again:
            assert again.next()[0] == "anew"


def test_a_holder_whose_lock_was_broken_does_not_get_it_again():
    with Cluster(followers=0) as cluster, Web(cluster) as web:
        web.take("db", holder="job", ttl_ms=ms(600))
        assert tool(cluster, "break", "--reason", "it hangs", "db")[0] == 0
        assert kind(web.acquire("db", holder="job")) == (409, "held")
