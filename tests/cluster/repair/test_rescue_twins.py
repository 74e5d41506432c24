"""Two voters are recovered at once (B7), and the files with which a rescue ends the old nodes (B9, B6)."""
import json
import os
import re
import sqlite3
import uuid

from commands import tool
from kinds import needs_root, takes_long
from nodes import ROOT, Cluster, wait_until
from rescues import recover, take_locks
from sites import Site

ENDED = "has replaced this cluster"


def recover_all(cluster, nodes, wait):
    """Returns the nodes in the order of their new cluster ids."""
    cluster.wait_until_equal()
    cluster.kill()
    ids = {node: re.search(r"Done: +cluster (\S+)", recover(node, "--accept-loss", f"--grants-after={wait}")[1])[1] for node in nodes}
    return sorted(nodes, key=ids.get)


def test_of_three_voters_that_are_recovered_at_once_one_goes_on():
    with Cluster() as cluster:
        *losers, winner = recover_all(cluster, cluster.nodes, "1h")
        for node in cluster.nodes:
            node.launch()
        for node in losers:
            assert node.wait_for_exit() == 1 and ENDED in node.log()
        wait_until(winner.is_ready, "the last one leads")
        assert ENDED in losers[0].refusal() and winner.process.poll() is None


@takes_long
def test_a_twin_begins_only_if_the_other_one_has_ended():
    for has_begun in False, True:
        with Cluster() as cluster:
            lower, higher = recover_all(cluster, cluster.nodes[1:], "10s")
            if has_begun:
                assert recover(lower, "--accept-loss", "--grants-after=0")[0] == 0
            lower.launch()
            higher.launch()
            winner, loser = (lower, higher) if has_begun else (higher, lower)
            assert loser.wait_for_exit() == 1 and ENDED in loser.log()
            assert tool(cluster, "preempt", "--wait", "job", server=winner.address)[0] == 0


def test_a_node_with_another_key_is_no_twin():
    with Cluster() as cluster:
        lower, higher = recover_all(cluster, cluster.nodes[1:], "1h")
        (higher.data / "node.key").unlink()
        higher.bring_up()
        lower.launch()
        lower.wait_for_words(f"runs at {higher.peer}")
        wait_until(lower.is_ready, "it leads")
        assert ENDED not in lower.log()


def sample(name, **values):
    """The bytes of a file, as formats/files.txt pins them."""
    (fields,) = re.findall(rf"^{name} +(.*)", (ROOT / "tests/formats/files.txt").read_text(), re.M)
    return b"".join(values.get(field, b"").ljust(int(size), b"\0") for field, size in re.findall(r"(\w+):(\d+)", fields))


def id_of(cluster, node):
    tool(cluster, "forget-cluster")
    return uuid.UUID(json.loads(tool(cluster, "--json", "status", server=node.address)[1])["cluster"]).bytes


def key_of(node):
    return bytes.fromhex((node.data / "node.id").read_text())


def test_the_files_of_a_recovery_keep_their_bytes_and_a_damaged_one_ends_the_node_too():
    with Cluster(followers=1) as cluster:
        old, survivor = cluster.nodes
        old_id = id_of(cluster, old)
        recover_all(cluster, [survivor], "0")
        survivor.bring_up()
        voters, replaced = survivor.data / "former-voters", old.data / "replaced"
        values = {"cluster": id_of(cluster, survivor), "address": old.peer.encode(), "key": key_of(old)}
        assert voters.read_bytes() == sample("former-voters-1.6.0", **values)

        survivor.kill()
        voters.write_bytes(sample("former-voters-1.5.0", **values))
        survivor.bring_up()
        old.launch()
        assert old.wait_for_exit() == 1 and '"Undo a recovery" in dlock-operations(7)' in old.log()
        survivor.wait_for_words(f"runs at {old.peer.partition(':')[0]}")
        survivor.kill()
        whole = sample("replaced-1.5.0", cluster=old_id, key=key_of(survivor), address=survivor.peer.encode(), host=os.uname().nodename.encode())
        assert replaced.read_bytes() == whole

        for damaged in b"", whole[:-1], bytes(len(whole)), b"x" * len(whole):
            replaced.write_bytes(damaged)
            assert "is damaged or unreadable" in old.refusal()
        replaced.unlink()
        old.start()


def test_the_column_of_the_example_for_fencing_holds_a_token_after_a_recovery():
    add, update = re.search(r"^(ALTER TABLE .*);\n(UPDATE .*\n.*)", (ROOT / "packaging/man/libdlock.3").read_text(), re.M).groups()
    with Cluster(followers=1) as cluster:
        before = take_locks(cluster.leader, "before")["before"]
        after = take_locks(recover_all(cluster, [cluster.leader], "0")[0].bring_up(), "after")["after"]
    database = sqlite3.connect(":memory:")
    database.executescript(f"CREATE TABLE resource AS SELECT 'db' AS name, 0 AS value; {add}")
    assert "BIGINT" in add and 2**32 < after < 2**63
    assert [database.execute(update, {"name": "db", "value": 1, "token": token}).rowcount for token in (before, after, before)] == [1, 1, 0]


@needs_root
def test_join_follows_no_link_in_a_state_directory():
    with Site() as site:
        code = site.invite()
        joined, secret = site.state(2) / site.welcome(2, code)["name"] / "joined", site.state(2) / "secret"
        secret.write_text(joined.read_text() + "password=of-root\n")
        joined.unlink()
        joined.symlink_to(secret)
        with site.join(2, site.leader.peer, code) as process:
            assert "of-root" not in process.stdout.read()


@needs_root
def test_a_recovery_follows_no_link_that_another_user_has_put_in_place_of_the_directory():
    with Cluster(followers=1) as cluster:
        cluster.kill()
        link, private = cluster.leader.data, cluster.directory / "private"
        link.rename(private)
        link.symlink_to(private)
        os.lchown(link, 65534, 65534)
        assert "is a symbolic link" in recover(cluster.leader, "--accept-loss")[2]
        os.lchown(link, 0, 0)
        assert recover(cluster.leader, "--accept-loss")[0] == 0
