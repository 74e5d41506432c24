"""Clusters in which most nodes do not vote: their links, their heartbeats, and what they cost."""
import contextlib
import ctypes
import os
import subprocess
import time

import wire
from asking import metrics, take
from commands import tool
from holds import Hold
from hosts import Hosts
from kinds import needs_idle_machine, needs_root, takes_long
from many import Many, proc
from memory import is_sanitized
from network import Network
from nodes import NETWORK, PATIENCE, Cluster, ms, wait_until
from rescues import wait_for_base


def states(cluster, node):
    return {name: member["state"] for name, member in cluster.members(node).items()}


def wait_for_rest(node):
    """It has missed two of the heartbeats that a voter gets."""
    wait_until(lambda: (state := node.is_ready()) and state["leader_age_ms"] > 300, f"{node.name} rests")


def test_each_pair_with_a_voter_has_one_link_after_a_start_at_the_same_moment():
    with Many(6, voters=3) as cluster:
        for node in cluster.nodes:
            node.kill()
        for node in cluster.nodes:
            node.launch()
        wait_until(lambda: all(node.is_ready() for node in cluster.nodes), "all have a leader")
        cluster.wait_for_needed_links(cluster.nodes)
        assert not [node.name for node in cluster.nodes if "belongs to another node" in node.log()]


def test_a_learner_tells_the_state_of_learners_without_a_link_to_them():
    with Many(4, voters=1) as cluster:
        asked, killed, stopped = cluster.followers
        cluster.wait_for_needed_links(cluster.nodes)
        wait_until(lambda: set(states(cluster, asked).values()) == {"connected"}, lambda: str(states(cluster, asked)))
        assert set(metrics(cluster, asked)["dlock_peer_connected"].values()) == {1}
        killed.kill()
        stopped.stop()
        expected = {"leader": "connected", asked.name: "connected", killed.name: "not connected",
                    stopped.name: "stopped"}
        wait_until(lambda: states(cluster, asked) == expected, lambda: str(states(cluster, asked)))
        assert metrics(cluster, asked)["dlock_peer_connected"] == {"leader": 1, killed.name: 0, stopped.name: 0}


@takes_long
def test_a_node_finds_voters_that_stopped_before_they_recorded_its_start():
    """D5. They take it for stopped, so they do not dial it."""
    with Many(4, voters=3) as cluster:
        (late,) = cluster.learners()
        *restarted, lost = voters = [node for node in cluster.nodes if node is not late]
        cluster.wait_for_needed_links(cluster.nodes)
        late.stop()
        late.configure([lost.peer])
        wait_until(lambda: all(states(cluster, node)[late.name] == "stopped" for node in voters), "the mark")
        for node in voters:
            wait_for_base(node)
        for node in voters:
            node.kill()
        late.start()
        for node in restarted:
            linked = f"link to {late.name} is up"
            before = node.log().count(linked)
            node.start()
            wait_until(lambda node=node, linked=linked, before=before: node.log().count(linked) > before, node.log)
            node.stop()
            late.wait_for_words(f"{node.name} is stopping")
        late.wait_for_words("there has been no leader for")  # its attempts from before the BYE have ended
        for node in restarted:
            node.launch()
        wait_until(late.is_ready, late.log)


def test_a_learner_gets_fewer_heartbeats_and_its_checks_are_as_fresh_as_before():
    with Many(2, voters=1) as cluster, cluster.followers[0].client() as client:
        ages = []
        for _ in range(3):                   # a busy machine may delay a heartbeat
            wait_for_rest(cluster.followers[0])
            ages.append(client.check("a").leader_age_ms)
            if ages[-1] < 100:
                return
        raise AssertionError(f"the checks say that the leader was heard {ages} ms ago")


def test_a_learner_serves_through_a_failover_and_then_becomes_a_voter():
    with Many(5, voters=3) as cluster:
        learners = cluster.learners()
        take(cluster, "--ttl", "1h", "a")
        wait_for_rest(learners[0])
        cluster.leader.kill()
        for node in learners:
            wait_until(lambda node=node: tool(cluster, "check", "--consistent", "a", server=node.address)[0] == 0,
                       "the lock is held")
        status, _, error = tool(cluster, "remove", "leader", server=learners[0].address)
        assert status == 0, error
        wait_until(lambda: [cluster.members(learners[0])[node.name]["role"] for node in learners].count("learner") == 1,
                   "one of the learners votes")
        cluster.wait_for_needed_links(cluster.followers)


@needs_root
def test_a_lease_through_a_guest_survives_a_failover_and_guests_see_each_other():
    with Hosts(followers=0, spare=4, is_open=False) as cluster:
        cluster.grow()
        cluster.grow()
        guest, other = cluster.grow("--guest"), cluster.grow("--guest")
        cluster.wait_for_voters(3)
        with guest.client() as client:
            session = client.open_session(ms(60)).token
            assert client.preempt("a", session=session).outcome == wire.YES
            wait_for_rest(guest)
            cluster.leader.kill()
            wait_until(lambda: client.renew(session).outcome == wire.YES, "the next leader renews the lease")
            assert client.check("a", consistent=True).outcome == wire.YES
        expected = {node.name: int(node is not cluster.leader) for node in cluster.nodes if node is not guest}
        wait_until(lambda: metrics(cluster, guest)["dlock_peer_connected"] == expected, f"{other.name} is connected")
        assert cluster.links(guest)[other.name] == "none" and "refused" not in guest.log() + other.log()


