"""dlockd --join: a new node enters a cluster on other hosts with a code."""
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile

import wire
from kinds import needs_root
from network import address
from nodes import DLOCKCTL, DLOCKD, PATIENCE, Node, wait_until
from sites import LEADER, Site, let_it_listen, wait_for_voters

MISTYPED = "K7Q4M-2XPRD-9TFHB-W3NCE-5JVA8-6HZ1T-XB0"


@needs_root
def test_two_hosts_join_with_one_code_and_need_no_setting():
    with Site() as site:
        code = site.invite("--uses", "2")
        for host in (2, 3):
            said = site.welcome(host, code)
            name = f"follower-{host - 1}"
            assert said == {
                "name": name, "number": str(host - 1), "role": "voter", "address": f"{address(host)}:7402", "member": "leader", "join": f"{LEADER}:7402",
                "cluster": said.get("cluster"),
            }, said
            assert sorted(os.listdir(site.state(host))) == [name]
            site.start(host, said)
        site.voters(3)


@needs_root
def test_a_join_that_is_cut_off_at_any_point_can_be_repeated():
    with Site() as site:
        for number, moment in enumerate(("node.key", "dlock.db", "members", "joined"), 1):
            code = site.invite()
            unfinished = site.state(2) / "joining"
            with site.join(2, LEADER, code) as process:
                while not (unfinished / moment).exists() and process.poll() is None:
                    pass
                process.kill()
            assert site.welcome(2, code)["name"] == f"follower-{number}", moment


@needs_root
def test_each_reason_not_to_join_has_its_line():
    with Site() as site:
        code = site.invite()
        other = site.run(3, "follower-9", [f"{address(1)}:7402"])
        other.wait_for_words('run "dlockctl invite" on a member, and "dlockctl join" here')
        other.kill()
        for member, typed, words in (
            (address(1), MISTYPED, 'the code is mistyped; compare it with the output of "dlockctl invite"'),
            (address(1), "", "the code is mistyped"),
            (address(3), code, f"{address(3)} does not answer on port 7402; check that its node runs and its firewall allows the port"),
            (f"{address(1)}:7403", code, f"{address(1)} does not answer on port 7403; check"),
        ):
            error = site.refusal(2, typed, member)
            assert error.splitlines()[-1].startswith(f"dlockd: {words}"), (words, error)
        # Nothing was used up.
        site.welcome(2, code)


@needs_root
def test_a_code_of_a_follower_leads_to_the_leader():
    with Site() as site:
        follower = site.add(2)
        site.voters(2)
        code = site.invite(node=follower)
        said = site.welcome(3, code, address(2))
        assert (said.get("member"), said.get("join")) == ("leader", f"{address(1)}:7402"), said


@needs_root
def test_a_host_whose_node_is_a_member_needs_no_other():
    with Site() as site:
        for host, option in ((2, "--witness"), (3, "--guest")):
            said = site.welcome(host, site.invite(option))
            node = site.start(host, said)
            shutil.copy(node.config / "follower.ini", site.directory / f"host-{host}/etc/{node.name}.ini")
            code = site.invite()
            del said["cluster"]
            assert site.welcome(host, code) == {"here": "yes", **said}
            with site.leader.client() as client:
                assert client.remove(node.name).outcome == wire.YES
            assert "was removed from the cluster: run" in site.refusal(host, code)
            node.kill()
            back = site.welcome(host, code)
            assert (back["name"], back["role"]) == (node.name, "voter"), back


@needs_root
def test_a_join_waits_for_a_leader():
    with Site() as site:
        followers = site.grow()
        code = site.invite(node=followers[0])
        site.leader.kill()
        said = site.welcome(1, code, address(2))
        assert said.get("name") == "follower-3", said


@needs_root
def test_a_new_guest_gives_its_users_a_name_of_its_own_before_it_has_the_log():
    with Site(count=2) as site:
        said = site.welcome(2, site.invite("--guest"))
        assert said["role"] == "guest", said
        site.leader.process.send_signal(signal.SIGSTOP)
        guest = site.start(2, said)
        with guest.client("someone") as client:
            tag = client.send(wire.PREEMPT, wire.request_body(wire.PREEMPT, wire.DEADLINE_MS, "a", handle=os.urandom(16), seq=1))
            assert client.status()["applied"] == 0, "the guest has taken the request, and has no log yet"
            site.leader.process.send_signal(signal.SIGCONT)
            kind, answered, body = client.receive()
            assert (kind, answered) == (wire.RESULT, tag)
            assert wire.Result(wire.Reader(body)).outcome == wire.YES
        wait_until(lambda: site.leader.sql("SELECT 1 FROM client WHERE principal GLOB 'uid:0@*.g???????'"), "the leader knows the user as one of the guest")


@needs_root
def test_a_host_whose_node_was_removed_joins_again_under_the_same_name():
    with Site() as site:
        first = site.welcome(2, site.invite())
        node = site.start(2, first)
        site.voters(2)
        with site.leader.client() as client:
            assert client.remove("follower-1").outcome == wire.YES
        code = site.invite()
        error = site.refusal(2, code)
        assert f"already listens on {address(2)}:7402" in error and error.count("\n") == 1, error
        node.kill()
        status, said, error = site.ask_to_join(2, LEADER, code)
        assert (status, said) == (0, first) and "kept the earlier state directory" in error, (status, said, error)
        site.start(2, said)
        site.voters(2)


