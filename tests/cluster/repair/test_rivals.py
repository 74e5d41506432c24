"""After a rescue, the old cluster does not go on unnoticed, and only a real recovery ends it (B5, B6)."""
import contextlib
import json
import select
import shutil
import socket
import threading

from commands import tool
from hosts import Hosts
from kinds import takes_long
from network import CUT
from nodes import Cluster, Node, Port, go_on, pause, wait_until
from rescues import backup, recover, restore, take_locks

ENDED = 'has replaced this cluster: run "dlockctl invite" there, and the printed "dlockctl join" here'
SEEN = "was restored or recovered from the same data runs at"


def recover_and_start(node):
    assert recover(node, "--accept-loss", "--grants-after=0")[0] == 0
    return node.bring_up()


def undo(node):
    node.kill()
    (kept,) = node.data.glob("dlock.db.before-recover-*")
    kept.replace(node.data / "dlock.db")
    for name in ("dlock.db-wal", "dlock.db-shm", "origin"):
        (node.data / name).unlink(missing_ok=True)


def expect_end(*nodes):
    for node in nodes:
        assert node.wait_for_exit() == 1 and ENDED in node.log(), node.log()


def second_clusters(cluster, node):
    tool(cluster, "forget-cluster")
    said = json.loads(tool(cluster, "--json", "status", "--problems", server=node.address)[1])
    return [problem for problem in said["problems"] if problem["subject"].startswith("second-cluster/")]


def expect_problem(cluster, *nodes):
    for node in nodes:
        wait_until(lambda node=node: second_clusters(cluster, node), lambda node=node: f"a problem\n{node.log()}")


def expect_no_end(nodes, sign):
    """A node ends three seconds after the proof. The problem lasts longer than that after the rival's last call."""
    for node in nodes:
        wait_until(lambda node=node: sign(node), f"the end of the problem at {node.name}")
        assert node.process.poll() is None and ENDED not in node.log(), node.log()
    wait_until(nodes[0].is_ready, "a leader")
    assert take_locks(nodes[0], "proof-of-life")["proof-of-life"]


def stop_rival_and_expect_no_end(cluster, rival, nodes):
    expect_problem(cluster, nodes[0])
    for node in nodes:
        node.wait_for_words(SEEN)
    rival.kill()
    expect_no_end(nodes, lambda node: not second_clusters(cluster, node))


def test_the_old_majority_ends_after_a_recovery_and_stays_ended_until_that_is_undone():
    with Cluster() as cluster:
        *lost, survivor = cluster.nodes
        token = take_locks(cluster.leader, "held")["held"]
        cluster.wait_until_equal()
        cluster.kill()
        recover_and_start(survivor)
        for node in lost:
            node.launch()
        expect_end(*lost)

        # Neither starts while the recovered node is down.
        undo(survivor)
        assert ENDED in lost[0].refusal()

        survivor.start()
        for node in lost:
            node.start()
        cluster.wait_for_voters(3)
        assert take_locks(cluster.leader, "later")["later"] < token + 100
        assert not list(cluster.directory.glob("*/replaced"))


def test_a_recovered_node_that_was_stopped_cleanly_calls_the_old_voters():
    """They do not dial a member that their log knows as stopped."""
    with Cluster() as cluster:
        *others, survivor = cluster.nodes
        survivor.stop()
        cluster.wait_until_equal()
        recover_and_start(survivor)
        expect_end(*others)


@takes_long
def test_old_nodes_that_have_the_proof_commit_nothing():
    """Each has the proof before the two reach each other, and then one of them wins the election."""
    with Hosts() as cluster:
        *lost, survivor = cluster.nodes
        cluster.kill()
        recover_and_start(survivor)
        ends = [node.sql("SELECT max(idx) FROM log") for node in lost]
        cluster.network.begin("cut", cluster.network.between([1], [2]), loss=CUT)
        for node in lost:
            node.launch()
        for node in lost:
            node.wait_for_words(SEEN)
        cluster.network.heal()
        expect_end(*lost)
        assert [node.sql("SELECT max(idx) FROM log") for node in lost] == ends, [node.log()[-900:] for node in lost]


@takes_long
def test_a_second_recovery_still_calls_the_voters_of_the_first_cluster():
    with Cluster() as cluster:
        *lost, survivor = cluster.nodes
        survivor.stop()
        cluster.kill()
        recover_and_start(survivor)
        newcomer = cluster.add(9)
        newcomer.configure([survivor.peer])
        newcomer.start()
        wait_until(lambda: survivor.status()["voters"] == 2, "the vote of the new node")
        cluster.kill()
        recover_and_start(survivor)
        for node in lost:
            node.launch()
        expect_end(*lost)


