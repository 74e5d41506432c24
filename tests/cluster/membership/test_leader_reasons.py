"""Each change of leader leaves its reason in the journal (SAFETY.md E10), and the manual explains it."""
import re
import shlex
import time

from commands import tool
from disk import Disk
from guides import section, text_of
from nodes import DISK, STEADY, Cluster, Node, go_on, pause, wait_until

# The text that the manual tells people to search for, and the first column of its table.
SEARCHED = shlex.split(section("dlock-troubleshooting", "Why did the leader change?")[0])[-1]
EXPLAINED = re.findall(r"^\| `([^`]+)`", text_of("dlock-operations").partition("## LEADER CHANGES")[2].partition("\n#")[0], re.M)
DEBUG = "[diagnostics]\nlevel = debug\n"


def wait_for_line(node: Node, pattern: str) -> re.Match[str]:
    """Finds the line as the manual advises."""
    def find() -> re.Match[str] | None:
        return re.search(pattern, "\n".join(line for line in node.log().splitlines() if SEARCHED in line), re.M)
    return wait_until(find, lambda: f"{node.name} says: {pattern}\n{node.log()[-2000:]}")


def wait_for_reason(node: Node, pattern: str) -> re.Match[str]:
    found = wait_for_line(node, pattern)
    assert any(words in found[0] for words in EXPLAINED), f"the manual does not explain: {found[0]}"
    return found


def wait_for_all_links(cluster: Cluster) -> None:
    """A node without a link to the candidate misses its request for a vote, and so sees another reason."""
    wait_until(lambda: all(f"link to {other.name} is up" in node.log() for node in cluster.followers for other in cluster.followers if other is not node),
               "the link between the followers")


def test_a_leader_that_steps_down_tells_who_was_silent_and_for_how_long() -> None:
    with Cluster() as cluster:
        wait_for_all_links(cluster)
        assert tool(cluster, "transfer", "leader")[0] == 0
        cluster.followers[0].kill()
        pause(cluster.followers[1:])
        found = wait_for_reason(cluster.leader, r"steps down in term \d+: too few voters answer; "
                                r"follower-1 on \S+ was silent for (\d+) ms \(not connected\); follower-2 on \S+ was silent for (\d+) ms")
        assert all(1000 <= int(ms) < 10000 for ms in found.groups()), found[0]


def does_leader_tell_of_pause() -> bool:
    with Cluster() as cluster:
        wait_for_all_links(cluster)
        assert tool(cluster, "transfer", "leader")[0] == 0
        term = cluster.leader.status()["term"]
        pause([cluster.leader])
        begin = time.monotonic()
        for node in cluster.followers:
            found = wait_for_reason(node, rf"no longer follows leader on \S+ in term {term}: it was silent for (\d+) ms")
            assert int(found[1]) >= 1000
        wait_until(cluster.followers[0].is_ready, "there is a new leader")
        assert tool(cluster, "lock", "meanwhile")[0] == 0
        paused_ms = 1000 * (time.monotonic() - begin)
        go_on([cluster.leader])
        # The followers count from the last heartbeat. So the pause itself can be a little shorter than the timeout.
        found = wait_for_reason(cluster.leader, rf"steps down in term {term}: .*(?:paused or overloaded for (\d+) ms|knows of a newer election$)")
        assert not found[1] or paused_ms / 2 < int(found[1]) < 10 * paused_ms
        return bool(found[1])


def test_a_paused_leader_tells_of_its_pause_and_its_followers_of_its_silence() -> None:
    """A leader that is paused within an iteration can read of the election before it reads its clock. That is rare."""
    assert any(does_leader_tell_of_pause() for _ in range(4))


def test_the_followers_of_a_dead_leader_tell_that_its_connection_has_ended() -> None:
    with Cluster(settings=STEADY) as cluster:
        wait_for_all_links(cluster)
        cluster.leader.kill()
        for node in cluster.followers:
            wait_for_reason(node, r"no longer follows leader on \S+ in term 1: the connection to it has ended")
            wait_until(node.is_ready, "there is a new leader")
            assert "vote for" not in node.log()


def test_a_transfer_a_removal_and_a_stop_are_told_apart() -> None:
    with Cluster(settings=STEADY) as cluster:
        wait_for_all_links(cluster)
        leader, first, second = cluster.nodes
        assert tool(cluster, "transfer", "follower-1")[0] == 0
        wait_for_reason(leader, r"term 1: it has transferred leadership to follower-1 on \S+, because an operator asked")
        wait_for_reason(first, r"follows leader on \S+ in term 1: it has transferred leadership to this node")
        wait_for_reason(second, r"follows leader on \S+ in term 1: it has transferred leadership to follower-1")
        assert tool(cluster, "remove", "follower-1")[0] == 0
        wait_for_reason(first, r"transferred leadership to .*, because this node is being removed")
        assert tool(cluster, "transfer", "leader")[0] == 0
        leader.stop()
        wait_for_reason(leader, r"transferred leadership to follower-2 on \S+, because this node is stopping")


def test_an_only_voter_tells_of_its_stop_and_its_start() -> None:
    with Cluster(followers=0) as cluster:
        cluster.leader.stop()
        wait_for_reason(cluster.leader, "steps down in term 1: it is stopping, and no other voter has taken over")
        wait_for_reason(cluster.leader.start(), "was elected in term 2: it has found no leader since its start")


def test_a_voter_tells_that_its_slow_disk_delays_the_election() -> None:
    cluster = Cluster()
    slow = cluster.followers[0]
    disk = Disk(DISK, cluster.directory / "disk", slow.data)
    slow.environment |= {**disk.environment, "ASAN_OPTIONS": "verify_asan_link_order=0"}
    with cluster:
        wait_for_all_links(cluster)
        assert tool(cluster, "transfer", "leader")[0] == 0
        disk.stall(3600)
        assert tool(cluster, "lock", "unwritten")[0] == 0
        pause([cluster.leader])
        wait_for_reason(slow, r"no longer follows leader .*; this node has waited \d+ ms for its slow disk")
        wait_for_reason(slow, r"is late for the election in term \d+: it has waited \d+ ms for its slow disk")
        disk.heal()
        wait_until(slow.is_ready, "there is a new leader")


def test_the_level_debug_adds_each_vote_with_its_reason() -> None:
    with Cluster(settings=STEADY + DEBUG) as cluster:
        wait_for_all_links(cluster)
        leader, first, second = cluster.nodes
        second.kill()
        assert tool(cluster, "lock", "missed", server=leader.address)[0] == 0
        leader.kill()
        second.start()
        wait_for_line(second, r"pre-vote for follower-1 .*in term 2: granted, because its log is up to date")
        wait_for_line(second, r"(?<!-)vote for follower-1 .*in term 2: granted, because its log is up to date")
        wait_for_line(first, r"vote for this node in term 2: granted, because a majority would elect it")
