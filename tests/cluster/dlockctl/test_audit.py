"""What the history has beside the log: who got a lock by an entry, and what operators did."""
import contextlib
import datetime
import os
import re
import sqlite3
import time

import wire
from asking import Waiter, give_back, history, pipelined, take, wait_for_queue
from commands import tool
from nodes import Cluster, ms, wait_until
from screen import on_terminal

SHORT_LOG = "[log]\nkeep_entries = 1000\n"
SINCE = re.compile(r"^\(this node has what operators did since (.*)\)$", re.M)


def told(cluster, *words, node=None):
    status, out, error = tool(cluster, *words, server=node and node.address)
    assert status == 0, (out, error)
    return out


def grants(cluster, *lock):
    return [(entry["kind"], grant["lock"], grant["owner"], grant["note"])
            for entry in history(cluster, *lock) for grant in entry["granted"]]


def wait_for_base(node):
    wait_until(lambda: node.sql("SELECT base_index >= (SELECT max(idx) FROM log) FROM meta") == [(1,)], "a base")


def pass_on(cluster, locks, free, *more):
    """A client waits for the locks, and gets them by free()."""
    with Waiter(cluster, "lock", "--wait", f"--note={locks[0]} " + "n" * 230, *more, *locks, client="next") as waiter:
        wait_for_queue(cluster, locks[0], 1)
        free()
        assert waiter.finish()[0] == 0


def test_history_names_every_waiter_that_got_a_lock_before_and_after_a_restart():
    with Cluster(followers=0) as cluster, cluster.leader.client("holder") as holder:
        node = cluster.leader
        token = take(cluster, "released")
        pass_on(cluster, ["released"], lambda: give_back(cluster, token, "released"))
        take(cluster, "broken")
        pass_on(cluster, ["broken"], lambda: told(cluster, "break", "--reason=stuck", "broken"))
        session = holder.open_session(ms(600)).token
        assert holder.preempt("closed", session=session).outcome == wire.YES
        pass_on(cluster, ["closed"], lambda: holder.close_session(session))
        last = take(cluster, "both/2")
        pass_on(cluster, ["both/1", "both/2"], lambda: give_back(cluster, last, "both/2"))
        session = holder.open_session(ms(600), delay_ms=100).token
        assert holder.preempt("delayed", session=session).outcome == wire.YES
        pass_on(cluster, ["delayed"], lambda: told(cluster, "break", "--now", "--reason=lost", "delayed"))
        assert holder.preempt("expired", ttl_ms=1000).outcome == wire.YES
        told(cluster, "--client=next", "lock", "--wait", "--note=expired", "expired")

        def everything():
            """Without the padding of columns, which a later entry may widen."""
            return [" ".join(told(cluster, *form, *lock).split()) for lock in ((), ("closed",))
                    for form in (("history",), ("history", "--wide"), ("--json", "history"))], grants(cluster)
        before = everything()
        assert [(kind, lock) for kind, lock, _, _ in before[1]][:6] == [
            ("release", "released"), ("break", "broken"), ("close", "closed"), ("release", "both/1"),
            ("release", "both/2"), ("grant", "delayed")], before[1]
        assert {owner for _, _, owner, _ in before[1]} == {"next"} and before[1][0][3] == "released " + "n" * 230
        (wait,) = [entry for entry in history(cluster, "released") if entry["kind"] == "wait"]
        assert wait["user"] == f"uid:{os.getuid()}" and wait["host"] and wait["note"].startswith("released n"), wait
        # These entries do not name the lock.
        assert [grant[:2] for grant in grants(cluster, "closed")] == [("close", "closed")]
        assert [grant[:2] for grant in grants(cluster, "both/1")] == [("release", "both/1")]
        for end in (node.kill, lambda: (wait_for_base(node), node.stop())):
            end()
            node.start()
            texts, granted = everything()
            # A start adds entries.
            assert granted == before[1] and all(map(str.startswith, texts, before[0])), (texts, before)


def wait_for_trim(node, last):
    wait_until(lambda: node.sql("SELECT min(idx) FROM log")[0][0] > last, f"the log of {node.name} is trimmed")


def flood(node, count=1300, prefix=""):
    """Takes locks until the log no longer has what was before."""
    last = node.status()["log_last"]
    with node.client("busy") as client:
        frames = [(wire.PREEMPT, wire.request_body(wire.PREEMPT, wire.DEADLINE_MS, f"{prefix}{last}/{n}", os.urandom(16), 1))
                  for n in range(count)]
        assert {result.outcome for result in pipelined(client, frames)} == {wire.YES}
    wait_for_trim(node, last)
    return last


def since(cluster, node):
    return datetime.datetime.fromisoformat(SINCE.search(told(cluster, "history", node=node))[1]).timestamp()


