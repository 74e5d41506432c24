"""Real nodes of releases before 1.11.0 meet this tree. It links with none of them, and goes on from all that they have stored (SAFETY.md M11, M21)."""
import contextlib
import json
import socket
import threading

import wire
from builds import own_level, programs_of, released
from commands import tool
from damage import wait_for_equal_rows
from kinds import takes_long
from nodes import DLOCKD, PATIENCE, Cluster, empty, pause, wait_until
from rescues import dlockd
from stranger import HELLO, REFUSAL, WELCOME, Link, hello, identity_of
from workers import check_history, finish, run_load

TOO_OLD = "a dlockd before 1.11.0 cannot work with one after 1.11.0"
CREATED = "created a new cluster"
HOUR_MS = 3_600_000


def of_1_10():
    return programs_of("1.10.0") / "dlockd"


def cluster_of(program):
    # The check of the history needs the whole log.
    cluster = Cluster(settings="[log]\nkeep_entries = 10000000\n")
    for node in cluster.nodes:
        node.program = program
    return cluster


def start_new(node):
    node.program = DLOCKD
    return node.start()


def ask_for(node, lock, deadline_ms=wire.DEADLINE_MS):
    with node.client("asker") as client:
        return client.preempt(lock, deadline_ms=deadline_ms)


def wait_for_grant(node, lock):
    wait_until(lambda: ask_for(node, lock).outcome in (wire.YES, wire.REENTERED), lambda: f"{node.name} grants\n{node.log()[-2000:]}")


@contextlib.contextmanager
def under_load(cluster):
    """Yields a function that waits for more grants. At the end, all answers are compared with the log."""
    stop = threading.Event()
    recorder, threads = run_load(cluster, [node.address for node in cluster.nodes], 4, stop.is_set, [f"load/{n}" for n in range(10)])

    def wait_for_grants():
        goal = recorder.counts["yes"] + 100
        wait_until(lambda: recorder.counts["yes"] > goal or any(thread.error for thread in threads), "the clients get locks")
    try:
        wait_for_grants()
        yield wait_for_grants
    finally:
        stop.set()
    finish(threads)
    check_history(cluster, recorder, "load/")


def status_of(cluster, node):
    return json.loads(tool(cluster, "--json", "status", server=node.address)[1])


def expect_one_map_at_own_level(cluster):
    wait_until(lambda: {node.level() for node in cluster.nodes} == {own_level()}, "all nodes are at today's level")
    (raised,), = cluster.leader.sql("SELECT min(idx) FROM log WHERE kind = 'configuration' "
                                    f"AND substr(body, 2, 1) = x'{own_level():02x}'")
    for node in cluster.nodes:
        wait_until(lambda node=node: (status_of(cluster, node)["maps_equal_index"] or 0) >= raised, f"{node.name} has compared its map")
    wait_for_equal_rows(cluster.nodes)
    assert not [node.name for node in cluster.nodes if "map of locks" in node.log()], "a node has found a wrong map"


# --- all hosts at once ---

def write_what_has_changed_its_meaning(node, word):
    """Old levels remember the ids of HTTP holders, and the first one stores no user with a period."""
    for number in range(20):
        with node.client(f"web-1a2b3c4d-0-{word}{number}") as client:
            got = client.preempt(f"{word}/{number}", period_ms=HOUR_MS * (number % 2))
            assert got.outcome == wire.YES and client.release(f"{word}/{number}", token=got.token).outcome == wire.YES


def base_of(node):
    return node.sql("SELECT base_index FROM meta")[0][0]


def kill_with_three_different_logs(cluster):
    """Returns the nodes from the longest log to the shortest. The longest ends with an entry that is not committed."""
    name = wait_until(cluster.leader.is_ready, "a leader")["leader"]
    longest, middle, shortest = sorted(cluster.nodes, key=lambda node: node.name != name)
    shortest.kill()
    write_what_has_changed_its_meaning(longest, "based")
    written = longest.status()["applied"]
    wait_until(lambda: min(base_of(longest), base_of(middle)) >= written, "two base snapshots have these entries")
    write_what_has_changed_its_meaning(longest, "logged")
    pause([middle])
    assert ask_for(longest, "uncommitted", deadline_ms=300).outcome == wire.UNKNOWN
    wait_until(lambda: longest.sql("SELECT 1 FROM log WHERE lock = 'uncommitted'"), "the leader has written the entry")
    cluster.kill()
    return longest, middle, shortest


def start_on_old_tails(program):
    """A conversion at the start would fail here, because each node has applied another part of the log."""
    for has_tail_in_majority in True, False:
        with cluster_of(program) as cluster:
            kept = ask_for(cluster.leader, "kept").token
            with under_load(cluster) as wait_for_grants:
                longest, middle, shortest = kill_with_three_different_logs(cluster)
                early, late = (longest, middle) if has_tail_in_majority else (middle, longest)
                start_new(shortest)
                start_new(early)
                wait_for_grant(shortest, "with-two")
                assert shortest.level() == 11
                start_new(late)
                wait_for_grants()
            # This node has no old disk. It replays the old entries from the first one on.
            cluster.add(3).bring_up()
            expect_one_map_at_own_level(cluster)
            for node in cluster.nodes:
                with node.client() as client:
                    assert client.check("kept").token == kept
                    assert bool(client.check("uncommitted").token) == has_tail_in_majority
                    assert client.preempt("based/1", period_ms=HOUR_MS).outcome == wire.NO


