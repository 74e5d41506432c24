"""Clusters with encrypted links: on this host, or with each node on a host of its own; and a look at what passes between them."""
import itertools
import json
import subprocess
import sys
import threading

from commands import tool
from network import CLIENTS, Network, address
from nodes import DLOCKD, NETWORK, PATIENCE, ROOT, Cluster, Node, wait_until

sys.path.append(str(ROOT / "tests"))
from capture import Capture, packets


def on_host(network, number, action):
    """What action() returns on that host, or its exception. Sockets stay there."""
    result = []

    def run():
        network.enter(number)
        try:
            result.append(action())
        except Exception as error:  # for the caller
            result.append(error)
    thread = threading.Thread(target=run)
    thread.start()
    thread.join()
    if isinstance(result[0], Exception):
        raise result[0]
    return result[0]


class Encrypted(Cluster):
    """All nodes are on this host, and encrypt their links nevertheless."""

    def node(self, name, join):
        node = super().node(name, join)
        node.environment["DLOCK_TLS"] = "always"
        return node

    def links(self, node):
        """{name: how this node is linked with it}, of all others."""
        status, out, error = tool(self, "--json", "members", server=node.address)
        assert status == 0, error
        return {member["name"]: member["link"] for member in map(json.loads, out.splitlines()) if member["name"] != node.name}

    def wait_until_encrypted(self):
        def seen():
            return {node.name: self.links(node) for node in self.nodes}
        wait_until(lambda: all(set(links.values()) == {"encrypted"} for links in seen().values()), lambda: f"all links are encrypted: {seen()}")


class Hosts(Encrypted):
    """The leader is on host 1. There are `spare` more hosts than nodes."""

    def __init__(self, followers=2, spare=0, settings="", is_open=True, program=None):
        """is_open: new nodes need no invite. program: of all nodes, instead of this version's."""
        self.network = Network(NETWORK, range(1, followers + spare + 2))
        self.numbers, self.is_open, self.program = itertools.count(1), is_open, program
        super().__init__(followers, settings)

    def node(self, name, join, number=None, directory=None):
        number = number or next(self.numbers)
        node = Node(directory or self.directory, name, join, self.settings, address(number), self.is_open)
        node.number, node.prefix, node.program = number, self.network.prefix(number), self.program or node.program
        return node

    def invite(self, *options, node=None):
        """The code."""
        status, out, error = tool(self, "invite", "--quiet", *options, server=(node or self.leader).address)
        assert status == 0, error
        return out.strip()

    def add_by_code(self, number, code):
        """The socket of a new node on that host."""
        out, error = self.join(number, address(self.leader.number), code).communicate(timeout=2 * PATIENCE)
        said = dict(line.split("=", 1) for line in out.splitlines())
        assert said, error
        node = self.node(f"follower-{number}", [said["join"]], number)
        node.data = self.directory / f"host-{number}/state/follower-1"
        node.configure([said["join"]], f"[node]\nname = {said['name']}\n")
        self.nodes.append(node.start())
        wait_until(node.is_ready, node.log)
        return node.address

    def join(self, number, member, code, *prefix):
        """The program that lets a host join, as dlockctl starts it."""
        self.directory.chmod(0o755)         # for the user of the nodes, if there is one
        files = self.directory / f"host-{number}"
        files.mkdir(exist_ok=True)
        program = [DLOCKD, "--config-dir", files / "etc", "--state-dir", files / "state", f"--join={member}"]
        process = subprocess.Popen([*self.network.prefix(number), *prefix, *program],
                                   stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        process.stdin.write(f"{code}\n")
        process.stdin.close()
        process.stdin = None
        return process

    def ask_to_join(self, number, member, code):
        """(exit status, {key: value}, standard error) of that program."""
        process = self.join(number, member, code)
        out, error = process.communicate(timeout=2 * PATIENCE)
        return process.returncode, dict(line.split("=", 1) for line in out.splitlines()), error

    def joined(self, number, member, code):
        """(the node, None) or (None, why not)"""
        status, said, error = self.ask_to_join(number, member, code)
        if status != 0:
            return None, error
        node = self.node(said["name"], [said["join"]], number)
        node.data = self.directory / f"host-{number}/state" / said["name"]
        node.configure([said["join"]], self.settings)
        return node, None

    def grow(self, *options, member=None):
        """One more host joins with a code of its own."""
        member = member or self.leader
        node, error = self.joined(next(self.numbers), address(member.number), self.invite(*options, node=member))
        assert node, error
        self.nodes.append(node)
        return node.start()

    def remove(self, node):
        status, _, error = tool(self, "remove", node.name, server=self.leader.address)
        assert status == 0, error

    def __exit__(self, kind, *_):
        super().__exit__(kind)
        self.network.close()

    def outside(self, action):
        """What action() returns on a host without a node."""
        return on_host(self.network, CLIENTS, action)

    def capture(self, node, *texts):
        return Capture(on_host(self.network, node.number, packets), *texts)


def distant_hosts(settings):
    """Three nodes, with 1 ms from each to the others."""
    cluster = Hosts(settings=settings)
    cluster.network.set_links(itertools.permutations((1, 2, 3), 2), delay_us=1000)
    return cluster
