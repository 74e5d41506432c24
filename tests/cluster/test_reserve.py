"""What operators are told about how many nodes may fail."""
import json

from nodes import STEADY, Cluster
from test_tool import tool


def test_status_begins_with_the_majority():
    with Cluster(settings=STEADY) as cluster:
        _, out, _ = tool(cluster, "status", server=cluster.leader.address)
        assert out.startswith("majority yes: 3 of 3 voters are connected, and 1 more may fail without stopping"), out
        state = json.loads(tool(cluster, "--json", "status", server=cluster.leader.address)[1])
        assert (state["may_fail"], state["warnings"]) == (1, []), state


def test_remove_tells_before_and_after_what_may_still_fail():
    with Cluster(followers=3, settings=STEADY) as cluster:
        def remove(*arguments):
            status, out, error = tool(cluster, "remove", *arguments, server=cluster.leader.address)
            assert status == 0, error
            return out, error
        out, error = remove("follower-3")
        assert "without follower-3, 3 of 3 voters are connected, and 1 more may fail" in error, error
        assert "warning" not in error and "Now 3 of 3 voters are connected, and 1 more may fail" in out, out
        out, _ = remove("--dry-run", "follower-2")
        assert "none may fail" in out and cluster.leader.status()["voters"] == 3, out
        assert json.loads(remove("--json", "--dry-run", "follower-2")[0]) == {"removed": None, "may_fail": 0}
        out, error = remove("follower-2")
        assert "warning: without follower-2, 2 of 2 voters are connected, and none may fail" in error, error
        assert out.startswith("follower-2 is removed") and "Now 2 of 2 voters are connected, and none may fail" in out, out
