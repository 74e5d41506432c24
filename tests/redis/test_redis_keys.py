"""Keys of dlock-redis are locks. tests/unit/gateways/test_redis.c has the races, and the limits of scripts."""
import hashlib
import json
import signal
import time

from gateways import RELEASE, USERS, Client, Error, Gateway, allow_gateways, dlockctl, two_gateways
from hosts import Hosts
from kinds import needs_root, takes_long
from nodes import STEADY, Cluster, go_on, pause, wait_until
from sites import join

HOUR_MS = 3600000


def notes(cluster):
    """Of the held locks, by their names."""
    cluster.wait_until_equal()
    rows = map(json.loads, dlockctl(cluster, "--json", "list", "redis-key/").splitlines())
    return {row["lock"]: row["note"] for row in rows}


def test_keys_are_locks_that_dlockctl_shows_and_breaks():
    with two_gateways(followers=1) as (cluster, first, second):
        a, b = first.client(), Client(second.socket)
        long = "é" * 200
        assert a("SET", "job", "me", "NX", "PX", HOUR_MS) == "OK" and b("SET", "job", "you", "NX") is None
        assert a("SELECT", 15) == b("SELECT", 15) == "OK" and b("GET", "job") is None
        assert a("SETNX", b"\0\xff%\n ", b"\x80%41\0") == a("SETNX", long, "") == a("SETNX", long + "2", "x" * 255) == 1
        assert b("MGET", b"\0\xff%\n ", long, long + "2") == [b"\x80%41\0", b"", b"x" * 255]
        cut = f"redis-key/15/{'é' * 88}%-"
        assert notes(cluster) == {"redis-key/0/job": "me", "redis-key/15/%00%FF%25%0A ": "%80%2541%00",
                                  cut + hashlib.sha256(long.encode()).hexdigest(): None,
                                  cut + hashlib.sha256(f"{long}2".encode()).hexdigest(): "x" * 255}
        assert a("SELECT", 0) == b("SELECT", 0) == "OK" and b("PEXPIRE", "job", 2 * HOUR_MS) == 1 and HOUR_MS < a("PTTL", "job") <= 2 * HOUR_MS
        assert "preempt" in dlockctl(cluster, "history", "redis-key/0/job")

        dlockctl(cluster, "break", "--reason", "a test", "redis-key/0/job")
        a.fails("broken by an operator", "PEXPIRE", "job", HOUR_MS)
        dlockctl(cluster, "break", "--reason", "a test", "--now", "redis-key/0/job")
        assert b("SET", "job", "you", "NX") == "OK" and a("EVAL", RELEASE, 1, "job", "me") == 0 and a("EVAL", RELEASE, 1, "job", "you") == 1
        assert a("SETNX", "job", "for ever") == 1
        dlockctl(cluster, "break", "--reason", "a test", "redis-key/0/job")

        dlockctl(cluster, "preempt", "--note", "100%", "redis-key/0/job")
        assert a("GET", "job") == b"100%" and a("TTL", "job") == -1 and a("SETNX", "job", "me") == 0
        for words in ("DEL", "job"), ("EXPIRE", "job", 1), ("EVAL", RELEASE, 1, "job", "100%"):
            a.fails("not acquired through dlock-redis", *words)
        assert "redis-key/0/job" in notes(cluster)
        # Only the leader knows the rest of an ordinary lease.
        dlockctl(cluster, "preempt", "--ttl", "1h", "redis-key/0/lease")
        assert 3000 < a("TTL", "lease") <= 3600 and 3000 < b("TTL", "lease") <= 3600


