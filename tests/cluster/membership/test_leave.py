"""dlockctl leave and remove, the names of hosts in place of nodes, and what create and status say about a host."""
import itertools
import json
import signal
import subprocess

from kinds import needs_root, takes_long
from machines import Machines, make_cluster
from network import address
from nodes import wait_until

OTHER_UNITS = "dlock-alarm.timer", "dlock-job-backup.timer"


def add_job(*hosts):
    for host in hosts:
        host.tool("run", "--at", "0 3 1 1 *", "backup", "--", "true", check=False)


def hosts_of_job(host):
    return sorted(each["host"] for each in json.loads(host.tool("--json", "jobs", "backup", check=False).stdout)["hosts"])


def enable_other_units(host):
    for unit in OTHER_UNITS:
        (host.top / "etc/systemd/system/multi-user.target.wants" / unit).touch()


@needs_root
def test_hosts_leave_or_are_removed_by_their_names():
    with Machines(3) as (first, second, third):
        make_cluster(first, second, third)
        add_job(first, second, third)
        assert hosts_of_job(third) == ["host1", "host2", "host3"]
        assert "host2 is follower-1" in first.tool("allow", "deploy", "root@host2", "@leader", "root").stderr
        assert "root@follower-1" in first.tool("allow").stdout
        assert "host2 is follower-1" in first.tool("transfer", "host2").stderr

        enable_other_units(second)
        # apt leaves this link when it removes the package. systemctl fails to stop such a unit.
        removed = second.top / "etc/systemd/system/multi-user.target.wants/dlock-redis.socket"
        removed.symlink_to("/nonexistent")
        shown = second.tool("leave", check=False)
        assert shown.returncode == 1 and "removes follower-1" in shown.stdout and OTHER_UNITS[0] in shown.stdout, shown
        assert removed.name not in shown.stdout
        removed.unlink()
        assert len(second.enabled()) == 3
        with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as hold:
            (second.run_directory / "dlock-hold@site.pid").write_text(str(hold.pid))
            for _ in range(2):
                second.tool("leave", "--yes")
                assert second.running() == second.enabled() == []
            assert hold.poll() == -signal.SIGTERM
        assert len(list(second.state.glob("follower-1.before-leave-*/dlock.db"))) == 1
        first.wait_for_voters("leader", "follower-2")
        assert hosts_of_job(first) == ["host1", "host3"]
        assert first.tool("check", "dlock/drained", check=False).returncode == 1

        second.tool(*first.invite())
        third.cut_power()
        wait_until(lambda: first.members()["follower-2"]["state"] != "connected", "the leader misses the node")
        assert "only 1 of 2 voters" in second.tool("leave", "--yes", check=False).stderr
        assert "host3 is follower-2" in first.tool("invite", "host3").stderr
        assert "host3 is follower-2" in first.tool("remove", "host3").stderr
        assert hosts_of_job(first) == ["host1"]
        assert "dlockctl reset-period" in first.tool("jobs", "backup").stdout
        first.tool("job", "forget", "backup", "host1")
        assert "No host has it" in first.tool("jobs", "backup").stdout


@takes_long
def test_a_repetition_says_that_it_has_changed_nothing():
    def changed(host, *words):
        return json.loads(host.tool("--json", *words, check=False).stdout.splitlines()[-1])["changed"]

    with Machines(3) as (first, second, third):
        make_cluster(first, second)
        join = first.invite()
        assert [changed(third, *join, *dry) for dry in (["--print"], []) * 2] == [True, True, False, False]
        for words in (["drain"], ["drain", "--reason", "disk"], ["undrain"], ["leave", "--yes"]):
            assert [changed(third, *words) for _ in range(2)] == [True, False], words
        assert [changed(first, "remove", "follower-1", *dry) for dry in (["--dry-run"], []) * 2] == \
            [True, True, False, False]


@takes_long
def test_leave_is_repeated_after_an_interruption_at_each_step():
    with Machines(3) as (first, second, third):
        make_cluster(first, second)
        for orders in itertools.count():
            third.tool(*first.invite())
            enable_other_units(third)
            (third.run_directory / "interrupt").write_text(str(orders))
            status = third.tool("leave", "--yes", check=False).returncode
            assert status in (0, -signal.SIGKILL)
            (third.run_directory / "interrupt").unlink(missing_ok=True)
            third.tool("leave", "--yes")
            assert third.running() == third.enabled() == []
            first.wait_for_voters("leader", "follower-1")
            if status == 0:
                assert orders >= 4
                return


@takes_long
def test_a_guest_and_the_last_host_cannot_remove_themselves():
    with Machines(2) as (first, guest):
        first.lead()
        guest.tool(*first.invite("--guest"))
        assert "no other host votes" in first.tool("leave", "--yes", check=False).stderr
        assert "is follower-1" not in first.tool("allow", "deploy", "@host2").stderr
        left = guest.tool("leave", "--yes", check=False)
        assert left.returncode == 1 and guest.running() == [], left
        first.tool(*left.stderr.split('"')[-2].split()[1:])
        assert list(first.members()) == ["leader"]


@takes_long
def test_each_host_that_has_left_can_create_a_cluster():
    """The first host, a follower, and a dlock-leader that had joined with a code."""
    with Machines(4) as hosts:
        first, second, third, last = hosts
        make_cluster(first, second, last)
        first.tool("leave", "--yes")
        third.tool(*last.invite("leader"))
        second.tool("leave", "--yes")
        third.tool("leave", "--yes")
        for host in (first, second, third):
            assert "Created a cluster" in host.tool("create", address(host.number)).stdout
        assert len({json.loads(host.tool("--json", "status").stdout)["cluster"] for host in hosts}) == 4


@takes_long
def test_create_says_at_once_what_it_finds():
    with Machines(3) as (first, second, third):
        assert 'advertise = 192.0.2.1"' in first.tool("create", "192.0.2.1", check=False).stderr
        first.lead(is_trial=True)
        first.tool("allow", "deploy/", "root")
        create = "create", address(first.number)
        assert "the rules for deploy/ end" in first.tool(*create, check=False).stderr
        first.systemctl("disable", "--now", "dlock-leader")
        assert "the rules for deploy/ end" in first.tool(*create).stderr
        for host in (second, third):
            host.tool(*first.invite())

        second.tool("remove", "host1")
        wait_until(lambda: '"removed"' in first.tool("--json", "status").stdout, "the node knows of its removal")
        assert "was removed from a cluster" in first.tool(*create, check=False).stderr
        first.tool("leave", "--yes")
        first.tool(*second.invite())


@takes_long
def test_status_names_the_address_that_the_host_has():
    with Machines(2) as (first, second):
        make_cluster(first, second)
        assert second.tool("status").stderr == ""
        words = subprocess.check_output(second.command("ip", "-o", "address", "show", "to", address(2)), text=True).split()
        for verb, cidr in (("del", words[3]), ("add", words[3].replace(address(2), address(99)))):
            subprocess.run(second.command("ip", "address", verb, cidr, "dev", words[1]), check=True)
        assert f"at {address(2)}, because this host has {address(99)}" in second.tool("status").stderr
