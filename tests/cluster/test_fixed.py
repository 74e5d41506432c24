"""Leases with a fixed end (X1 to X6): with real nodes, on their disks, and beside programs of version 1.1.0."""
import collections
import json
import os
import subprocess

from nodes import BUILD, DLOCKCTL, PATIENCE, Cluster, wait_until

WITH_FIXED = BUILD / "tests/with_fixed"
HOUR = 3600000
DAY = 24 * HOUR

Answer = collections.namedtuple("Answer", "outcome token left_ms reason")


def run(node, *command, client="ann", status=0):
    """Returns the output of a program that talks to the node."""
    environment = {**os.environ, "XDG_STATE_HOME": str(node.data.parent / "home"), "DLOCK_CLIENT": client,
                   "DLOCK_SERVER": node.address}
    done = subprocess.run([str(word) for word in command], env=environment, capture_output=True, text=True,
                          timeout=PATIENCE, check=False)
    assert done.returncode == status, done
    return done.stdout + done.stderr


def ask(node, operation, token, time, *locks, client="ann"):
    words = run(node, WITH_FIXED, node.address, operation, token, time, *locks, client=client).split(" ", 3)
    return Answer(words[0], int(words[1]), int(words[2]), words[3].strip())


def take(node, time, *locks):
    answer = ask(node, "preempt", 0, time, *locks)
    assert answer.outcome == "yes", answer
    return answer.token


def show(node, lock, program=DLOCKCTL, status=0):
    return json.loads(run(node, program, "--json", "show", "--consistent", lock, status=status))


def held(node):
    return [json.loads(line)["lock"] for line in run(node, DLOCKCTL, "--json", "list").splitlines()]


def history(node, lock):
    events = [json.loads(line) for line in run(node, DLOCKCTL, "--json", "history", lock).splitlines()]
    return [(event["kind"], event["client"], event["detail"]) for event in events]


def test_a_fixed_lease_is_extended_shortened_and_never_renewed():
    with Cluster() as cluster:
        leader, follower = cluster.leader, cluster.followers[0]
        granted = ask(follower, "preempt", 0, 40 * DAY, "key")
        token, before = granted.token, show(leader, "key")
        assert granted.outcome == "yes" and 39 * DAY < granted.left_ms < 40 * DAY
        assert ask(leader, "preempt", 0, HOUR, "key").outcome == "no"
        assert "fixed end" in run(follower, DLOCKCTL, "renew", token, status=2)

        assert ask(follower, "extend", token, HOUR, "key")[:2] == ("yes", token)
        for node in cluster.nodes:
            shown = show(node, "key")
            assert (shown["token"], shown["since_wall_ms"]) == (token, before["since_wall_ms"])
            assert shown["ttl_ms"] == HOUR and HOUR / 2 < shown["expires_ms"] <= HOUR and shown["note"] == "value"
        assert ask(leader, "extend", token, "never", "key").left_ms > 1000 * DAY
        assert show(follower, "key")["expires_ms"] is None
        assert ask(leader, "extend", token, 1, "key").outcome == "yes"
        wait_until(lambda: not held(follower), "the lease ends")
        assert ask(follower, "extend", token, HOUR, "key").outcome == "no"
        assert [(kind, detail) for kind, _, detail in history(follower, "key")[1:]] == [
            ("extend", "for 3600.000 s"), ("extend", "without an end"), ("extend", "for 0.001 s"), ("expire", None)]

        for time in (0, 40 * DAY + 1):
            assert "1 ms to 40 days" in ask(leader, "extend", token, time, "key").reason
        run(leader, DLOCKCTL, "preempt", "--ttl", "1h", "plain")
        assert "no fixed lease" in ask(follower, "extend", show(leader, "plain")["token"], HOUR, "plain").reason


def test_a_rule_lets_other_clients_extend_and_release_a_fixed_lease():
    with Cluster() as cluster:
        first, second, third = cluster.nodes
        token = take(second, HOUR, "keys/a")
        run(second, DLOCKCTL, "preempt", "keys/plain")
        assert ask(third, "extend", token, DAY, "keys/a", client="bob").outcome == "no"
        run(third, DLOCKCTL, "release", "--token", token, "keys/a", client="bob", status=1)

        run(first, DLOCKCTL, "allow", "keys/", "@*")
        assert ask(third, "extend", token, DAY, "keys/a", client="bob").outcome == "yes"
        assert (show(first, "keys/a")["owner"], show(first, "keys/a")["ttl_ms"]) == ("ann", DAY)
        run(third, DLOCKCTL, "release", "--token", show(first, "keys/plain")["token"], "keys/plain", client="bob",
            status=1)
        run(third, DLOCKCTL, "release", "--token", token, "keys/a", client="bob")
        assert held(third) == ["keys/plain"]
        assert [event[:2] for event in history(third, "keys/a")] == [
            ("preempt", "ann"), ("extend", "bob"), ("release", "bob")]
