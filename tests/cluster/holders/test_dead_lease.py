"""A lease that nobody renews ends within twice its length, however often the leader changes (SAFETY.md T4 and T5).

The time without a leader comes on top of that. tests/sim/scenarios/silence.txt has the exact rules.
"""
import collections
import os
import threading
import time

import wire
from asking import leader_of, pipelined, wait_for_leader
from kinds import needs_idle_machine, needs_root, takes_long
from lab import Lab
from nodes import PATIENCE, Cluster, go_on, ms, pause, wait_until

LEASE_S = 4
# The leader works for so long between two faults. That is less than the lease, so no single term can end it.
TERM_S = 1.5


def is_held(node):
    with node.client("looker") as client:
        return wait_until(lambda: (held := client.check("dead", consistent=True)).outcome != wire.UNKNOWN and held,
                          "the node answers").outcome == wire.YES


def expect_end_despite(cluster, fault):
    """Calls fault(leader) again and again. Only the time between these faults counts as time with a leader."""
    begin, led_s = time.monotonic(), 0.0
    with wait_for_leader(cluster).client("dead") as dead:
        assert dead.preempt("dead", ttl_ms=1000 * LEASE_S).outcome == wire.YES
    while is_held(leader := wait_for_leader(cluster)):
        assert led_s <= 2 * LEASE_S, f"a lease of {LEASE_S} s is still held after {led_s} s with a leader"
        # The same id is in use elsewhere. That renews no lease.
        with leader.client("dead") as twin:
            twin.preempt(f"other/{led_s}")
        time.sleep(TERM_S)
        led_s += TERM_S
        fault(wait_for_leader(cluster))
    assert time.monotonic() - begin >= LEASE_S, "the lease has ended early"


def restart(node):
    node.stop()
    node.bring_up()


def kill_and_start(*nodes):
    for node in nodes:
        node.kill()
    for node in nodes:
        node.start()


def pause_for_two_seconds(node):
    pause([node])
    time.sleep(2)
    go_on([node])


def test_a_dead_lease_ends_although_the_leader_restarts_again_and_again():
    with Cluster() as cluster:
        expect_end_despite(cluster, restart)


def test_a_dead_lease_ends_although_a_single_node_is_killed_again_and_again():
    with Cluster(followers=0) as cluster:
        expect_end_despite(cluster, kill_and_start)


@takes_long
def test_a_dead_lease_ends_although_all_nodes_are_killed_again_and_again():
    with Cluster() as cluster:
        expect_end_despite(cluster, lambda _: kill_and_start(*cluster.nodes))


@takes_long
def test_a_dead_lease_ends_although_leadership_is_transferred_again_and_again():
    with Cluster() as cluster:
        def transfer(leader):
            target = cluster.nodes[(cluster.nodes.index(leader) + 1) % len(cluster.nodes)]
            with leader.client("operator") as operator:
                assert operator.transfer(target.name).outcome == wire.YES

        expect_end_despite(cluster, transfer)


@takes_long
def test_a_dead_lease_ends_although_the_leader_is_paused_again_and_again():
    for followers in 0, 2:
        with Cluster(followers) as cluster:
            expect_end_despite(cluster, pause_for_two_seconds)


@needs_root
def test_a_dead_lease_ends_although_the_leader_is_cut_off_again_and_again():
    with Lab(3, faulty_disks=False) as lab:
        def cut(leader):
            lab.network.begin("cut", lab.network.around(leader.number), loss=1000)
            wait_until(lambda: leader_of(lab) not in (None, leader), "another node leads")
            lab.network.end("cut")

        expect_end_despite(lab, cut)


class Renewer(threading.Thread):
    """Renews all these sessions, again and again, and counts the answers."""

    def __init__(self, node, sessions):
        super().__init__(daemon=True)
        self.client = node.client("many", timeout=2 * PATIENCE)
        self.frames = [(wire.RENEW, wire.request_body(wire.RENEW, ms(30), "", session=session)) for session in sessions]
        self.outcomes, self.rounds, self.is_done = collections.Counter(), 0, False

    def run(self):
        while not self.is_done:
            self.outcomes.update(answer.outcome for answer in pipelined(self.client, self.frames))
            self.rounds += 1

    def wait_for_two_rounds(self):
        rounds = self.rounds
        wait_until(lambda: self.rounds >= rounds + 2, "each lease is renewed")


def count_entries(node):
    return dict(node.sql("SELECT kind, count(*) FROM log GROUP BY kind"))


@needs_idle_machine
def test_an_election_loses_none_of_ten_thousand_live_leases_and_hardly_delays_the_next_grant():
    with Cluster() as cluster, cluster.nodes[1].client("many") as many, cluster.nodes[2].client("other") as other:
        requests = [(wire.PREEMPT, wire.request_body(wire.PREEMPT, ms(30), f"lease/{number}", os.urandom(16), 1, ttl_ms=10000))
                    for number in range(10000)]
        renewer = Renewer(cluster.nodes[1], [answer.token for answer in pipelined(many, requests)])
        renewer.start()
        renewer.wait_for_two_rounds()
        assert not {"roll-call", "renewals"} & set(count_entries(cluster.leader)), "a calm cluster pays nothing"

        cluster.leader.kill()
        waits_s, rounds = [], renewer.rounds
        while renewer.rounds < rounds + 2:
            begin = time.monotonic()
            assert other.preempt(f"other/{len(waits_s)}").outcome == wire.YES
            waits_s.append(time.monotonic() - begin)
        renewer.is_done = True
        renewer.join()

        entries = count_entries(wait_for_leader(cluster))
        print(f"      the next grant took {waits_s[0]:.3f} s, and later ones at most {max(waits_s[1:]):.3f} s; {entries.get('renewals')} entries")
        assert set(renewer.outcomes) == {wire.YES}, renewer.outcomes
        assert "expire" not in entries and entries["renewals"] < 1000, entries
        assert max(waits_s[1:]) < 0.2, waits_s
