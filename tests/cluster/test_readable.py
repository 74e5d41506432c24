"""People see the names of hosts and users, whole states, and why nobody leads."""
import fcntl
import json
import os
import pty
import re
import struct
import subprocess
import termios

from commands import tool, variables_of
from kinds import needs_root
from nodes import DLOCKCTL, PATIENCE, Cluster, wait_until

RED = "\033[31m{}\033[0m"
HOSTS = {"leader": "web1", "follower-1": "web2", "follower-2": "a-host-with-a-long-name.example"}


class NamedHosts(Cluster):
    """Each node has a host name of its own."""

    def node(self, name, join):
        node = super().node(name, join)
        node.prefix = ["unshare", "--uts", "sh", "-c", 'hostname "$0" && exec "$@"', HOSTS[name]]
        return node


def on_terminal(cluster, *arguments, node, columns=80, lines=24, **environment):
    """The output of dlockctl."""
    ours, theirs = pty.openpty()
    fcntl.ioctl(theirs, termios.TIOCSWINSZ, struct.pack("HHHH", lines, columns, 0, 0))
    variables = {**variables_of(cluster, cluster.directory, node.address), "TERM": "xterm", **environment}
    with subprocess.Popen([DLOCKCTL, *arguments], stdin=subprocess.DEVNULL, stdout=theirs, stderr=theirs,
                          env=variables) as process:
        os.close(theirs)
        output = b""
        try:
            while part := os.read(ours, 65536):
                output += part
        except OSError:  # the other end is closed
            pass
        process.wait(PATIENCE)
    os.close(ours)
    return output.decode().replace("\r\n", "\n")


def members(cluster, node, field):
    rows = map(json.loads, tool(cluster, "--json", "members", server=node.address)[1].splitlines())
    return {row["name"]: row[field] for row in rows}


def wait_for_names(cluster, node, names):
    wait_until(lambda: members(cluster, node, "host_name") == names, lambda: members(cluster, node, "host_name"))


@needs_root
def test_each_node_knows_all_host_names_also_of_a_dead_node_and_after_a_rename():
    with NamedHosts() as cluster:
        leader, second, third = cluster.nodes
        for node in cluster.nodes:
            wait_for_names(cluster, node, HOSTS)
        cluster.wait_until_equal()
        third.kill()
        second.kill()
        wait_for_names(cluster, second.bring_up(), HOSTS)
        assert re.search(r"^follower-1 .* web2$", tool(cluster, "members", server=second.address)[1], re.M)
        assert re.search(r"^follower-1 +web2 +127\.0\.0\.1 ", on_terminal(cluster, "members", node=leader), re.M)
        second.stop()
        second.prefix[-1] = "renamed"
        second.bring_up()
        wait_for_names(cluster, leader, {**HOSTS, "follower-1": "renamed"})


def test_a_narrow_terminal_shows_a_bad_state_whole_and_red():
    with Cluster() as cluster:
        leader, _, third = cluster.nodes
        third.kill()
        wait_until(lambda: members(cluster, leader, "state")[third.name] == "not connected", "the leader misses it")
        for columns in (40, 60, 80):
            plain = on_terminal(cluster, "members", node=leader, columns=columns, NO_COLOR="1")
            assert "not connected" in plain and "\033" not in plain, plain
            assert columns < 60 or max(map(len, plain.splitlines())) <= columns, plain
        colored = on_terminal(cluster, "members", node=leader)
        assert colored == plain.replace("not connected", RED.format("not connected")), colored
        assert "\033" not in on_terminal(cluster, "members", node=leader, TERM="dumb")
        assert "\033" not in tool(cluster, "members", server=leader.address, TERM="xterm")[1]
