"""The steps of dlock-operations(7) for a disaster, by the letter. After a reboot of all hosts there is one cluster."""
import json
import re
import time

from dlock import AT, FOLLOWER_1, FOLLOWER_2, LEADER, NODES, ask, install, one_host, owner, preempt, wait_for_voters
from lab import wait_until
from services import problems, wait_for_no_problem
from test_guides import agree, lose, section, three_hosts_as_printed, type_in
from test_jobs import NOTES, notes, write_programs

(BACK_UP,) = section("dlock-operations", "BACK UP")
(STOP,) = section("dlock-operations", "DISASTER")
(RECOVER,) = section("dlock-operations", "A majority is lost")
(RESTORE,) = section("dlock-operations", "All nodes are lost")
(UNDO,) = section("dlock-operations", "Undo a recovery")
# Otherwise grants wait for the longest lease so far, which has five minutes.
SHORT_WAIT = " --grants-after 30s"
# A night is a minute here.
JOBS = {"root": "backup", "alice": "report"}


def running(host):
    return host.out("systemctl list-units --plain --no-legend --state=active,activating"
                    " 'dlock-leader*' 'dlock-follower*' | cut -d' ' -f1 | sed 's/-peer//; s/\\..*//' | sort -u").split()


def reboot_and_expect_one_cluster(lab, hosts, token):
    """Each host has one node, all of them vote, and the lock of before is held."""
    lab.each(lambda host: host.reboot())
    for host in hosts:
        wait_for_voters(host, None, len(hosts))
        assert len(running(host)) == 1, (host.name, running(host))
        assert ask(host, "check", "held")[1]["token"] == token
    assert len({ask(host, "status")[1]["cluster"] for host in hosts}) == 1
    assert not any(running(host) for host in lab.hosts if host not in hosts)


def join_line(said):
    return re.search(r"\n  (dlockctl join .*)\n$", said)[1]


def wait_for_end(host, survivor):
    """The host finishes its boot, and its clients are told that the survivor has replaced their cluster."""
    host.wait_booted()
    wait_until(lambda: f"a recovery on {survivor.name} has replaced" in host.run("dlockctl --timeout 5s check app", check=False).stderr,
               f"the node of {host.name} to end")


def set_up_work(host):
    write_programs(host)
    host.write("/etc/systemd/system/app.service", "[Service]\nExecStart=/bin/sleep infinity\n")
    host.write("/etc/systemd/system/dlock-alarm.timer.d/short.conf",
               "[Timer]\nOnBootSec=1s\nOnUnitActiveSec=10s\nAccuracySec=100ms\n")
    host.write("/etc/dlock/alarm.d/note", '#!/bin/sh\nnote alarm "$DLOCK_SUBJECT $(echo "$DLOCK_TEXT" | head -1)"\n', 0o755)
    host.run("systemctl daemon-reload && systemctl enable --now dlock-alarm.timer")
    for user, job in JOBS.items():
        host.run(f"dlockctl job add {job} '* * * * *' --ttl 20s --user {user} -- /usr/local/bin/note {job} ran")
    host.run("dlockctl service add app", bound=180)


