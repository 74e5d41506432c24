"""Watching on real daemons: events reach clients whatever becomes of nodes and readers. The rules W1 to W4 are proved in tests/unit/dlockd/test_watchers.c and tests/sim."""
import resource
import socket

import wire
from asking import Waiter, Watcher, servers_of, shown
from commands import tool
from kinds import takes_long
from nodes import PATIENCE, STEADY, Cluster, wait_until


def told(events):
    """What is told of an event, without when."""
    return [(event.kind, event.lock, event.token) for event in events]


def receive_changes(watcher):
    kind, _, body = watcher.receive()
    assert kind == wire.CHANGES, kind
    return wire.Changes(wire.Reader(body))


def test_a_node_answers_a_watch_when_something_happens_and_when_it_has_caught_up():
    with Cluster(settings=STEADY) as cluster, cluster.leader.client("me") as client, cluster.followers[1].client() as watcher:
        watcher.send(wire.WATCH, wire.watch_body("w/", client.status()["applied"]))
        client.preempt("other")
        grant = client.preempt("w/a")
        assert told(receive_changes(watcher).events) == [(wire.GRANTED, "w/a", grant.token)]
        # W1: the node has what it tells.
        assert watcher.check("w/a").token == grant.token
        # W3: it tells nothing that the client has seen already, and waits until it has more.
        ahead = client.status()["applied"] + 5
        page = watcher.watch("w/", ahead, deadline_ms=500)
        assert page.outcome == wire.UNKNOWN and "behind" in page.reason, page.reason
        grants = [client.preempt(f"w/{i}").token for i in range(8)]
        events, after = [], ahead
        while not events or events[-1].token < grants[-1]:
            page = watcher.watch("w/", after)
            assert page.events, page.reason
            events, after = events + page.events, page.next_after
        assert told(events) == [(wire.GRANTED, f"w/{i}", token) for i, token in enumerate(grants) if token > ahead], events
        # One connection has so many watches at most, and they are in nobody's way.
        for i in range(32):
            watcher.send(wire.WATCH, wire.watch_body(f"none/{i}", 0, deadline_ms=60000))
        page = watcher.watch("w/", 0)
        assert page.outcome == wire.REJECTED and "too many watches" in page.reason, page.reason
        assert watcher.preempt("x", client="me").outcome == wire.YES


def test_a_restarted_node_has_forgotten_events_and_dlockctl_lists_anew():
    with Cluster(followers=0) as cluster:
        node = cluster.leader
        with node.client("me") as client:
            held, gone = client.preempt("w/held"), client.preempt("w/gone")
            client.release("w/gone")
            wait_until(lambda: node.sql("SELECT base_index FROM meta")[0][0] > gone.token, "its base has it")
        node.stop()
        node.start()
        with Watcher(cluster, "watch", "--after", str(held.token), "w/") as watcher:
            watcher.wait_for(lambda line: line["kind"] == "complete")
            with node.client("me") as client:
                client.release("w/held")
            watcher.wait_for(lambda line: line["kind"] == "released")
            assert watcher.stop() == (0, "")
            assert [(kind, lock) for kind, lock, _ in watcher.told()] == [("anew", None), ("held", "w/held"), ("complete", None), ("released", "w/held")]


@takes_long
def test_two_thousand_watchers_keep_nobody_waiting_and_a_reader_that_reads_nothing_is_left():
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(65536, resource.getrlimit(resource.RLIMIT_NOFILE)[1]),) * 2)
    with Cluster(followers=0) as cluster, cluster.leader.client("me") as client:
        node = cluster.leader
        lazy = wire.Connection(node.address)
        lazy.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        watchers = [node.client() for _ in range(2000)]
        for number, watcher in enumerate(watchers):
            watcher.send(wire.WATCH, wire.watch_body("all/" if number % 2 else f"own/{number}", 0, deadline_ms=60000))
        for i in range(100):
            assert client.preempt(f"none/{i}").outcome == wire.YES
        grant = client.preempt("all/x")
        for watcher in watchers[1::2]:
            assert told(receive_changes(watcher).events) == [(wire.GRANTED, "all/x", grant.token)]
        mine = client.preempt("own/1000")
        assert told(receive_changes(watchers[1000]).events) == [(wire.GRANTED, "own/1000", mine.token)]
        # It asks for more than fits, and reads none of it. The node closes the connection, and nobody else notices.
        for i in range(400):
            client.preempt(f"long/{i:03}" + "x" * 240)
        try:
            for _ in range(20000):
                lazy.send(wire.WATCH, wire.watch_body("long/", 0))
        except (wire.Closed, TimeoutError):
            pass
        assert client.preempt("after").outcome == wire.YES
        for watcher in watchers:
            watcher.close()


def test_the_next_candidate_leads_and_every_observer_is_told_in_the_same_order():
    with Cluster() as cluster:
        servers = servers_of(cluster.nodes)
        watchers = [Watcher(cluster, "observe", "app/leader", nodes=cluster.nodes[i:] + cluster.nodes[:i]) for i in range(3)]
        for watcher in watchers:
            watcher.wait_for(lambda line: line["kind"] == "complete")

        def candidate(name):
            return Waiter(cluster, "run", "--wait", "--ttl", "20s", "--note", name, "app/leader", "sleep", "1000", server=servers)

        def leads(name):
            wait_until(lambda: tool(cluster, "--server", servers, "observe", "--once", "--note", "--for", "20s", "app/leader")[1].strip() == name, f"{name} leads")
        with candidate("first") as first:
            leads("first")
            with candidate("second") as second:
                wait_until(lambda: shown(cluster, "app/leader")["waiting"] == 1, "the other waits")
                first.process.terminate()
                first.finish()
                leads("second")
                cluster.leader.kill()
                second.process.terminate()
                second.finish(2 * PATIENCE)
        with candidate("third") as third:
            leads("third")                   # under the next leader of the cluster
            for watcher in watchers:
                watcher.wait_for(lambda line: line["note"] == "third")
            third.process.terminate()
            third.finish()
        told = [[(line["index"], line["kind"], line["note"]) for line in watcher.lines[1:6]] for watcher in watchers]
        assert told[0] == told[1] == told[2], told
        assert [(kind, note) for _, kind, note in told[0]] == [("granted", "first"), ("released", None), ("granted", "second"), ("released", None), ("granted", "third")]
        assert told[0][1][0] == told[0][2][0], "it is handed over in one entry"
        assert all(watcher.stop()[0] == 0 for watcher in watchers)
