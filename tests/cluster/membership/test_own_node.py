"""What dlockctl join and invite do about the nodes that a host has, or had."""
import json
import re
import shutil
import socket
import subprocess
import threading

from kinds import needs_root, takes_long
from machines import Machines, copy_disk, make_cluster, open_trial
from network import address
from nodes import DLOCKCTL, PATIENCE, wait_until
from sites import keep_status
from written import written

THREE = "leader", "follower-1", "follower-2"
FOLLOWER_1 = "dlock-follower@1"


def start_trial(host):
    host.lead(is_trial=True)
    host.systemctl("enable", "--now", FOLLOWER_1, "dlock-follower@2")
    host.wait_for_voters(*THREE)


# --- a host that the cluster knows ---


@needs_root
def test_a_stopped_node_is_started_and_its_host_gets_no_other():
    with Machines(3) as (a, b, c):
        make_cluster(a, b, c)
        for host, unit in ((b, FOLLOWER_1), (a, "dlock-leader")):
            host.systemctl("disable", "--now", unit)
            c.wait_for_leader()
            join = c.invite()
            said = host.tool(*join).stdout
            assert "was stopped; it runs again" in said and "already" not in said, said
            assert host.running() == host.enabled() == [unit] and len(host.directories()) == 1
            assert "already" in host.tool(*join).stdout
            c.wait_for_voters(*THREE)
        assert len(c.members()) == 3
        assert len(c.tool("--json", "invite", "--list").stdout.splitlines()) == 2, "no code was used"


@takes_long
def test_a_code_with_its_name_replaces_a_stopped_node():
    with Machines(3) as (a, b, c):
        make_cluster(a, b, c)
        before = b.members()["leader"]["key"]
        a.systemctl("stop", "dlock-leader")
        b.wait_for_leader()
        a.tool(*b.invite("leader"))
        b.wait_for_voters(*THREE)
        assert b.members()["leader"]["key"] != before and a.directories() == ["leader", "leader.before"]


@needs_root
def test_a_join_that_was_cut_off_before_the_settings_goes_on_with_another_code():
    with Machines(2) as (a, b):
        a.lead()
        _, member, code = a.invite()
        b.dlockd(f"--join={member}", code=code)
        b.tool(*a.invite())
        a.wait_for_voters("leader", "follower-1")
        assert {name: member["address"] for name, member in a.members().items()}["follower-1"] == f"{address(2)}:7402"
        assert len(a.members()) == 2


@takes_long
def test_a_copy_of_a_host_gets_a_node_of_its_own():
    with Machines(3) as (a, b, c):
        make_cluster(a, b)
        b.systemctl("stop", FOLLOWER_1)
        copy_disk(b, c)
        b.systemctl("boot")
        a.wait_for_voters("leader", "follower-1")
        c.tool(*a.invite())
        a.wait_for_voters(*THREE)
        assert c.enabled() == ["dlock-follower@2"] and c.directories() == ["follower-1.before", "follower-2"]


@takes_long
def test_a_copy_whose_address_was_corrected_gets_a_node_of_its_own():
    with Machines(5) as (a, b, c, d, e):
        make_cluster(a, b, c)
        for original, copy, unit, file in ((b, d, FOLLOWER_1, "follower-1.ini"), (a, e, "dlock-leader", "leader.ini")):
            original.systemctl("stop", unit)
            copy_disk(original, copy)
            original.systemctl("boot")
            wait_until(lambda file=file: c.members().get(file[:-4], {}).get("state") == "connected", "the original is back")
            settings = copy.config / file
            settings.write_text(settings.read_text().replace(address(original.number), address(copy.number)))
            if copy is e:
                copy.systemctl("boot")
            assert "has joined" in copy.tool(*c.invite(), "--timeout", "30s").stdout
            assert unit not in copy.enabled() + copy.running()
        c.wait_for_voters(*THREE, "follower-3", "follower-4")


@takes_long
def test_a_host_with_another_address_gets_its_node_back():
    with Machines(3) as (a, b, c):
        make_cluster(a, b)
        b.systemctl("stop", FOLLOWER_1)
        copy_disk(b, c)
        c.tool(*a.invite())
        a.wait_for_voters("leader", "follower-1")
        wait_until(lambda: a.members()["follower-1"]["address"] == f"{address(3)}:7402", "the new address")
        assert len(a.members()) == 2


# --- what stays behind ---


@needs_root
def test_a_trial_is_refused_while_it_runs_and_ended_for_good_when_it_is_stopped():
    with Machines(2) as (a, b):
        a.lead()
        start_trial(b)
        join = a.invite()
        refused = b.tool(*join, check=False)
        units = re.search(r'"systemctl disable --now (.*?)"', refused.stderr)
        assert refused.returncode == 2 and units and set(b.enabled()) <= set(units[1].split()), refused
        b.cut_power()
        # A code that is refused changes nothing.
        a.tool("invite", "--cancel", "all")
        assert b.tool(*join, check=False).returncode == 2 and b.directories() == sorted(THREE) and len(b.enabled()) == 3
        shutil.rmtree(b.state / "follower-2")
        unit = json.loads(b.tool("--json", *a.invite()).stdout)["unit"]
        assert b.enabled() == b.running() == [unit]
        assert {"leader.before", "follower-1.before"} < set(b.directories()) and len(b.directories()) == 3