def test_a_ttl_above_the_limit_is_refused_and_changes_nothing():
    most = 40 * 24 * 3600
    with two_gateways(followers=0) as (cluster, first, _):
        a = first.client()
        assert a("SET", "held", "me", "PX", HOUR_MS) == "OK"
        for key in "free", "held":
            for words in (("SET", key, "me", "EX", most + 1), ("SET", key, "me", "NX", "PX", most * 1000 + 1), ("SET", key, "me", "XX", "EX", most + 1),
                          ("SETEX", key, most + 1, "me"), ("PSETEX", key, most * 1000 + 1, "me"), ("EXPIRE", key, most + 1), ("PEXPIRE", key, most * 1000 + 1)):
                a.fails("at most 40 days (3456000 seconds)", *words)
                for call in "call", "pcall":
                    a.fails("at most 40 days", "EVAL", f"redis.call('setnx', KEYS[1], 'me') redis.{call}(unpack(ARGV)) return 1", 1, key, *words)
            # The gateway knows no command that names the end of a key as a date.
            for words in ("SET", key, "me", "EXAT", 2**33), ("SET", key, "me", "PXAT", 2**43), ("EXPIRE", key, most + 1, "GT"):
                a.fails("syntax error", *words)
            for words in ("EXPIREAT", key, 2**33), ("PEXPIREAT", key, 2**43), ("GETEX", key, "EX", most + 1):
                a.fails("unknown command", *words)
        assert notes(cluster) == {"redis-key/0/held": "me"} and 0 < a("PTTL", "held") <= HOUR_MS
        assert a("EXPIRE", "held", most) == 1 and most - 3600 < a("TTL", "held") <= most


def test_a_key_that_cannot_get_a_ttl_says_so():
    with two_gateways(followers=0) as (_, first, _):
        a = first.client()
        assert a("MSETNX", "one", "me", "two", "me") == 1
        for words in ("EXPIRE", "one", 3600), ("SET", "one", "me", "XX", "EX", 3600), ("EVAL", "return redis.call('expire', KEYS[1], 3600)", 1, "one"):
            a.fails("acquired with other keys and without a TTL", *words)
        assert a("TTL", "one") == a("TTL", "two") == -1
        assert a("DEL", "two") == a("EXPIRE", "one", 3600) == 1 and 0 < a("TTL", "one") <= 3600
        assert a("PERSIST", "one") == a("PEXPIRE", "one", 1) == 1


def test_a_lock_outlives_its_gateway_and_ends_after_its_time():
    with two_gateways(followers=1) as (_, first, second):
        b, begin = second.client(), time.monotonic()
        assert first.client()("SET", "short", "me", "PX", 500) == first.client()("SET", "long", "me") == b("SET", "tiny", "me", "PX", 1) == "OK"
        first.kill_and_start()
        wait_until(lambda: b("SET", "short", "you", "NX") == "OK", "the lock ends")
        assert time.monotonic() - begin >= 0.5
        assert b("EXISTS", "tiny") == 0 and first.client()("EVAL", RELEASE, 1, "long", "me") == 1


def test_without_a_rule_the_error_has_the_command_that_helps():
    with Cluster(0) as cluster, Gateway(cluster, cluster.nodes) as gateway:
        client = gateway.client()
        assert client("PING") == "PONG" and client("EVAL", "return 1", 0) == 1
        for words in ("GET", "k"), ("SET", "k", "v", "NX"), ("DEL", "k"), ("EVAL", "return 1", 1, "k"):
            advice = client.fails("dlockctl allow redis-key/", *words).partition("dlockctl ")[2]
        dlockctl(cluster, "allow", "redis-key/", "games")
        assert client.fails("allows: games. Run as root, and append those", "SET", "k", "v", "NX").endswith(advice) and notes(cluster) == {}
        dlockctl(cluster, *advice.split(), "games")
        assert client("SET", "k", "v", "NX") == "OK"
        dlockctl(cluster, "allow", "--remove", "redis-key/")
        wait_until(lambda: isinstance(client("GET", "k"), Error), "the gateway misses the rule")


def test_a_gateway_that_asks_over_tcp_is_told_to_use_a_socket():
    with two_gateways(followers=0) as (cluster, _, _):
        gateway = Gateway(cluster, cluster.nodes)
        gateway.environment["DLOCK_SERVER"] = cluster.leader.tcp
        with gateway:
            gateway.client().fails("name the socket of a node in DLOCK_SERVER", "SET", "k", "v", "NX")


