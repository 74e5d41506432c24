"""One of three voters is paused, or its disk is slow or hangs. No command about members or leadership then stops the
other clients, a command that has ended leaves nothing running, and its message names the cause (SAFETY.md M15 to M17).

dlockctl has no command to promote or demote a node. The leader does that after a join, a removal or a stop.
GAPS=1 prints the longest wait of the other client in each case.
"""
import contextlib
import dataclasses
import itertools
import os
import pathlib
import signal
import subprocess
import threading
import time
from collections.abc import Callable, Iterator

import wire
from builds import last_dlockd
from commands import tool
from damage import lead
from disk import Disk
from kinds import needs_history, takes_long
from machines import Machine, Machines, make_cluster
from nodes import DISK, DLOCKD, PATIENCE, Cluster, Node, wait_until

PROMISED_GAP_S = 3
SLOW_WRITE_NS = 1_500_000_000  # the election timeout is 1 s
FAULTS = "paused", "slow", "hung"
# What a message says of a fault that has just begun, and of one that the nodes have noticed.
SUSPECTED = {"paused": "does not answer the leader", "slow": "writes too slowly", "hung": "writes too slowly"}
NOTICED = {"paused": "does not answer the leader\n", "hung": "has a disk that hangs\n"}
# A leader that went on with an ended command would act within this time after the voter has recovered.
AFTERMATH_S = 3


@contextlib.contextmanager
def faulty(fault: str, pid: int, disk: Disk) -> Iterator[None]:
    if fault == "paused":
        os.kill(pid, signal.SIGSTOP)
    elif fault == "slow":
        disk.set("sync_ns", SLOW_WRITE_NS)
    else:
        disk.stall(3600)
    try:
        yield
    finally:
        disk.heal()
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGCONT)


@contextlib.contextmanager
def served(socket: str, what: str, writes: bool = True) -> Iterator[None]:
    """Another client must be served all the time. If it only renews, the cluster is idle, and no write shows a fault."""
    times, failures, is_over = [time.monotonic()], [], threading.Event()

    def work(client: wire.Connection, session: int) -> None:
        while not is_over.wait(0.05):
            answer = client.preempt(f"probe/{time.monotonic_ns()}") if writes else client.renew(session=session)
            if answer.outcome != wire.YES:
                failures.append(answer)
                return
            times.append(time.monotonic())

    with wire.Connection(socket, "bystander") as client:
        worker = threading.Thread(target=work, args=(client, client.open_session(600_000).token))
        worker.start()
        try:
            yield
        finally:
            is_over.set()
            worker.join()
        assert not failures, f"{what}: {failures}"
        assert client.preempt(f"probe/{time.monotonic_ns()}").outcome == wire.YES, what
    gap = max(later - earlier for earlier, later in itertools.pairwise([*times, time.monotonic()]))
    if os.environ.get("GAPS"):
        print(f"      {what}: {gap:.2f} s", flush=True)
    assert gap < PROMISED_GAP_S, f"{what}: no answer for {gap:.1f} s"


def preload(disk: Disk) -> dict[str, str]:
    return {**disk.environment, "ASAN_OPTIONS": "verify_asan_link_order=0"}


def make_nodes() -> tuple[Cluster, Disk]:
    """The disk is that of follower-2."""
    cluster = Cluster()
    disk = Disk(DISK, cluster.directory / "disk", cluster.nodes[2].data)
    cluster.nodes[2].environment |= preload(disk)
    return cluster, disk


def test_commands_that_need_a_voter_with_a_hung_disk_stop_nobody() -> None:
    cluster, disk = make_nodes()
    leader, healthy, victim = cluster.nodes
    with cluster, faulty("hung", victim.process.pid, disk), served(healthy.address, "a sample", writes=False):
        status, _, said = tool(cluster, "--timeout", "5s", "transfer", victim.name, server=healthy.address)
        assert status == 3 and "follower-2 has not taken over" in said and SUSPECTED["hung"] in said, said
        status, _, said = tool(cluster, "remove", leader.name, server=leader.address)
        assert status == 2 and SUSPECTED["hung"] in said, said
        assert tool(cluster, "remove", victim.name, server=healthy.address)[0] == 0  # as the manual advises
        assert (leader.status()["role"], leader.status()["term"]) == ("leader", 1)


