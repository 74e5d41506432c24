"""Clients that wait for a lock on real daemons, and what becomes of them when a process ends. The rules of queues are proved in tests/sim/scenarios."""
import contextlib
import json
import os
import signal

import wire
from asking import Waiter, give_back, history, shown, take, wait_for_queue
from commands import tool
from kinds import needs_root
from nodes import PATIENCE, Cluster, ms, wait_until
from runs import LOST, one_line


def test_a_client_that_is_killed_while_it_waits_leaves_the_queue_at_once():
    """Its lease would last for a day."""
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        token = take(cluster, "job")
        for node in cluster.nodes:
            waiters = [stack.enter_context(Waiter(cluster, *words, "--ttl", "24h", "--wait", "job", *more, server=node.address))
                       for words, more in ((("preempt",), ()), (("preempt", "--shared"), ()), (("run",), ("true",)))]
            wait_for_queue(cluster, "job", 3)
            # One that only stands still keeps its place.
            waiters[0].process.send_signal(signal.SIGSTOP)
            waiters[1].process.kill()
            wait_for_queue(cluster, "job", 2)
            assert waiters[0].process.poll() is None and waiters[2].process.poll() is None
            for waiter in (waiters[0], waiters[2]):
                waiter.process.kill()
            wait_for_queue(cluster, "job", 0)
        # So does one whose node is killed.
        waiter = stack.enter_context(Waiter(cluster, "preempt", "--ttl", "24h", "--wait", "job", client="lives", server=",".join(node.address for node in cluster.followers)))
        wait_for_queue(cluster, "job", 1)
        for node in cluster.followers:
            node.kill()
            node.start()
        cluster.wait_until_equal()
        give_back(cluster, token, "job")
        assert waiter.finish()[0] == 0


def test_all_clients_that_are_killed_at_once_leave_the_queue():
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        take(cluster, "job")
        for node in cluster.nodes:
            waiters = [stack.enter_context(Waiter(cluster, "preempt", "--ttl", "24h", "--wait", "job", client=f"c{i}", server=node.address)) for i in range(6)]
            wait_for_queue(cluster, "job", 6, node.address)
            # The node has the questions of all of them when it answers a later one.
            asked = stack.enter_context(Waiter(cluster, "preempt", "--ttl", "24h", "--wait=1s", "job", client="last", server=node.address))
            assert asked.finish()[0] == 1
            # It hears of all deaths in one turn.
            node.process.send_signal(signal.SIGSTOP)
            for waiter in waiters:
                waiter.process.kill()
                waiter.process.wait()
            node.process.send_signal(signal.SIGCONT)
            wait_for_queue(cluster, "job", 0)


def test_every_node_tells_who_holds_a_lock_who_waits_for_it_and_who_broke_it():
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        user = f"uid:{os.getuid()}"
        holder = stack.enter_context(Waiter(cluster, "run", "--ttl", "1h", "--note", "nightly", "job", "sh", "-c", 'touch "$D/runs"; exec sleep 1000'))
        wait_until((cluster.directory / "runs").exists, "it runs")
        following = stack.enter_context(Waiter(cluster, "--json", "preempt", "--ttl", "20s", "--wait", "job", client="next"))
        wait_for_queue(cluster, "job", 1)
        stack.enter_context(Waiter(cluster, "preempt", "--ttl", "20s", "--wait", "--note", "weekly", "--shared", "job", client="last"))
        wait_for_queue(cluster, "job", 2)
        for node in cluster.nodes:
            row = shown(cluster, "job", node.address)
            assert (row["note"], row["waiting"], row["pid"], row["user"], row["broken"]) == ("nightly", 2, holder.process.pid, user, False) and row["host"], row
            assert [(each["owner"], each["note"], each["slots"], each["ttl_ms"]) for each in row["queue"]] == [("next", None, 1, 20000), ("last", "weekly", "shared", 20000)], row
            assert row["queue"][0]["waiter"] < row["queue"][1]["waiter"], row
        assert tool(cluster, "break", "--reason", "it hangs since noon", "job")[0] == 0
        # The holder stops its command long before its next renewal, and gives the lock back. Then the next client has it.
        status, _, error = holder.finish()
        assert status == LOST and one_line(error) and ": an operator broke the lock" in error, (status, error)
        assert json.loads(following.finish()[1])["owner"] == "next"
        broken = [each for each in history(cluster, "job") if each["kind"] == "break"]
        assert [each["token"] for each in broken] == [row["token"]] and "it hangs since noon" in broken[0]["detail"] and user in broken[0]["detail"], broken
        # A holder that does not stop keeps the lock, and every node tells that it is broken.
        take(cluster, "--ttl", "1h", "other", client="deaf")
        assert tool(cluster, "break", "--reason", "it does not answer", "other")[0] == 0
        assert all(shown(cluster, "other", node.address)["broken"] for node in cluster.nodes)


