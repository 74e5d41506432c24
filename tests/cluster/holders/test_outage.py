"""A wait lasts while the cluster is away. Without a wait, the timeout is the limit, and what cannot get better fails at once."""
import contextlib
import signal
import socket
import threading
import time

from commands import tool
from kinds import takes_long
from nodes import PATIENCE, Cluster, for_seconds, missed_if, wait_until
from runs import LOST, UNKNOWN, UNREACHABLE, Run
from waiters import queue_of, started, wait_for_queue


def expect_line(process, text):
    timer = threading.Timer(PATIENCE, process.kill)
    timer.start()
    line = process.stderr.readline()
    timer.cancel()
    assert text in line, line


def test_a_wait_begins_before_any_node_is_there():
    with Cluster(followers=0) as cluster:
        cluster.leader.stop()
        with Run(cluster, "--wait", "x", "echo", "ran") as job, started(cluster, "lock", "--wait=1h", "y") as lock:
            for process in (job.process, lock):
                expect_line(process, "dlockctl: waiting: no server could be reached")
            cluster.leader.start()
            assert job.finish()[:2] == (0, "ran\n")
            assert lock.wait(PATIENCE) == 0


def test_a_waiter_whose_lease_expired_queues_again():
    with Cluster(followers=0) as cluster:
        assert tool(cluster, "lock", "x")[0] == 0
        with started(cluster, "--client", "other", "lock", "--wait", "--ttl", "1s", "--lock-delay", "0", "x") as lock:
            before = wait_for_queue(cluster, 1)
            lock.send_signal(signal.SIGSTOP)
            wait_until(lambda: not queue_of(cluster), "the lease expires")
            lock.send_signal(signal.SIGCONT)
            assert wait_for_queue(cluster, 1) > before
            assert tool(cluster, "unlock", "x")[0] == 0
            assert lock.wait(PATIENCE) == 0


@for_seconds
def test_the_next_host_leads_after_an_outage(seconds):
    """The recipe of dlock-locks(7)."""
    recipe = "--ttl", f"{seconds}s", "--lock-delay", "0", "--wait", "x", "sh", "-c", "echo leads >&2; exec sleep 1000"
    with Cluster(followers=0) as cluster, Run(cluster, *recipe) as first:
        expect_line(first.process, "leads")
        with Run(cluster, *recipe) as second:
            with missed_if(lambda: first.process.poll() == LOST):
                wait_for_queue(cluster, 1)
            cluster.leader.kill()
            assert first.finish(seconds + PATIENCE)[0] == LOST
            expect_line(second.process, "dlockctl: waiting: no node with a majority answers")
            cluster.leader.start()
            expect_line(second.process, "leads")


@takes_long
def test_waiters_keep_their_places_through_a_long_outage():
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        assert tool(cluster, "lock", "x")[0] == 0
        commands = [("run", "--wait", "x", "true"), ("run", "--wait=1h", "x", "true"), ("--client", "other", "lock", "--wait", "x"), ("hold", "x")]
        waiters = []
        for command in commands:
            waiters.append(stack.enter_context(started(cluster, *command)))
            before = wait_for_queue(cluster, len(waiters))
        for node in cluster.nodes[:-1]:
            node.kill()
        late = stack.enter_context(started(cluster, "run", "--wait", "y", "true"))
        # Longer than a lease of 30 s and a timeout together: first without a majority, then without a node.
        time.sleep(45)
        cluster.nodes[-1].kill()
        time.sleep(25)
        assert [waiter.poll() for waiter in (*waiters, late)] == [None] * 5
        for node in cluster.nodes:
            node.start()
        assert wait_for_queue(cluster, 4) == before
        assert tool(cluster, "unlock", "x")[0] == 0
        assert [waiter.wait(PATIENCE) for waiter in (*waiters[:3], late)] == [0] * 4
        assert tool(cluster, "--client", "other", "unlock", "x")[0] == 0
        assert waiters[3].stdout.readline().startswith("x: held")


@takes_long
def test_without_a_majority_the_timeout_is_the_limit():
    with Cluster() as cluster:
        for node in cluster.followers:
            node.kill()
        for expected, *command in ((UNKNOWN, "run", "x", "true"), (UNKNOWN, "hold", "--try", "x"), (3, "unlock", "x", "y", "z")):
            begin = time.monotonic()
            status = tool(cluster, *command, server=cluster.leader.address)[0]
            took = time.monotonic() - begin
            assert status == expected and took < 11.5, (command, status, took)


def test_a_wrong_port_fails_at_once():
    with Cluster(followers=0) as cluster:
        for options in ((), ("--wait",)):
            status, _, error = tool(cluster, "--timeout", "1h", "run", *options, "x", "true", server=cluster.leader.peer)
            assert status == UNREACHABLE and "expected the port for clients" in error and "waiting" not in error, (status, error)


def test_a_proxy_whose_node_restarts_is_waited_for():
    """It closes each connection without a word."""
    with Cluster(followers=0) as cluster, socket.create_server(("127.0.0.1", 0)) as proxy:
        proxy.settimeout(PATIENCE)
        with started(cluster, "--server", f"127.0.0.1:{proxy.getsockname()[1]}", "--timeout", "1h", "status"):
            for _ in range(7):
                with proxy.accept()[0] as connection:
                    connection.recv(1000)
