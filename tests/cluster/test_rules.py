"""What real daemons make of requests: their ids, their users, their names and their rows in the log."""
import os

import wire
from kinds import needs_root
from nodes import Cluster, wait_until
from users import acting_as


def test_a_retry_gets_its_first_answer_through_any_node_and_happens_once():
    with Cluster() as cluster:
        handle = os.urandom(16)
        with cluster.followers[0].client("alice") as first, cluster.followers[1].client("alice") as second, cluster.leader.client("alice") as third:
            got = first.preempt("backup", handle=handle, seq=1)
            for connection in (second, third, first):
                again = connection.preempt("backup", handle=handle, seq=1)
                assert (again.outcome, again.token) == (wire.YES, got.token), again
            assert first.release("backup", handle=handle, seq=2, token=got.token).outcome == wire.YES
            assert third.release("backup", handle=handle, seq=2, token=got.token).outcome == wire.YES

            def kinds():
                return [event[1] for event in third.history("backup")]
            # History is what the node has on disk; that the others have it was enough for the answer.
            wait_until(lambda: kinds()[-1:] == ["release"], lambda: f"the release is on its disk: {kinds()}")
            assert kinds() == ["preempt", "release"], kinds()


def test_a_later_request_of_an_unknown_handle_is_not_known_and_a_release_needs_a_token():
    with Cluster(followers=0) as cluster, cluster.leader.client("alice") as alice:
        assert alice.preempt("backup", handle=os.urandom(16), seq=7).outcome == wire.UNKNOWN
        assert alice.check("backup").outcome == wire.NO
        no = alice.change(wire.RELEASE, "backup", token=0)
        assert no.outcome == wire.REJECTED and "missing token" in no.reason, no


def test_a_refusal_is_not_logged_and_an_accepted_change_is_one_row_everywhere():
    with Cluster() as cluster, cluster.followers[0].client("alice") as alice, cluster.followers[1].client("bob") as bob:
        for number in range(5):
            assert alice.preempt(f"job/{number}").outcome == wire.YES
            assert bob.preempt(f"job/{number}").outcome == wire.NO
            assert bob.release(f"job/{number}").outcome == wire.NO
            assert alice.release(f"job/{number}").outcome == wire.YES
        cluster.wait_until_equal()
        def rows_of(node):
            return node.sql("SELECT idx, term, kind, lock, client, token FROM log WHERE kind IN ('preempt', 'release') ORDER BY idx")
        # What a majority has is applied everywhere, also where the disk is not done yet.
        for node in cluster.nodes:
            wait_until(lambda: len(rows_of(node)) >= 10, f"{node.name} has them on disk")
        rows = [rows_of(node) for node in cluster.nodes]
        assert rows[0] == rows[1] == rows[2]
        assert [(row[2], row[3], row[4]) for row in rows[0]] == [(kind, f"job/{n}", "alice") for n in range(5) for kind in ("preempt", "release")]


def test_a_client_that_moves_to_another_node_never_goes_back_in_time():
    with Cluster() as cluster, cluster.followers[0].client("alice") as here, cluster.followers[1].client("alice") as there:
        for number in range(200):
            got = here.preempt(f"step/{number}")
            seen = there.check(f"step/{number}", min_index=got.index)
            assert (seen.outcome, seen.token) == (wire.YES, got.token), (number, seen)


@needs_root
def test_an_id_of_one_local_user_is_refused_to_another_but_not_to_root():
    with Cluster(followers=1) as cluster:
        cluster.directory.chmod(0o755)

        def as_user(uid, node, kind, lock, tcp=False):
            with acting_as(uid), wire.Connection(node.tcp if tcp else node.address, "shared-id") as connection:
                return connection.change(kind, lock).outcome
        follower = cluster.followers[0]
        assert as_user(1001, cluster.leader, wire.PREEMPT, "a") == wire.YES
        for tcp in (False, True):
            assert as_user(1002, follower, wire.PREEMPT, "b", tcp) == wire.REJECTED
        assert as_user(1002, cluster.leader, wire.RELEASE, "a") == wire.REJECTED
        assert as_user(1001, follower, wire.PREEMPT, "b", tcp=True) == wire.YES
        assert as_user(0, follower, wire.RELEASE, "a") == wire.YES


def test_names_are_1_to_255_bytes_without_control_characters():
    with Cluster(followers=0) as cluster:
        with cluster.leader.client("alice") as alice:
            assert alice.preempt("x" * 255).outcome == wire.YES
            assert alice.preempt("löck/ß ü").outcome == wire.YES
        for bad in (b"", b"a\nb", b"\x7f", b"\xff\xfe", b"\xc0\x80", b"\xed\xa0\x80", b"a\xc2\x85"):
            with cluster.leader.client("alice") as alice:
                try:
                    answer = alice.preempt(bad)
                except wire.Closed:
                    continue
                raise AssertionError(f"{bad!r} was answered with {answer}")
        assert len(cluster.leader.client("alice").list()) == 2
