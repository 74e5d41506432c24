"""A command below dlockctl run does not wait for a lock that only the end of this run can free."""
import itertools
import json
import subprocess

from commands import tool
from late_writer import LateWriter
from nodes import DLOCKCTL, PATIENCE, Cluster
from runs import HELD, Run, environment_of, run
from waiters import started, wait_for_queue

OWN = "dlockctl: x: your own caller holds it"


def nested(*runs):
    """Arguments of the outermost run. Each of runs is the options and the name of one, and the last is a whole command."""
    outer, *middle, last = runs
    return [*outer.split(), *(word for inner in middle for word in (DLOCKCTL, "run", *inner.split())), DLOCKCTL, *last.split()]


def test_a_wait_for_the_own_caller_is_refused():
    with Cluster(followers=0) as cluster:
        for *runs, expected in (
            ("--wait x", "run --wait x echo ran", HELD),
            ("x", "run -q -E 7 --wait=1h x echo ran", 7),
            ("x", "y", "run --wait --also x z echo ran", HELD),
            ("--also x y", "hold x", HELD),
            ("x", "lock -q --wait y x", 1),
            ("--shared x", "run --wait x echo ran", HELD),
            ("x", "run --wait --shared x echo ran", HELD),
            ("--slots 2 x", "run --wait --slots 3 x echo ran", HELD),
            ("--slots 2 x", "--wait --slots 2 x", "run --wait --slots 2 x echo ran", HELD),
        ):
            status, out, error = run(cluster, *nested(*runs))
            assert (status, out) == (expected, "") and error.startswith(OWN) and error.count("\n") == 1, (runs, status, out, error)
        status, out, _ = run(cluster, *nested("x", "--json lock --wait x"))
        assert status == 1 and not json.loads(out)["granted"]


def test_a_caller_is_found_without_its_environment():
    """As below sudo."""
    with Cluster(followers=0) as cluster:
        bare = "env", "-u", "DLOCK_HELD", DLOCKCTL, "run", "--wait=5s"
        status, _, error = run(cluster, "x", *bare, "x", "true")
        assert status == HELD and error.startswith(OWN), (status, error)
        assert run(cluster, "y", *bare, "x", "echo", "ran") == (0, "ran\n", "")
        assert run(cluster, "--shared", "x", *bare, "--shared", "x", "echo", "ran") == (0, "ran\n", "")


def test_a_wait_that_can_be_granted_is_not_refused():
    with Cluster(followers=0) as cluster:
        for outer, inner in (("--shared x", "--shared x"), ("--slots 2 x", "--slots 2 x"), ("xy", "x"), ("x", "xy")):
            assert run(cluster, *nested(outer, f"run --wait {inner} echo ran")) == (0, "ran\n", "")


def test_a_reader_below_a_reader_does_not_wait_behind_a_writer():
    script = 'echo >"$D/held"; read _; exec "$DLOCKCTL" run --wait --shared x echo ran'
    with Cluster(followers=0) as cluster, Run(cluster, "--shared", "x", "sh", "-c", script, stdin=subprocess.PIPE) as reader:
        reader.wait_for_file("held")
        with started(cluster, "run", "--wait", "x", "true") as writer:
            wait_for_queue(cluster, 1)
            status, out, error = reader.finish_with("\n")
            assert (status, out) == (HELD, "") and error.startswith(OWN), (status, out, error)
            assert writer.wait(PATIENCE) == 0


def test_a_writer_that_comes_after_the_check_blocks_no_nested_reader():
    for command, refusal in ("run --wait --shared x true", HELD), ("lock -q --wait --shared --ttl 1s x", 1):
        with Cluster(followers=0) as cluster:
            for writes in itertools.count():
                with LateWriter(cluster, writes) as late:
                    status, _, error = run(cluster, *nested("--shared x", f"--server {late.address} {command}"))
                    late.assert_writer_ends()
                if status == 0:
                    break
                assert status == refusal and error.startswith(OWN) and error.count("\n") == 1, (command, writes, status, error)
        assert writes > 1


def test_a_nested_wait_for_a_slot_goes_on_if_the_writer_is_behind_it():
    """The nested run looks at the queue while the run with a limit waits."""
    with Cluster(followers=0) as cluster:
        assert tool(cluster, "lock", "--slots=2", "x")[0] == 0
        with Run(cluster, *nested("--slots 2 x", "run --wait --slots 2 x echo ran")) as reader:
            wait_for_queue(cluster, 1)
            with started(cluster, "run", "--wait", "x", "true") as writer:
                wait_for_queue(cluster, 2)
                assert run(cluster, "--wait=2s", "--slots=2", "x", "true")[0] != 0
                assert tool(cluster, "unlock", "x")[0] == 0
                assert reader.finish() == (0, "ran\n", "") and writer.wait(PATIENCE) == 0


def test_the_environment_of_a_run_alone_changes_nothing():
    """First that run has ended. Then it holds the lock, but is not the caller."""
    with Cluster(followers=0) as cluster:
        ended = run(cluster, "x", "printenv", "DLOCK_HELD")[1].strip()
        with Run(cluster, "x", "sh", "-c", 'echo "$DLOCK_HELD" >"$D/held"; read _', stdin=subprocess.PIPE) as holder:
            (living,) = holder.wait_for_file("held")
            with Run(cluster, "--wait", "x", "true", environment=environment_of(cluster, DLOCK_HELD=ended)) as first, \
                    Run(cluster, "--wait", "x", "true", environment=environment_of(cluster, DLOCK_HELD=living)) as second:
                wait_for_queue(cluster, 2)
                assert [holder.finish_with("\n")[0], first.finish()[0], second.finish()[0]] == [0, 0, 0]
        for nonsense in ("x", "0 x", "\n\n", " x", "99999999999999999999999 x"):
            assert tool(cluster, "run", "--wait", "x", "true", DLOCK_HELD=nonsense)[0] == 0
