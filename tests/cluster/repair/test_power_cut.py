"""After random changes and a power cut, real nodes load exactly what they have acknowledged (SAFETY.md P16).

POWER_SEEDS=20 runs more seeds, and SEED=n repeats one.
"""
import os
import random

import wire
from damage import HOUR_MS, lead
from disk import POWER_CUTS, Disk
from nodes import DISK, Cluster, wait_until

SEEDS = [int(os.environ["SEED"])] if os.environ.get("SEED") else range(int(os.environ.get("POWER_SEEDS", "1")))
LOCKS = [f"lock-{number}" for number in range(5)]
CLIENTS = ("ann", "bob", "cid")
# A log without older entries makes a follower that was away need a snapshot.
SHORT_LOG = "[log]\nkeep_entries = 0\n"


def give_disks(cluster):
    """Returns {node: its disk}. Call it before the nodes start."""
    disks = {node: Disk(DISK, cluster.directory / f"{node.name}.disk", node.data) for node in cluster.nodes}
    for node, disk in disks.items():
        node.environment.update({**disk.environment, "ASAN_OPTIONS": "verify_asan_link_order=0"})
    return disks


def change(node, dice):
    """One request, which may be refused. Holders keep or release their locks, and others acquire them or wait."""
    lock, name = dice.choice(LOCKS), dice.choice(CLIENTS)
    with node.client(name) as client:
        tokens = [token for owner, token, *_ in client.show_page(lock, consistent=True)[0] if owner == name]
        if tokens:
            answer = client.change(dice.choice((wire.KEEP, wire.RELEASE)), lock, token=tokens[0])
        else:
            how = dice.choice(({}, {"ttl_ms": HOUR_MS}, {"ttl_ms": HOUR_MS, "wait": True}, {"slots": 2}))
            answer = client.preempt(lock, **how)
    assert answer.outcome != wire.UNKNOWN, answer


def change_some(node, dice):
    for _ in range(dice.randrange(8, 16)):
        change(node, dice)


def holds_of(node):
    """The node's own table, once it has all that is committed."""
    with node.client() as client:
        return {lock: client.show_page(lock, consistent=True)[0] for lock in LOCKS}


def wait_for_base(node):
    """The next changes then update rows, and a start loads these instead of the log."""
    applied = node.status()["applied"]
    wait_until(lambda: node.sql("SELECT base_index FROM meta")[0][0] >= applied, f"{node.name} has written its rows")


def cut_power(disks, dice):
    for node in disks:
        node.kill()
    for disk in disks.values():
        disk.cut_power(dice, dice.choice(("all is lost", *POWER_CUTS)))


def assert_loads(cluster, holds, seed):
    """The leader would repair a node that has loaded wrong rows, so the logs count too."""
    for node in cluster.nodes:
        node.launch()
    for node in cluster.nodes:
        wait_until(lambda node=node: node.answers() and node.is_ready(), f"seed {seed}: {node.name} knows a leader")
        assert holds_of(node) == holds, f"seed {seed}: {node.name}"
        assert "damaged" not in node.log() and "rolled back" not in node.log(), f"seed {seed}: {node.log()}"


def test_a_single_node_loads_what_it_has_acknowledged():
    for seed in SEEDS:
        dice, cluster = random.Random(seed), Cluster(followers=0)
        disks, node = give_disks(cluster), cluster.leader
        with cluster:
            for _ in range(2):
                change_some(node, dice)
                wait_for_base(node)
                change_some(node, dice)
                holds, before = holds_of(node), node.status()
                cut_power(disks, dice)
                assert_loads(cluster, holds, seed)
                after = node.status()
                assert after["cluster"] == before["cluster"] and after["term"] > before["term"], f"seed {seed}"


