"""The jobs of hosts outlive their cluster: at the end of a test cluster, in a recovery and in a restore."""
import json
import re
import time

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


def fire(host: Host, name: str) -> int:
    """Starts what the timer starts. Returns how often the job has run on this host."""
    unit = f"dlock-job-{name}"
    host.run(f"systemctl start {unit}; while systemctl -q is-active {unit}; do sleep 0.1; done")
    return len(host.out(f"cat /run/ran-{name}", check=False).split())


def add(host: Host, name: str, schedule: str) -> None:
    host.run(f"dlockctl job add {name} '{schedule}' -- sh -c 'echo ran >>/run/ran-{name}'")


def test_no_new_cluster_runs_a_job_outside_its_schedule(labs) -> None:
    lab = labs.boot("a", "b")
    a, b = hosts = lab.hosts
    lab.each(install)
    for host in hosts:
        host.run(["systemctl", "enable", "--now", *NODES])
        wait_for_voters(host, None, 3)
        add(host, f"of-{host.name}", "@yearly")

    def answer_yes(host: Host, command: str) -> str:
        return host.run(["script", "-qec", command, "/dev/null"], stdin="y\n", bound=300).stdout.replace("\r", "")

    def join(host: Host, said: str) -> None:
        answer_yes(host, re.search(r"\n  (dlockctl join .*)\n$", said)[1])

    join(b, answer_yes(a, f"dlockctl create {a.address}"))
    assert re.findall(r"of-\w", a.out("dlockctl jobs")) == ["of-a", "of-b"]
    assert fire(a, "of-a") == fire(b, "of-b") == 0

    # Neither the backup nor b knows of this job's run.
    due = time.time() // 60 * 60 + (60 if time.time() % 60 < 40 else 120)
    add(a, "daily", time.strftime("CRON_TZ=UTC %M %H * * *", time.gmtime(due)))
    a.run("dlockctl backup /root/backup.db")
    b.run(f"dlockctl jobs daily && {STOP}")
    wait_until(lambda: a.ok("test -e /run/ran-daily"), "the due time", 180)
    a.run(STOP)

    said = answer_yes(b, "dlockctl recover --grants-after 0s")
    assert "wait for their next due times: daily. To run one sooner: dlockctl job run NAME" in said, said
    join(a, said)
    assert fire(a, "daily") == 1

    add(a, "later", "@yearly")
    lab.each(lambda host: host.run(STOP))
    assert "next due times: daily." in answer_yes(a, "dlockctl restore --grants-after 0s /root/backup.db")
    assert (fire(a, "daily"), fire(a, "later")) == (1, 0)
    a.run("dlockctl job run daily")
    assert fire(a, "daily") == 2
