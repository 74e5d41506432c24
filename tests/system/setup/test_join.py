"""Hosts are added, replaced and moved as the guides say, and some steps are forgotten. Then all hosts reboot."""
import json
import re

from dlock import AT, FOLLOWER_1, FOLLOWER_2, LEADER, NODES, SOCKETS, ask, install, preempt, wait_for_voters
from lab import wait_until
from test_guides import TRIAL, agree, create, edit, here, invite, section, three_hosts_as_printed, type_in

NEW_ADDRESS, RESTART_LEADER, RESTART_FOLLOWER = section("dlock-cluster", "CHANGE ADDRESSES")
ADD = section("dlock-operations", "ADD A HOST")[0]
LEAVE, REMOVE = section("dlock-operations", "TAKE A NODE OUT")
STOP, REPLACE = section("dlock-operations", "Replace a node")

AT_TERMINAL = "import pty, sys; sys.exit(pty.spawn(sys.argv[1:]) != 0)"


def say_yes(host, command):
    """What a person sees who answers the question of the command with y."""
    return host.run(["python3", "-c", AT_TERMINAL, *command.split()], stdin="y\n").stdout


def nodes_of(host):
    """Those with a service or socket that runs or has failed."""
    units = host.out("systemctl list-units --plain --no-legend 'dlock-leader*' 'dlock-follower*'")
    return {line.split(".")[0].replace("-peer", "") for line in units.splitlines()}


def members(host):
    return [json.loads(line) for line in host.run("dlockctl --json members", check=False).stdout.splitlines()]


def reboot_all(lab, hosts, token):
    """Afterwards only these hosts have a node, one each. They are one cluster, which has kept the lock."""
    lab.each(lambda host: host.reboot())
    for host in hosts:
        wait_for_voters(host, None, len(hosts))
        assert ask(host, "check", "--consistent", "held")[1]["token"] == token
    assert [len(nodes_of(host)) for host in lab.hosts] == [host in hosts for host in lab.hosts], lab.each(nodes_of)
    wait_until(lambda: [member.get("state") for member in members(hosts[0])] == ["connected"] * len(hosts),
               "all members to connect")


def stop_only(host, *nodes):
    host.run(["systemctl", "stop", *(socket for node in nodes for socket in SOCKETS[node]), *nodes])


def start_trial(host):
    type_in(host, TRIAL)
    wait_for_voters(host, AT[LEADER], 3)


def move(host, address):
    host.run(f"sed -i s/{host.address}/{address}/ /etc/systemd/network/10-host0.network && networkctl reload")
    wait_until(lambda: host.out("ip -o -4 address show host0").count("inet ") == 1
               and address in host.out("ip -o address"), "the address")
    host.address = address


def test_hosts_are_added_replaced_and_taken_out(labs):
    lab = labs.boot("a", "b", "c", "d")
    a, b, c, d = lab.hosts
    lab.each(install)
    three_hosts_as_printed(lab)
    token = preempt(a, "held", client="owner")

    # On another host. The old one has lost its files, and would make a second cluster.
    type_in(a, STOP)
    a.run("rm -r /var/lib/dlock/leader")
    type_in(d, invite(b, REPLACE))
    # A stopped node cannot know that it was replaced.
    left = a.run(f"{LEAVE.strip()} --yes", check=False)
    assert left.returncode == 1 and "runs no node now" in left.stdout and "may still be a member" in left.stderr, left
    reboot_all(lab, [b, c, d], token)

    # On the same host, whose files are still there.
    type_in(d, STOP)
    type_in(d, invite(b, REPLACE))
    reboot_all(lab, [b, c, d], token)

    type_in(a, invite(b, ADD))
    reboot_all(lab, [a, b, c, d], token)

    type_in(b, REMOVE)
    agree(c, LEAVE)
    reboot_all(lab, [a, b, d], token)


def test_hosts_move_to_other_addresses(labs):
    lab = labs.boot("a", "b", "c")
    a, b, _ = lab.hosts
    lab.each(install)
    three_hosts_as_printed(lab)
    token = preempt(a, "held", client="owner")
    moves = (b, "follower-1.ini", RESTART_FOLLOWER, "12"), (a, "leader.ini", RESTART_LEADER, "11")
    for host, file, restart, last in moves:
        move(host, f"10.77.0.{last}")
        edit(host, file, NEW_ADDRESS.replace(".12:", f".{last}:"))
        type_in(host, restart)
        wait_for_voters(host, None, 3)
        reboot_all(lab, lab.hosts, token)
    assert {member["address"] for member in members(b)} == {f"{host.address}:7402" for host in lab.hosts}


