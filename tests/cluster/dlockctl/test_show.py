"""What people learn of locks by real daemons: on a terminal, and about periods that they reset."""
import os
import socket

from asking import give_back, history, shown, take
from commands import tool
from nodes import Cluster, wait_until
from runs import Terminal


def test_a_list_is_as_wide_as_its_terminal_and_names_the_host():
    with Cluster(followers=0) as cluster, Terminal(cluster) as terminal:
        take(cluster, "--note", "moves all tables of the shop to the new disks, which takes a while", "a/lock/with/quite/a/long/name")
        terminal.say('stty columns 200; "$DLOCKCTL" list\n')
        terminal.expect("NOTE")
        row = terminal.expect("ready> ")
        assert f"@{socket.gethostname()} " in row and "which takes a while" in row, row


def test_a_reset_period_lets_a_job_run_again_through_every_node():
    with Cluster(followers=1) as cluster:
        wait_until(cluster.followers[0].is_ready, "it has joined")
        for node in cluster.nodes:
            token = take(cluster, "--once-per", "1h", "job")
            # The lock stays with its holder.
            assert tool(cluster, "reset-period", "--reason", "it failed", "job", server=node.address) == (0, "job: --once-per allows it again now\n", "")
            assert shown(cluster, "job")["token"] == token
            give_back(cluster, token, "job")
        give_back(cluster, take(cluster, "--once-per", "1h", "job"), "job")
        assert tool(cluster, "preempt", "--once-per", "1h", "job")[0] == 1
        assert 3500000 < shown(cluster, "job")["once_per_free_in_ms"] <= 3600000
        assert tool(cluster, "reset-period", "job")[0] == 0
        assert tool(cluster, "reset-period", "job") == (1, "job: no grant counts for --once-per\n", "")
        assert shown(cluster, "job")["once_per_free_in_ms"] is None
        resets = [event["detail"] for event in history(cluster, "job") if event["kind"] == "reset-period"]
        who = f"uid:{os.getuid()} on {socket.gethostname()}"
        assert resets == [f"{who}: it failed", f"{who}: it failed", who], resets