@needs_root
def test_a_removed_host_cannot_use_its_code_again_and_others_can():
    with Site() as site:
        code = site.invite("--uses", "3")
        node = site.start(2, site.welcome(2, code))
        site.voters(2)
        stale = site.invite(node=node)
        done = site.tool("remove", "follower-1")
        assert done.returncode == 0 and ". 1 code that was made there is cancelled. " in done.stdout, done
        node.kill()
        site.nodes.remove(node)
        shutil.rmtree(site.state(2))
        assert "the node of this host that joined with this code was removed from the cluster" in site.refusal(2, code)
        site.refusal(3, stale, address(1))
        site.welcome(3, code)
        site.welcome(2, site.invite())


@needs_root
def test_locks_that_a_removed_guest_leaves_behind_are_named():
    with Site(count=2) as site:
        guest = site.add(2, "--guest")
        wait_until(guest.is_ready, "the guest knows the leader")
        for words in ("lock", "nightly"), ("lock", "--ttl", "10min", "leased"):
            done = site.tool(*words, node=guest)
            assert done.returncode == 0, done
        assert site.tool("lock", "other").returncode == 0
        assert "removed" not in site.tool("show", "nightly").stdout
        done = site.tool("remove", guest.name)
        assert done.returncode == 0, done
        assert "so they stay held:\n  nightly\nWhen" in done.stdout and 'free each with "dlockctl break --reason TEXT NAME"' in done.stdout, done
        shown = site.tool("show", "nightly").stdout
        assert f"{guest.name} (removed)" in shown and 'only "dlockctl break" frees the lock' in shown, shown
        assert "only" not in site.tool("show", "other").stdout
        assert site.tool("break", "--reason", "its host is gone", "nightly").returncode == 0


@needs_root
def test_nodes_of_scripts_for_the_first_version_join_and_can_be_replaced():
    with Site(is_open=True) as site:
        named = site.run(2, "follower-1", [f"{address(1)}:7402"], settings="[node]\nname = web1\n")
        site.run(3, "follower-2", [f"{address(1)}:7402"])
        site.voters(3)
        for node in site.nodes:
            node.wait_for_words('all links between nodes are encrypted; remove "allow_insecure = yes" from [listen]')
        site.nodes.remove(named)
        named.kill()
        said = site.welcome(2, site.invite("web1"))
        assert (said.get("name"), said.get("number")) == ("web1", "1"), said
        site.run(2, "follower-1", [said["join"]], site.state(2) / "follower-1", "[node]\nname = web1\n")
        site.voters(3)


@needs_root
def test_a_leader_that_only_its_own_host_reaches_is_named_with_the_setting():
    with Site() as site:
        local = "127.0.0.1:7402"
        leader = site.run(3, "leader", peer=local)
        follower = site.run(3, "follower-1", [local])
        wait_for_voters(leader, 2)
        error = site.refusal(2, site.invite(node=follower), address(3))
        assert error == f'dlockd: the leader listens on 127.0.0.1 only; set "peers = {address(3)}" in its leader.ini and restart its sockets\n', error


@needs_root
def test_a_node_on_the_host_of_a_member_joins_on_loopback():
    with Site() as site:
        said = site.welcome(1, site.invite())
        assert said.get("address") == "127.77.0.1:7402", said
        site.run(1, said["name"], [said["join"]], site.state(1) / said["name"], peer=said["address"])
        site.voters(2)


@needs_root
def test_a_host_that_has_joined_makes_no_cluster_of_its_own():
    with Site(count=2) as site:
        site.welcome(2, site.invite())
        node = Node(site.state(2), "leader", [])
        let_it_listen(node)
        node.prefix = site.network.prefix(2)
        site.nodes.append(node)
        node.launch()
        node.wait_for_words(f"this host is in a cluster already, by the node in {site.state(2)}/follower-1")
        assert node.status()["role"] == "joining" and "created a new cluster" not in node.log()


@needs_root
def test_a_host_where_a_trial_begins_does_not_join():
    with Site(count=2) as site:
        code = site.invite()
        with tempfile.TemporaryDirectory(prefix="dlock-trial-") as directory:
            trial = Node(pathlib.Path(directory), "leader", [])
            let_it_listen(trial)
            trial.prefix = site.network.prefix(2)
            trial.launch()
            wait_until(lambda: os.path.exists(trial.address), "it listens")
            environment = {**os.environ, "XDG_STATE_HOME": directory, "DLOCK_DLOCKD": str(DLOCKD), "DLOCK_SYSTEMCTL": "false",
                           "DLOCK_CONFIG_DIR": f"{directory}/etc", "DLOCK_STATE_DIR": f"{directory}/state"}
            done = subprocess.run([*site.network.prefix(2), DLOCKCTL, "--server", trial.address, "join", LEADER, code],
                                  capture_output=True, text=True, timeout=2 * PATIENCE, check=False, env=environment)
            trial.kill()
            assert done.returncode == 2 and "this host runs a cluster of its own" in done.stderr, f"{done}\n{trial.log()}"
        site.welcome(2, code)                # the code is not used up
