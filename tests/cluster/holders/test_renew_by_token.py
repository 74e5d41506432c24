"""dlock-locks(7) tells scripts to renew by the token."""
import json

from commands import tool
from nodes import Cluster


def test_only_the_token_tells_two_scripts_of_a_user_apart():
    with Cluster(followers=0) as cluster:
        expired, current = (str(json.loads(tool(cluster, "--json", "lock", "--wait", "--ttl", ttl, "x")[1])["token"]) for ttl in ("1s", "1h"))
        assert [tool(cluster, "renew", word)[0] for word in (expired, current, "x")] == [1, 0, 0]