@takes_long
def test_killed_nodes_of_1_10_0_go_on_from_different_logs():
    start_on_old_tails(of_1_10())


@takes_long
def test_killed_nodes_of_1_8_0_go_on_from_different_logs():
    start_on_old_tails(programs_of("1.8.0") / "dlockd")


@takes_long
def test_killed_nodes_of_the_first_release_go_on_from_different_logs():
    start_on_old_tails(released())


# --- one host at a time ---

def expect_advice_to_upgrade(cluster, node, old_nodes):
    def has_advice(text):
        names = text.partition("These voters run a version before 1.11.0, which cannot work with this one: ")[2]
        return all(each.name in names for each in old_nodes) and "Upgrade dlock-server on all hosts" in names

    def problems():
        status, text, _ = tool(cluster, "--json", "status", "--problems", server=node.address)
        return status != 0 and [problem for problem in json.loads(text)["problems"] if has_advice(problem["text"])]
    (problem,) = wait_until(problems, lambda: tool(cluster, "status", "--problems", server=node.address))
    assert problem["kind"] == "no-majority", problem
    assert has_advice(status_of(cluster, node)["no_leader"])


def test_a_voter_counts_as_too_old_only_by_the_answer_at_its_address_and_until_it_links():
    with Cluster(followers=1) as cluster:
        leader, old = cluster.nodes
        identity = identity_of(old)

        def marks():
            with leader.client() as client:
                return [fields[-1] for fields in client.links()]
        old.kill()
        with Link(leader.peer) as caller:
            caller.socket.sendall(hello(HELLO, identity, old.name, level=10))
            assert caller.receive()[0] == REFUSAL
        assert marks() == ["-", "-"]

        with socket.create_server(("127.0.0.1", old.peer_port)) as server:
            server.settimeout(PATIENCE)
            with server.accept()[0] as connection:
                connection.sendall(hello(WELCOME, identity, old.name, level=10))
                expect_advice_to_upgrade(cluster, leader, [old])
        assert marks() == ["-", "too-old"]
        old.bring_up()
        old.kill()
        wait_until(lambda: not leader.is_ready(), "the majority is lost")
        assert marks() == ["-", "-"]


def upgrade_host_by_host(program):
    with cluster_of(program) as cluster:
        first, second, third = cluster.nodes
        with under_load(cluster) as wait_for_grants:
            # The others dial a member that was killed. The wrong reason for its refusal would end them.
            first.kill()
            start_new(first)
            for node in second, third:
                node.wait_for_words(TOO_OLD)
                first.wait_for_words(f"refused the node {node.name}")
            expect_advice_to_upgrade(cluster, first, [second, third])
            assert ask_for(first, "alone", deadline_ms=300).outcome == wire.UNKNOWN
            wait_for_grant(second, "old-majority")
            wait_for_grants()
            assert second.answers() and third.answers()

            second.stop()
            start_new(second)
            wait_for_grant(first, "new-majority")
            assert third.wait_for_exit() == 1 and "upgrade dlock-server on this host" in third.log(), third.log()
            start_new(third)
            wait_for_grants()
        expect_one_map_at_own_level(cluster)
        with first.client() as client:
            assert client.check("old-majority").owner == "asker"
            assert [fields[-1] for fields in client.links()] == ["-"] * 3


@takes_long
def test_one_upgraded_host_leaves_a_cluster_of_1_10_0_running_and_names_the_remedy():
    upgrade_host_by_host(of_1_10())


@takes_long
def test_one_upgraded_host_leaves_a_cluster_of_the_first_release_running_and_names_the_remedy():
    upgrade_host_by_host(released())


# --- an old cluster still counts ---

@takes_long
def test_a_working_cluster_of_1_10_0_is_seen_by_a_recovery_and_by_an_empty_node():
    with cluster_of(of_1_10()) as cluster:
        leader = cluster.leader
        leader.stop()
        leader.program = DLOCKD
        wait_for_grant(cluster.followers[0], "without-the-first")
        facts = dlockd(leader, "--recover", "--facts")[1]
        assert all(f"works={node.name}" in facts for node in cluster.followers), facts

        empty(leader)
        leader.log_path.unlink()
        leader.configure([node.peer for node in cluster.followers], "bootstrap = now\n")
        leader.start()
        wait_until(lambda: CREATED in leader.log() or "bootstrap = now and join = none" in leader.log(), leader.log)
        assert CREATED not in leader.log() and TOO_OLD in leader.log(), leader.log()
