"""The troubles of a host reach all nodes. Each node has its own directory of reports here."""
import contextlib
import fcntl
import json

from alarm_hosts import SEND, Alarms, finish
from commands import tool
from hosts import Hosts
from kinds import needs_root, takes_long
from nodes import PATIENCE, Cluster, wait_until
from sites import join


def give_directory(node):
    node.environment["DLOCK_TROUBLE_DIRECTORY"] = str(node.config)


@contextlib.contextmanager
def reported(node, key):
    """As src/trouble/report.c does it."""
    (node.config / "program").mkdir(exist_ok=True)
    with open(node.config / "program" / key, "w", encoding="utf-8") as file:
        fcntl.lockf(file, fcntl.LOCK_EX)
        print(f"0 ,{key},1000,df,{key};", file=file, flush=True)
        yield


def keys(cluster, node, **environment):
    out = tool(cluster, "status", "--problems", "--json", "--timeout=2s", server=node.address, **environment)[1]
    return [each["subject"].split("/")[0] for each in json.loads(out)["problems"] if each["kind"] == "host-trouble"]


def expect(cluster, nodes, *expected):
    wait_until(lambda: all(keys(cluster, node) == list(expected) for node in nodes), f"the troubles {expected}")


def test_a_trouble_reaches_all_nodes_and_its_own_host_without_a_node():
    cluster = Cluster(followers=6)
    for node in cluster.nodes:
        give_directory(node)
    with cluster:
        learner = cluster.nodes[-1]
        assert [node.status()["role"] for node in cluster.nodes[-2:]] == ["learner"] * 2
        with reported(learner, "one"), reported(cluster.leader, "two"):
            expect(cluster, cluster.nodes, "one", "two")
        expect(cluster, cluster.nodes)
        with reported(learner, "three"):
            for node in cluster.nodes[:-1]:
                node.kill()
            expect(cluster, [learner], "three")
            learner.kill()
            assert keys(cluster, learner, DLOCK_TROUBLE_DIRECTORY=str(learner.config)) == ["three"]


@takes_long
def test_a_trouble_that_ends_during_the_look_is_not_announced():
    def look():
        return alarms.start(0)

    def has_waited():
        return (json.loads(tool(cluster, "--json", "show", "dlock/alarm/mail")[1]).get("held_ms") or 0) > 5000

    cluster = Cluster(followers=0)
    give_directory(cluster.leader)
    with cluster:
        alarms = Alarms(cluster, SEND)
        with reported(cluster.leader, "lasting"):
            with reported(cluster.leader, "standby"):
                expect(cluster, cluster.nodes, "lasting", "standby")
                process = look()
                wait_until(lambda: process.poll() is not None or has_waited(), "the alarm to wait")
            assert finish(process, 35 + PATIENCE)[0] == 0
            ((subject, text),) = alarms.take()
            assert subject.endswith(", lasting") and "standby" not in text, text


@needs_root
def test_nobody_listens_to_a_guest():
    with Hosts(followers=0, spare=1) as cluster:
        guest = join(cluster, 2, "--guest")
        for node in cluster.nodes:
            node.stop()
            give_directory(node)
            node.start()
        with reported(guest, "forged"):
            expect(cluster, [guest], "forged")
            # Two more exchanges, so the guest has sent its list long before the end.
            for key in ("one", "two"):
                with reported(cluster.leader, key):
                    expect(cluster, [guest], "forged", key)
                    assert keys(cluster, cluster.leader) == [key]
