"""The order of syncs and answers, by a record of the calls that the nodes make."""
import os

import wire
from calls import Calls
from disk import Disk
from nodes import BUILD, DISK, Cluster

CLIENTS_PER_NODE, ROUNDS = 4, 4


def recorded(cluster):
    """{node: its record}"""
    records = {node: Calls(BUILD / "tests/calls.so", cluster.directory / f"{node.name}.calls") for node in cluster.nodes}
    for node, calls in records.items():
        node.environment.update(calls.environment)
    return records


def change(clients, kind, tokens):
    """All clients ask at once, so that a transaction has several changes. [(node, the bytes of the answer, index, lock)]; tokens: of what the clients hold."""
    answers = []
    for number, (_, client) in enumerate(clients):
        client.send(kind, wire.request_body(kind, wire.DEADLINE_MS, f"lock-{number}", os.urandom(16), 1, token=tokens.get(number, 0)))
    for number, (node, client) in enumerate(clients):
        frame = client.receive()
        result = wire.Result(wire.Reader(frame[2]))
        assert result.outcome == wire.YES, result
        tokens[number] = result.token
        answers.append((node, wire.frame(*frame), result.index, f"lock-{number}"))
    return answers


def unsynced_answers(cluster, records):
    """Makes changes through all nodes, and ends them. The answers that left before two of the three disks had the change; and how many there were."""
    clients = [(node, node.client(f"client-{number}")) for node in cluster.nodes for number in range(CLIENTS_PER_NODE)]
    answers, tokens = [], {}
    for _ in range(ROUNDS):
        answers += [("preempt", *each) for each in change(clients, wire.PREEMPT, tokens)]
        answers += [("release", *each) for each in change(clients, wire.RELEASE, tokens)]
    for node in cluster.nodes:
        node.kill()
        records[node].read()
    early = []
    for kind, node, frame, index, lock in answers:
        moment_ns = records[node].sent_ns(frame)
        assert moment_ns, f"the record of {node.name} has no answer about {lock}, {kind}"
        disks = [each.name for each in cluster.nodes if records[each].entry_on_disk(index, moment_ns) == (kind, lock)]
        if len(disks) < 2:
            early.append((node.name, kind, lock, index, disks))
    return early, len(answers)


def test_every_change_was_synced_on_a_majority_before_its_answer_left():
    cluster = Cluster()
    records = recorded(cluster)
    with cluster:
        early, count = unsynced_answers(cluster, records)
        assert count == 2 * ROUNDS * 3 * CLIENTS_PER_NODE and not early, early


def test_the_record_shows_that_a_change_was_not_synced_on_a_majority():
    """The syncs of two nodes do nothing."""
    cluster = Cluster()
    records = recorded(cluster)
    disks = [Disk(DISK, cluster.directory / f"{node.name}.disk", node.data) for node in cluster.followers]
    for node, disk in zip(cluster.followers, disks):
        node.environment.update({**disk.environment, "LD_PRELOAD": f"{DISK} {node.environment['LD_PRELOAD']}"})
    with cluster:
        for disk in disks:
            disk.set("lies", 1)
        early, count = unsynced_answers(cluster, records)
        assert len(early) == count, f"{count - len(early)} of {count} seem to be synced"
