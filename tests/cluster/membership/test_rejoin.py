"""A node that has lost its database gets its own place back, and no node takes that of another host."""
import json
import shutil

from bad_disk import advice_in
from kinds import needs_root, takes_long
from machines import Machines
from network import address
from nodes import Cluster, wait_until
from sites import LEADER, Site
from stranger import DIGITS

THREE = "leader", "follower-1", "follower-2"
UNIT = "dlock-follower@1"


def make_cluster(first, *others):
    first.lead()
    command = first.invite("--uses", "5")
    for host in others:
        host.tool(*command)
    return command


def delete_database(directory):
    for file in directory.glob("dlock.db*"):
        file.unlink()


@needs_root
def test_a_host_whose_database_was_moved_away_joins_as_its_journal_says():
    with Machines(3) as (first, second, third):
        make_cluster(first, second, third)
        second.cut_power()
        delete_database(second.state / "follower-1")
        second.systemctl("start", UNIT)
        wait_until(lambda: 'run "dlockctl invite" on a member, and "dlockctl join" here' in second.logs(), second.logs)
        second.tool(*first.invite(), "--timeout", "20s")
        first.wait_for_voters(*THREE)
        assert sorted(first.members()) == sorted(THREE) and second.enabled() == [UNIT]


@needs_root
def test_a_damaged_database_is_called_damaged_and_replaced_with_the_same_code():
    with Machines(3) as (first, second, third):
        command = make_cluster(first, second, third)
        for invite in (lambda: command, lambda: first.invite("follower-1")):
            second.cut_power()
            delete_database(second.state / "follower-1")
            (second.state / "follower-1/dlock.db").write_bytes(bytes(range(256)) * 48)
            wait_until(lambda: first.members()["follower-1"]["state"] != "connected", "the leader misses the node")
            said = second.tool(*invite(), "--timeout", "20s").stderr
            assert "is damaged" in said and "another cluster" not in said, said
            first.wait_for_voters(*THREE)


def damage_and_start(host, name):
    """Destroys the database of a node that runs. Returns its message."""
    unit = "dlock-" + name.replace("-", "@")
    log = host.run_directory / f"{unit}.log"
    host.systemctl("kill", unit)
    delete_database(host.state / name)
    (host.state / name / "dlock.db").write_bytes(bytes(range(256)) * 48)
    log.write_text("")
    host.systemctl("start", unit)
    return wait_until(lambda: "replace this node" in log.read_text() and log.read_text(), host.logs)


def wait_for_contact(host, name, words=""):
    file = host.state / name / "rejoin"
    wait_until(lambda: file.exists() and words.encode() in file.read_bytes(), "the node has noted a voter")


def come_back(host, name, other):
    """The node is damaged, and its host types the command of the message."""
    before = other.members()[name]
    wait_for_contact(host, name)
    command = advice_in(damage_and_start(host, name))
    assert "and votes" in host.tool(*command).stdout
    other.wait_for_voters(*THREE)
    after = other.members()[name]
    assert after["id"] > before["id"] and after["key"] != before["key"], "it must not vote as the member that had the log"
    assert (after["preferred"], after["address"]) == (before["preferred"], before["address"])
    assert "already" in host.tool(*command).stdout and len(other.members()) == 3
    assert list(host.state.glob(f"{name}.before-join-*/dlock.db"))
    return command


@takes_long
def test_a_damaged_voter_comes_back_by_the_command_in_its_message():
    with Machines(3) as (first, second, third):
        make_cluster(first, second, third)
        token = json.loads(first.tool("--json", "lock", "held").stdout)["token"]
        command = come_back(first, "leader", third)
        assert json.loads(first.tool("--json", "check", "held").stdout)["token"] == token
        assert "already" in third.tool(*command).stdout


@takes_long
def test_a_damaged_node_of_a_test_cluster_comes_back_in_the_same_way():
    with Machines(1) as (host,):
        host.lead(is_trial=True)
        host.systemctl("enable", "--now", UNIT, "dlock-follower@2")
        host.wait_for_voters(*THREE)
        for name in ("follower-1", "leader"):
            come_back(host, name, host)
        assert len(host.running()) == len(host.enabled()) == 3


