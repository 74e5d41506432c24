"""DELEX, DELIFEQ and SET IFEQ, which Debian's redis-server lacks.

The replies were compared with Redis 8.8 for DELEX, and with Valkey 9.1 for the others.
To repeat that, set NEW_REDIS and NEW_VALKEY to the paths of these servers.
"""
import os

from gateways import Client, Error, Gateway, allow_gateways, redis_server
from nodes import STEADY, Cluster

SYNTAX, COUNT = "ERR syntax error", "ERR wrong number of arguments for '{}' command"
KEPT, GONE, LONGER, FOREVER = 1, -2, 2, -1
# The command, its reply if k has the value v for one hour, the hours of k after that, and its reply if k is free.
CASES = [
    ("DELEX k IFEQ v", 1, GONE, 0), ("delex k ifeq V", 0, KEPT, 0), ("DELEX k IFEQ vv", 0, KEPT, 0), ("DELEX k", 1, GONE, 0),
    ("DELEX k IFEQ " + "v" * 300, 0, KEPT, 0), ("DELEX k IF v", "ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE", KEPT, 0),
    *((line, COUNT.format("delex"), KEPT, COUNT.format("delex")) for line in ("DELEX", "DELEX k IFEQ", "DELEX k IFEQ v v")),
    ("DELIFEQ k v", 1, GONE, 0), ("DELIFEQ k w", 0, KEPT, 0), ("DELIFEQ k ", 0, KEPT, 0),
    *((line, COUNT.format("delifeq"), KEPT, COUNT.format("delifeq")) for line in ("DELIFEQ k", "DELIFEQ k v v")),
    ("SET k v IFEQ v EX 7200", "OK", LONGER, None), ("SET k v PX 7200000 ifeq v", "OK", LONGER, None),
    ("SET k v IFEQ v", "OK", FOREVER, None), ("SET k w IFEQ w EX 7200", None, KEPT, None), ("SET k v IFEQ NX", None, KEPT, None),
    ("SET k v IFEQ w PX 0", "ERR invalid expire time in 'set' command", KEPT, "ERR invalid expire time in 'set' command"),
    *((f"SET k v {options}", SYNTAX, KEPT, SYNTAX)
      for options in ("IFEQ", "IFEQ v NX", "NX IFEQ v", "IFEQ v XX", "XX IFEQ v", "IFEQ v IFEQ v")),
]


def check(client, cases):
    for line, if_held, hours, if_free in cases:
        assert client("SET", "k", "v", "EX", 3600) == "OK"
        assert client(*line.split(" ")) == if_held, line
        left = client("TTL", "k")
        assert (left if left < 0 else round(left / 3600)) == hours, (line, left)
        client("DEL", "k")
        assert client(*line.split(" ")) == if_free and client("EXISTS", "k") == 0, line


def test_a_holder_extends_and_releases_by_its_value():
    for variable, is_redis in ("NEW_REDIS", True), ("NEW_VALKEY", False):
        if variable in os.environ:
            with redis_server(os.environ[variable]) as port:
                check(Client(port), [case for case in CASES if case[0].upper().startswith("DELEX") == is_redis])
    with Cluster(0, STEADY) as cluster:
        allow_gateways(cluster)
        with Gateway(cluster, cluster.nodes) as gateway:
            client = gateway.client()
            check(client, CASES)
            assert client("SET", "k", "v") == "OK"
            client.fails("nobody overwrites a holder", "SET", "k", "w", "IFEQ", "v")
            client.fails(SYNTAX, "DELEX", "k", "IFNE", "w")
            assert client("EVAL", "return redis.call('delifeq', KEYS[1], ARGV[1])", 1, "k", "v") == 1


def test_the_announced_version_lets_stackexchange_redis_use_ifeq():
    """Debian lacks that library. These are its LockTake, LockExtend and LockRelease for a server of 8.4 or later."""
    with Cluster(0, STEADY) as cluster:
        allow_gateways(cluster)
        with Gateway(cluster, cluster.nodes) as gateway:
            client = gateway.client()
            version = client("HELLO", 3)[b"version"]
            assert b"redis_version:%s\r\n" % version in client("INFO") and tuple(map(int, version.split(b"."))) >= (8, 4)
            assert client("SET", "k", "me", "EX", 3600, "NX") == "OK"
            assert client("SET", "k", "me", "IFEQ", "me", "EX", 7200) == "OK" and client("TTL", "k") > 3600
            assert client("DELEX", "k", "IFEQ", "me") == 1 and client("EXISTS", "k") == 0


def test_a_probe_of_a_client_fails_without_a_warning():
    with Cluster(0) as cluster, Gateway(cluster, cluster.nodes) as gateway:
        client = gateway.client()
        for line in ("CLIENT MAINT_NOTIFICATIONS ON moving-endpoint-type internal-ip", "COMMAND DOCS", "CONFIG GET databases",
                     "CLUSTER NODES", "SENTINEL MASTERS", "HELLO 4"):
            assert isinstance(client(*line.split()), Error), line
        assert gateway.log_path.read_text() == ""
        client.fails("unknown command", "WATCH", "k")
        assert "unknown command 'WATCH'" in gateway.log_path.read_text()