@needs_root
def test_only_operators_break_locks():
    with Cluster(followers=0) as cluster:
        take(cluster, "job")
        status, _, error = tool(cluster, "break", "--reason", "mine", "job", user=12345)
        assert status == 2 and one_line(error) and "only root" in error, (status, error)
        assert shown(cluster, "job")["owner"] == "first"


def test_many_waits_of_one_connection_do_not_keep_their_lease_from_being_renewed():
    """The answers to waits come late. What is asked behind them is answered at once."""
    with Cluster() as cluster:
        token = take(cluster, "job")
        with cluster.nodes[1].client("many") as many:
            lease = many.preempt("job", ttl_ms=ms(60), wait=True)
            assert lease.outcome == wire.WAITING, lease
            question = wire.request_body(wire.AWAIT, int(2000 * PATIENCE), "job", token=lease.token)
            asked = {many.send(wire.AWAIT, question) for _ in range(3000)}
            renewal = many.send(wire.RENEW, wire.request_body(wire.RENEW, int(1000 * PATIENCE), "", session=lease.token))
            kind, tag, body = many.receive()
            assert tag == renewal and wire.Result(wire.Reader(body)).outcome == wire.YES, (kind, tag)
            # A node keeps 8192 of them. It answers the others soon.
            more = {many.send(wire.AWAIT, question) for _ in range(6000)}
            for _ in range(3000 + 6000 - 8192):
                _, tag, body = many.receive()
                assert tag in more and wire.Result(wire.Reader(body)).outcome == wire.WAITING, tag
                more.remove(tag)
            give_back(cluster, token, "job")
            for _ in range(8192):
                _, tag, body = many.receive()
                told = wire.Result(wire.Reader(body))
                assert told.outcome == wire.YES and told.owner == "many" and told.token > lease.token, told
                (asked if tag in asked else more).remove(tag)
            assert many.check("job").token == told.token


def has_pending(pid, number):
    """The signal was sent to the process, which has not taken it yet."""
    with open(f"/proc/{pid}/status") as file:
        pending = next(line.split()[1] for line in file if line.startswith("ShdPnd:"))
    return int(pending, 16) >> (number - 1) & 1


def test_a_client_that_is_told_to_stop_twice_waits_for_silent_servers_without_using_the_processor():
    with Cluster() as cluster:
        take(cluster, "job")
        with Waiter(cluster, "--timeout", "4s", "preempt", "--wait", "job", client="late") as waiter:
            wait_for_queue(cluster, "job", 1)
            for node in cluster.nodes:
                node.process.send_signal(signal.SIGSTOP)
            waiter.process.send_signal(signal.SIGTERM)
            wait_until(lambda: not has_pending(waiter.process.pid, signal.SIGTERM), "it has taken the first signal")
            waiter.process.send_signal(signal.SIGINT)
            _, status, used = wait_until(lambda: (ended := os.wait4(waiter.process.pid, os.WNOHANG))[0] and ended, "it ends")
            waiter.process.returncode = os.waitstatus_to_exitcode(status)
            assert waiter.process.returncode in (-signal.SIGTERM, -signal.SIGINT), waiter.process.returncode
            assert used.ru_utime + used.ru_stime < 1, used
