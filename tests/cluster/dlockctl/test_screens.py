"""What a terminal shows in other words than a pipe."""
import os
import re
import select
import subprocess

from commands import tool, variables_of
from nodes import DLOCKCTL, Cluster, wait_until
from screen import on_terminal


def test_a_refused_lock_takes_one_line_and_names_no_process_that_has_ended():
    def shown(*words):
        return on_terminal(cluster, *words, node=cluster.leader)

    with Cluster(followers=0) as cluster:
        # The lock outlasts this shell.
        subprocess.run(["sh", "-c", '"$0" -c alice lock --note "new index" db; exit', DLOCKCTL], check=True, capture_output=True,
                       env=variables_of(cluster, cluster.directory, cluster.leader.address))
        alice, rest = r"\S+@\S+ as alice", r"for [\d.]+ s, token \d+: new index\n"
        for words, line in ((["bob", "lock"], f"db: held by {alice} {rest}"),
                            (["bob", "lock", "other"], f"db: held by {alice} {rest}"),
                            (["bob", "lock", "--wait=100ms"], f"(dlockctl: waiting.*\n)*db: not granted in time: held by {alice} {rest}"),
                            (["alice", "lock"], rf"db: held by you already \({alice}\) {rest}")):
            text = shown("-c", *words, "db")
            assert re.fullmatch(line, text), text
        status, out, error = tool(cluster, "-c", "bob", "lock", "db")
        assert (status, error) == (1, "") and re.fullmatch(r"db: held, token \d+, owner alice\n", out), (status, out, error)

        text = shown("run", "db", "true")
        assert text.startswith("dlockctl: db is held by ") and text.count("\n") == 1 and "process" not in text, text
        assert ", process " in tool(cluster, "run", "db", "true")[2]
        shown("-c", "alice", "lock", "ours")
        assert f", process {os.getpid()}," in shown("run", "ours", "true")


def test_the_help_of_a_command_points_to_what_all_commands_share():
    with Cluster(followers=0) as cluster:
        for command in "lock", "job", "jobs", "service", "history":
            own, pointer = on_terminal(cluster, "help", command, node=cluster.leader).rsplit("\n\n", 1)
            assert pointer.count("\n") == 1 and "Options of all" not in own, pointer
            whole = on_terminal(cluster, *pointer.split("dlockctl")[1].split(), node=cluster.leader)
            assert whole.startswith(f"{own}\n\nOptions of all commands:") and "Exit status:" in whole, whole
            assert tool(cluster, "help", command)[1] == whole


def test_status_tells_the_name_leader_from_the_role_and_says_that_no_voter_is_spare():
    def wait_for(node, pattern):
        def shown():
            return on_terminal(cluster, "status", node=node, NO_COLOR="1")

        wait_until(lambda: re.search(pattern, shown(), re.M), lambda: f"{pattern} in {shown()}")

    with Cluster() as cluster:
        first, second, _ = cluster.nodes
        wait_for(first, r'^node +named "leader" on \S+ \(this node leads\)$')
        assert tool(cluster, "transfer", second.name)[0] == 0
        wait_for(first, r'^node +named "leader" on \S+ \(another node leads\)$')
        assert "\nnode     leader on " in tool(cluster, "status", server=first.address)[1]
        first.kill()
        wait_for(second, r'^The voter named "leader" on \S+ is not connected\.$')
        wait_for(second, r"2 of 3 voters are connected, but the loss of one can stop the cluster\nnode +follower-1 on \S+ \(this node leads\)$")
        assert "connected, and 0 more may fail" in tool(cluster, "status", server=second.address)[1]


def test_a_message_takes_one_write_so_that_other_output_cannot_split_it():
    # Each read of such a pipe returns one write.
    reader, writer = os.pipe2(os.O_DIRECT)
    with open(reader, "rb", buffering=0) as packets:
        subprocess.run([DLOCKCTL, "no-such-command"], stderr=writer, check=False)
        os.close(writer)
        first = packets.read(select.PIPE_BUF)
    assert first.startswith(b"dlockctl: ") and first.endswith(b"\n"), first
