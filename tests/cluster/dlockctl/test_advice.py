"""What the programs print is true, and its commands can be typed. Readers may stop reading."""
import os
import re
import subprocess

from asking import shown, take
from commands import tool, variables_of
from nodes import BUILD, DLOCKCTL, PATIENCE, Cluster
from rescues import dlockd
from runs import Terminal


def test_a_broken_lease_tells_when_its_lock_is_free_and_which_command_frees_it_now():
    name = "-it's a $(lock)"
    with Cluster(followers=1) as cluster:
        variables = variables_of(cluster, cluster.directory) | {"PATH": f"{BUILD}:{os.environ['PATH']}"}
        for node, when in zip(cluster.nodes, (r"free +in (59|60) min", r"free +in up to 60 min"), strict=True):
            for teller in ("break", "show"):
                take(cluster, "--ttl", "1h", "--lock-delay", "0", "--", name)
                out = tool(cluster, "break", "--reason", "it's stuck", "--", name, server=node.address)[1]
                if teller == "show":
                    out = tool(cluster, "show", "--", name, server=node.address)[1]
                command = re.search(r"dlockctl break --now .*", out)
                assert command and re.search(when, out), out
                done = subprocess.run(command[0], shell=True, env=variables, capture_output=True, text=True, check=True)
                assert done.stdout.startswith(f"{name}: free, token "), done
        take(cluster, "--ttl", "1h", "--lock-delay", "5min", "db")
        assert re.match(r"db: free in [45] min", tool(cluster, "break", "--now", "--reason", "dead", "db")[1])
        assert shown(cluster, "db")["free_in_ms"] > 0


def test_a_run_that_waits_for_its_own_user_says_what_to_type():
    with Cluster(followers=0) as cluster, Terminal(cluster) as terminal:
        terminal.say(f"PATH={BUILD}:$PATH; dlockctl lock 'the stage'; dlockctl run --wait 'the stage' true\n")
        terminal.expect("you hold it yourself: type ")
        release, keep = terminal.expect(" first, or keep it: "), terminal.expect("COMMAND")
        terminal.say("\x03")
        terminal.expect("ready> ")
        terminal.say(f"{keep} echo kept$?; {release} && dlockctl run --wait 'the stage' echo ran$?\n")
        terminal.expect("kept0")
        terminal.expect("ran0")


def test_a_script_is_told_only_if_it_waits_for_its_own_lock():
    with Cluster(followers=0) as cluster:
        assert tool(cluster, "lock", "mine")[0] == tool(cluster, "--client", "ann", "lock", "hers")[0] == 0
        for lock in "mine", "hers":
            status, _, error = tool(cluster, "run", lock, "true")
            assert status == 119 and ("you hold it yourself" in error) == (lock == "mine"), error
        assert "waiting" not in tool(cluster, "run", "--wait=1500ms", "hers", "true")[2]
        with subprocess.Popen([DLOCKCTL, "run", f"--wait={PATIENCE}", "mine", "true"], stderr=subprocess.PIPE, text=True,
                              env=variables_of(cluster, cluster.directory / "home-0")) as run:
            assert re.match(r"dlockctl: waiting: mine .* type dlockctl unlock mine first", run.stderr.readline())
            assert tool(cluster, "unlock", "mine")[0] == run.wait(PATIENCE) == 0


def test_commands_that_only_read_are_quiet_at_a_closed_pipe():
    with Cluster(followers=0) as cluster:
        for number in range(10):
            take(cluster, *(f"{number}/{part}/{'x' * 200}" for part in range(8)))
        commands = ["list", "list --wide", "--json list", "history", "status", "members", "metrics", "whoami", "top --once",
                    "watch", "invite --list", "show free", "check free"]
        for is_ignored in (False, True):
            for command in commands + ["--help"] * is_ignored:
                read, write = os.pipe()
                os.close(read)
                # Python ignores SIGPIPE, and so do services of systemd.
                done = subprocess.run([DLOCKCTL, *command.split()], stdout=write, stderr=subprocess.PIPE, timeout=PATIENCE,
                                      env=variables_of(cluster, cluster.directory), restore_signals=not is_ignored, check=False)
                os.close(write)
                assert (done.returncode, done.stderr) == (command.endswith("free"), b""), done


def test_the_history_of_an_unknown_lock_says_that_there_is_none():
    with Cluster(followers=0) as cluster:
        take(cluster, "backup")
        status, out, error = tool(cluster, "history", "bakup")
        assert (status, out) == (0, "") and "bakup: the log has no change" in error, (status, out, error)
        assert tool(cluster, "--json", "history", "bakup") == (0, "", "")
        assert tool(cluster, "history", "backup")[2] == ""


def test_a_key_for_one_address_says_so_about_two():
    with Cluster(followers=0) as cluster:
        node = cluster.node("follower-1", [cluster.leader.peer])
        for key in ("[listen]\npeers", "[peer]\nadvertise"):
            for between in (", ", ",", " ", "; "):
                (node.config / "follower.ini").write_text(f"{key} = 127.0.0.1:7402{between}127.0.0.2:7402\n")
                status, _, error = dlockd(node, "--check-config")
                assert status != 0 and "takes one address" in error and "comma" not in error, error
