"""DLOCK.TOKEN, and the example of dlock-redis(8) that fences a write with it."""
import contextlib
import json
import sqlite3

from copied import Laptop, all_blocks
from dev_nodes import finish
from gateways import DEBIAN_PYTHON, Client, dlockctl, two_gateways
from kinds import needs_more_packages
from nodes import wait_until

HOUR_MS = 3600000


def test_only_the_holder_gets_its_token():
    with two_gateways(followers=1) as (cluster, first, second):
        a, b = first.client(), second.client()
        assert a("DLOCK.TOKEN", "k", "one") is a("DLOCK.TOKEN", "k", "") is None
        assert a("SET", "k", "one", "NX", "PX", HOUR_MS) == "OK"
        token = a("DLOCK.TOKEN", "k", "one")
        assert token == json.loads(dlockctl(cluster, "--json", "check", "--consistent", "redis-key/0/k"))["token"]
        assert a("PEXPIRE", "k", 2 * HOUR_MS) == 1 and b("dlock.token", "k", "one") == token
        assert [b("DLOCK.TOKEN", "k", value) for value in ("", "on", "ONE", "one2", "x" * 300)] == 5 * [None]

        # A pipeline gets the token of the grant that is before it.
        for words in ("DEL", "k"), ("DLOCK.TOKEN", "k", "one"), ("SET", "k", "two", "NX"), ("DLOCK.TOKEN", "k", "two"):
            b.send(*words)
        assert [b.read() for _ in range(3)] == [1, None, "OK"] and b.read() > token
        assert a("DLOCK.TOKEN", "k", "one") is None

        a.fails("wrong number of arguments", "DLOCK.TOKEN", "k")
        a.fails("not allowed from script", "EVAL", "return redis.call('dlock.token', KEYS[1], 'two')", 1, "k")


def test_a_lock_in_its_lock_delay_has_no_token():
    with two_gateways(followers=0) as (cluster, gateway, _):
        client = gateway.client()
        dlockctl(cluster, "preempt", "--ttl", "10min", "--lock-delay", "10min", "redis-key/0/k")
        dlockctl(cluster, "break", "--now", "--reason", "a test", "redis-key/0/k")
        assert client("GET", "k") == b"" and client("DLOCK.TOKEN", "k", "") is None


@needs_more_packages
def test_the_example_refuses_the_write_of_a_holder_whose_key_has_expired():
    (example,) = (each.text for each in all_blocks() if each.place == "dlock-redis.8.md: FENCING")
    with Laptop() as laptop:
        laptop.start_dlock()
        prompt = laptop.localize(example)
        late = prompt.replace('"the result of long work"', '__import__("os").system("COPY=late ./pause") or "late"')
        slow = laptop.start(DEBIAN_PYTHON, "-c", late)
        wait_until((laptop.home / "late.holds").exists, "the first holder")
        assert Client(laptop.ports["redis"].number)("PEXPIRE", "report", 1) == 1
        laptop.run(DEBIAN_PYTHON, "-c", prompt)
        (laptop.home / "late.go").touch()
        assert "a later holder has written already" in finish(slow, 1)
        with contextlib.closing(sqlite3.connect(laptop.home / "shop.db")) as database:
            assert database.execute("SELECT text FROM reports").fetchall() == [("the result of long work",)]