@needs_root
def test_join_offers_to_end_a_trial():
    with Machines(2) as (a, b):
        a.lead()
        b.lead(is_trial=True)
        assert "End it, with all its locks and rules? [y/N]" in b.at_terminal("y", *a.invite())
        assert b.enabled() == b.running() == [FOLLOWER_1] and b.directories() == ["follower-1", "leader.before"]


@takes_long
def test_a_node_of_another_cluster_is_found_before_the_code_is_used():
    with Machines(3) as (a, b, c):
        a.lead()
        make_cluster(b, c)
        join = a.invite()
        refused = c.tool(*join, check=False)
        command = re.search(r'another cluster.*"systemctl (disable --now .*?)"', refused.stderr)
        assert refused.returncode == 2 and command and len(a.members()) == 1, refused
        c.systemctl(*command[1].split())
        c.tool(*join)
        assert c.enabled() == ["dlock-follower@2"] and c.directories() == ["follower-1.before", "follower-2"]


@needs_root
def test_a_removed_node_does_not_come_back_beside_its_successor():
    with Machines(3) as (a, b, c):
        make_cluster(a, b, c)
        b.tool("remove", "leader")
        b.wait_for_voters("follower-1", "follower-2")
        a.tool(*b.invite())
        assert a.enabled() == a.running() == ["dlock-follower@3"] and a.directories() == ["follower-3", "leader.before"]
        assert address(1) not in (a.config / "leader.ini").read_text(), "a start by hand would take the address"


# --- a host that was newly installed ---


@needs_root
def test_join_names_the_member_of_an_earlier_installation_and_offers_to_remove_it():
    with Machines(3) as (a, b, c):
        make_cluster(a, b, c)
        c.reinstall()
        said = c.tool(*a.invite()).stderr
        assert 'run "dlockctl remove follower-2"' in said and "follower-1" not in said and len(a.members()) == 4, said
        a.tool("remove", "follower-2")
        c.reinstall()
        assert "Remove follower-3 from the cluster? [y/N]" in c.at_terminal("y", *a.invite())
        a.wait_for_voters(*THREE)


@takes_long
def test_a_new_installation_at_another_address_is_known_by_its_turn_to_reboot():
    with Machines(4) as (a, b, c, d):
        make_cluster(a, b, c)
        c.tool("--client", written("reboot", a.members()["follower-2"]["key"]), "lock", "reboot")
        c.cut_power()
        d.name = c.name
        screen = d.at_terminal("n", *a.invite())
        assert "turn to reboot" in screen and 'run "dlockctl remove follower-2"' in screen, screen
        assert len(a.members()) == 4


# --- the trial of the first host ---


@needs_root
def test_invite_offers_to_end_the_trial_and_keeps_the_locks():
    with Machines(1) as (a,):
        open_trial(a)
        a.tool("lock", "job")
        done = a.tool("invite", "--quiet")
        assert len(done.stdout.split()) == 1, done
        assert "still runs a test cluster" in done.stderr and "systemctl disable --now" in done.stderr, done
        assert "dlockctl remove follower-2" in a.at_terminal("", "invite") and len(a.members()) == 3
        screen = a.at_terminal("y", "invite")
        assert "End the test cluster?" in screen and "dlockctl join" in screen, screen
        assert list(a.members()) == ["leader"] and a.enabled() == a.running() == ["dlock-leader"]
        assert a.directories() == ["follower-1.before", "follower-2.before", "leader"]
        a.tool("check", "--mine", "job")
        assert a.tool("invite").stderr == ""


@needs_root
def test_three_hosts_survive_the_loss_of_the_one_that_still_runs_its_trial():
    with Machines(3) as (a, b, c):
        open_trial(a)
        for host in (b, c):
            host.tool(*a.invite())
        b.wait_for_voters("leader", "follower-3", "follower-4")
        a.cut_power()
        b.tool("--timeout", "1min", "lock", "job")


@takes_long
def test_join_waits_while_a_follower_of_the_trial_leads():
    """That happens for ten seconds after a restart. No other host reaches such a leader, and no setting is wrong."""
    with Machines(2) as (a, b):
        open_trial(a)
        a.tool("transfer", "follower-1")
        join = b.command(DLOCKCTL, *a.invite())
        with subprocess.Popen(join, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process:
            said = process.stderr.readline()
            advice = re.search(r'"dlockctl (.*?)".*trying again', said)
            assert advice, said
            a.tool(*advice[1].split())
            assert "has joined" in process.communicate(timeout=2 * PATIENCE)[0]


# --- what join says ---


@takes_long
def test_a_witness_without_a_vote_is_not_said_to_vote():
    with Machines(2) as (a, b), socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as listener:
        listener.bind(str(b.run_directory / "notify"))
        keeper = threading.Thread(target=keep_status, args=(b, listener), daemon=True)
        keeper.start()
        a.lead(more="max_voters = 1\n")
        said = b.tool(*a.invite("--witness")).stdout
        listener.shutdown(socket.SHUT_RD)
        keeper.join()
        assert "does not vote" in said and a.members()["follower-1"]["role"] == "learner", said
