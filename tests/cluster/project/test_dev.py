"""Nodes without systemd: "dlockd --dev", and the directories of the daemons."""
import json
import pathlib
import shutil
import signal
import sys
import time
import unittest.mock
import uuid

from dev_nodes import Programmer, finish, stop
from disk import Disk
from kinds import needs_idle_machine, needs_root
from nodes import DISK, Cluster, open_files, wait_until
from programs import FOR_PYTHON


def tcp_sockets(pid):
    rows = [row.split() for table in pathlib.Path("/proc/net").glob("tcp*") for row in table.read_text().splitlines()]
    return {f"socket:[{row[9]}]" for row in rows} & set(open_files(pid))


def test_twenty_nodes_serve_one_user_without_a_port_and_leave_nothing():
    with Programmer() as ann:
        nodes = [ann.start("dlockd", "--dev") for _ in range(20)]
        for number, node in enumerate(nodes):
            ann.use(node)
            assert "granted" in ann.run("dlockctl", "--client", f"client-{number}", "preempt", "db")
        assert not tcp_sockets(nodes[0].pid)
        ann.run("dlockctl", "status", "--check")
        assert "--dev" in ann.run("dlockctl", "invite", status=2)
        for number, node in enumerate(nodes):
            stop(node, (signal.SIGTERM, signal.SIGINT, signal.SIGHUP)[number % 3])
        assert not list(ann.tmp.iterdir())


def test_a_directory_of_any_name_keeps_the_locks_and_has_one_node():
    for name in ("new/a b", "a,b", "x" * 120):
        with Programmer() as ann:
            node = ann.start_node(name)
            ann.run("dlockctl", "--client", "alice", "preempt", "db")
            assert "another process" in ann.run("dlockd", f"--dev={name}", status=1)
            ann.run("dlockctl", "status")
            node.kill()
            node.wait()
            ann.start_node(name)
            assert "owner alice" in ann.run("dlockctl", "--client", "bob", "preempt", "db", status=1)


def test_a_list_does_not_go_on_from_such_a_node_to_another_cluster():
    with Programmer() as ann:
        first, _ = ann.start_node("a"), ann.start_node("b")
        both = f"--server={ann.home}/a/dlock.sock,{ann.home}/b/dlock.sock"
        ann.run("dlockctl", both, "--client", "alice", "preempt", "db")
        stop(first)
        assert "belongs to" in ann.run("dlockctl", both, "--timeout=1", "--client", "bob", "preempt", "db", status=4)


def test_clients_accept_a_new_cluster_in_the_same_directory():
    with Programmer() as ann:
        for client in ("alice", "bob"):
            node = ann.start_node("here")
            ann.run("dlockctl", "--client", client, "preempt", "db")
            stop(node)
            shutil.rmtree(ann.home / "here")


def test_only_a_new_node_begins_above_the_given_token() -> None:
    """Each node is killed, so the second one loads the first base snapshot."""
    for floor in (0, 1, 1000, 2**52 - 1):
        with Programmer() as ann:
            for name, given in (("first", floor), ("second", 2**40)):
                node = ann.start_node(f"--tokens-above={given}", "here")
                assert floor < json.loads(ann.run("dlockctl", "lock", "--json", name))["token"] < floor + 20
                assert "first" in ann.run("dlockctl", "history")
                node.kill()
                assert finish(node, -signal.SIGKILL) == ""


def test_a_user_who_knows_a_real_cluster_can_use_both():
    with Cluster(followers=0) as cluster, Programmer() as ann:
        ann.start_node()
        for _ in range(2):
            ann.run("dlockctl", "--server", cluster.leader.address, "status")
            ann.run("dlockctl", "run", "db", "true")


def test_the_database_of_a_real_cluster_is_refused_whatever_its_node_is_called():
    for name, reason in (("leader", "is the database of node 'leader'"), ("dev", "belongs to a real cluster")):
        with Cluster(followers=0, settings=f"[node]\nname = {name}\n") as cluster, Programmer() as ann:
            cluster.leader.stop()
            (ann.home / "dlock.state").symlink_to(cluster.leader.data)
            node = ann.start("dlockd", "--dev", ".")
            assert reason in node.stdout.readline()
            assert finish(node, 1) == ""
            cluster.leader.bring_up()


