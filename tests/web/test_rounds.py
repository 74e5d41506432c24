"""An HTTP lock costs two rounds among the voters and leaves no row, and its answers are right all the same (F12, Z14, Z15)."""
import contextlib
import json
import uuid

from asking import shown, tokens_of, wait_for_leader, wait_for_queue
from commands import tool
from exchanges import NOBODY, begin, info, kind
from hosts import Hosts
from kinds import needs_root, takes_long
from network import CUT
from nodes import Cluster, go_on, ms, pause, wait_until
from serving import Web
from tap import Tap

SERVICE = 65533
LONG = {"ttl_ms": ms(600)}


def web_behind(cluster, tap):
    web = Web(cluster)
    web.environment["DLOCK_SERVER"] = tap.address
    return web


@contextlib.contextmanager
def tapped(followers=0, user=None):
    with Cluster(followers) as cluster, Tap(cluster, cluster.nodes[-1], user) as tap, web_behind(cluster, tap) as web:
        yield cluster, tap, web


def take_id(cluster, client, *words):
    """Another user acquires a lock under this client id."""
    assert tool(cluster, f"--client={client}", "preempt", *(words or ["taken"]), user=NOBODY)[0] == 0


def test_a_free_lock_costs_two_rounds_and_a_refusal_one():
    with tapped(followers=2) as (_, tap, web):
        for fields in {}, {"wait_ms": ms(600)}, {"slots": 1}, {"also": ["files"]}:
            token = web.take("db", holder=str(uuid.uuid4()), **LONG, **fields)
            assert tap.take_rounds() == ["preempt"]
            refusal = web.acquire("db", holder=str(uuid.uuid4()))
            assert (refusal.status, refusal.json()["token"], tap.take_rounds()) == (409, token, ["preempt"])
            assert (web.release("db", token).status, tap.take_rounds()) == (204, ["release"])


def test_a_remembered_grant_saves_the_read_and_changes_no_answer():
    with tapped() as (cluster, tap, web):
        token = web.take("db", **LONG)
        assert (web.ask("POST", "/v1/locks/db", {"token": token}).status, web.release("db", token).status) == (200, 204)
        assert tap.requests == ["preempt", "renew", "release"]
        again, pair = web.take("db", **LONG), web.take("left", also=["right"], **LONG)
        assert web.release("left", pair).status == 204
        for lock, wrong in ("db", token), ("other", again), ("left", pair):
            assert (web.ask("POST", f"/v1/locks/{lock}", {"token": wrong}).status, web.release(lock, wrong).status) == (404, 404)
        assert (tokens_of(cluster, "db"), tokens_of(cluster, "right")) == ([again], [pair])


def test_waiters_do_not_try_a_lock_that_was_just_taken():
    with tapped() as (_, tap, web):
        def first_round():
            tap.take_rounds()
            answer = web.acquire("db", holder=str(uuid.uuid4()), wait_ms=1)
            assert answer.status == 409 or web.release("db", answer.json()["token"]).status == 204
            return tap.take_rounds()[0]

        token = web.take("db", **LONG)
        assert [first_round() for _ in range(3)] == ["preempt", "check", "check"]
        assert web.release("db", token).status == 204
        assert [first_round() for _ in range(3)] == ["check", "preempt", "preempt"]


def test_a_late_grant_has_a_fresh_lease():
    with tapped() as (cluster, tap, web):
        def outlast_the_lease():
            with cluster.leader.client("clock") as clock:
                assert clock.preempt("clock", ttl_ms=2000).token
            wait_until(lambda: not tokens_of(cluster, "clock"), "a lease of the same length ends")

        tap.before["preempt"] = outlast_the_lease
        assert web.take("db", holder="ann", ttl_ms=2000)
        assert tap.take_rounds()[:2] == ["preempt", "renew"]