@takes_long
def test_an_ended_node_goes_on_when_its_file_is_removed_or_it_is_recovered():
    """For the day on which the recovered host is lost too."""
    with Cluster() as cluster:
        first, second, survivor = cluster.nodes
        survivor.kill()
        recover_and_start(survivor)
        expect_end(first, second)
        survivor.kill()
        recover_and_start(first).kill()
        (second.data / "replaced").unlink()
        second.start()


@takes_long
def test_after_a_restore_both_sides_list_a_problem_and_nobody_ends():
    for is_on_new_host in (False, True):
        with Cluster() as cluster:
            *old, restored = cluster.nodes
            file = backup(cluster, "backup")
            cluster.kill()
            if is_on_new_host:
                restored = cluster.add(9)
            # The key of the lost database stays.
            for lost in restored.data.glob("dlock.db*"):
                lost.unlink()
            assert restore(restored, file, "--accept-loss", "--grants-after=0")[0] == 0
            restored.bring_up()
            assert not second_clusters(cluster, restored)
            for node in old:
                node.start()
            expect_problem(cluster, restored, *old)
            assert "a node of the cluster that this one replaces" in second_clusters(cluster, restored)[0]["text"]
            stop_rival_and_expect_no_end(cluster, restored, old)


@takes_long
def test_a_copy_of_a_member_at_another_address_ends_nobody():
    with Cluster() as cluster:
        *others, member = cluster.nodes
        member.kill()
        (cluster.directory / "copy").mkdir()
        copy = Node(cluster.directory / "copy", member.name, [cluster.leader.peer])
        cluster.nodes.append(copy)
        shutil.copytree(member.data, copy.data, dirs_exist_ok=True)
        stop_rival_and_expect_no_end(cluster, recover_and_start(copy), others)


@takes_long
def test_a_removed_member_ends_nobody_not_even_a_node_that_has_missed_the_removal():
    with Cluster(followers=4) as cluster:
        *others, late, removed = cluster.nodes
        late.kill()
        removed.kill()
        assert tool(cluster, "remove", removed.name, server=cluster.leader.address)[0] == 0
        recover_and_start(removed)
        # The late node gets the proof before the others can tell it of the removal.
        pause(others)
        late.start().wait_for_words(SEEN)
        go_on(others)
        stop_rival_and_expect_no_end(cluster, removed, [*others, late])


@takes_long
def test_a_guest_ends_nobody_and_raises_no_alarm():
    with Hosts(spare=1) as cluster:
        voters, guest = list(cluster.nodes), cluster.grow("--guest")
        wait_until(guest.is_ready, "the guest")
        take_locks(cluster.leader, "held")
        cluster.wait_until_equal()
        guest.kill()
        recover_and_start(guest)
        expect_problem(cluster, guest)
        for node in voters:
            node.wait_for_words("foreign cluster")
        for node in voters:
            assert not second_clusters(cluster, node) and SEEN not in node.log(), node.log()
        guest.kill()
        expect_no_end(voters, lambda _: True)


class Recorder:
    """Listens at a port. It passes each connection on to the target and records the answers, or else replays them."""

    def __init__(self, port, target):
        self.listener, self.target = socket.create_server(("127.0.0.1", port)), target
        self.records, self.replays = [], 0
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.answer, args=self.listener.accept()[:1], daemon=True).start()

    def answer(self, caller):
        with caller, contextlib.suppress(OSError):
            first = caller.recv(65536)
            if not self.target:
                # Each kind of answer comes back to the kind of call that it was for: plain, or with TLS.
                self.replays += 1
                caller.sendall(max((record for start, record in self.records if start == first[:1]), key=len, default=b""))
                caller.recv(65536)
                return
            with socket.create_connection(self.target) as node:
                record = bytearray()
                self.records.append((first[:1], record))
                node.sendall(first)
                while (ready := select.select([caller, node], [], [])[0][0]) and (data := ready.recv(65536)):
                    record += data if ready is node else b""
                    (caller if ready is node else node).sendall(data)


@takes_long
def test_the_replayed_answers_of_a_recovered_node_end_nobody():
    with Cluster() as cluster:
        *others, survivor = cluster.nodes
        survivor.kill()
        hidden, old_port = Port(), survivor.peer_port
        survivor.peer = f"127.0.0.1:{hidden.number}"
        survivor.configure([cluster.leader.peer])
        recorder = Recorder(old_port, ("127.0.0.1", hidden.number))
        with recorder.listener:
            recover_and_start(survivor)
            expect_end(*others)
            survivor.kill()
            recorder.target = None
            for node in others:
                (node.data / "replaced").unlink()
                node.log_path.unlink()
                node.start()
            wait_until(lambda: recorder.replays > 30, "the replays")
            expect_no_end(others, lambda _: True)