def wait_for_refusal(cluster: Cluster, node: Node, words: str) -> None:
    wait_until(lambda: words in tool(cluster, "remove", "leader", server=node.address)[2], f"{node.name} says{words}")


@takes_long
def test_a_message_names_the_voter_and_its_fault_once_the_nodes_have_noticed_it() -> None:
    for fault, words in NOTICED.items():
        cluster, disk = make_nodes()
        leader, healthy, victim = cluster.nodes
        with cluster, faulty(fault, victim.process.pid, disk), served(healthy.address, fault):
            for node in leader, healthy:
                wait_for_refusal(cluster, node, f": follower-2 {words}")
                said = tool(cluster, "transfer", victim.name, server=node.address)[2]
                assert f"follower-2 has not taken over, because it {words}" in said, said
            said = tool(cluster, "--timeout", "1s", "transfer", victim.name, server=healthy.address)[2]
            assert "still waiting for a voter" in said, said


@takes_long
def test_a_disk_that_is_just_fast_enough_for_a_transfer_stops_nobody() -> None:
    """The transfer begins, and may then fail. Its message must say what has happened."""
    for write_ms, writes in itertools.product((300, 500, 700, 900, 980), (False, True)):
        cluster, disk = make_nodes()
        _, healthy, victim = cluster.nodes
        with cluster, served(healthy.address, f"writes of {write_ms} ms, {'busy' if writes else 'idle'}", writes):
            disk.set("sync_ns", write_ms * 1_000_000)
            status, _, said = tool(cluster, "transfer", victim.name, server=healthy.address)
            time.sleep(AFTERMATH_S)
            assert (status == 0) == (victim.status()["role"] == "leader"), said


@takes_long
def test_a_leader_with_a_bad_disk_can_be_replaced_and_removed() -> None:
    for fault, words, seat in itertools.product(("slow", "hung"), ("transfer follower-1", "remove leader"), (0, 1)):
        cluster = Cluster()
        leader, healthy, _ = cluster.nodes
        disk = Disk(DISK, cluster.directory / "disk", leader.data)
        leader.environment |= preload(disk)
        with cluster, served(healthy.address, f"{words}, {fault} leader"), faulty(fault, leader.process.pid, disk):
            status, _, said = tool(cluster, "remove", healthy.name, server=cluster.nodes[seat].address)
            assert status == 2 and SUSPECTED[fault] in said, said
            status, _, said = tool(cluster, *words.split(), server=cluster.nodes[seat].address)
            assert status == 0 and healthy.status()["leader"] != "leader", (fault, words, seat, said)


@takes_long
def test_a_leader_that_stops_passes_a_faulty_voter_over() -> None:
    """Of five voters, so that a majority is left."""
    for fault in FAULTS:
        cluster = Cluster(followers=4)
        victim = cluster.followers[0]  # the first choice among voters with the same log
        disk = Disk(DISK, cluster.directory / "disk", victim.data)
        victim.environment |= preload(disk)
        with cluster, served(cluster.nodes[-1].address, f"stop, {fault}", writes=False), \
                faulty(fault, victim.process.pid, disk):
            cluster.leader.stop()
            wait_until(cluster.nodes[-1].is_ready, "there is a new leader")


@needs_history
def test_a_follower_of_the_last_release_gets_the_refusals_and_its_transfer() -> None:
    cluster, disk = make_nodes()
    leader, old, victim = cluster.nodes
    # A cluster that this version creates may have a feature level that the last release lacks.
    for node in cluster.nodes:
        node.program = last_dlockd()
    with cluster:
        for node in victim, leader:
            node.stop()
            node.program = DLOCKD
            node.bring_up()
        lead(leader)
        cluster.wait_until_equal()
        with faulty("hung", victim.process.pid, disk), served(old.address, "an old follower"):
            assert tool(cluster, "transfer", victim.name, server=old.address)[0] == 3
            assert tool(cluster, "remove", old.name, server=old.address)[0] == 2
        cluster.wait_until_equal()
        assert tool(cluster, "transfer", old.name, server=old.address)[0] == 0
        assert tool(cluster, "transfer", victim.name, server=leader.address)[0] == 0
        assert tool(cluster, "remove", victim.name, server=old.address)[0] == 0


# --- each command, on hosts: host1 leads, host2 is healthy, host3 has the fault, and host4 is new ---