def test_a_late_prolongation_does_not_undo_a_longer_one():
    with two_gateways() as (_, first, second):
        one, other = first.client(), second.client()
        for number in range(20):
            assert one("SET", number, "me", "PX", HOUR_MS) == "OK"
            for client, more in (one, 10 * HOUR_MS), (other, HOUR_MS):
                client.send("EVAL", "return redis.call('pexpire', KEYS[1], redis.call('pttl', KEYS[1]) + ARGV[1])", 1, number, more)
            assert (one.read(), other.read()) == (1, 1) and one("PTTL", number) > 10 * HOUR_MS


def test_a_client_that_left_before_the_reply_holds_no_lock():
    with two_gateways(followers=0) as (cluster, gateway, _):
        watcher = gateway.client()
        assert watcher("MSET", "one", "v", "two", "v") == "OK"
        clients = [gateway.client(), Client(gateway.socket), gateway.client(), Client(gateway.socket), Client(gateway.socket)]
        assert all(client("PING") == "PONG" for client in clients)
        gateway.process.send_signal(signal.SIGSTOP)
        clients[0].send("SET", "left-0", "v", "NX")
        clients[1].send("MSETNX", "left-1", "v", "left-2", "v")
        # These two only stop sending.
        for number in 2, 3:
            clients[number].send("SET", f"reads-{number}", "v", "NX")
            clients[number].socket.shutdown(1)
        clients[4].send("DEL", "one")
        clients[4].send("DEL", "two")
        for number in 0, 1, 4:
            clients[number].close()
        gateway.process.send_signal(signal.SIGCONT)
        assert clients[2].read() == clients[3].read() == "OK"
        wait_until(lambda: all("release" in dlockctl(cluster, "history", f"redis-key/0/left-{number}") for number in range(3)), "the undos")
        wait_until(lambda: set(notes(cluster)) == {"redis-key/0/reads-2", "redis-key/0/reads-3"}, lambda: notes(cluster))


@needs_root
def test_a_gateway_on_a_guest_needs_the_rule_of_the_manual():
    with Hosts(followers=0, spare=1) as cluster:
        join(cluster, 2, "--guest", "follower-1")
        leader = cluster.leader.address
        with Gateway(cluster, [cluster.leader]) as first, Gateway(cluster, cluster.followers) as second:
            a, b = first.client(), second.client()
            dlockctl(cluster, "--server", leader, "allow", "redis-key/", USERS[0])
            assert a("SET", "job", "me") == "OK"
            for words in ("SETNX", "other", "you"), ("EXPIRE", "job", 1), ("DEL", "job"):
                b.fails("may not take it", *words)
            dlockctl(cluster, "--server", leader, "allow", "redis-key/", f"{USERS[0]}@*")
            assert b("SETNX", "other", "you") == b("EXPIRE", "job", 600) == b("DEL", "job") == a("DEL", "other") == 1


@takes_long
def test_without_a_majority_commands_fail_and_no_lock_is_held_later():
    with Cluster(2, STEADY) as cluster:
        allow_gateways(cluster)
        with Gateway(cluster, [cluster.leader]) as gateway:
            commands = ("SET", "new", "v", "NX"), ("GET", "held"), ("EXISTS", "free"), ("EVAL", RELEASE, 1, "held", "other")
            clients = [gateway.client() for _ in commands]
            assert clients[0]("SET", "held", "v") == "OK"
            pause(cluster.followers)
            for client, words in zip(clients, commands):
                client.send(*words)
            replies = [client.read() for client in clients]
            assert all(isinstance(reply, Error) and reply.startswith("UNAVAILABLE unknown: ") for reply in replies), replies
            assert clients[0]("PING") == "PONG"
            go_on(cluster.followers)
            wait_until(lambda: (reply := clients[0]("GET", "new")) is None or not isinstance(reply, Error), "the cluster answers")
            assert clients[0]("MGET", "new", "held") == [None, b"v"]
