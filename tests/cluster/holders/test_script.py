"""dlockctl lock --hold-for PID: a lock inside a shell script, which holds it until it ends."""
import os
import signal

from asking import give_back, shown, take, wait_for_queue
from commands import tool
from nodes import PATIENCE, ROOT, Cluster, for_seconds, wait_until
from runs import keeps, now_ns, owner, state_of
from scripts import Script


def test_a_script_holds_its_lock_until_it_ends():
    with Cluster(followers=0) as cluster:
        with Script(cluster, 'token=$("$DLOCKCTL" lock -q --hold-for $$ --ttl 1h job) || exit; echo "$token"; read line; exit 7') as script:
            token = int(script.line())
            held = shown(cluster, "job")
            assert (held["token"], held["pid"], held["ttl_ms"]) == (token, script.process.pid, 3600000), held
            assert tool(cluster, "lock", "job")[0] == 1
            assert script.finish("\n") == (7, "", "")
        wait_until(lambda: owner(cluster) is None, "the lock is free")


def test_a_script_that_is_killed_loses_its_lock_at_once():
    with Cluster(followers=0) as cluster:
        with Script(cluster, '"$DLOCKCTL" lock --hold-for $$ --ttl 1h job; read line') as script:
            assert script.line().endswith(f", until process {script.process.pid} ends")
            script.process.kill()
            assert script.finish()[0] == -signal.SIGKILL
            wait_until(lambda: owner(cluster) is None, "the lock is free")


@for_seconds
def test_the_lease_of_a_script_is_renewed(ttl):
    with Cluster(followers=0) as cluster:
        with Script(cluster, f'"$DLOCKCTL" lock --hold-for $$ --ttl {ttl}s job; read line') as script:
            script.line()
            assert keeps(cluster, 2.5 * ttl)
            assert script.finish("\n") == (0, "", "")


def test_a_script_gives_its_locks_back_and_goes_on():
    with Cluster(followers=0) as cluster:
        text = '"$DLOCKCTL" lock --hold-for $$ --ttl 1h a job; "$DLOCKCTL" unlock a; read line; "$DLOCKCTL" unlock job; read line; echo done'
        with Script(cluster, text) as script:
            assert "a, job: granted" in script.line() and script.line().startswith("a: released")
            assert owner(cluster, "a") is None and owner(cluster) and script.keepers()
            script.process.stdin.write("\n")
            script.process.stdin.flush()
            assert script.line().startswith("job: released")
            # It ends when it has decided that the lock was not lost.
            wait_until(lambda: not script.keepers(), "nobody keeps the lock")
            assert script.finish("\n") == (0, "done\n", "")


def test_a_release_from_outside_the_script_is_a_loss():
    with Cluster(followers=0) as cluster:
        for names in ("job", "a job"):
            with Script(cluster, f'"$DLOCKCTL" lock --hold-for $$ --ttl 1h {names} && exec sleep 1000') as first:
                assert "granted" in first.line()
                with Script(cluster, '"$DLOCKCTL" unlock job') as second:
                    assert second.finish()[0] == 0
                status, _, error = first.finish()
                assert status == -signal.SIGTERM and "released from outside the script" in error, (status, error)
        wait_until(lambda: owner(cluster, "a") is None, "the other lock is free")


def test_an_unlock_that_failed_does_not_excuse_a_later_release():
    text = """token=$("$DLOCKCTL" lock -q --hold-for $$ job)
              "$DLOCKCTL" --server "$XDG_STATE_HOME/none.sock" --timeout 100ms unlock --token $token job || echo failed
              exec sleep 1000"""
    with Cluster(followers=0) as cluster, Script(cluster, text) as script:
        assert script.line() == "failed"
        with Script(cluster, '"$DLOCKCTL" unlock job') as other:
            assert other.finish()[0] == 0
        assert script.finish()[0] == -signal.SIGTERM


def test_the_keeper_sleeps_again_after_each_kind_of_event():
    """A process that spins is never asleep. The script announces a release that fails, and then releases one of its locks."""
    text = """token=$("$DLOCKCTL" lock -q --hold-for $$ --ttl 1h job other); echo; read line
              "$DLOCKCTL" --server "$D/none.sock" --timeout 100ms unlock --token $token job; echo; read line
              "$DLOCKCTL" unlock other; read line"""
    with Cluster(followers=0) as cluster, Script(cluster, text) as script:
        for _ in range(3):
            script.line()
            keeper = wait_until(lambda: script.keepers()[1:], "the keeper runs")[0]
            wait_until(lambda keeper=keeper: all(state_of(keeper) == "S" for _ in range(100)), "the keeper sleeps", PATIENCE / 3)
            print(file=script.process.stdin, flush=True)