@dataclasses.dataclass
class Case:
    """"run" gets the host at which the operator sits, and all hosts. "voters" is their number afterwards."""
    run: Callable[[Machine, list[Machine]], subprocess.CompletedProcess[str]]
    status: int
    voters: int = 3
    moves_leader: bool = False


def command(*words: str) -> Callable[[Machine, list[Machine]], subprocess.CompletedProcess[str]]:
    return lambda here, _: here.tool(*words, check=False)


def drain_and_undrain(here: Machine, _: list[Machine]) -> subprocess.CompletedProcess[str]:
    here.tool("drain")
    return here.tool("undrain", check=False)


def invite_and_join(here: Machine, hosts: list[Machine]) -> subprocess.CompletedProcess[str]:
    return hosts[3].tool(*here.invite(), check=False)


CASES = {
    "transfer to the faulty voter": Case(command("transfer", "host3"), status=3),
    "transfer to the healthy voter": Case(command("transfer", "host2"), status=0, moves_leader=True),
    "remove the leader": Case(command("remove", "host1"), status=2),
    "remove the healthy voter": Case(command("remove", "host2"), status=2),
    "remove the faulty voter": Case(command("remove", "host3"), status=0, voters=2),
    "leave": Case(command("leave", "--yes"), status=2),
    "drain and undrain": Case(drain_and_undrain, status=0),
    "invite and join": Case(invite_and_join, status=0, voters=4),
}


def socket_of(host: Machine) -> str:
    return str(next(host.run_directory.glob("dlock/*.sock")))


def status_of(host: Machine) -> dict[str, object]:
    with wire.Connection(socket_of(host)) as client:
        status: dict[str, object] = client.status()
    return status


def restart_with_disk(host: Machine) -> tuple[int, Disk]:
    """Returns the new process of its node, too."""
    (unit,) = host.running()
    disk = Disk(DISK, host.top / "disk", host.state / unit.removeprefix("dlock-").replace("@", "-"))
    variables = [f"{key}={value}" for key, value in preload(disk).items()]
    host.systemctl("stop", unit)
    subprocess.run(host.command("env", *variables, host.site.directory / "systemctl", "start", unit),
                   timeout=PATIENCE, check=True)
    return int(pathlib.Path(host.run_directory, f"{unit}.pid").read_text(encoding="utf-8")), disk


def try_case(title: str, fault: str, seat: int, writes: bool) -> None:
    case = CASES[title]
    what = f"{title}, {fault}, at host{seat + 1}, {'busy' if writes else 'idle'}"
    with Machines(4) as hosts:
        leader, healthy, victim, _ = hosts
        make_cluster(leader, healthy, victim)
        pid, disk = restart_with_disk(victim)
        leader.wait_for_voters("leader", "follower-1", "follower-2")
        victim.tool("lock", "sound")
        term = status_of(leader)["term"]
        with served(socket_of(healthy), what, writes):
            with faulty(fault, pid, disk):
                done = case.run(hosts[seat], hosts)
                assert done.returncode == case.status, f"{what}: {done}"
                causes = SUSPECTED[fault], NOTICED.get(fault, SUSPECTED[fault])
                assert case.status == 0 or any(cause in done.stderr for cause in causes), f"{what}: {done.stderr}"
                assert "majority" not in done.stderr, f"{what}: {done.stderr}"
                wait_until(lambda: status_of(healthy)["voters"] == case.voters, f"{what}: {case.voters} voters")
            time.sleep(AFTERMATH_S)
        after = status_of(healthy)
        assert (after["voters"], after["term"] != term) == (case.voters, case.moves_leader), f"{what}: {after}"


def try_all_commands(fault: str) -> None:
    """The operator sits at the leader's host, or at the other healthy one. Each command meets a busy and an idle cluster."""
    for (number, title), seat in itertools.product(enumerate(CASES), (0, 1)):
        try_case(title, fault, seat, writes=(number + seat) % 2 == 0)


@takes_long
def test_no_command_stops_the_clients_beside_a_paused_voter() -> None:
    try_all_commands("paused")


@takes_long
def test_no_command_stops_the_clients_beside_a_slow_disk() -> None:
    try_all_commands("slow")


@takes_long
def test_no_command_stops_the_clients_beside_a_hung_disk() -> None:
    try_all_commands("hung")
