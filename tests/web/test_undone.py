"""Locks over HTTP whose clients were told "unknown", or nothing: nobody holds them for good."""
import contextlib

from asking import history, shown, tokens_of
from exchanges import begin, info
from nodes import Cluster, go_on, ms, pause, wait_until
from serving import Web


def test_a_lock_that_was_answered_with_503_is_not_held_later():
    locks = {"db": {"ttl_ms": ms(600)}, "job": {"ttl_ms": ms(600), "holder": "cron"}, "queue": {"ttl_ms": ms(600), "wait_ms": ms(600)}}
    with Cluster() as cluster, Web(cluster) as web, contextlib.ExitStack() as stack:
        pause(cluster.followers)
        waiting = [begin(stack, web, "PUT", f"/v1/locks/{name}", fields) for name, fields in locks.items()]
        waiting.append(begin(stack, web, "LOCK", "/terraform/shop", info()))
        assert [each.getresponse().status for each in waiting] == 4 * [503]
        # It asks again, as a client does that got 503.
        again = [begin(stack, web, "PUT", "/v1/locks/job", locks["job"]), begin(stack, web, "LOCK", "/terraform/shop", info())]
        assert [each.getresponse().status for each in again] == 2 * [503]
        go_on(cluster.followers)
        # These were decided after everything that the nodes still had.
        wait_until(lambda: web.ask("GET", "/health").status == 200, "a healthy cluster")
        for name in (*locks, "terraform/shop"):
            wait_until(lambda name=name: tokens_of(cluster, name) == [], f"{name} is free")
        assert web.acquire("job", **locks["job"]).status == 201
        assert web.ask("LOCK", "/terraform/shop", info()).status == 200
        assert shown(cluster, "terraform/shop")["holders"][0]["ttl_ms"] is None


def test_a_state_lock_ends_by_itself_if_dlock_web_dies_before_it_answers():
    with Cluster(followers=1) as cluster, contextlib.ExitStack() as stack:
        web = Web(cluster)
        stack.callback(web.__enter__().process.kill)
        pause(cluster.followers)
        begin(stack, web, "LOCK", "/terraform/shop", info())
        wait_until(lambda: cluster.leader.sql("SELECT idx FROM log WHERE lock = 'terraform/shop'"), "the entry, which is not committed")
        web.process.kill()
        go_on(cluster.followers)
        wait_until(lambda: history(cluster, "terraform/shop"), "the grant")
        # On a slow machine, it has ended already.
        assert all(hold["ttl_ms"] == 30_000 for hold in shown(cluster, "terraform/shop")["holders"])
        # Terraform that asks again gets it for good.
        with Web(cluster) as web:
            assert web.ask("LOCK", "/terraform/shop", info()).status == 200
            assert shown(cluster, "terraform/shop")["holders"][0]["ttl_ms"] is None
