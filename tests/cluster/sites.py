"""Hosts and nodes for the tests of joining."""
import os
import pwd
import re
import shutil
import subprocess

from hosts import Hosts
from network import address
from nodes import DLOCKCTL, PATIENCE, wait_until

LEADER = address(1)


def wait_for_voters(node, count):
    wait_until(lambda: (node.status() or {}).get("voters") == count, lambda: f"{node.name} sees {count} voters\n{node.log()[-2000:]}")


class Site(Hosts):
    """Hosts 1 to count, each with any nodes. The leader runs on the first. is_open: new nodes need no invite."""

    def __init__(self, count=3, is_open=False):
        super().__init__(followers=0, spare=count - 1, is_open=is_open)

    def node(self, name, join, *place):
        """It serves no clients of other hosts."""
        node = super().node(name, join, *place)
        node.tcp = None
        node.configure(join)
        return node

    def run(self, host, name, join=(), data=None, settings="", peer=None):
        directory = self.directory / f"host-{host}"
        directory.mkdir(exist_ok=True)
        node = self.node(name, list(join), host, directory)
        node.data, node.peer = data or node.data, peer or node.peer
        node.configure(list(join), settings)
        self.nodes.append(node)
        return node.start()

    def tool(self, *words, node=None):
        node = node or self.leader
        command = [DLOCKCTL, "--server", node.address, *words]
        environment = {**os.environ, "XDG_STATE_HOME": str(self.directory / f"user-of-{node.name}")}
        return subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE, check=False, env=environment)

    def state(self, host):
        return self.directory / f"host-{host}/state"

    def welcome(self, host, code, member=LEADER):
        """What dlockd says of the new node."""
        status, said, error = self.ask_to_join(host, member, code)
        assert status == 0, (status, said, error)
        return said

    def refusal(self, host, code, member=LEADER):
        """Why the host does not join."""
        status, said, error = self.ask_to_join(host, member, code)
        assert (status, said) == (1, {}), (status, said, error)
        return error

    def start(self, host, said, settings=""):
        """What dlockctl join does with the answer."""
        return self.run(host, said["name"], [said["join"]], self.state(host) / said["name"], settings)

    def voters(self, count):
        for node in self.nodes:
            wait_for_voters(node, count)

    def add(self, host, *options):
        """The host joins with a code of its own."""
        return self.start(host, self.welcome(host, self.invite(*options)))

    def grow(self):
        """Two more hosts join, and vote."""
        followers = [self.add(host) for host in (2, 3)]
        self.voters(3)
        return followers


def make_directory(path):
    path.mkdir(parents=True)
    if any(user.pw_name == "dlock" for user in pwd.getpwall()):
        shutil.chown(path, "dlock")
    return path


def keep_status(host, listener):
    """As systemd does."""
    while message := listener.recv(4096).decode():
        for status in re.findall(r"^STATUS=(.*)", message, re.M):
            (host.run_directory / "status").write_text(status)


def join(cluster, number, *options):
    """A new node on that host, which has forgotten its earlier one."""
    shutil.rmtree(cluster.directory / f"host-{number}", ignore_errors=True)
    node, error = cluster.joined(number, address(cluster.leader.number), cluster.invite(*options))
    assert node, error
    cluster.nodes.append(node)
    return node.bring_up()


def let_it_listen(leader):
    """Makes it one that looks who is there before it makes a cluster, at no address in particular."""
    text = (leader.config / "leader.ini").read_text()
    (leader.config / "leader.ini").write_text(text.replace("bootstrap = now\n", ""))