def test_a_node_that_has_not_joined_is_not_called_another_node():
    with Cluster() as cluster:
        emptied = cluster.followers[1]
        emptied.kill()
        for file in emptied.data.iterdir():
            file.unlink()
        emptied.configure([f"127.0.0.1:{emptied.client_port}"])     # it finds nobody to ask
        emptied.start()

        def callers():
            """The kernel remembers closed connections for a minute."""
            rows = [line.split() for line in proc(emptied, "net/tcp").splitlines()[1:]]
            return {row[1] for row in rows if row[2].endswith(f":{emptied.peer_port:04X}")}
        before = callers()
        wait_until(lambda: len(callers() - before) >= 3, "the others dial it again")
        assert not [node.log() for node in cluster.nodes if "belongs to another node" in node.log()]


# --- the limit of 128 nodes ---

NODES = int(os.environ.get("NODES", "128"))
# Fewer under sanitizers: two cores cannot link 128 such nodes again before the leases end.
CUT_NODES = int(os.environ.get("CUT_NODES", NODES))
IDLE_SECONDS = 10


def processor_seconds(nodes):
    """/proc/PID/stat counts in ticks, of which an idle node uses few."""
    clock, seconds = ctypes.c_int(), 0
    for node in nodes:
        assert ctypes.CDLL(None).clock_getcpuclockid(node.process.pid, ctypes.byref(clock)) == 0
        seconds += time.clock_gettime(clock.value)
    return seconds


def packets(node):
    line = next(line for line in proc(node, "net/dev").splitlines() if line.split()[0] == "lo:")
    return int(line.split()[2])


def start_at_once(cluster):
    """Returns the seconds until all nodes have a leader."""
    begin = time.monotonic()
    for node in cluster.nodes:
        node.launch()
    for node in cluster.nodes:
        wait_until(node.is_ready, lambda node=node: f"{node.name} has a leader\n{node.log()[-1500:]}", 4 * PATIENCE)
    return time.monotonic() - begin


def cost_when_idle(cluster):
    """(cores, packets a second)"""
    cluster.wait_for_voters(5)
    cluster.wait_for_needed_links(cluster.nodes)
    time.sleep(3)                            # nodes rest two seconds after the last change
    begin = time.monotonic(), processor_seconds(cluster.nodes), packets(cluster.leader)
    time.sleep(IDLE_SECONDS)
    seconds = time.monotonic() - begin[0]
    return (processor_seconds(cluster.nodes) - begin[1]) / seconds, (packets(cluster.leader) - begin[2]) / seconds


@needs_idle_machine
def test_128_nodes_have_a_leader_soon_and_cost_little_when_idle():
    network, cluster = Network(NETWORK, [1]), Many(NODES, voters=5)
    try:
        for node in cluster.nodes:
            node.prefix = network.prefix(1)
        for start in "first", "second":
            results = start_at_once(cluster), *cost_when_idle(cluster)
            print("      {} nodes, {} start: a leader after {:.1f} s; idle: {:.3f} cores, {:.0f} packets a second"
                  .format(NODES, start, *results), flush=True)
            seconds, cores, rate = results
            assert rate <= 2000 and (is_sanitized(cluster.leader) or (seconds <= 10 and cores <= 0.2)), results
            for node in cluster.nodes:
                node.process.kill()
            for node in cluster.nodes:
                node.wait_for_exit()
        assert not [node.name for node in cluster.nodes if "belongs to another node" in node.log()]
    finally:
        cluster.__exit__(True)
        network.close()


def count_dials(node):
    """The connections that all nodes in its network have tried to open."""
    names, values = (line.split() for line in proc(node, "net/snmp").splitlines() if line.startswith("Tcp:"))
    return int(values[names.index("ActiveOpens")])


def cut_and_count_dials(network, cluster, seconds):
    before, nft = count_dials(cluster.leader), [*network.prefix(1), "nft"]
    subprocess.run([*nft, "add table ip cut; add chain ip cut packets { type filter hook input priority 0; policy drop; }"], check=True)
    time.sleep(seconds)
    subprocess.run([*nft, "delete table ip cut"], check=True)
    begin_s = processor_seconds(cluster.nodes)
    time.sleep(8)  # by then, the kernel has ended or revived each old link
    cluster.wait_for_needed_links(cluster.nodes)
    dials = count_dials(cluster.leader) - before
    print(f"      {CUT_NODES} nodes dial {dials} times for a cut of {seconds} s, "
          f"and compute for {processor_seconds(cluster.nodes) - begin_s:.1f} s", flush=True)
    return dials


@needs_idle_machine
def test_a_cut_of_128_nodes_causes_no_storm_of_new_links():
    """D4. The second cut has a holder on each node, and is so long that the kernel ends some links."""
    network, cluster = Network(NETWORK, [1]), Many(CUT_NODES, voters=5)
    links = 10 + 5 * (CUT_NODES - 5)
    with contextlib.closing(network), contextlib.ExitStack() as stack:
        stack.push(cluster)
        for node in cluster.nodes:
            node.prefix = network.prefix(1)
        start_at_once(cluster)
        cluster.wait_for_voters(5)
        cluster.wait_for_needed_links(cluster.nodes)
        assert cut_and_count_dials(network, cluster, 3.5) < NODES
        holds = []
        for node in cluster.nodes:
            holds.append(stack.enter_context(Hold(cluster, "--server", node.address, "--ttl=10s", "--kill-after=1500ms", node.name)))
            assert "held" in holds[-1].line()
        assert cut_and_count_dials(network, cluster, 5) < 2 * links
        stopped = [hold.process.args[-1] for hold in holds if hold.process.poll() is not None]
        assert not stopped, stopped
