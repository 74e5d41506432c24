"""The steps of dlock-operations(7) for a disaster, by the letter. After a reboot of all hosts there is one cluster."""
from dlock import AT, FOLLOWER_1, FOLLOWER_2, LEADER, NODES, ask, install, one_host, owner, preempt, wait_for_voters
from lab import wait_until
from test_guides import edit, invite, lose, section, three_hosts_as_printed, type_in

(BACK_UP,) = section("dlock-operations", "BACK UP")
LOOK, RECOVER = section("dlock-operations", "A majority is lost")
(RESTORE,) = section("dlock-operations", "All nodes are lost")
(FORGET,) = section("dlock-operations", "Afterwards")
END_FOLLOWER, END_LEADER = section("dlock-operations", "End the old nodes")
(UNDO,) = section("dlock-operations", "Undo a recovery")
ADD = section("dlock-operations", "ADD A HOST")[0]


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


def recover_on(host):
    assert host.run(f"set -e\n{LOOK}", check=False).returncode == 2
    type_in(host, RECOVER)
    type_in(host, FORGET)
    wait_for_voters(host, AT[FOLLOWER_1], 1)


def test_a_recovery_is_undone_and_done_again_and_the_lost_hosts_come_back(labs):
    lab = labs.boot("a", "b", "c")
    a, b, c = lab.hosts
    lab.each(install)
    three_hosts_as_printed(lab)
    token = preempt(a, "held", client="owner")
    wait_until(lambda: owner(b, "held") == "owner", "the survivor to have the lock")

    recover_on(b)
    b.run(["systemctl", "kill", "--signal=KILL", FOLLOWER_1])  # its WAL stays
    type_in(b, UNDO)
    type_in(b, FORGET)
    reboot_and_expect_one_cluster(lab, lab.hosts, token)

    # One host has lost its files. The other one only seemed lost.
    lose(a, LEADER)
    a.run("rm -r /var/lib/dlock/leader")
    lose(c, FOLLOWER_2)
    recover_on(b)
    for host, end in ((a, END_LEADER), (c, END_FOLLOWER)):
        type_in(host, FORGET)
        type_in(host, end)
    reboot_and_expect_one_cluster(lab, [b], token)
    for host in (a, c):
        type_in(host, invite(b, ADD))
    reboot_and_expect_one_cluster(lab, lab.hosts, token)


def test_a_backup_is_restored_on_a_new_host_and_the_old_hosts_join_it(labs):
    lab = labs.boot("a", "b", "c", "d")
    a, b, c, d = lab.hosts
    lab.each(install)
    three_hosts_as_printed(lab)
    token = preempt(a, "held", client="owner")
    type_in(a, BACK_UP)
    a.pull("/var/backups/dlock.db", lab.directory / "dlock.db")
    d.push(lab.directory / "dlock.db", "/var/backups/dlock.db")
    for host, node in zip((a, b, c), NODES):
        lose(host, node)

    edit(d, "leader.ini", f"[listen]\npeers = {d.address}:7402\n")
    assert "Checksum: right" in type_in(d, RESTORE)
    wait_for_voters(d, AT[LEADER], 1)
    for host, end in ((a, END_LEADER), (b, END_FOLLOWER.replace("2", "1")), (c, END_FOLLOWER)):
        type_in(host, FORGET)
        type_in(host, end)
    for host in (a, b):
        type_in(host, invite(d, ADD))
    reboot_and_expect_one_cluster(lab, [a, b, d], token)


def test_no_other_node_of_the_same_host_comes_back(labs):
    a = one_host(labs)
    a.run(["systemctl", "enable", "-q", *NODES])
    token = preempt(a, "held", client="owner")
    type_in(a, BACK_UP)
    lose(a, LEADER, FOLLOWER_2)
    recover_on(a)
    reboot_and_expect_one_cluster(a.lab, [a], token)

    # The backup is of the first cluster, so the recovered node is not one of its old nodes.
    lose(a, FOLLOWER_1)
    type_in(a, END_FOLLOWER.replace("2", "1"))
    type_in(a, RESTORE)
    type_in(a, FORGET)
    reboot_and_expect_one_cluster(a.lab, [a], token)
    assert running(a) == ["dlock-leader"]
