"""join ends no original unasked (K9), changes nothing when it is refused (K10), and tells of a clone's clients (K11)."""
import json
import pathlib
import uuid

from kinds import needs_root, takes_long
from machines import Machine, Machines, clone, make_cluster
from network import address
from nodes import wait_until

Join = tuple[str, ...]


def describe(host: Machine) -> dict[str, object]:
    """Returns the state that a refused join must keep."""
    def names(top: pathlib.Path) -> list[str]:
        return sorted(str(path) for path in top.rglob("*") if path.is_dir() or path.name == "dlock.db" or path.parent == top)
    files = [*host.config.glob("*.ini"), *host.state.rglob("node.key")]
    return {"running": host.running(), "enabled": host.enabled(), "state": names(host.state),
            "files": {file: file.read_bytes() for file in files}}


def processes(host: Machine) -> list[str]:
    return sorted(file.read_text() for file in host.run_directory.glob("*.pid"))


def assert_refused(host: Machine, join: Join, words: str, status: int = 2, may_restart: bool = False) -> str:
    before, pids = describe(host), processes(host)
    done = host.tool(*join, check=False)
    assert done.returncode == status and words in done.stderr, done
    assert describe(host) == before
    assert may_restart or processes(host) == pids, "a node was restarted"
    return done.stderr


def assert_asks(host: Machine, join: Join) -> str:
    said = assert_refused(host, join, "may be the original", status=1)
    assert "add --yes" in said, said
    return said


def hold_lock(host: Machine) -> None:
    host.wait_for_leader()
    host.tool("--client", "ann", "lock", "db")


def assert_lock_is_held(host: Machine) -> None:
    host.wait_for_leader()
    assert host.tool("--client", "bob", "lock", "db", check=False).returncode == 1


def use_and_clone(original: Machine, copy: Machine) -> None:
    """Only the original has the lock."""
    original.lead()
    clone(original, copy, corrects_address=True)
    copy.wait_for_leader()
    hold_lock(original)


def expired_invite(host: Machine) -> Join:
    join = host.invite("--for", "1s")
    wait_until(lambda: not host.tool("--json", "invite", "--list").stdout, "the code expires")
    return join


def cancelled_invite(host: Machine) -> Join:
    join = host.invite()
    host.tool("invite", "--cancel", "all")
    return join


# --- the original ---


@needs_root
def test_join_asks_before_it_ends_the_original_of_a_clone():
    with Machines(2) as (a, b):
        use_and_clone(a, b)
        join = b.invite()
        assert "its locks (1 held), rules and runs of jobs will be lost" in assert_asks(a, join)
        assert "nothing was changed" in a.at_terminal("n", *join, expected=1)
        assert json.loads(a.tool("--json", *join, "--print").stdout)["changed"]
        a.cut_power()
        assert 'run "dlockctl invite" here, and let the clone join' in assert_asks(a, (*join, "--quiet"))
        a.systemctl("disable", "dlock-leader")
        assert_asks(a, join)
        a.systemctl("enable", "--now", "dlock-leader")
        a.wait_for_leader()
        assert "has joined" in b.at_terminal("y", *a.invite())
        assert_lock_is_held(b)


@takes_long
def test_join_asks_on_an_original_that_has_lost_its_majority():
    with Machines(3) as (a, b, c):
        use_and_clone(a, b)
        c.tool(*a.invite())
        join = b.invite()
        assert_refused(a, join, "if this host is the original")
        c.cut_power()
        wait_until(lambda: not json.loads(a.tool("--json", "status", check=False).stdout).get("leader"), "no majority")
        assert_asks(a, join)
        assert_asks(c, join)


@takes_long
def test_join_asks_on_an_original_that_has_lost_its_address():
    with Machines(3) as (a, b, moved):
        use_and_clone(a, b)
        clone(a, moved)
        a.cut_power()
        moved.wait_for_leader()
        assert_asks(moved, b.invite())


@takes_long
def test_join_asks_on_an_original_whose_clone_was_removed():
    with Machines(3) as (a, b, c):
        use_and_clone(a, b)
        c.tool(*b.invite())
        c.tool("remove", "leader")
        c.wait_for_voters("follower-1")
        join = c.invite()
        assert_asks(a, join)
        a.cut_power()
        assert_asks(a, join)
        assert "has joined" in a.tool(*join, "--yes").stdout