def test_three_nodes_load_the_entries_votes_and_snapshots_that_they_have_acknowledged():
    for seed in SEEDS:
        dice, cluster = random.Random(seed), Cluster(settings=SHORT_LOG)
        disks = give_disks(cluster)
        with cluster:
            away, successor = dice.sample(cluster.followers, 2)
            cut_power({away: disks[away]}, dice)
            change_some(cluster.leader, dice)
            wait_for_base(cluster.leader)
            # The leader forgets the entries that it has in memory.
            cut_power({cluster.leader: disks[cluster.leader]}, dice)
            cluster.leader.bring_up()
            lead(cluster.leader)
            away.bring_up()
            change_some(away, dice)
            lead(successor)
            change_some(successor, dice)
            cluster.wait_until_equal()
            holds, told = holds_of(successor), {node: node.status() for node in cluster.nodes}

            cut_power(disks, dice)
            term = told[successor]["term"]
            own_vote = (term, successor.sql("SELECT node FROM meta")[0][0])
            votes = [node.sql("SELECT term, vote FROM meta")[0] for node in cluster.nodes]
            assert votes.count(own_vote) >= 2 and min(votes)[0] >= term, f"seed {seed}: {votes}, not {own_vote}"
            assert_loads(cluster, holds, seed)


def test_a_change_of_a_hold_that_keeps_its_token_reaches_its_row():
    with Cluster(followers=0) as cluster, cluster.leader.client("ann") as ann:
        node = cluster.leader
        token = ann.preempt("kept", ttl_ms=HOUR_MS).token
        wait_for_base(node)
        assert ann.change(wire.KEEP, "kept", token=token).outcome == wire.YES
        wait_for_base(node)
        node.kill()
        with node.bring_up().client() as client:
            assert client.check("kept").token == token


def test_a_voter_whose_syncs_hang_gives_no_vote():
    cluster = Cluster()
    leader, candidate, voter = cluster.nodes
    disk = give_disks(cluster)[voter]
    with cluster:
        wait_for_base(voter)
        disk.stall(3600)
        leader.kill()
        # That takes several election timeouts, in which the two have asked each other.
        wait_until(lambda: "hangs" in candidate.log() or "this node leads" in candidate.log() + voter.log(), candidate.log)
        assert "this node leads" not in candidate.log() + voter.log()
        disk.heal()
        wait_until(candidate.is_ready, "the two have a leader")


def begin_preempt(client, lock):
    client.send(wire.PREEMPT, wire.request_body(wire.PREEMPT, wire.DEADLINE_MS, lock, os.urandom(16), 1))


def test_the_end_of_one_write_does_not_acknowledge_the_next():
    cluster = Cluster(followers=0)
    node, disks = cluster.leader, give_disks(cluster)
    with cluster, node.client("ann") as ann, node.client("bob") as bob:
        wait_for_base(node)
        disk, last, syncs = disks[node], node.status()["log_last"], disks[node].get("syncs")
        disk.stall(3600)
        begin_preempt(ann, "first")
        wait_until(lambda: disk.get("syncs") > syncs, "the first write waits for its sync")
        begin_preempt(bob, "second")
        wait_until(lambda: node.status()["log_last"] >= last + 2, "the second write waits behind it")
        disk.set("sync_ns", 500_000_000)
        disk.stall(0)
        answer = wire.Result(wire.Reader(bob.receive()[2]))
        node.kill()
        disk.cut_power(random.Random(0), "all is lost")
        assert node.sql("SELECT idx FROM log WHERE lock = 'second'") == [(answer.token,)], answer


def test_an_entry_that_the_next_leader_has_replaced_does_not_come_back():
    cluster = Cluster()
    disks, old = give_disks(cluster), cluster.leader
    with cluster, old.client("ann") as ann:
        for node in cluster.followers:
            node.kill()
        begin_preempt(ann, "lock-0")
        wait_until(lambda: old.sql("SELECT idx FROM log WHERE lock = 'lock-0'"), "only the leader has the entry")
        old.kill()
        for node in cluster.followers:
            node.start()
        wait_until(cluster.followers[0].is_ready, "the others have a leader")
        holds = holds_of(cluster.followers[0])
        assert holds_of(old.bring_up()) == holds
        wait_for_base(old)
        cut_power(disks, random.Random(0))
        assert not old.sql("SELECT idx FROM log WHERE lock = 'lock-0'")
        assert_loads(cluster, holds, seed=0)
