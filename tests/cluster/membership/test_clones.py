"""K8: a clone of the first host is a cluster of its own, with the id and the key of the original. join must notice."""
import json
import re

from kinds import needs_root, takes_long
from machines import Machine, Machines, clone, make_cluster, open_trial
from network import address
from nodes import wait_until

PUBLIC = address(99)  # nobody answers there, as behind a router that does not forward from the inside


def assert_one_cluster(first: Machine, *others: Machine) -> None:
    first.tool("--client", "ann", "lock", "deploy")
    for host in others:
        assert host.tool("--client", "bob", "lock", "deploy", check=False).returncode == 1


def join_as_advised(host: Machine, join: tuple[str, ...]) -> None:
    refused = host.tool(*join, check=False)
    command = re.search(r'clone.*"systemctl (disable --now .*?)"', refused.stderr)
    assert refused.returncode == 2 and command, refused
    host.systemctl(*command[1].split())
    assert "add --yes" in host.tool(*join, check=False).stderr
    assert "has joined" in host.tool(*join, "--yes").stdout


def is_in_already(host: Machine, join: tuple[str, ...]) -> bool:
    return not json.loads(host.tool("--json", *join).stdout)["changed"]


@needs_root
def test_clones_of_the_first_host_join_whether_they_run_or_not():
    with Machines(3) as (a, b, c):
        a.lead()
        join = a.invite("--uses", "2")
        clone(a, b, c)
        b.wait_for_leader()
        c.cut_power()
        assert is_in_already(a, join) and not is_in_already(b, (*join, "--print"))
        for host in (b, c):
            assert "has joined" in host.tool(*join).stdout and "dlock-leader" not in host.enabled() + host.running()
        assert_one_cluster(a, b, c)
        assert all(is_in_already(host, join) for host in (a, b, c))


@takes_long
def test_clones_with_corrected_addresses_join_through_any_member():
    with Machines(3) as (a, b, c):
        a.lead()
        clone(a, b, c, corrects_address=True)
        b.tool(*a.invite(), "--yes")
        c.tool(*b.invite(), "--yes")
        assert_one_cluster(a, b, c)


@takes_long
def test_a_clone_does_not_pass_for_its_original_while_that_is_down():
    with Machines(4) as (a, b, c, d):
        a.lead()
        clone(a, d)
        join = a.invite("--uses", "3")
        for host in (b, c):
            host.tool(*join)
        a.cut_power()
        refused = d.tool(*join, check=False)
        assert refused.returncode == 2 and "does not answer" in refused.stderr and d.running() == ["dlock-leader"], refused
        b.wait_for_leader()
        assert is_in_already(b, join), "a member needs no answer from the named host"
        join_as_advised(d, b.invite())
        a.systemctl("boot")
        wait_until(lambda: b.members()["leader"]["state"] == "connected", "the original is back")
        assert_one_cluster(b, a, c, d)


@takes_long
def test_a_clone_that_other_hosts_have_joined_is_ended_only_by_a_person():
    with Machines(3) as (a, b, c):
        a.lead()
        clone(a, b, corrects_address=True)
        c.tool(*b.invite())
        join = a.invite("--uses", "2")
        assert c.tool(*join, check=False).returncode == 2
        join_as_advised(b, join)
        assert_one_cluster(a, b)


@takes_long
def test_a_clone_of_a_voter_that_goes_on_alone_joins():
    with Machines(3) as (a, b, c):
        make_cluster(a, b)
        join = b.invite()
        b.systemctl("stop", "dlock-follower@1")
        a.wait_for_voters("leader")
        assert is_in_already(a, join)
        clone(a, c, corrects_address=True)
        b.systemctl("boot")
        a.wait_for_voters("leader", "follower-1")
        assert "has joined" in c.tool(*join, "--yes").stdout
        assert_one_cluster(a, b, c)


@takes_long
def test_a_clone_of_a_test_cluster_loses_all_its_nodes():
    with Machines(2) as (a, b):
        open_trial(a)
        clone(a, b)
        assert "has joined" in b.tool(*a.invite()).stdout and len(b.running()) == len(b.enabled()) == 1
        assert_one_cluster(a, b)


@takes_long
def test_a_clone_that_advertises_the_address_of_its_original_is_told_how_to_join():
    with Machines(2) as (a, b):
        a.lead(more=f"[peer]\nadvertise = {address(1)}:7402\n")
        clone(a, b, corrects_address=True)
        join_as_advised(b, a.invite())
        assert_one_cluster(a, b)


@takes_long
def test_a_stopped_clone_joins_unasked_although_its_original_advertises_another_address():
    with Machines(2) as (a, b):
        a.lead(more=f"[peer]\nadvertise = {PUBLIC}:7402\n")
        clone(a, b)
        b.cut_power()
        settings = b.config / "leader.ini"
        settings.write_text(settings.read_text().replace(PUBLIC, address(2)))
        assert "has joined" in b.tool(*a.invite()).stdout


@takes_long
def test_a_first_host_behind_nat_is_no_clone():
    with Machines(1) as (a,):
        a.lead(more=f"[peer]\nadvertise = {PUBLIC}:7402\n")
        assert all(is_in_already(a, ("join", name, a.invite()[2])) for name in (PUBLIC, address(1), "localhost"))
