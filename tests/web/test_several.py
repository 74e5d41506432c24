"""Several locks at once over HTTP: all or none."""
import contextlib
import json
import re
import subprocess

from asking import give_back, take, wait_for_queue
from exchanges import MANUAL, begin, kind
from nodes import PATIENCE, Cluster, go_on, ms, pause, wait_until
from serving import Web

LONG = {"ttl_ms": ms(600)}


def held(web):
    return {row["lock"]: row["token"] for row in web.get("/v1/locks")["locks"]}


def test_several_locks_have_one_token_and_are_released_alone_or_together():
    with Cluster(followers=0) as cluster, Web(cluster) as web:
        wanted = {"holder": "move", "also": ["c", "a"], **LONG}
        granted = web.acquire("b", **wanted)
        token = granted.json()["token"]
        assert (granted.status, granted.json()["locks"], held(web)) == (201, ["b", "c", "a"], dict.fromkeys("abc", token))
        again = web.acquire("b", **wanted)
        assert (again.status, again.json()["token"], again.json()["locks"]) == (200, token, ["b", "c", "a"]), again
        assert web.ask("POST", "/v1/locks/c", {"token": token}).status == 200
        assert web.release("b", token).status == 204 and set(held(web)) == {"a", "c"}
        # It is neither told that it has all of them, nor does it wait for itself.
        for first, other in ("ab", "ba"):
            assert web.acquire(first, holder="move", also=[other], wait_ms=ms(600)).status == 409
        assert web.release("a", f"{token}&all=maybe").status == 400
        assert web.release("a", f"{token}&all=1").status == 204 and held(web) == {}
        assert web.release("a", f"{token}&all=1").status == 404
        assert web.acquire("a", also=list("bcdefgh")).status == 201


def test_none_is_granted_while_one_is_held_and_a_waiter_gets_all():
    with Cluster(followers=0) as cluster, Web(cluster) as web, contextlib.ExitStack() as stack:
        token = take(cluster, "b")
        refused = web.acquire("a", also=["c", "b"])
        assert (refused.status, *map(refused.json().get, ("lock", "owner", "token"))) == (409, "b", "first", token), refused
        wanted = {"holder": "move", "also": ["b"], "wait_ms": ms(600), **LONG}
        replaced = begin(stack, web, "PUT", "/v1/locks/a", wanted)
        wait_for_queue(cluster, "b", 1)
        waiting = begin(stack, web, "PUT", "/v1/locks/c", wanted)
        assert replaced.getresponse().status == 503
        wait_for_queue(cluster, "c", 1)
        assert held(web) == {"b": token}
        give_back(cluster, token, "b")
        token = json.load(waiting.getresponse())["token"]
        assert held(web) == dict.fromkeys("bc", token)
        assert web.release("c", f"{token}&all=1").status == 204 and held(web) == {}


def test_the_examples_of_the_manual_work():
    acquire, release = re.findall(r"```sh\n(.*?)```", MANUAL.partition("\n## SEVERAL LOCKS\n")[2], re.S)[:2]
    with Cluster(followers=0) as cluster, Web(cluster) as web:
        def run(command):
            return subprocess.check_output(command.replace(":7480", f":{web.port}"), shell=True, timeout=PATIENCE, stderr=subprocess.DEVNULL)
        token = json.loads(run(acquire))["token"]
        assert len(held(web)) == 3
        run(release.replace("1234", str(token)))
        assert held(web) == {}


def test_wrong_lists_of_locks_are_refused():
    with Cluster(followers=0) as cluster, Web(cluster) as web:
        for also in ("b", [1], [None], [""], ["a"], ["b", "b"], ["x" * 256], ["b\n"], list("bcdefghi")):
            answer = web.acquire("a", also=also)
            assert kind(answer) == (400, "bad-field") and "also must be" in answer.json()["detail"], also
        assert web.acquire("a", also=["b"], slots="shared").status == 400
        assert held(web) == {}
        assert web.acquire("a", also=[]).status == web.acquire("b", also=["c"], slots=1).status == 201


def test_several_locks_that_nobody_was_told_of_are_all_released():
    with Cluster(followers=1) as cluster, Web(cluster) as web:
        pause(cluster.followers)
        with contextlib.ExitStack() as stack:
            begin(stack, web, "PUT", "/v1/locks/b", {"also": ["a", "c"], **LONG})
            wait_until(lambda: cluster.leader.sql("SELECT 1 FROM log WHERE kind = 'preempt'"), "the entry, not committed")
        go_on(cluster.followers)
        wait_until(lambda: web.acquire("a", also=["b", "c"]).status == 201, "all are free")
