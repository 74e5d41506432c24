"""A disk that hangs or is slow, and a removal, stop no client of the other nodes (SAFETY.md C10, M3 and Q4)."""
import wire
from asking import pipelined
from disk import Disk
from kinds import takes_long
from masses import PART, new_handles
from memory import is_sanitized, own_mib
from nodes import DISK, STEADY, Cluster, go_on, ms, pause, wait_until

SECOND_NS = 1_000_000_000
# Entries with such a name fill the leader's cache of 2 MiB after some thousands.
LONG_NAME = "x" * 240


def give_disk(cluster, node):
    """Call it before the node starts."""
    disk = Disk(DISK, cluster.directory / f"{node.name}.disk", node.data)
    node.environment.update({**disk.environment, "ASAN_OPTIONS": "verify_asan_link_order=0"})
    return disk


def churn(node, thousands):
    """Acquires and releases the same locks again and again. So the log grows by that many entries, and the table does not."""
    handles, tokens = new_handles(), [0] * PART
    with node.client("ann", timeout=wire.PATIENCE) as ann:
        for seq in range(1, thousands + 1):
            kind = wire.PREEMPT if seq % 2 else wire.RELEASE
            bodies = [wire.request_body(kind, ms(30), f"{LONG_NAME}/{number}", handles[number], seq, token=tokens[number])
                      for number in range(PART)]
            answers = pipelined(ann, [(kind, body) for body in bodies])
            assert all(answer.outcome == wire.YES for answer in answers), {repr(answer) for answer in answers}
            tokens = [answer.token for answer in answers]


def assert_grants(node):
    with node.client(timeout=wire.PATIENCE) as client:
        assert client.preempt(f"through/{node.name}", deadline_ms=ms(20)).outcome == wire.YES


def test_three_healthy_voters_of_five_grant_after_a_restart_beside_a_leader_whose_disk_hangs():
    cluster = Cluster(followers=4, settings=STEADY)
    disk = give_disk(cluster, cluster.leader)
    with cluster:
        late, lost, healthy, _ = cluster.followers
        late.kill()
        disk.stall(3600)
        churn(healthy, thousands=8)
        lost.kill()
        late.start()
        assert_grants(healthy)
        assert_grants(late)


@takes_long
def test_a_leader_hands_over_if_a_follower_needs_a_snapshot_from_its_hung_disk():
    cluster = Cluster(followers=4, settings="[log]\nkeep_entries = 0\n")
    disk = give_disk(cluster, cluster.leader)
    with cluster:
        late, lost, healthy, _ = cluster.followers
        late.kill()
        churn(healthy, thousands=8)
        wait_until(lambda: not cluster.leader.sql("SELECT idx FROM log LIMIT 1"), "the leader has stored its table")
        disk.stall(3600)
        churn(healthy, thousands=2)
        wait_until(lambda: cluster.leader.status()["log_first"] > cluster.leader.sql("SELECT base_index FROM meta")[0][0] + 1,
                   "the leader's table on disk is too old for its log")
        lost.kill()
        late.start()
        assert_grants(late)
        cluster.leader.wait_for_words("this node's disk holds the others up")


@takes_long
def test_the_memory_of_a_leader_whose_disk_hangs_stops_growing():
    cluster = Cluster(settings=STEADY)
    disk = give_disk(cluster, cluster.leader)
    with cluster:
        disk.stall(3600)
        # By then it has handed over, and the next leader has sent all that may be on its way to a follower.
        churn(cluster.followers[0], thousands=36)
        before = own_mib(cluster.leader)
        churn(cluster.followers[0], thousands=12)
        assert is_sanitized(cluster.leader) or own_mib(cluster.leader) < before + 4, (before, own_mib(cluster.leader))
        disk.heal()
        cluster.wait_until_equal()


@takes_long
def test_a_joiner_with_a_slow_disk_gets_no_vote_until_its_disk_is_quick():
    with Cluster(followers=0) as cluster:
        leader, joiner = cluster.leader, cluster.add(1)
        disk = give_disk(cluster, joiner)
        disk.set("sync_ns", 3 * SECOND_NS // 2)  # the election timeout is 1 s
        joiner.launch()
        wait_until(lambda: leader.status()["members"] == 2, "it has joined", 60 + wire.PATIENCE)
        # By then it has caught up with an idle leader.
        syncs = disk.get("syncs")
        wait_until(lambda: disk.get("syncs") >= syncs + 7 or leader.status()["voters"] == 2, "it writes", 60 + wire.PATIENCE)
        assert leader.status()["voters"] == 1
        disk.heal()
        cluster.wait_for_voters(2)


def test_a_renewal_is_answered_when_a_removal_leaves_one_voter():
    with Cluster(followers=1, settings=STEADY) as cluster:
        leader, other = cluster.nodes
        with leader.client("ann") as ann, leader.client() as operator:
            session = ann.open_session(ms(300)).token
            pause([other])
            ann.send(wire.RENEW, wire.request_body(wire.RENEW, wire.DEADLINE_MS, "", session=session))
            assert operator.remove(other.name).outcome == wire.YES
            assert wire.Result(wire.Reader(ann.receive()[2])).outcome == wire.YES
        go_on([other])


@takes_long
def test_a_transfer_to_a_voter_with_slow_syncs_fails_at_most_once():
    cluster = Cluster()
    slow = cluster.followers[1]
    disk = give_disk(cluster, slow)
    with cluster, cluster.followers[0].client() as operator:
        term = cluster.leader.status()["term"]
        disk.set("sync_ns", 6 * SECOND_NS // 10)  # it writes one entry within the election timeout, but not its vote too
        operator.transfer(slow.name, deadline_ms=9000)
        assert wait_until(cluster.leader.is_ready, "there is a leader")["term"] <= term + 2