@takes_long
def test_links_to_its_own_members_do_not_make_a_host_pass_for_its_twin():
    with Machines(4) as (a, b, c, d):
        use_and_clone(a, b)
        c.tool(*b.invite())
        d.tool(*a.invite())
        b.systemctl("stop", "dlock-leader")
        c.wait_for_voters("follower-1")
        join = c.invite()
        assert_refused(a, join, "if this host is the original")
        assert_lock_is_held(a)
        a.cut_power()
        assert_refused(a, join, "is stopped again")
        a.systemctl("disable", "dlock-leader")
        assert_refused(a, join, 'run "dlockctl leave"')
        a.tool("leave", "--yes")
        assert "has joined" in a.tool(*join).stdout


# --- refusals ---


@takes_long
def test_join_does_not_start_the_stopped_clone_of_an_only_voter():
    with Machines(3) as (a, b, c):
        make_cluster(a, b)
        a.systemctl("stop", "dlock-leader")
        b.wait_for_voters("follower-1")
        clone(b, c)
        c.cut_power()
        a.systemctl("boot")
        b.wait_for_voters("leader", "follower-1")
        b.systemctl("stop", "dlock-follower@1")
        a.wait_for_voters("leader")
        join = a.invite()
        assert_asks(c, join)
        assert "has joined" in c.tool(*join, "--yes").stdout


@takes_long
def test_root_forgets_its_cluster_only_if_the_join_succeeds():
    def remembered() -> dict[pathlib.Path, str]:
        return {file: file.read_text() for file in b.top.glob("home/dlock/cluster-*")}

    def remember_another() -> None:
        for file in remembered():
            file.write_text(f"{uuid.uuid4()}\n")
        assert "forget-cluster" in b.tool("status", check=False).stderr

    with Machines(2) as (a, b):
        a.lead()
        clone(a, b)
        b.wait_for_leader()
        remember_another()
        before, expired = remembered(), expired_invite(a)
        assert_refused(b, expired, "the code has expired")
        b.cut_power()
        assert_refused(b, expired, "the code has expired")
        assert remembered() == before

        join = a.invite()
        b.tool(*join)
        b.tool("lock", "one")
        remember_another()
        assert "in the cluster already" in b.tool(*join).stdout
        b.tool("lock", "two")


@needs_root
def test_a_refused_code_does_not_disturb_the_node_of_a_clone():
    with Machines(3) as (a, b, c):
        a.lead()
        clone(a, b)
        hold_lock(b)
        expired = expired_invite(a)
        c.tool("--server", str(a.run_directory / "dlock/leader.sock"), "status")
        known_clusters = set(c.top.glob("home/**/*"))
        for host in (b, c):
            assert_refused(host, expired, "the code has expired")
        assert known_clusters and known_clusters <= set(c.top.glob("home/**/*"))
        assert_refused(b, cancelled_invite(a), "code")
        used = a.invite()
        c.tool(*used)
        assert_refused(b, used, "has already used this code")
        assert_refused(b, ("join", address(3), a.invite()[2]), "is not the node that made this code")
        assert_lock_is_held(b)


@needs_root
def test_a_late_refusal_brings_the_node_of_a_clone_back():
    with Machines(2) as (a, b):
        a.lead()
        clone(a, b)
        hold_lock(b)
        join = a.invite()
        (b.config / "follower.ini").write_text("[node]\nwitness = perhaps\n")
        assert_refused(b, join, "follower.ini", may_restart=True)
        assert_lock_is_held(b)

        # A directory with a foreign file is not renamed, but emptied.
        (b.state / "leader/notes").touch()
        (b.config / "follower.ini").write_text("[node]\nname = leader\n")
        assert_refused(b, join, "a member is called leader already", may_restart=True)
        assert_lock_is_held(b)

        (b.config / "follower.ini").unlink()
        assert "has joined" in b.tool(*join).stdout


@takes_long
def test_a_refused_code_keeps_a_test_cluster_and_a_removed_node():
    with Machines(3) as (a, b, c):
        make_cluster(a, c)
        a.tool("remove", "follower-1")
        b.lead(is_trial=True)
        hold_lock(b)
        join, before = expired_invite(a), (describe(b), processes(b))
        assert "the code has expired" in b.at_terminal("y", *join, expected=2)
        assert_refused(c, join, "the code has expired")
        a.cut_power()
        assert "does not answer" in b.at_terminal("y", *join, expected=2)
        assert (describe(b), processes(b)) == before
        assert_lock_is_held(b)


# --- the clients of a clone ---


@needs_root
def test_a_clone_hears_of_its_programs_although_its_join_was_interrupted():
    with Machines(2) as (a, b):
        a.lead()
        clone(a, b)
        b.wait_for_leader()
        join = a.invite()
        (b.run_directory / "interrupt").write_text("2")
        assert b.tool(*join, check=False).returncode != 0 and "leader.before" in b.directories()
        said = b.tool(*join).stderr
        assert "need a restart" in said and "fence files can hold higher tokens" in said, said
        assert b.tool(*join).stderr == ""
