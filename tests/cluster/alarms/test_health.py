"""Can a client on each member get a lock, and would the cluster survive a failure? system/alarm/test_truth.py has real hosts."""
import contextlib
import json
import resource
import signal
import socket
import subprocess

from alarm_hosts import SEND, Alarms
from commands import tool
from hosts import Hosts
from kinds import needs_root, takes_long
from network import CUT
from nodes import BUILD, PATIENCE, Cluster, wait_until
from runs import environment_of
from skipping import skip, with_clocks_that_skip

# The clocks skip less than this timeout at a time.
PATIENT = "[election]\ntimeout = 5s\n"


def listed(cluster, node, **environment):
    return json.loads(tool(cluster, "--json", "--timeout=2s", "status", "--problems", server=node.address, **environment)[1])["problems"]


def wait_for_lists(cluster, nodes, *expected, step=lambda: None):
    """Each node lists problems that last, with these words. step lets time pass."""
    lists = []

    def agree():
        step()
        lists[:] = [listed(cluster, node) for node in nodes]
        return all(len(each) == len(expected) and
                   all(words in problem["text"] and not problem["may_heal"] for words, problem in zip(expected, each, strict=True))
                   for each in lists)

    wait_until(agree, lambda: f"{expected}, not {lists}", 5 * PATIENCE)
    return lists[0]


def with_a_learner(kind=Cluster):
    return with_clocks_that_skip(cluster=kind(followers=5, settings=PATIENT))


def split(cluster):
    """The voters, and the learner."""
    (learner,) = (node for node in cluster.nodes if node.status()["role"] == "learner")
    return [node for node in cluster.nodes if node is not learner], learner


@needs_root
def test_a_dead_learner_is_told_once_and_so_is_its_return():
    cluster, skipped = with_a_learner()
    with cluster:
        voters, learner = split(cluster)
        alarms, voter = Alarms(cluster, SEND), {"DLOCK_SERVER": voters[1].address}
        learner.kill()
        (problem,) = wait_for_lists(cluster, voters, "has been away for 5 min", step=lambda: skip(skipped, 3))
        assert (problem["kind"], problem["subject"]) == ("member-away", learner.name)
        (subject,) = alarms.subjects(**voter)
        assert subject.startswith(f"The node {learner.name}") and alarms.look(**voter) == [], subject
        # Databases store this name, so it must not change.
        assert f"dlock/alarm/mail/member/{learner.name}" in tool(cluster, "list", "dlock/", server=voters[1].address)[1]
        learner.start()
        wait_for_lists(cluster, cluster.nodes)
        (subject,) = alarms.subjects(**voter)
        assert subject.startswith(f"Over: {learner.name}") and subject.endswith("is connected again"), subject


@takes_long
def test_a_learner_that_stands_still_is_listed_by_all_although_it_keeps_its_links():
    cluster, skipped = with_a_learner()
    with cluster:
        voters, learner = split(cluster)
        learner.process.send_signal(signal.SIGSTOP)
        wait_for_lists(cluster, voters, f"The node {learner.name}", step=lambda: skip(skipped, 2))
        learner.process.send_signal(signal.SIGCONT)
        wait_for_lists(cluster, cluster.nodes)


def test_the_others_hear_of_a_node_that_turns_clients_away():
    cluster, skipped = with_clocks_that_skip(PATIENT)
    with cluster:
        *others, full = cluster.nodes
        full.restart_with_limit(resource.RLIMIT_NOFILE, 200)
        wait_for_lists(cluster, cluster.nodes)
        with contextlib.ExitStack() as leaked:
            while tool(cluster, "--timeout=1s", "status", server=full.address)[0] == 0:
                with contextlib.suppress(Exception):
                    for _ in range(20):
                        leaked.enter_context(full.client())
            wait_for_lists(cluster, others, f"{full.name} turns clients away", step=lambda: skip(skipped, 1))
        wait_for_lists(cluster, cluster.nodes)


@takes_long
def test_a_missing_link_is_a_problem_on_all_nodes():
    cluster, skipped = with_a_learner(Hosts)
    with cluster:
        voters, learner = split(cluster)
        one, other = (cluster.nodes.index(node) + 1 for node in voters[1:3])
        cluster.network.begin("firewall", cluster.network.between([one], [other, cluster.nodes.index(learner) + 1]), loss=CUT)
        words = "cannot reach each other: open TCP port 7402"
        wait_for_lists(cluster, cluster.nodes, words, step=lambda: skip(skipped, 1))
        # The voter that misses the learner does not call it away, because the leader has it.
        wait_until(lambda: tool(cluster, "members", server=voters[1].address)[1].count("not connected") == 2, "both links to end",
                   3 * PATIENCE)
        for _ in range(160):
            wait_for_lists(cluster, voters[1:2], words, step=lambda: skip(skipped, 2))
        cluster.network.end("firewall")
        wait_for_lists(cluster, cluster.nodes)


@takes_long
def test_the_report_of_a_gateway_ends_with_the_first_answer():
    def ask():
        with socket.socket(socket.AF_UNIX) as connection, contextlib.suppress(OSError):
            connection.connect(path)
            connection.sendall(b"GET /v1/locks/any HTTP/1.0\r\n\r\n")
            return int(connection.makefile("rb").readline().split()[1])
        return None

    def is_reported():
        return any("reach no node" in each["text"] for each in listed(cluster, cluster.leader, **reports))

    cluster, skipped = with_clocks_that_skip(cluster=Cluster(followers=0))
    path = str(cluster.directory / "web.sock")
    reports = {"DLOCK_TROUBLE_DIRECTORY": str(cluster.directory / "reports"), **cluster.leader.environment}
    (cluster.directory / "reports").mkdir()
    with cluster, subprocess.Popen([BUILD / "dlock-web", "--listen", path], env=environment_of(cluster, **reports),
                                   stderr=subprocess.DEVNULL) as web:
        try:
            wait_until(ask, "dlock-web to answer")
            cluster.leader.stop()
            wait_until(lambda: ask() == 503 and (skip(skipped, 10) or ask()) and is_reported(), "the report", 3 * PATIENCE)
            cluster.leader.start()
            wait_until(lambda: ask() != 503, "an answer")
            assert not is_reported()
        finally:
            web.kill()