def expect_work(hosts):
    """The service runs once, the next night has one run of each job, and the alarm tells of a new problem."""
    for host in hosts:
        wait_for_voters(host, None, len(hosts))
        host.run("dlockctl status --check", user="alice")
    wait_until(lambda: sum(host.is_active("app") for host in hosts) == 1, "the service to run on one host", 180)
    night = (time.time() // 60 + 1) * 60

    def runs():
        return [sum(night <= when < night + 60 for when, _ in notes(hosts, job)) for job in JOBS.values()]
    wait_until(lambda: all(runs()), "the jobs of both users to run", 150)
    wait_for_no_problem(hosts)
    for job in map(json.loads, hosts[0].out("dlockctl --json jobs").splitlines()):
        assert job["job"] not in JOBS.values() or len(job["hosts"]) == len(hosts), job

    name = f"fails-{night:.0f}"
    hosts[-1].run(f"dlockctl run --every 1d {name} false", check=False)
    wait_until(lambda: any(name in text for _, text in notes(hosts, "alarm")), "the alarm", 120)
    hosts[0].run(f"dlockctl job remove {name}")
    assert runs() == [1, 1] and not problems(hosts[0]), hosts[0].read(NOTES)


def take_out_the_holder(hosts):
    holder = wait_until(lambda: next((host for host in hosts if host.is_active("app")), None), "the service", 180)
    others = [host for host in hosts if host is not holder]
    refused = others[0].run(["script", "-qec", f"dlockctl remove {holder.name}", "/dev/null"], check=False)
    assert refused.returncode == 1 and '"dlockctl drain"' in refused.stdout, refused
    assert "has left the cluster" in agree(holder, "dlockctl leave")
    assert any(host.is_active("app") for host in others)
    holder.reboot()
    assert holder.out("systemctl list-units --plain --no-legend --state=active,activating,failed 'dlock-*' app.service") == ""
    expect_work(others)

    # It returns, and is told what "leave" has disabled.
    assert "install" not in holder.run("dlockctl --timeout 1s status", check=False).stderr
    said = holder.run(others[0].out("dlockctl invite").splitlines()[-1], bound=180).stderr
    assert all(words in said for words in ("the jobs backup, report;", "the service app;", "the alarm note;")), said
    set_up_work(holder)
    expect_work(hosts)


def test_all_work_goes_on_after_two_hosts_are_lost_and_then_all_three(labs):
    lab = labs.boot("a", "b", "c")
    a, b, c = hosts = lab.hosts
    lab.each(install)
    three_hosts_as_printed(lab)
    for host in hosts:
        set_up_work(host)
    token = preempt(a, "held", client="owner")
    expect_work(hosts)

    # The lost hosts return too late.
    a.power_cut()
    c.power_cut()
    join = join_line(agree(b, RECOVER.strip() + SHORT_WAIT))
    for host in (a, c):
        host.launch()
    for host in (a, c):
        wait_for_end(host, b)
        host.run(join, bound=180)
    expect_work(hosts)

    type_in(b, BACK_UP)
    b.pull("/var/backups/dlock.db", lab.directory / "dlock.db")
    c.push(lab.directory / "dlock.db", "/var/backups/dlock.db")
    for host in hosts:
        type_in(host, STOP + "rm -r /var/lib/dlock/*\nsync")
        host.power_cut()
    lab.each(lambda host: host.boot())
    join = join_line(agree(c, RESTORE.strip() + SHORT_WAIT))
    for host in (a, b):
        host.run(join, bound=180)
    expect_work(hosts)
    reboot_and_expect_one_cluster(lab, hosts, token)
    take_out_the_holder(hosts)


test_all_work_goes_on_after_two_hosts_are_lost_and_then_all_three.takes_long = True


def test_a_recovery_is_undone_and_a_backup_is_restored_on_a_new_host(labs):
    lab = labs.boot("a", "b", "c", "d")
    a, b, c, d = lab.hosts
    lab.each(install)
    three_hosts_as_printed(lab)
    token = preempt(a, "held", client="owner")
    wait_until(lambda: owner(b, "held") == "owner", "the survivor to have the lock")
    type_in(a, BACK_UP)

    lose(a, LEADER)
    lose(c, FOLLOWER_2)
    agree(b, RECOVER)
    b.run(["systemctl", "kill", "--signal=KILL", FOLLOWER_1])  # its WAL stays
    type_in(b, UNDO)
    reboot_and_expect_one_cluster(lab, [a, b, c], token)

    a.pull("/var/backups/dlock.db", lab.directory / "dlock.db")
    d.push(lab.directory / "dlock.db", "/var/backups/dlock.db")
    restore = f"{RESTORE.strip()} {d.address}"
    assert STOP.strip() in d.run(f"{restore} --yes", check=False).stderr
    for host in (a, b, c):
        type_in(host, STOP)
    join = join_line(agree(d, restore))
    for host in (a, b):
        type_in(host, join)
    type_in(c, d.out("dlockctl invite").splitlines()[-1])
    reboot_and_expect_one_cluster(lab, lab.hosts, token)


def test_a_recovery_meets_a_returning_host_and_a_backup_is_restored_twice(labs):
    lab = labs.boot("a", "b", "c")
    a, b, c = hosts = lab.hosts
    lab.each(install)
    three_hosts_as_printed(lab)
    token = preempt(a, "held", client="owner")
    wait_until(lambda: owner(b, "held") == "owner", "the survivor to have the lock")
    type_in(b, BACK_UP)
    old = ask(b, "status")[1]["cluster"]

    # A lost host returns while the person reads the question.
    for host in (a, c):
        host.power_cut()
    asking = b.start(["script", "-qec", RECOVER.strip(), "/dev/null"], bound=600)
    assert any("Grants" in line for line in asking.stdout)
    a.boot()
    wait_until(lambda: b.ok("dlockctl --timeout 2s check --consistent held"), "the majority to return")
    assert "still works" in asking.communicate("y\n", timeout=120)[0] and asking.returncode == 2
    assert ask(b, "status")[1]["cluster"] == old and b.is_active(FOLLOWER_1)

    # It returns at some moment of the command. Either cluster may go on, but not both.
    a.power_cut()
    wait_until(lambda: not b.ok("dlockctl status --check"), "the majority to be lost")
    racing = b.start(f"{RECOVER.strip()} --yes --grants-after 0s 2>&1", bound=600)
    a.boot()
    said = racing.communicate(timeout=300)[0]
    assert racing.returncode == 0 or "still works" in said, said
    print(f"      the recovery {'was refused' if racing.returncode else 'came first'}", flush=True)
    assert a.ok("dlockctl --timeout 10s check --consistent held") == (racing.returncode != 0)
    c.boot()

    tokens = [token]
    b.pull("/var/backups/dlock.db", lab.directory / "dlock.db")
    c.push(lab.directory / "dlock.db", "/var/backups/dlock.db")
    restore = f"{RESTORE.strip()} --yes --grants-after 0s"
    for _ in range(2):
        for host in hosts:
            type_in(host, STOP)
        join = join_line(b.run(restore, bound=180).stdout)
        assert "is in a new cluster already" in c.run(restore, check=False, bound=180).stderr
        assert "has its new cluster already" in b.run(restore, bound=180).stdout
        for host in (a, c):
            host.run(join, bound=180)
        tokens.append(preempt(a, "new", client="owner"))
    assert tokens[0] < tokens[1] < tokens[2], tokens
    reboot_and_expect_one_cluster(lab, hosts, token)


def test_no_other_node_of_the_same_host_comes_back(labs):
    a = one_host(labs)
    a.run(["systemctl", "enable", "-q", *NODES])
    token = preempt(a, "held", client="owner")
    type_in(a, BACK_UP)
    lose(a, LEADER, FOLLOWER_2)
    agree(a, RECOVER)
    reboot_and_expect_one_cluster(a.lab, [a], token)

    type_in(a, STOP)
    agree(a, RESTORE)
    reboot_and_expect_one_cluster(a.lab, [a], token)
    wait_for_voters(a, AT[FOLLOWER_1], 1)