@takes_long
def test_the_command_of_a_damaged_voter_needs_its_key_and_a_majority():
    with Machines(4) as (first, second, third, stranger):
        make_cluster(first, second, third)
        first.cut_power()
        wait_for_contact(second, "follower-1", third.invite()[1])
        command = advice_in(damage_and_start(second, "follower-1"))
        assert "has no leader" in second.tool(*command, check=False).stderr and second.directories() == ["follower-1"]
        first.systemctl("boot")
        assert "does not know this code" in stranger.tool(*command, check=False).stderr
        second.tool(*command)
        first.wait_for_voters(*THREE)


@needs_root
def test_the_command_leaves_a_voter_alone_that_works():
    with Machines(3) as (first, second, third):
        make_cluster(first, second, third)
        command = command_of_successor(first, "follower-1")
        third.cut_power()
        assert "already" in second.tool(*command).stdout
        first.tool("transfer", "follower-1")
        assert "already" in second.tool(*command).stdout, "the leader is asked about its own key"


def leave_key(host):
    """As a join does that is interrupted while it copies its files."""
    (host.state / "joining").mkdir(exist_ok=True)
    shutil.copy(host.state / "follower-1/node.key", host.state / "joining")
    for path in host.state / "joining", host.state / "joining/node.key":
        shutil.chown(path, (host.state / "follower-1").stat().st_uid)


@needs_root
def test_a_key_that_an_interrupted_join_has_left_does_not_bring_the_damaged_member_back():
    with Machines(3) as (first, second, third):
        make_cluster(first, second, third)
        leave_key(second)
        come_back(second, "follower-1", third)


@needs_root
def test_a_voter_that_has_lost_its_directory_does_not_come_back_with_such_a_key():
    with Machines(3) as (first, second, third):
        make_cluster(first, second, third)
        before = first.members()["follower-1"]
        leave_key(second)
        second.cut_power()
        shutil.rmtree(second.state / "follower-1")
        wait_until(lambda: first.members()["follower-1"]["state"] != "connected", "the leader misses the node")
        second.tool(*first.invite("follower-1"), "--timeout", "20s")
        first.wait_for_voters(*THREE)
        after = first.members()["follower-1"]
        assert after["id"] > before["id"] and after["key"] != before["key"], "it must not vote as the member that had the log"


def make_code(data):
    """As src/format/invite_code.c writes it."""
    digits, check = [int.from_bytes(data, "big") >> shift & 31 for shift in range(155, -1, -5)], 0
    for digit in (*digits, 0):
        check = (check << 1 ^ 0x25 if check & 16 else check << 1) ^ digit
    return "".join(DIGITS[digit] for digit in (*digits, check))


def command_of_successor(first, name):
    """What the message of this node would name."""
    keys = [bytes.fromhex(first.members()[each]["key"]) for each in ("leader", name)]
    return "join", address(first.number), make_code(keys[0][:10] + bytes(5) + keys[1][:5])


@takes_long
def test_a_damaged_guest_needs_an_invite():
    with Machines(2) as (first, guest):
        first.lead()
        guest.tool(*first.invite("--guest"))
        command = command_of_successor(first, "follower-1")
        assert '"dlockctl invite ' in damage_and_start(guest, "follower-1")
        assert "does not know this code" in guest.tool(*command, check=False).stderr


def test_a_node_beside_the_leader_whose_database_was_moved_away_joins_by_itself():
    with Cluster(settings="[election]\ntimeout = 500ms\n") as cluster:
        node = cluster.followers[0]
        for _ in range(2):
            node.kill()
            delete_database(node.data)
            node.bring_up()
            cluster.wait_for_voters(3)
        assert cluster.leader.status()["members"] == 3


@needs_root
def test_a_node_without_a_code_does_not_take_the_place_of_another_host():
    with Site() as site:
        rebooted, _ = site.grow()
        rebooted.kill()
        site.leader.wait_for_words("link to follower-1 is down")
        second = site.run(1, "follower-1", [f"{LEADER}:7402"], peer="127.77.0.1:7402")
        wait_until(lambda: "on another host, has this node's name" in second.log() or "joined the" in second.log(), second.log)
        assert "joined the" not in second.log(), second.log()
        rebooted.bring_up()
        assert second.status()["role"] == "joining"
