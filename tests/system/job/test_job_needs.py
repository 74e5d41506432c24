"""A host that lacks a variable of a job does not run it."""
import json
import re

from dlock import three_hosts
from lab import wait_until
from services import holds_for, problems, refused, wait_for_no_problem, wait_for_problem

FILE = "/etc/default/dlock-job-cache"
TABLE = "DB={}\nsync: @yearly echo $DB >>/var/tmp/db\n"


def give_file(host):
    host.write(FILE, "CACHE=/srv/cache\n", 0o600)


def deploy(host, value):
    """Returns the warnings."""
    return host.run("dlockctl job apply --table shop --user alice -", stdin=TABLE.format(value), bound=120).stderr


def barred(host, job):
    return {each["host"]: each["lacks"] for each in json.loads(host.out(["dlockctl", "--json", "job", "needs", job]))["barred"]}


def work(host, file):
    return host.run(["cat", f"/var/tmp/{file}"], check=False).stdout.split()


def make_due(host, job):
    """Allows one more run, which the next start of any host makes."""
    host.run(["dlockctl", "reset-period", "--reason", "a test", job])


def test_a_host_without_the_file_of_variables_waits_until_it_is_repaired_or_overridden(labs):
    lab, hosts = three_hosts(labs)
    a, b, c = hosts
    lab.each(lambda host: host.run("dlockctl job add cache @yearly --user alice -- 'echo $CACHE/tmp >>/var/tmp/cache'", bound=120))

    # No start is needed for the cluster to learn of a file.
    for host in a, b:
        give_file(host)
    wait_until(lambda: barred(c, "cache") == {"c": "CACHE"}, "only c to be barred")
    assert wait_for_problem(b, "job-hosts-differ", "cache is skipped on c", "lacks CACHE", "Copy that file")["may_heal"]
    refused(c, "dlockctl job run cache", 1, f"{FILE} lacks CACHE")
    a.run("dlockctl job run cache", bound=120)

    make_due(a, "cache")
    c.run("systemctl start --no-block dlock-job-cache")
    wait_until(lambda: "lacks CACHE" in c.out("journalctl -u dlock-job-cache"), "the start to say why it waits")
    assert work(c, "cache") == []
    give_file(c)
    wait_until(lambda: work(c, "cache") == ["/srv/cache/tmp"], "the waiting start to run with the variable")
    wait_for_no_problem(hosts)

    # The only host with a new variable dies.
    a.run(f"echo MORE=1 >>{FILE}")
    wait_until(lambda: barred(c, "cache") == {"b": "MORE", "c": "MORE"}, "the others to be barred")
    a.power_cut()
    problem = wait_for_problem(b, "job-hosts-differ", "skipped on b, c", "No other member can run it")
    assert not problem["may_heal"], problem
    make_due(b, "cache")
    b.run("systemctl start --no-block dlock-job-cache")
    holds_for(3, lambda: work(b, "cache") == [], "the start waits")
    refused(b, problem["command"], 2, "only root", user="alice")
    b.run(problem["command"])
    wait_until(lambda: work(b, "cache") == ["/srv/cache/tmp"], "the run after the override")


def test_a_host_that_has_missed_a_change_of_values_does_not_use_the_old_ones(labs):
    job = "shop::sync"
    _, hosts = three_hosts(labs)
    a, b, c = hosts
    for host in hosts:
        deploy(host, "old")
    assert barred(a, job) == {}

    # A canary that is withdrawn needs nothing on the other hosts.
    deploy(a, "canary")
    assert barred(a, job) == {"b": None, "c": None}
    deploy(a, "old")
    assert barred(a, job) == {}

    for host in b, a:
        deploy(host, "new")
    assert barred(a, job) == {"c": None}
    assert any("skipped on c" in each["text"] and "Apply the newest file" in each["text"] for each in problems(a)), problems(a)
    refused(c, f"dlockctl job run {job}", 1, "has missed that")
    # A script that repeats the old file changes nothing.
    assert "does not run shop::sync" in deploy(c, "old") and barred(a, job) == {"c": None}

    a.run(f"dlockctl job run {job}", bound=120)
    make_due(a, job)
    c.run("systemctl start --no-block 'dlock-job-shop::sync'")
    wait_until(lambda: "has missed that" in c.out("journalctl -u 'dlock-job-shop*'"), "the start to say why it waits")
    deploy(c, "new")
    wait_until(lambda: work(c, "db") == ["new"], "the waiting start to run with the new value")
    wait_for_no_problem(hosts)

    # The entries have only counters, which do not depend on the values.
    history = map(json.loads, a.out(f"dlockctl --json history --all {job}", user="bob").splitlines())
    details = {each["detail"].partition(": ")[2] for each in history if each["kind"] == "needs"}
    assert all(re.fullmatch(r"(it uses|[abc] has) edition \d+", each) for each in details), details
    assert len({each for each in details if each.startswith("it uses")}) == 3, details
    assert not a.ok("cat /etc/systemd/system/.dlock-editions/*", user="alice")

    for host in hosts:
        host.run("dlockctl job apply --table shop --user alice --remove -", stdin="other: @yearly true\n", bound=120)
    assert not a.ok("ls /etc/systemd/system/.dlock-editions/*sync* /run/dlock-variables/needs/*sync*")
