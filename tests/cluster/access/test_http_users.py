"""A lock over HTTP counts for the user who has asked dlock-web (G8)."""
import contextlib
import json
import os

from asking import history, shown, tokens_of, wait_for_queue
from commands import tool
from exchanges import kind
from kinds import needs_root
from nodes import STEADY, Cluster, go_on, ms, pause, wait_until
from serving import JSON, Web
from users import NOBODY, acting_as

# Debian has these users. The first runs the gateway.
BIN, DAEMON, SYS, WWW_DATA = 2, 1, 3, 33
LONG_MS = ms(600)


@contextlib.contextmanager
def service():
    """A gateway on a follower, with the directory that systemd would make for it."""
    cluster = Cluster(followers=2, settings=STEADY)
    (cluster.directory / "troubles/dlock-web").mkdir(parents=True)
    os.chown(cluster.directory / "troubles/dlock-web", BIN, BIN)
    for node in cluster.nodes:
        node.environment["DLOCK_TROUBLE_DIRECTORY"] = str(cluster.directory / "troubles")
    with cluster:
        cluster.directory.chmod(0o777)
        web = Web(cluster, prefix=["setpriv", f"--reuid={BIN}", "--clear-groups"])
        web.environment["DLOCK_SERVER"] = cluster.followers[0].address
        os.chown(cluster.directory / "web-state", BIN, BIN)
        with web:
            yield cluster, web


def allow(cluster, *words):
    status, out, error = tool(cluster, "allow", *words)
    assert status == 0, (out, error)


def send(web, user, lock, **fields):
    """Returns the connection, on which the answer will come."""
    connection = web.connect(local=True)
    with acting_as(user):
        connection.connect()
    connection.request("PUT", f"/v1/locks/{lock}", json.dumps({"ttl_ms": LONG_MS} | fields), JSON)
    return connection


def status_of(connection):
    with contextlib.closing(connection):
        return connection.getresponse().status


@needs_root
def test_a_rule_admits_its_user_over_http():
    with service() as (cluster, web):
        allow(cluster, "shop/", "daemon", "www-data")
        with acting_as(NOBODY):
            refusal = web.acquire("shop/a")
            assert refusal.status == 403 and "nobody on follower-1 may not take it" in refusal.json()["detail"], refusal
        with acting_as(DAEMON):
            token = web.take("shop/a", ttl_ms=LONG_MS, holder="job")
            assert web.acquire("shop/a", ttl_ms=LONG_MS, holder="job").json()["token"] == token
            assert web.ask("POST", "/v1/locks/shop/a", {"token": token}).status == 200
        assert shown(cluster, "shop/a")["user"] == f"uid:{DAEMON}"
        assert [event["user"] for event in history(cluster, "shop/a")] == [f"uid:{DAEMON}"]
        with acting_as(NOBODY):
            assert kind(web.release("shop/a", token)) == (403, "not-yours")

        # Root and www-data are not who they are.
        assert "bin on follower-1 may not take it" in web.acquire("shop/b").json()["detail"]
        with acting_as(WWW_DATA):
            assert "dlock-web on follower-1 may not take it" in web.acquire("shop/b").json()["detail"]
        allow(cluster, "all/", "dlock-web")
        assert [status_of(send(web, user, f"all/{user}")) for user in (NOBODY, DAEMON, WWW_DATA)] == [201] * 3

        for node in cluster.nodes:
            node.kill()
            node.bring_up()
        with acting_as(DAEMON):
            wait_until(lambda: web.release("shop/a", token).status in (204, 404), "the release")
        assert tokens_of(cluster, "shop/a") == []


@needs_root
def test_users_whose_names_are_looked_up_at_once_keep_their_own():
    with service() as (cluster, web):
        allow(cluster, "shop/", "daemon", "sys")
        users = [DAEMON, NOBODY, SYS, WWW_DATA] * 5
        pause(cluster.followers[:1])
        connections = [send(web, user, f"shop/{number}") for number, user in enumerate(users)]
        go_on(cluster.followers[:1])
        assert list(map(status_of, connections)) == [201, 403, 201, 403] * 5


@needs_root
def test_the_preview_of_a_rule_knows_who_came_over_http():
    with service() as (cluster, web):
        assert status_of(send(web, DAEMON, "shop/a")) == 201
        status, out, _ = tool(cluster, "allow", "shop/", "sys")
        assert status == 1 and "would be refused: daemon on follower-1" in out, out
        allow(cluster, "shop/", "dlock-web")
        allow(cluster, "shop/", "daemon")


@needs_root
def test_evict_ends_the_locks_of_one_user():
    with service() as (cluster, web):
        assert [status_of(send(web, user, f"of/{user}")) for user in (DAEMON, SYS)] == [201, 201]
        status, out, error = tool(cluster, "evict", "--reason", "a test", f"uid:{DAEMON}")
        assert status == 0, (out, error)
        wait_until(lambda: not tokens_of(cluster, f"of/{DAEMON}"), "the end of the lock")
        assert tokens_of(cluster, f"of/{SYS}")


@needs_root
def test_only_the_service_asks_for_other_users():
    with service() as (cluster, _):
        allow(cluster, "shop/", "daemon", "dlock-web")
        words = f"--client=web-1a2b3c4d-{DAEMON}-a", "preempt"
        status, _, error = tool(cluster, *words, "shop/a", user=NOBODY)
        assert status == 125 and "nobody on" in error, error
        assert tool(cluster, *words, "free", user=NOBODY)[0] == 0
        assert shown(cluster, "free")["user"] == f"uid:{NOBODY}"


@needs_root
def test_the_waiters_of_a_killed_gateway_leave():
    with service() as (cluster, web):
        assert tool(cluster, "preempt", "a")[0] == 0
        with contextlib.closing(send(web, DAEMON, "a", wait_ms=LONG_MS)):
            wait_for_queue(cluster, "a", 1)
            web.process.kill()
            web.process.wait()
            wait_for_queue(cluster, "a", 0)
        web.start()
