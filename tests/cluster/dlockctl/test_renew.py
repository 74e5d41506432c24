"""dlockctl renew finds a lease whose id is not its token."""
import json

from asking import wait_for_queue
from commands import tool
from nodes import STEADY, Cluster
from waiters import started


def test_a_lease_that_was_waited_for_is_renewed_by_token_name_and_id():
    with Cluster(settings=STEADY) as cluster:
        assert tool(cluster, "lock", "db")[0] == 0
        with started(cluster, "--client", "ann", "--json", "lock", "--wait", "--ttl", "1h", "db") as waiter:
            wait_for_queue(cluster, "db", 1)
            assert tool(cluster, "unlock", "db")[0] == 0
            grant = json.loads(waiter.stdout.readline())
        words = "db", str(grant["token"]), str(grant["session"])
        assert len(set(words)) == 3
        for word in words:
            assert tool(cluster, "--client", "ann", "renew", word)[:2] == (0, f"{word}: renewed\n")
            assert json.loads(tool(cluster, "--client", "ann", "--json", "renew", "--ttl", "1h", word)[1])["session"] == grant["session"]
            assert tool(cluster, "renew", word)[0] == 1
        assert tool(cluster, "break", "--reason", "test", "db")[0] == 0
        assert [tool(cluster, "--client", "ann", "renew", word)[0] for word in words] == [1, 1, 1]
