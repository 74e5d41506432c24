"""Locks with several holders on real daemons: after restarts, in great numbers, and by the commands of dlock-locks(7). Their rules are proved in tests/sim/scenarios."""
import contextlib
import os
import pathlib
import subprocess

import wire
from asking import Waiter, give_back, pipelined, servers_of, shown, take, tokens_of, wait_for_queue
from nodes import DLOCKCTL, PATIENCE, Cluster, lasting, wait_until
from runs import environment_of

SHARED, SLOTS_MAX, PAGE = 65535, 4096, 1000
GUIDE = pathlib.Path(__file__).parents[2] / "packaging/man/dlock-locks.7.md"


def test_holders_waiters_and_delays_outlive_the_leader_and_a_restart_of_every_node():
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        everywhere = servers_of(cluster.nodes)
        take(cluster, "--ttl", "1s", "--lock-delay", "10min", "lost", client="dead")
        held = {"shared": [take(cluster, "--shared", "shared") for _ in range(2)], "slots": [take(cluster, "--slots", "2", "slots") for _ in range(2)], "alone": [take(cluster, "alone")]}
        waiters = {"shared": [("shared",), ("--shared", "shared")], "slots": [("--slots", "2", "slots"), ("--shared", "slots")], "alone": [("alone", "free")]}
        for lock, queue in waiters.items():
            for i, words in enumerate(queue):
                queue[i] = stack.enter_context(Waiter(cluster, "--timeout", lasting(60), "--json", "preempt", "--ttl", lasting(60), "--wait", *words, client=f"{lock}-{i}", server=everywhere))
                wait_for_queue(cluster, lock, i + 1, everywhere)

        def is_as_it_was():
            lost = shown(cluster, "lost", everywhere)
            return lost["owner"] is None and 0 < lost["free_in_ms"] <= 600000 and shown(cluster, "free", everywhere)["waiting"] == 1 and \
                all(tokens_of(cluster, lock, everywhere) == tokens and shown(cluster, lock, everywhere)["waiting"] == len(waiters[lock]) for lock, tokens in held.items())
        wait_until(is_as_it_was, "the lease expires")
        cluster.leader.kill()
        wait_until(is_as_it_was, "all is as it was, after the leader")
        cluster.leader.start()
        cluster.wait_for_voters(3)
        for node in cluster.nodes:
            node.kill()
        for node in cluster.nodes:
            node.start()
        cluster.wait_for_voters(3)
        wait_until(is_as_it_was, "all is as it was, after all of them")
        assert [shown(cluster, lock)["slots"] for lock in held] == ["shared", 2, 1]

        give_back(cluster, held["slots"][0], "slots")
        assert waiters["slots"][0].finish()[0] == 0
        assert len(tokens_of(cluster, "slots")) == 2 and shown(cluster, "slots")["waiting"] == 1
        for token in held["shared"]:
            assert waiters["shared"][0].process.poll() is None
            give_back(cluster, token, "shared")
        assert waiters["shared"][0].finish()[0] == 0 and shown(cluster, "shared")["slots"] == 1
        give_back(cluster, held["alone"][0], "alone")
        assert waiters["alone"][0].finish()[0] == 0
        assert tokens_of(cluster, "alone") == tokens_of(cluster, "free")
        cluster.leader.stop()
        assert cluster.leader.sql("SELECT lock, client FROM delay") == [("lost", "dead")]


def preempts(lock, count):
    return [(wire.PREEMPT, wire.request_body(wire.PREEMPT, int(1000 * PATIENCE), lock, os.urandom(16), 1, slots=SHARED)) for _ in range(count)]


