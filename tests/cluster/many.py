"""A cluster in which most nodes do not vote."""
import json
import pathlib

from commands import tool
from nodes import Cluster, open_files, wait_until


class Many(Cluster):
    def __init__(self, count, voters, settings=""):
        self.voter_count = voters
        super().__init__(count - 1, f"max_voters = {voters}\n{settings}")

    def wait_for_voters(self, _):
        super().wait_for_voters(self.voter_count)

    def members(self, node):
        status, out, error = tool(self, "--json", "members", server=node.address)
        assert status == 0, error
        return {member["name"]: member for member in map(json.loads, out.splitlines())}

    def learners(self):
        members = self.members(self.leader)
        return [node for node in self.nodes if members[node.name]["role"] == "learner"]

    def links(self, nodes):
        """The pair of names of each connection between these nodes, sorted."""
        owners = {file: node.name for node in nodes for file in open_files(node.process.pid)}
        rows = [line.split() for line in proc(nodes[0], "net/tcp").splitlines()[1:]]
        ends = {(row[1], row[2]): owners.get(f"socket:[{row[9]}]") for row in rows if row[3] == "01"}
        pairs = [(name, ends.get((remote, local))) for (local, remote), name in ends.items()]
        return sorted((a, b) for a, b in pairs if a and b and a < b)

    def wait_for_needed_links(self, nodes):
        """One link for each pair with a voter in it, and no other."""
        def surplus_and_lack():
            voters = {name for name, member in self.members(nodes[0]).items() if member["role"] != "learner"}
            needed = {(a.name, b.name) for a in nodes for b in nodes if a.name < b.name and {a.name, b.name} & voters}
            links = self.links(nodes)
            return [pair for pair in set(links) if links.count(pair) > (pair in needed)], needed - set(links)
        wait_until(lambda: not any(surplus_and_lack()), lambda: f"too many links, and too few: {surplus_and_lack()}")


def proc(node, file):
    return pathlib.Path(f"/proc/{node.process.pid}/{file}").read_text()