def test_a_refused_copy_of_the_script_in_the_guide_releases_nothing():
    guide = (ROOT / "packaging/man/dlock-locks.7.md").read_text()
    text = guide[guide.index("token=$(dlockctl lock -q --hold-for"):].partition("END")[0]
    text = text.replace("dlockctl", '"$DLOCKCTL"') + "read line"
    with Cluster(followers=0) as cluster, Script(cluster, text) as first:
        assert first.line() == "migrating"
        with Script(cluster, text) as second:
            assert second.finish()[:2] == (1, "")
        assert owner(cluster, "migrate")
        assert first.finish("\n") == (0, "", "") and owner(cluster, "migrate") is None


def test_a_script_that_loses_its_lock_gets_a_signal_and_so_does_its_command():
    lock = 'token=$("$DLOCKCTL" lock -q --hold-for $$ --ttl 1h job) || exit; echo "$token"; sleep 1000; echo never'
    # As the manual page of dlockctl shows it.
    cleans_up = f"trap 'echo cleaned' EXIT; trap 'exit 3' TERM; {lock}"
    with Cluster(followers=0) as cluster:
        for shell, text, status, out in (("sh", lock, -signal.SIGTERM, ""), ("sh", cleans_up, 3, "cleaned\n"), ("bash", cleans_up, 3, "cleaned\n")):
            with Script(cluster, text, shell) as script:
                assert int(script.line()) == shown(cluster, "job")["token"]
                assert tool(cluster, "break", "--reason", "test", "job")[0] == 0
                ended = script.finish()
                assert ended[:2] == (status, out) and "job: the lock was lost, so process " in ended[2] and "an operator broke the lock" in ended[2], ended
            # Not only when its lease is over.
            wait_until(lambda: owner(cluster) is None, "the lock is free")


def test_a_script_is_told_when_nobody_renews_its_lease_any_more():
    with Cluster(followers=0) as cluster:
        with Script(cluster, '"$DLOCKCTL" lock --hold-for $$ job; exec sleep 1000') as script:
            script.line()
            os.kill(wait_until(lambda: len(pids := script.keepers()) == 2 and pids, "there is a process that renews")[1], signal.SIGKILL)
            status, _, error = script.finish()
            assert status == -signal.SIGTERM and "the process that renewed the lease was killed" in error, (status, error)


def test_without_servers_a_script_is_told_before_its_lease_ends():
    with Cluster(followers=0) as cluster:
        with Script(cluster, '"$DLOCKCTL" lock --hold-for $$ --ttl 6s job; exec sleep 1000') as script:
            script.line()
            cluster.leader.process.send_signal(signal.SIGSTOP)
            last = now_ns()
            status = script.process.wait(PATIENCE)
            assert now_ns() < last + 6_000_000_000 * 99 // 100
            error = script.finish()[2]
            assert status == -signal.SIGTERM and "the lock was lost" in error, (status, error)


def test_a_script_waits_for_several_locks_and_leaves_the_queue_when_it_is_killed():
    with Cluster(followers=0) as cluster:
        token = take(cluster, "job")
        with Script(cluster, '"$DLOCKCTL" lock --wait --hold-for $$ --ttl 1h a job; read line') as first, \
                Script(cluster, '"$DLOCKCTL" lock --wait --hold-for $$ --ttl 1h job; read line') as second:
            wait_for_queue(cluster, "job", 2)
            second.process.kill()
            wait_for_queue(cluster, "job", 1)
            give_back(cluster, token, "job")
            assert first.line().startswith("a, job: granted")
            assert shown(cluster, "a")["pid"] == first.process.pid


def test_scripts_share_a_lock():
    with Cluster(followers=0) as cluster:
        text = '"$DLOCKCTL" lock --shared --hold-for $$ --ttl 1h job; read line'
        with Script(cluster, text) as first, Script(cluster, text) as second:
            assert "granted (shared)" in first.line() and "granted (shared)" in second.line()
            assert first.finish("\n")[0] == 0
            wait_until(lambda: len(shown(cluster, "job")["holders"]) == 1, "one of them is left")
            assert shown(cluster, "job")["pid"] == second.process.pid
