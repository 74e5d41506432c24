"""Hosts that have names of their own: in narrow tables, in rules, and in advice that a person types on each of them."""
import json
import re
import shutil
import subprocess
import sys

from commands import tool
from kinds import needs_root
from nodes import DLOCKCTL, PATIENCE, ROOT, STEADY, Cluster, wait_until
from runs import environment_of
from screen import on_terminal

sys.path.append(str(ROOT / "tests"))
from guides import section

WWW_DATA = 33


class Named(Cluster):
    def __init__(self, *hosts):
        self.hosts = dict(zip(("leader", "follower-1", "follower-2"), hosts, strict=True))
        super().__init__(settings=STEADY)

    def node(self, name, join):
        node = super().node(name, join)
        node.prefix = ["unshare", "--uts", "sh", "-c", 'hostname "$0" && exec "$@"', self.hosts[name]]
        return node

    def __enter__(self):
        super().__enter__()
        self.directory.chmod(0o755)
        shutil.copy(DLOCKCTL, self.directory)
        wait_until(lambda: all(self.hosts_known_to(node) == [*self.hosts.values()] for node in self.nodes), "each node to know all hosts")
        return self

    def hosts_known_to(self, node):
        return [json.loads(row)["host_name"] for row in tool(self, "--json", "members", server=node.address)[1].splitlines()]

    def type(self, node, line, user=0):
        """(status, output) of a shell on the host of this node."""
        environment = environment_of(self, DLOCK_SERVER=node.address, PATH=f"{self.directory}:/usr/bin:/bin")
        done = subprocess.run(["nsenter", "--uts", "-t", str(node.process.pid), "-S", str(user), "-G", str(user), "sh", "-c", line], env=environment,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=PATIENCE, check=False)
        return done.returncode, done.stdout


@needs_root
def test_a_narrow_table_leaves_out_columns_and_cuts_no_name_and_no_time():
    host, job = "web1.fra1.prod.example.com", "database-backup"
    with Named(host, host.replace("1.fra", "2.fra"), host.replace("1.fra", "3.fra")) as cluster:
        line = f"dlockctl run --at '30 2 * * *' {job} true && dlockctl lock --note 'moves all tables to the new disks' nightly-database-export"
        assert cluster.type(cluster.leader, line)[0] == 0

        def shown(*words, columns=80):
            out = on_terminal(cluster, *words, node=cluster.leader, columns=columns, NO_COLOR="1")
            assert max(map(len, out.splitlines())) <= columns, out
            return out

        for columns in 40, 60, 80, 100, 120:
            out = shown("jobs", columns=columns)
            assert "..." not in out and job in out and len(re.findall(r"\d\d:\d\d", out)) == (1 if columns == 40 else 2), out
        assert host in shown("jobs", columns=100) and "SCHEDULE" in shown("jobs", columns=120)
        assert re.search(rf"^nightly-database-export +root@{host} +\d+-\d+-\d+ \d\d:\d\d", shown("list"), re.M)
        assert re.search(rf"\d\d:\d\d:\d\d +preempt +{job} +root@{host}", shown("history", "--all", job))
        assert host in shown("members") and "..." not in shown("members", columns=60)
        assert f"nightly-database-export  root@{host}" in shown("top", "--once")


@needs_root
def test_the_first_rule_of_the_guide_admits_its_hosts_and_a_pattern_is_explained():
    (example,) = section("dlock-rules", "DESCRIPTION")
    with Named("web1", "web2", "db1") as cluster:
        def admitted():
            return [cluster.type(node, "dlockctl allow --test deploy/shop", WWW_DATA)[0] == 0 for node in cluster.nodes]

        said = cluster.type(cluster.leader, "dlockctl allow deploy/ '@web*'")[1]
        assert "a pattern matches only the names of nodes, not those of hosts, so write @HOST for each host" in said, said
        assert admitted() == [False, False, False]
        assert cluster.type(cluster.leader, example)[0] == 0 and admitted() == [True, True, False]


@needs_root
def test_a_rule_takes_the_short_name_of_a_host_unless_several_have_it():
    for hosts, admitted in ((("web1.example.com", "web10.example.com", "db1"), [True, False, False]),
                            (("web1.example.com", "web1", "db1"), [False, True, False]),
                            (("web1.fra.example.com", "web1.ber.example.com", "db1"), [False, False, False])):
        with Named(*hosts) as cluster:
            said = cluster.type(cluster.leader, "dlockctl allow deploy/ @web1")[1]
            assert ("no member is called web1" in said) == (not any(admitted)), said
            wait_until(lambda: all("deploy/" in cluster.type(node, "dlockctl allow")[1] for node in cluster.nodes), "all nodes to have the rule")
            assert [cluster.type(node, "dlockctl allow --test deploy/shop", WWW_DATA)[0] == 0 for node in cluster.nodes] == admitted, hosts


@needs_root
def test_transfer_takes_the_short_name_of_a_host_unless_several_have_it():
    with Named("app.fra.example.com", "app.ber.example.com", "db1.example.com") as cluster:
        status, said = cluster.type(cluster.leader, "dlockctl transfer app")
        assert status != 0 and "app is the short name of several hosts" in said, said
        status, said = cluster.type(cluster.leader, "dlockctl transfer db1")
        assert status == 0 and "follower-2 is the leader now, until it stops; its host is db1.example.com" in said, said
        assert json.loads(tool(cluster, "--json", "status")[1])["role"] == "leader"


@needs_root
def test_a_rule_for_a_host_has_all_its_nodes():
    with Named("web1", "web1", "db1") as cluster:
        assert "web1 is leader and follower-1" in cluster.type(cluster.leader, "dlockctl allow deploy/ www-data@web1")[1]
        assert [cluster.type(node, "dlockctl allow --test deploy/shop", WWW_DATA)[0] for node in cluster.nodes] == [0, 0, 125]


@needs_root
def test_the_advised_client_id_works_on_all_hosts_and_for_all_users():
    with Named("app.fra.example.com", "app.ber.example.com", "x" * 59 + ".org") as cluster:
        status, said = cluster.type(cluster.leader, "dlockctl lock cache", WWW_DATA)
        advice = re.search("export DLOCK_CLIENT=.*", said)
        assert status == 2 and advice, said
        for node in cluster.nodes:
            for user in WWW_DATA, 65534:
                for command in "lock", "unlock":
                    assert cluster.type(node, f"{advice[0]}; dlockctl {command} cache", user)[0] == 0, (node.name, user, command)


@needs_root
def test_remove_advises_leave_and_warns_once():
    with Named("web1", "web2", "web3") as cluster:
        status, said = cluster.type(cluster.leader, "dlockctl remove web3")
        assert status == 0 and 'run "dlockctl leave"' in said and "systemctl" not in said and said.count("none may fail") == 1, said