def test_as_many_clients_as_may_hold_a_lock_together_are_told_page_by_page():
    with Cluster(followers=1) as cluster, cluster.leader.client("many") as client, cluster.followers[0].client("other") as other:
        held = pipelined(client, preempts("db", SLOTS_MAX - 1))
        assert {each.outcome for each in held} == {wire.YES}
        tokens, own = sorted(each.token for each in held), other.preempt("db", slots=SHARED).token
        assert other.preempt("db", slots=SHARED).outcome == wire.NO
        before, after = client.preempt("da").token, client.preempt("dc").token
        # A check tells of the hold that is asked about, or else of a hold of the client, or else of the first.
        for name, token, expected in (("", 0, tokens[0]), ("other", 0, own), ("many", 0, tokens[0]), ("eve", 0, tokens[0]), ("other", tokens[9], tokens[9]), ("other", 99999, own)):
            result = other.check("db", consistent=True, client=name, token=token)
            assert (result.outcome, result.token, result.slots, result.holders) == (wire.YES, expected, SHARED, SLOTS_MAX), (name, token, result)
        assert other.list() == [("da", "many", before), *(("db", "many", token) for token in tokens), ("db", "other", own), ("dc", "many", after)]
        # A name alone skips all holds of that name.
        assert client.list_page("", "db")[0] == [("dc", "many", after)]
        assert client.list_page("", "db", 10, 0, tokens[700])[0] == [("db", "many", token) for token in tokens[701:711]]
        page, more = client.show_page("db")
        assert more and page == [("many", token, SHARED, SLOTS_MAX) for token in tokens[:PAGE]]
        assert client.show_page("db", tokens[-2]) == ([("many", tokens[-1], SHARED, SLOTS_MAX), ("other", own, SHARED, SLOTS_MAX)], False)
        assert client.show_page("db", own) == client.show_page("db", 2**64 - 1) == ([], False)


def test_the_commands_of_dlock_locks_do_what_it_says():
    """Readers and writers, at most three at once, and several locks at once."""
    reader, writer, builder, mover = [line for line in GUIDE.read_text().splitlines() if line.endswith("-it")]
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        home, said = cluster.directory / "bin", cluster.directory / "said"
        home.mkdir()
        (home / "dlockctl").symlink_to(DLOCKCTL)
        # Each program says that it begins, and ends when the test says so.
        for name in ("read-it", "write-it", "build-it", "move-it"):
            program = home / name
            program.write_text(f'#!/bin/sh\necho "{name} 1" >>"$D/said"\nuntil [ -e "$D/{name}" ]; do sleep 0.02; done\necho "{name} -1" >>"$D/said"\n')
            program.chmod(0o755)
        environment = environment_of(cluster, PATH=f"{home}:{os.environ['PATH']}")

        def shell(line):
            process = subprocess.Popen(["sh", "-c", line], env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
            stack.callback(process.wait)
            stack.callback(process.kill)
            return process

        def have_begun(name, count):
            wait_until(lambda: said.exists() and said.read_text().count(f"{name} 1\n") == count, lambda: f"{count} of {name} run: {said.exists() and said.read_text()}")
        processes = [shell(reader) for _ in range(2)]
        have_begun("read-it", 2)
        processes.append(shell(writer))
        wait_for_queue(cluster, "db", 1)
        processes.append(shell(reader))      # behind the writer
        wait_for_queue(cluster, "db", 2)
        processes += [shell(builder) for _ in range(4)]
        have_begun("build-it", 3)
        wait_for_queue(cluster, "build", 1)
        processes += [shell(mover) for _ in range(2)]
        have_begun("move-it", 1)
        wait_for_queue(cluster, "disk/b", 1)
        for name in ("read-it", "write-it", "build-it", "move-it"):
            (cluster.directory / name).touch()
        for process in processes:
            out = process.communicate(timeout=PATIENCE)[0]
            assert process.returncode == 0, out
        now = {"read-it": 0, "write-it": 0, "build-it": 0, "move-it": 0}
        for line in said.read_text().splitlines():
            name, change = line.split()
            now[name] += int(change)
            assert now["write-it"] <= 1 and not (now["write-it"] and now["read-it"]) and now["build-it"] <= 3 and now["move-it"] <= 1, now
        assert set(now.values()) == {0}, now