@takes_long
def test_puts_leave_nothing_more_to_undo_while_an_outage_lasts():
    with Cluster(followers=1) as cluster, Tap(cluster, cluster.leader) as tap, web_behind(cluster, tap) as web:
        tap.before["preempt"] = lambda: pause(cluster.followers)
        assert kind(web.acquire("first", holder="ann", **LONG)) == (503, "unknown")
        tap.take_rounds()
        assert web.acquire("second", holder="bob", **LONG).status == 503
        assert set(tap.take_rounds()) - {"cancel"} == {"check"}
        go_on(cluster.followers)
        wait_until(lambda: web.acquire("first", holder="cy").status == 201, "the first PUT is undone")


def test_random_holders_leave_no_rows():
    with Cluster(followers=1) as cluster:
        with Web(cluster) as web:
            kept = web.acquire("kept", holder="kept", **LONG).json()["owner"]
            for fields in 10 * ({}, {"slots": 3}):
                assert web.release("db", web.take("db", holder=str(uuid.uuid4()), **LONG, **fields)).status == 204
            assert web.acquire("kept", holder=str(uuid.uuid4()), wait_ms=50).status == 409
            last = web.acquire("last", holder="last", **LONG).json()["owner"]
        for node in cluster.nodes:
            wait_until(lambda node=node: node.sql(f"SELECT id FROM client WHERE id = '{last}'"), f"{node.name} stores its table")
            assert node.sql("SELECT id FROM client WHERE id LIKE 'web-%' ORDER BY id") == [(kept,), (last,)]


def test_a_repeated_put_gets_its_hold_whatever_it_asks_for():
    with Cluster(followers=0) as cluster, Web(cluster) as web:
        for slots in 1, 3, "shared":
            lock = f"db-{slots}"
            others = [web.take(lock, holder="earlier", slots=slots, **LONG)] if slots != 1 else []
            token = web.take(lock, holder="ann", slots=slots, **LONG)
            for again in 1, 3, "shared":
                for wait_ms in 0, ms(5):
                    answer = web.acquire(lock, holder="ann", slots=again, wait_ms=wait_ms, **LONG)
                    assert (answer.status, answer.json()["token"]) == (200, token)
            assert (tokens_of(cluster, lock), shown(cluster, lock)["waiting"] or 0) == ([*others, token], 0)


def test_a_put_is_not_refused_for_its_own_hold_that_has_just_ended():
    with tapped() as (cluster, tap, web):
        grant = web.acquire("db", holder="ann", **LONG).json()
        with cluster.leader.client(grant["owner"]) as owner:
            tap.before["check"] = lambda: owner.release("db")
            assert web.take("db", holder="ann", **LONG) > grant["token"]


def test_waiters_keep_their_places_through_an_election():
    with Cluster() as cluster, Web(cluster) as web, contextlib.ExitStack() as stack:
        token = web.take("db", holder="first", **LONG)
        waiters = []
        for number in range(3):
            waiters.append(begin(stack, web, "PUT", "/v1/locks/db", {"holder": f"w{number}", "wait_ms": ms(600), **LONG}))
            wait_for_queue(cluster, "db", number + 1)
        cluster.leader.kill()
        wait_for_leader(cluster)
        assert web.acquire("db", holder="first", wait_ms=ms(600), **LONG).json()["token"] == token
        for waiter in waiters:
            assert web.release("db", token).status == 204
            assert web.acquire("db", holder="late").status == 409
            answer = waiter.getresponse()
            assert answer.status == 201
            token = json.load(answer)["token"]