def test_what_operators_did_outlives_the_log_and_a_restart():
    began = int(time.time())
    with Cluster(settings=SHORT_LOG) as cluster:
        leader, follower, _ = cluster.nodes
        told(cluster, "remove", "follower-2")
        cluster.nodes.pop().kill()
        take(cluster, "stuck")
        pass_on(cluster, ["stuck"], lambda: told(cluster, "break", "--reason=it hangs", "stuck"))
        told(cluster, "run", "--once-per=1h", "nightly", "--", "true")
        told(cluster, "reset-period", "--reason=once more", "nightly")
        told(cluster, "evict", "--reason=too greedy", f"uid:{os.getuid()}")
        kinds = ("configuration", "break", "evict", "reset-period")
        done = [entry for entry in history(cluster) if entry["kind"] in kinds]
        assert len({entry["kind"] for entry in done}) == 4 and any(entry["granted"] for entry in done), done
        last = flood(leader)
        wait_for_trim(follower, last)
        follower.kill()
        follower.start()
        for node in (leader, follower):
            assert [entry for entry in history(cluster, server=node.address) if entry["index"] <= last] == done
            assert began <= since(cluster, node) <= done[0]["wall_ms"] / 1000
        assert re.search(r"break +stuck .*it hangs", told(cluster, "history", "stuck"))
        assert "nightly" not in told(cluster, "history", "stuck")
        with leader.client() as older:
            assert len(older.history("stuck")) == 0, "a client that does not ask for them gets the log alone"


def test_a_node_that_loaded_a_snapshot_says_since_when_it_knows():
    with Cluster(settings=SHORT_LOG) as cluster:
        leader, follower, _ = cluster.nodes
        follower.kill()
        take(cluster, "missed")
        told(cluster, "break", "--reason=early", "missed")
        (missed,) = [entry for entry in history(cluster) if entry["kind"] == "break"]
        # Either of the two may win the next election, and neither may have the entries to send.
        wait_for_trim(cluster.followers[1], flood(leader))
        leader.kill()  # it would have the entries in its memory
        cluster.followers[1].kill()
        leader.start()
        cluster.followers[1].start()
        wait_until(leader.is_ready, "a leader")
        follower.start()
        cluster.wait_until_equal()
        take(cluster, "seen")
        told(cluster, "break", "--reason=late", "seen")
        cluster.wait_until_equal()
        # A follower may apply an entry before it has written it, and its history comes from the disk.
        wait_until(lambda: any(entry["kind"] == "break" for entry in history(cluster, "seen", server=follower.address)),
                   "the history has the second break")
        breaks = [entry for entry in history(cluster, server=follower.address) if entry["kind"] == "break"]
        assert [entry["lock"] for entry in breaks] == ["seen"]
        assert missed["wall_ms"] // 1000 <= since(cluster, follower) <= breaks[0]["wall_ms"] / 1000


def test_a_database_of_an_older_version_gets_the_tables_from_its_log():
    with Cluster(followers=0, settings=SHORT_LOG) as cluster:
        node = cluster.leader
        take(cluster, "stuck")
        told(cluster, "break", "--reason=before the upgrade", "stuck")
        wait_for_base(node)
        node.stop()
        with contextlib.closing(sqlite3.connect(node.data / "dlock.db")) as database:
            database.executescript("DROP TABLE audit; DROP TABLE audit_span; DROP TABLE granted")
        node.start()
        wait_until(node.is_ready, "a leader")
        flood(node)
        assert "before the upgrade" in told(cluster, "history")


def test_keys_crowd_nothing_out_of_the_history_the_screen_or_the_journal():
    with Cluster(followers=0, settings=SHORT_LOG) as cluster:
        node = cluster.leader
        token = take(cluster, "deploy")
        pass_on(cluster, ["deploy"], lambda: give_back(cluster, token, "deploy"))
        told(cluster, "break", "--reason=once", "deploy")
        told(cluster, "lock", "redis-key/mixed", "with-a-key")
        before = history(cluster)
        flood(node, prefix="redis-key/0/")
        take(cluster, "later")
        node.wait_for_words("preempt later")
        assert "with-a-key" in node.log() and "redis-key/0/" not in node.log()
        node.kill()
        node.configure(None, f"{SHORT_LOG}[diagnostics]\nlevel = debug\n")
        node.start()
        wait_until(node.is_ready, "a leader")
        key = f"redis-key/0/{flood(node, prefix='redis-key/0/')}/1299"
        node.wait_for_words(key)
        after = history(cluster)
        assert after[:len(before)] == before and key in {entry["lock"] for entry in after}
        screen = on_terminal(cluster, "history", node=node)
        assert "deploy" in screen and "redis-key/0/" not in screen and "use --all" in screen, screen
        assert key in on_terminal(cluster, "history", key, node=node, columns=200)
        assert key in on_terminal(cluster, "history", "--all", "-n", "5", node=node, columns=200)
