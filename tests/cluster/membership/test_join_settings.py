"""dlockctl join follows the settings of its host, or says what is wrong with them before it uses the code."""
import json
import os

from kinds import needs_root
from machines import Machines, make_cluster
from network import address
from sites import make_directory


def uses_left(member):
    return [json.loads(line)["uses"] for line in member.tool("--json", "invite", "--list").stdout.splitlines()]


@needs_root
def test_a_node_joins_in_the_directory_and_with_the_name_of_its_settings():
    with Machines(2) as (first, second):
        first.lead()
        (second.config / "follower.ini").write_text(f"[NODE]\nDirectory = {second.top}/fast/node-%i\nNAME = web-%i\n")
        command = first.invite()
        assert second.tool(*command).stdout.startswith("web-1 has joined")
        first.wait_for_voters("leader", "web-1")
        assert (second.top / "fast/node-1/dlock.db").exists() and not list(second.state.glob("*/dlock.db"))
        assert "already" in second.tool(*command).stdout


@needs_root
def test_a_leader_is_replaced_in_the_directory_of_its_settings():
    with Machines(3) as (first, second, third):
        fast = make_directory(first.top / "fast")
        (fast / "not-ours").touch()
        (fast / "all-copies").touch()  # the new node must not list this problem
        first.lead(more=f"JOIN = none\n[Node]\ndirectory = {fast}\n")
        for host in (second, third):
            host.tool(*first.invite())
        first.systemctl("stop", "dlock-leader")
        second.wait_for_leader()
        (fast / "node.key").unlink()
        first.tool(*second.invite("leader"))
        second.wait_for_voters("leader", "follower-1", "follower-2")
        assert len(list(fast.glob("before-join-*/dlock.db"))) == 1 and (fast / "not-ours").exists(), os.listdir(fast)
        assert not (fast / "all-copies").exists()
        assert f"\njoin = {address(2)}:7402\n" in (first.config / "leader.ini").read_text().replace(address(3), address(2))


@needs_root
def test_settings_that_do_not_fit_leave_the_code_unused():
    with Machines(2) as (first, second):
        first.lead()
        command = first.invite()
        (second.top / "a-file").touch()
        for file, text, words in (
            ("follower.ini", "[cluster]\nmax_voters = many\n", "follower.ini:2: invalid max_voters"),
            ("follower.ini", "[node]\nname = leader\n", "a member is called leader already"),
            ("follower.ini", f"[node]\ndirectory = {second.top}/a-file/node\n", "[node] directory"),
            ("follower-1.ini", "[listen]\nPEERS = 127.0.0.9\n", f"expected peers = {address(2)}:7402"),
            ("follower-1.ini", "[node]\nwitness = yes\n", "expected witness = no"),
        ):
            (second.config / file).write_text(text)
            done = second.tool(*command, check=False)
            assert done.returncode == 2 and words in done.stderr, (text, done.stderr)
            assert uses_left(first) == [1] and list(first.members()) == ["leader"], text
            (second.config / file).unlink()


@needs_root
def test_a_witness_is_not_invited_in_the_place_of_the_leader():
    with Machines(3) as (first, second, third):
        make_cluster(first, second, third)
        first.cut_power()
        second.wait_for_leader()
        done = second.tool("invite", "--witness", "leader", check=False)
        assert done.returncode == 2 and "a witness cannot take the place of dlock-leader" in done.stderr, done
        assert uses_left(second) == []