@needs_root
def test_a_lagging_node_changes_no_answer():
    with Hosts() as cluster, Tap(cluster, cluster.leader) as tap, Web(cluster) as before:
        ended = before.take("ended", holder="ann", **LONG)
        pair = before.take("left", holder="bob", also=["right"], **LONG)
        cluster.wait_until_equal()
        lagging = cluster.followers[-1]
        cluster.network.begin("cut", cluster.network.around(lagging.number), loss=CUT)
        assert (before.release("ended", ended).status, before.release("left", pair).status) == (204, 204)
        new = before.take("new", holder="cy", **LONG)
        slot = before.take("pool", holder="cy", slots=2, **LONG)
        with lagging.client("reader") as reader:
            assert [reader.check(lock).token for lock in ("ended", "left", "new")] == [ended, pair, 0]
        tap.lagging = lagging

        for method, path, fields, status in (
            ("DELETE", f"ended?token={ended}", None, 404),
            ("POST", "ended", {"token": ended}, 404),
            ("POST", "left", {"token": pair}, 404),
            ("DELETE", f"left?token={pair}&all=1", None, 404),
            ("PUT", "ended", {"holder": "ann"}, 201),
            ("PUT", "pool", {"holder": "cy", "slots": 2}, 200),
            ("PUT", "new", {"holder": "cy"}, 200),
            ("PUT", "new", {"holder": "cy", "wait_ms": ms(5)}, 200),
            ("POST", "new", {"token": new}, 200),
            ("DELETE", f"new?token={new}", None, 204),
        ):
            # Only a new dlock-web can be told an older state than that of its own last answer.
            with web_behind(cluster, tap) as web:
                assert web.ask(method, f"/v1/locks/{path}", fields).status == status, (method, path, fields)
        assert [tokens_of(cluster, lock, cluster.leader.address) for lock in ("right", "pool")] == [[pair], [slot]]


@needs_root
def test_a_holder_keeps_its_lock_under_a_new_rule():
    with tapped(user=SERVICE) as (cluster, _, web):
        token = web.take("db", holder="ann", **LONG)
        assert tool(cluster, "allow", "--yes", "db", "root")[0] == 0
        assert web.acquire("db", holder="bob").status == 403
        assert web.acquire("db", holder="ann").json().get("token") == token


@needs_root
def test_a_release_is_answered_rightly_if_another_user_takes_its_id_at_once():
    with tapped(user=SERVICE) as (cluster, tap, web):
        grant = web.acquire("db", holder="ann", **LONG).json()
        tap.instead_of_answer["release"] = lambda: take_id(cluster, grant["owner"], "first")
        assert web.release("db", grant["token"]).status == 204

        grant = web.acquire("db", holder="bob", **LONG).json()
        with cluster.leader.client(grant["owner"]) as root:
            tap.before["release"] = lambda: (root.release("db"), take_id(cluster, grant["owner"], "second"))
            assert kind(web.release("db", grant["token"])) == (404, "not-held")
        grant = web.acquire("db", holder="cy", **LONG).json()
        with cluster.leader.client(grant["owner"]) as root:
            tap.before["renew"] = lambda: (root.release("db"), take_id(cluster, grant["owner"], "third"))
            assert kind(web.ask("POST", "/v1/locks/db", {"token": grant["token"]})) == (404, "not-held")
        assert web.ask("LOCK", "/terraform/shop", info()).status == 200
        owner = shown(cluster, "terraform/shop")["holders"][0]["owner"]
        with cluster.leader.client(owner) as root:
            tap.before["release"] = lambda: (root.release("terraform/shop"), take_id(cluster, owner, "terraform/taken"))
            assert web.ask("UNLOCK", "/terraform/shop", info()).status == 200

        assert kind(web.ask("UNLOCK", "/terraform/taken")) == (403, "refused")
        for lock in "first", "second":
            token, = tokens_of(cluster, lock)
            assert kind(web.release(lock, token)) == (403, "refused")


@needs_root
def test_a_holder_whose_id_was_taken_gets_one_hold():
    with tapped(user=SERVICE) as (cluster, tap, web):
        grant = web.acquire("db", holder="ann", **LONG).json()
        assert web.release("db", grant["token"]).status == 204
        take_id(cluster, grant["owner"], "--slots=4", "pool")
        tap.instead_of_answer["preempt"] = lambda: None
        tokens = [web.take("db", holder="ann", **LONG), web.take("pool", holder="ann", slots=4, **LONG)]
        for holds in 2, 1:
            answers = web.acquire("db", holder="ann"), web.acquire("pool", holder="ann", slots=4)
            assert [(each.status, each.json()["token"]) for each in answers] == [(200, token) for token in tokens]
            assert len(tokens_of(cluster, "pool")) == holds
            tool(cluster, f"--client={grant['owner']}", "release", "pool", user=NOBODY)
        take_id(cluster, grant["owner"].replace("-ann", "~AAAAbob"), "--slots=4", "pool")
        assert web.take("pool", holder="bob", slots=4)
