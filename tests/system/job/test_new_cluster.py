"""The tables of hosts outlive their cluster: at the end of a test cluster, in a recovery and in a restore."""
import json
import re

from dlock import NODES, install, wait_for_voters
from lab import Host, wait_until

APPLY = "dlockctl job apply --table shop --user USER --remove FILE"
STOP = "systemctl stop 'dlock-leader*' 'dlock-follower*'"


def deploy(hosts: list[Host], release: int) -> None:
    """Each release changes one job, adds one and deletes one."""
    text = f"bill: @yearly echo {release}\nnew{release}: @yearly true {release}\n"
    for host in hosts:
        host.run(APPLY.replace("USER", "www-data").replace("FILE", "-"), stdin=text)


def problems_of_table(host: Host) -> list[dict]:
    listed = json.loads(host.out("dlockctl --json status --problems", check=False))["problems"]
    return [each for each in listed if "shop::" in each["text"]]


def skipped_jobs(host: Host) -> set[str]:
    problems = problems_of_table(host)
    assert all(each["command"] == APPLY for each in problems), problems
    return {re.search(r"shop::(\w+)", each["text"])[1] for each in problems}


def begin_cluster(host: Host, command: str) -> str:
    """Returns the command for the other hosts."""
    said = host.run(["script", "-qec", command, "/dev/null"], stdin="y\n", bound=300).stdout.replace("\r", "")
    assert APPLY in said, said
    return re.search(r"\n  (dlockctl join .*)\n$", said)[1]


def expect_problems_until_deploy(hosts: list[Host], release: int) -> None:
    names = {"bill", f"new{release}"}
    wait_until(lambda: skipped_jobs(hosts[0]) == names, "the problems")
    deploy(hosts, release)
    wait_until(lambda: not any(map(problems_of_table, hosts)), "the end of the problems")
    for name in names:
        hosts[-1].run(f"dlockctl job run shop::{name}")
    assert set(re.findall(r"shop::(\w+)", hosts[0].out("dlockctl jobs"))) == names


def test_each_new_cluster_names_the_jobs_that_need_a_deploy(labs) -> None:
    lab = labs.boot("a", "b")
    a, b = hosts = lab.hosts
    lab.each(install)
    a.run(["systemctl", "enable", "--now", *NODES])
    wait_for_voters(a, None, 3)
    deploy([a], 1)
    b.run(begin_cluster(a, f"dlockctl create {a.address}"))
    expect_problems_until_deploy(hosts, 1)

    a.run("dlockctl backup /root/backup.db")
    deploy(hosts, 2)
    lab.each(lambda host: host.run(STOP))
    begin_cluster(a, "dlockctl restore --grants-after 1h /root/backup.db")
    wait_until(lambda: skipped_jobs(a) == {"bill", "new2"}, "the problems while grants wait")
    join = begin_cluster(a, "dlockctl restore --grants-after 0s /root/backup.db")
    assert APPLY in b.run(f"{join} --yes").stderr
    expect_problems_until_deploy(hosts, 2)

    # The survivor has missed a deploy.
    b.run(STOP)
    deploy([a], 3)
    a.run(STOP)
    said = b.out("dlockctl recover --yes --grants-after 0s")
    assert "apply each table again" in said and APPLY in a.run(said.splitlines()[-1]).stderr, said
    expect_problems_until_deploy(hosts, 3)