def test_nodes_that_were_only_stopped_come_back_if_they_are_members_and_else_never(labs):
    lab = labs.boot("a", "b", "c")
    a, b, c = lab.hosts
    lab.each(install)
    lab.each(start_trial)
    say_yes(a, f"dlockctl create {a.address}")
    stop_only(b, *NODES)
    join = create(a)
    b.run("sync")
    type_in(b, join)
    b.power_cut()
    b.boot()
    assert len(nodes_of(b)) == 1, nodes_of(b)
    wait_for_voters(b, None, 2)
    refused = c.run(join, check=False)
    type_in(c, re.search(r'"(systemctl disable --now .*?)"', refused.stderr)[1])
    type_in(c, join)
    assert b.ok("ls -d /var/lib/dlock/leader.before-join-*") and not b.ok("ls /var/lib/dlock/leader")
    token = preempt(a, "held", client="owner")
    reboot_all(lab, lab.hosts, token)

    # All hosts join again, as in the play of Ansible, while somebody works on one.
    b.run("systemctl stop 'dlock-follower*.socket' && systemctl stop 'dlock-follower*'")
    code = a.out("dlockctl invite --quiet --uses 20")
    assert ["already" in host.run(here("dlockctl join 10.0.0.1 -"), stdin=code).stdout for host in lab.hosts] == [True, False, True]
    reboot_all(lab, lab.hosts, token)

    # The first node is removed, and its host joins again.
    b.run("dlockctl remove leader")
    stop_only(a, LEADER)
    type_in(a, invite(b, ADD))
    reboot_all(lab, lab.hosts, token)


def test_the_trial_of_the_first_host_and_a_host_that_is_installed_anew(labs):
    lab = labs.boot("a", "b", "c")
    a, b, c = lab.hosts
    lab.each(install)
    start_trial(a)
    token = preempt(a, "held", client="owner")
    edit(a, "leader.ini", NEW_ADDRESS.replace(".12:", ".1:"))
    a.run("sync")
    type_in(a, RESTART_LEADER)
    wait_until(lambda: [member.get("role") for member in members(a)][:1] == ["leader"], "dlock-leader to lead")
    for host in (b, c):
        assert "still runs a test cluster" in a.run(ADD).stderr
        type_in(host, invite(a, ADD))
    a.power_cut()
    preempt(b, "without-the-first-host", client="owner")
    a.boot()
    wait_for_voters(a, AT[LEADER], 3)
    assert "End the test cluster?" in say_yes(a, ADD)
    assert not any(a.is_active(unit) for unit in (FOLLOWER_1, FOLLOWER_2))
    reboot_all(lab, lab.hosts, token)

    c.run("systemctl kill --signal=KILL 'dlock-follower*.service'")
    c.run("systemctl stop 'dlock-follower*.socket' && systemctl stop 'dlock-follower*'")
    c.run("rm -r /var/lib/dlock/* /etc/dlock/follower-*.ini /etc/systemd/system/*.wants/dlock-*")
    assert "is removed from the cluster" in say_yes(c, invite(a, ADD))
    reboot_all(lab, lab.hosts, token)


def test_a_host_with_a_temporary_address_joins_with_its_stable_one(labs):
    lab = labs.boot("a", "b")
    a, b = lab.hosts
    lab.each(install)
    for host in lab.hosts:
        host.run("systemctl stop systemd-networkd.socket systemd-networkd &&"
                 "sysctl net.ipv6.conf.host0.disable_ipv6=0 net.ipv6.conf.host0.use_tempaddr=2 &&"
                 f"ip address add fd00:77::{host.name}/64 dev host0 mngtmpaddr")
    wait_until(lambda: not any(host.out("ip -6 address show tentative") for host in lab.hosts), "the addresses to be usable")
    assert "src fd00:77::b " not in b.out("ip route get fd00:77::a"), "the kernel must prefer the temporary address"
    join = invite(a, "dlockctl create fd00:77::a")
    assert "listens on [fd00:77::b]:7402" in b.out(join)
    assert [member["address"] for member in members(a)] == ["[fd00:77::a]:7402", "[fd00:77::b]:7402"]
    assert all("in the cluster already" in host.out(join) for host in lab.hosts)
