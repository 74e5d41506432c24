"""Which host holds a lock: nodes tell their own, and mark what only a client says."""
import functools
import json
import socket
import struct

import wire
from asking import give_back, history, shown, take
from commands import tool
from hosts import Hosts
from kinds import needs_root
from nodes import Cluster, wait_until
from users import NOBODY, as_user


def take_from(node, name, host, verified=False, unit=""):
    """A client acquires the lock, and reports this host."""
    with node.client(f"client-of-{name}") as client:
        body = wire.request_body(wire.PREEMPT, wire.DEADLINE_MS, name, client.handle, 1)
        holder = bytes([2 if verified else 1]) + wire.text8("") + wire.text8(host) + wire.text8(unit) + struct.pack("<I", 1)
        assert wire.Result(client.ask(wire.PREEMPT, body[:-2] + struct.pack("<H", len(holder)) + holder, wire.RESULT)).outcome == wire.YES


def where(answer):
    return answer["host"], answer["host_verified"]


def test_a_local_user_cannot_appear_as_one_of_another_host():
    with Cluster(followers=1) as cluster:
        wait_until(lambda: all(node.level() >= 4 for node in cluster.nodes), "all nodes can read verified hosts")
        for node in cluster.nodes:
            for verified in (False, True):
                name = f"{node.name}/{verified}"
                take_from(node, name, "db1", verified)
                for reader in cluster.nodes:
                    assert where(shown(cluster, name, server=reader.address)) == (socket.gethostname(), True)
                assert where(history(cluster, name)[0]) == (socket.gethostname(), True)
        assert "db1" not in tool(cluster, "list", "--wide")[1]


@needs_root
def test_a_user_who_reports_the_unit_of_a_hold_is_marked():
    hold, longest = "dlock-hold@app.service", "dlock-hold@" + "ü" * 122
    with Cluster(followers=0) as cluster:
        cluster.directory.chmod(0o755)
        take_from(cluster.leader, "root", "", unit=hold)
        for name, unit in (("short", hold), ("long", longest), ("other", "app.service")):
            as_user(NOBODY, functools.partial(take_from, cluster.leader, name, "", unit=unit))
        units = [shown(cluster, name)["unit"] for name in ("root", "short", "long", "other")]
        assert units == [hold, hold + "?", longest[:-1] + "?", "app.service"], units


@needs_root
def test_a_host_that_only_its_client_names_is_marked():
    with Hosts(followers=1) as cluster:
        wait_until(lambda: all(node.level() >= 4 for node in cluster.nodes), "all nodes can read verified hosts")
        cluster.leader.address, local = cluster.leader.tcp, cluster.leader.address
        cluster.outside(lambda: take_from(cluster.leader, "job", "db1", verified=True))
        cluster.leader.address = local
        assert where(shown(cluster, "job")) == where(history(cluster, "job")[0]) == ("db1", False)
        assert where(json.loads(tool(cluster, "--json", "list")[1])) == ("db1", False)
        change = tool(cluster, "--json", "watch", "--after", "1", "--count", "1", "job")[1]
        assert where(json.loads(change)) == ("db1", False)
        assert "  host    db1?\n" in tool(cluster, "show", "job")[1]
        for command in ("list", "history"):
            assert "tcp@db1? " in tool(cluster, command, "--wide")[1]


@needs_root
def test_a_guest_has_the_name_that_the_cluster_gave_it():
    with Hosts(followers=0, spare=1) as cluster:
        guest = cluster.grow("--guest")
        wait_until(guest.is_ready, "the guest knows the leader")
        wait_until(lambda: guest.level() >= 4, "the guest knows that all can read verified hosts")
        take_from(guest, "job", "db1")
        assert where(shown(cluster, "job")) == (guest.name, True)
        give_back(cluster, take(cluster, "other", server=guest.address), "other", server=guest.address)
        assert where(shown(cluster, "other")["last"]) == (guest.name, True)
