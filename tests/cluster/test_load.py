"""Many clients at once, and nodes that die under them: every answer against a model."""
import random
import signal
import threading
import time

from kinds import takes_long
from nodes import PATIENCE, Cluster, wait_until
from workers import check_history, finish, run_load


@takes_long
def test_200_clients_through_two_followers_are_all_answered_truly():
    with Cluster() as cluster:
        stop, end = threading.Event(), time.monotonic() + 10
        recorder, threads = run_load(cluster, [node.address for node in cluster.followers], 200, stop.is_set, [f"shared/{number}" for number in range(60)])
        try:
            wait_until(lambda: any(thread.error for thread in threads) or (time.monotonic() > end and recorder.counts["yes"] > 1000 and recorder.counts["no"] > 50),
                       lambda: f"enough is answered: {recorder.counts}", 10 + 2 * PATIENCE)
        finally:
            stop.set()
        finish(threads)
        assert not recorder.unknown, recorder.counts
        check_history(cluster, recorder)


def kill_loop(victims, kills, number=signal.SIGKILL, workers=24):
    """Kills a node at a random moment under load, starts it again, and goes on when all is well."""
    with Cluster() as cluster:
        dice, stop = random.Random(7), threading.Event()
        recorder, threads = run_load(cluster, [node.address for node in cluster.nodes], workers, stop.is_set,
                                     [f"kill/{number}" for number in range(12)])
        try:
            for _ in range(kills):
                node = dice.choice(victims(cluster))
                before = recorder.counts["yes"]
                time.sleep(dice.uniform(0, 0.15))
                node.kill(number)
                node.launch()
                wait_until(node.is_ready, lambda: f"{node.name} is back\n" + node.log()[-2000:])
                wait_until(lambda: recorder.counts["yes"] > before or any(thread.error for thread in threads), "the cluster goes on")
                for thread in threads:
                    if thread.error:
                        raise thread.error
        finally:
            stop.set()
        finish(threads)
        check_history(cluster, recorder)
        assert recorder.counts["yes"] > kills


def test_nothing_acknowledged_is_lost_by_30_kills_of_the_leader():
    kill_loop(lambda cluster: [cluster.leader], 30)


@takes_long
def test_nothing_acknowledged_is_lost_by_30_kills_of_followers():
    kill_loop(lambda cluster: cluster.followers, 30)


def test_nothing_is_lost_when_all_three_are_killed_at_once():
    with Cluster() as cluster:
        stop = threading.Event()
        recorder, threads = run_load(cluster, [node.address for node in cluster.nodes], 24, stop.is_set, [f"all/{n}" for n in range(12)])
        for _ in range(5):
            before = recorder.counts["yes"]
            time.sleep(0.3)
            for node in cluster.nodes:
                node.process.kill()
            for node in cluster.nodes:
                node.kill()
                node.launch()
            wait_until(lambda: recorder.counts["yes"] > before + 10 or any(thread.error for thread in threads), "the cluster goes on")
        stop.set()
        finish(threads)
        check_history(cluster, recorder)


def test_a_clean_restart_of_any_node_loses_nobody():
    kill_loop(lambda cluster: cluster.nodes, 6, signal.SIGTERM)