@needs_root
def test_the_end_of_a_relay_frees_no_lock_of_a_client_with_the_same_pid() -> None:
    """ADD-ONS.md Y4. Each container counts its pids from 1."""
    program = "import dlock, os, signal, sys; dlock.lock(sys.argv[1], ttl=600).acquire(); dlock.check('x'); print(os.getpid()); signal.pause()"
    hold = sys.executable, "-Buc", program
    with Programmer() as ann:
        ann.variables |= FOR_PYTHON
        ann.start_node()
        relay = ann.start("socat", "UNIX-LISTEN:relay.sock", f"UNIX-CONNECT:{ann.variables['DLOCK_SERVER']}")
        wait_until((ann.home / "relay.sock").is_socket, "the relay listens")
        with_same_pid = "unshare", "--pid", "--fork", "sh", "-ec", f'echo {relay.pid - 1} >/proc/sys/kernel/ns_last_pid; "$@"; exit', "-"
        relayed = ann.start(*with_same_pid, "env", f"DLOCK_SERVER={ann.home}/relay.sock", *hold, "relayed")
        assert relayed.stdout.readline() == f"{relay.pid}\n"
        relay.kill()
        relay.wait()

        # When the node has handled this later end of a process, it has also handled that of the relay.
        direct = ann.start(*hold, "direct")
        assert direct.stdout.readline() == f"{direct.pid}\n"
        direct.kill()
        ann.run("dlockctl", "run", "--wait", "direct", "true")
        assert "relayed" in ann.run("dlockctl", "list")


def test_a_cluster_that_an_older_version_remembered_is_no_obstacle():
    with Programmer() as ann:
        ann.start_node()
        ann.run("dlockctl", "whoami")
        (client,) = ann.home.glob(".local/state/dlock/client-*")
        old = str(uuid.uuid4())
        client.with_name(client.name.replace("client", "cluster")).write_text(f"{old}\n")
        ann.run("dlockctl", "run", "db", "true")
        assert old in ann.run("dlockctl", "forget-cluster")


def test_under_nohup_a_node_outlives_its_terminal():
    with Programmer() as ann:
        ann.use(ann.start("nohup", "dlockd", "--dev")).send_signal(signal.SIGHUP)
        ann.run("dlockctl", "run", "db", "true")


def test_a_node_on_a_slow_disk_gives_no_advice_about_elections():
    with Programmer() as ann:
        disk = Disk(DISK, ann.home / "disk", ann.home / "kept/dlock.state")
        with unittest.mock.patch.dict(ann.variables, disk.environment, ASAN_OPTIONS="verify_asan_link_order=0"):
            node = ann.start("dlockd", "--dev", "kept")
        ann.use(node)
        disk.set("sync_ns", 400_000_000)
        begin = time.monotonic()
        ann.run("dlockctl", "preempt", "db")
        assert time.monotonic() - begin >= 0.4
        node.kill()
        assert finish(node, -signal.SIGKILL) == ""


def test_wrong_arguments_get_one_line():
    with Programmer() as ann:
        for words, status in ((["a", "b"], 2), ([""], 2), (["--recover"], 2), (["-c", "."], 2), (["/dev/null"], 1),
                              ([f"--tokens-above={2**52}"], 2), (["--tokens-above=1", "--recover"], 2)):
            assert ann.run("dlockd", "--dev", *words, status=status).count("\n") == 1
        assert list(ann.home.rglob("*")) == [ann.tmp]


@needs_idle_machine
def test_a_new_node_and_a_restarted_one_are_ready_within_300_ms():
    with Programmer() as ann:
        for words in ([], ["kept"], ["kept"]):
            begin = time.monotonic()
            node = ann.start_node(*words)
            took = time.monotonic() - begin
            assert took < 0.3
            stop(node)


def test_the_daemons_create_their_directories():
    cluster = Cluster(followers=0)
    cluster.leader.data = cluster.directory / "var/lib/leader"
    cluster.leader.address = str(cluster.directory / "run/dlock/leader.sock")
    cluster.leader.configure([])
    with cluster, Programmer() as ann:
        assert cluster.leader.data.stat().st_mode & 0o777 == 0o700
        for gateway in ("dlock-web", "dlock-redis"):
            path = ann.home / "run" / gateway / "socket"
            ann.start(gateway, "--listen", path)
            wait_until(path.is_socket, f"the socket of {gateway}")
