"""The lost hosts come back after a recovery or a restore: one service, one cluster, and the same rules (B5, B6, K7)."""
import re

from dlock import ask, install, wait_for_voters
from lab import wait_until
from outages import App, Observer, add, settle
from services import problems, wait_for_no_problem
from test_disaster import BACK_UP, RECOVER, RESTORE, STOP, UNDO, join_line, wait_for_end
from test_guides import agree, three_hosts_as_printed, type_in

APP = App("app", "")
NO_WAIT = " --grants-after 0s"


def set_up(labs):
    lab = labs.boot("a", "b", "c")
    lab.each(install)
    three_hosts_as_printed(lab)
    for host in lab.hosts:
        add(host, APP)
    assert settle(lab.hosts, [APP])[APP] is lab.hosts[0]
    lab.hosts[0].run("dlockctl allow ruled/ alice@leader bob@follower-2")
    lab.each(lambda host: host.run("sync --file-system /"))
    return lab, lab.hosts


def admitted(hosts):
    return [f"{user}@{host.name}" for host in hosts for user in ("alice", "bob")
            if host.ok("dlockctl run ruled/job true", user=user)]


def expect_ended(host, survivor):
    wait_for_end(host, survivor)
    assert "dlockctl join" in host.out("journalctl -b -u 'dlock-*' -p err")
    assert "dlockctl join" in host.run("dlockctl --timeout 5s status --problems", check=False).stdout
    wait_until(lambda: not APP.pids(host), f"the service on {host.name} to stop")


def test_two_hosts_boot_after_a_recovery_and_join_with_their_names(labs):
    lab, hosts = set_up(labs)
    a, b, c = hosts
    assert admitted(hosts) == ["alice@a", "bob@c"]
    for host in (a, c):
        host.power_cut()
    said = agree(b, RECOVER.strip() + NO_WAIT)
    assert "No answer came from leader on a, follower-2 on c." in said, said
    wait_until(lambda: APP.pids(b), "the service to run in the new cluster")
    with Observer(hosts, [APP]) as observer:
        for host in (a, c):
            host.launch()
        for host in (a, c):
            expect_ended(host, b)

        # They stay ended while they cannot reach the recovered host.
        lab.cut(b)
        for host in (a, c):
            host.power_cut()
            host.launch()
        for host in (a, c):
            expect_ended(host, b)
        lab.heal()

        # The ended nodes turn all clients away, and join must not wait long for them.
        c.run(join_line(said), bound=30)
        a.run(b.out("dlockctl invite").splitlines()[-1], bound=30)
        settle(hosts, [APP])
    assert not observer.was_disturbed(APP), observer.history
    assert [ask(host, "status")[1]["node"] for host in hosts] == ["leader", "follower-1", "follower-2"]
    assert admitted(hosts) == ["alice@a", "bob@c"]
    wait_for_no_problem(hosts)


def test_a_recovery_on_the_wrong_side_of_a_partition_ends_the_others_and_is_undone(labs):
    lab, hosts = set_up(labs)
    a, b, c = hosts
    old = ask(a, "status")[1]["cluster"]
    lab.cut(b)
    wait_until(lambda: not b.ok("dlockctl status --check"), "the host to lose its majority")
    agree(b, RECOVER.strip() + NO_WAIT)
    wait_until(lambda: APP.pids(a) and APP.pids(b), "the service to run on both sides")
    lab.heal()
    for host in (a, c):
        expect_ended(host, b)
    assert APP.pids(b)

    type_in(b, UNDO)
    for host in hosts:
        wait_for_voters(host, None, 3)
        assert ask(host, "status")[1]["cluster"] == old
    settle(hosts, [APP])
    wait_for_no_problem(hosts)


def test_after_a_restore_both_clusters_list_a_problem_until_the_hosts_join(labs):
    _, hosts = set_up(labs)
    a, b, c = hosts
    type_in(b, BACK_UP)
    for host in (a, c):
        host.power_cut()
    type_in(b, STOP)
    said = agree(b, RESTORE.strip() + NO_WAIT)
    assert "they can go on as a second cluster" in said, said
    for host in (a, c):
        host.boot()
    for host in hosts:
        wait_until(lambda host=host: re.search("has seen a second cluster", str(problems(host))), f"the problem on {host.name}")
    for host in (a, c):
        host.run(f"{join_line(said)} --yes", bound=180)
    settle(hosts, [APP])
    assert admitted(hosts) == ["alice@a", "bob@c"]
    wait_for_no_problem(hosts)
