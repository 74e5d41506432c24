"""SHRINK A DATABASE of dlock-operations(7). tests/system/repair/test_upkeep.py types its commands on a booted host."""
import json

import wire
from commands import tool
from guides import section
from nodes import STEADY, Cluster, Node, edit


def test_a_node_goes_on_with_its_locks_and_its_history_after_a_vacuum() -> None:
    def read(node: Node) -> tuple[list[tuple[str, int]], str]:
        rows = map(json.loads, tool(cluster, "--json", "list", server=node.address)[1].splitlines())
        return [(row["lock"], row["token"]) for row in rows], tool(cluster, "--json", "history", "kept", server=node.address)[1]

    (example,) = section("dlock-operations", "SHRINK A DATABASE")
    statement = example.splitlines()[1].split()[-1]
    with Cluster(settings=STEADY) as cluster:
        for words in ("lock", "kept"), ("break", "--reason", "a test", "kept"), ("lock", "kept"):
            assert tool(cluster, *words)[0] == 0
        for node in cluster.nodes:
            cluster.wait_until_equal()
            before, file = read(node), node.data / "dlock.db"
            node.stop()
            # A real peak leaves such free pages only after ten minutes, when the node forgets its requests.
            edit(file, "CREATE TABLE peak AS SELECT zeroblob(4000000)", "DROP TABLE peak")
            size = file.stat().st_size
            edit(file, statement)
            assert file.stat().st_size < size / 2
            node.bring_up()
            cluster.wait_for_voters(3)
            assert read(node) == before and "a test" in before[1]
            assert "copy" not in node.log() and "damaged" not in node.log(), node.log()
        with cluster.leader.client("bob") as bob:
            assert (bob.preempt("kept").outcome, bob.preempt("new").outcome) == (wire.NO, wire.YES)
