"""All scripts of a user are one client. The name of a lock still leads no script to the hold of another."""
import contextlib
import json
import os
import shutil
from signal import SIGKILL

from asking import shown
from commands import tool
from kinds import needs_root
from nodes import DLOCKCTL, STEADY, Cluster, go_on, pause, wait_until
from runs import Terminal, owner, waiters
from scripts import Script

# Runs each line of its input, and prints the exit status.
OBEY = 'while read -r line; do eval "$line" >/dev/null; echo $?; done'


def status_of(script, line):
    script.say(line)
    return int(script.line())


def start(cluster, shell="sh", **more):
    return Script(cluster, OBEY, shell, **more)


def take_away(cluster):
    """The lease ends without its script, as by expiry."""
    assert tool(cluster, "break", "--now", "--reason", "test", "job")[0] == 0


def test_a_script_whose_lease_has_expired_cannot_use_that_of_the_next():
    with Cluster(followers=0) as cluster, start(cluster) as first, start(cluster) as second:
        assert status_of(first, "$DLOCKCTL lock --ttl 1s --lock-delay 0 job") == 0
        assert status_of(second, "$DLOCKCTL lock --wait --ttl 1h job") == 0
        token = shown(cluster, "job")["token"]
        for command in ("renew", "check --mine", "unlock", "unlock"):
            assert status_of(first, f"$DLOCKCTL {command} job") == 1, command
        assert status_of(first, '$DLOCKCTL --json unlock job >"$D/out"') == 1
        assert json.loads((cluster.directory / "out").read_text())["released"] is False
        assert shown(cluster, "job")["token"] == token
        assert status_of(second, "$DLOCKCTL renew job && $DLOCKCTL check --mine job") == 0
        # The advice works.
        assert status_of(first, f"$DLOCKCTL unlock --token {token} job") == 0
        assert f"another script of yours holds it; to release it anyway, add --token {token}" in first.finish()[2]


@needs_root
def test_a_script_is_recognized_without_the_variable_of_its_home():
    with Cluster(followers=0) as cluster:
        (cluster.directory / "passwd").write_text(f"root:x:0:0::{cluster.directory}:/bin/sh\n")
        obey = f"""unshare --mount sh -c 'mount --bind "$D/passwd" /etc/passwd; unset XDG_STATE_HOME; export HOME=$D; {OBEY}'"""
        with Script(cluster, obey) as first, Script(cluster, obey) as second:
            assert status_of(first, "$DLOCKCTL lock --ttl 1h --lock-delay 0 job") == 0
            take_away(cluster)
            assert status_of(second, "$DLOCKCTL lock --ttl 1h job") == 0
            assert status_of(first, "env -u HOME $DLOCKCTL unlock job") == 1
            assert status_of(second, "env -u HOME $DLOCKCTL unlock job") == 0


def test_a_script_is_recognized_however_it_calls_dlockctl():
    calls = ("{}", "token=$({})", "token=$({} | cat; true)", "(timeout 100 {}; exit $?)", "sh -c '{}; exit $?'", "{} & wait $!")
    with Cluster(followers=0) as cluster:
        # Under cron, systemd and sshd, a script has a session of its own.
        for shell, is_alone in (("sh", True), ("bash", False)):
            for call in calls:
                with start(cluster, shell, start_new_session=is_alone) as first, start(cluster, shell, start_new_session=is_alone) as second:
                    lock = call.format("$DLOCKCTL lock --ttl 1h --lock-delay 0 job")
                    assert status_of(first, lock) == 0
                    take_away(cluster)
                    assert status_of(second, lock) == 0
                    assert status_of(first, "$DLOCKCTL renew job") == 1, call
                    status_of(first, call.format("$DLOCKCTL unlock job"))
                    first.finish("trap '$DLOCKCTL unlock job' EXIT\n")
                    assert status_of(second, "$DLOCKCTL renew job") == 0, call
                    status_of(second, call.format("$DLOCKCTL unlock job"))
                    assert owner(cluster) is None, call


def test_the_trap_of_a_refused_script_releases_nothing():
    with Cluster(followers=0) as cluster, start(cluster) as first:
        assert status_of(first, "$DLOCKCTL lock other job") == 0
        with Script(cluster, "trap '$DLOCKCTL unlock job' EXIT; $DLOCKCTL lock job || exit") as second:
            assert second.finish()[0] == 1
        assert owner(cluster) and status_of(first, "$DLOCKCTL lock job || $DLOCKCTL unlock job other") == 0


def interrupt_a_wait(cluster, script, signal):
    assert status_of(script, "$DLOCKCTL lock --wait job &") == 0
    wait_until(lambda: waiters(cluster), "the script to wait")
    assert status_of(script, f"kill -{signal} $!; wait $!") > 128
    wait_until(lambda: not waiters(cluster), "the script to leave the queue")


def test_a_script_releases_a_lock_whose_grant_it_has_not_seen():
    with Cluster(followers=0) as cluster, start(cluster) as script, start(cluster) as other:
        assert status_of(script, "$DLOCKCTL lock job && $DLOCKCTL unlock job") == 0
        assert status_of(other, "$DLOCKCTL lock job") == 0
        assert status_of(script, "$DLOCKCTL lock --wait job &") == 0
        wait_until(lambda: waiters(cluster), "the script to wait")
        assert status_of(script, "kill -STOP $!") == 0
        assert status_of(other, "$DLOCKCTL unlock job") == 0
        wait_until(lambda: owner(cluster), "the grant")
        assert status_of(script, "kill -KILL $!; wait $!") == 137
        assert [status_of(script, f"$DLOCKCTL {verb} job") for verb in ("lock", "unlock")] == [1, 0]
        # The doubt does not reach the hold of another script.
        assert status_of(other, "$DLOCKCTL lock job") == 0
        assert [status_of(each, "$DLOCKCTL unlock job") for each in (script, other)] == [1, 0]

        # The next grant ends the doubt. Neither a refusal nor an orderly end of a wait begins a new one.
        assert status_of(script, "$DLOCKCTL lock job && $DLOCKCTL unlock job") == 0
        with Script(cluster, "$DLOCKCTL lock job; exit $?", start_new_session=True) as ended:
            assert ended.finish()[0] == 0
        interrupt_a_wait(cluster, script, "TERM")
        assert [status_of(script, f"$DLOCKCTL {verb} job") for verb in ("lock", "unlock")] == [1, 1]


def grant_unseen(cluster, script, call="{} &", options=""):
    """The script waits for the lock and gets it, but its dlockctl is stopped before that. Returns the pid of dlockctl."""
    token = tool(cluster, "lock", "-q", "job")[1].strip()
    lock = f"""sh -c 'echo $$ >"$D/pid"; exec "$@"' sh $DLOCKCTL lock --wait --ttl 1h {options} job"""
    assert status_of(script, call.format(lock)) == 0
    wait_until(lambda: waiters(cluster), "the script to wait")
    pid = int((cluster.directory / "pid").read_text())
    assert status_of(script, f"kill -STOP {pid}") == 0
    assert tool(cluster, "unlock", "--token", token, "job")[0] == 0
    wait_until(lambda: owner(cluster), "the grant")
    return pid


@contextlib.contextmanager
def killed_afterwards(pid):
    try:
        yield
    finally:
        os.kill(pid, SIGKILL)


def test_a_refused_script_cannot_use_a_hold_whose_grant_another_has_yet_to_read():
    # In the first case, the user does not know the id of the cluster yet when the request is recorded.
    cases = (("{} &", ""), ("{} &", ""), ("(token=$({}); true) &", ""), ("timeout 100 {} &", ""),
             ("({}; true) &", "--hold-for $$"), ("{} &", "--hold-for $PPID"), ("{} &", "--shared"), ("{} &", "--slots 2"))
    with Cluster(followers=0) as cluster:
        for case in cases:
            with start(cluster) as first, start(cluster) as second, killed_afterwards(grant_unseen(cluster, first, *case)):
                assert status_of(second, "$DLOCKCTL lock job") == 1
                for command in ("unlock", "renew", "check --mine"):
                    assert status_of(second, f"$DLOCKCTL {command} job") == 1, (command, case)
                # The processes between the first script and its dlockctl still run, but are no other scripts.
                for command in ("check --mine", "renew", "unlock"):
                    assert status_of(first, f"$DLOCKCTL {command} job") == 0, (command, case)


def test_an_unseen_hold_stays_with_its_script_after_the_parent_of_dlockctl_has_ended():
    with Cluster(followers=0) as cluster, start(cluster) as first, start(cluster) as second:
        pid = grant_unseen(cluster, first, "({}; true) &")
        assert status_of(first, f"kill -KILL $! {pid}; wait $!") == 137
        assert [status_of(second, f"$DLOCKCTL {verb} job") for verb in ("lock", "unlock")] == [1, 1]
        assert status_of(first, "$DLOCKCTL unlock job") == 0


def test_the_grant_of_one_request_does_not_expose_the_unseen_hold_of_another():
    with Cluster(followers=0) as cluster, start(cluster) as first, start(cluster) as second:
        with killed_afterwards(grant_unseen(cluster, first, options="--slots 2")):
            assert status_of(first, "$DLOCKCTL lock --slots 2 job") == 0
            assert [status_of(second, f"$DLOCKCTL {verb} job") for verb in ("lock --slots 2", "unlock", "renew", "check --mine")] == [1] * 4
            assert len(shown(cluster, "job")["holders"]) == 2


def test_a_script_that_only_waits_does_not_keep_a_cron_job_from_the_hold_of_an_ended_one():
    with Cluster(followers=0) as cluster, start(cluster) as waiter:
        with Script(cluster, "$DLOCKCTL lock --ttl 1h job; exit $?", start_new_session=True) as ended:
            assert ended.finish()[0] == 0
        # If the test fails, the waiting dlockctl must not keep the pipes of its script open.
        assert status_of(waiter, "$DLOCKCTL lock --wait job 2>/dev/null &") == 0
        wait_until(lambda: waiters(cluster), "the script to wait")
        for command in ("renew", "check --mine", "unlock"):
            with Script(cluster, f"$DLOCKCTL lock --ttl 1h job || $DLOCKCTL {command} job; exit $?", start_new_session=True) as job:
                assert job.finish()[0] == 0, command
        assert status_of(waiter, "wait $!") == 0


def test_a_script_releases_a_lock_after_an_unknown_outcome():
    with Cluster(settings=STEADY) as cluster, start(cluster) as script:
        assert status_of(script, "$DLOCKCTL lock job && $DLOCKCTL unlock job") == 0
        pause(cluster.followers)
        assert status_of(script, f"$DLOCKCTL --server {cluster.leader.address} --timeout 3s lock job") == 3
        go_on(cluster.followers)
        wait_until(lambda: owner(cluster), "the grant")
        assert status_of(script, "$DLOCKCTL unlock job") == 0


def test_the_trap_of_a_script_that_is_interrupted_in_its_first_wait_releases_nothing():
    with Cluster(followers=0) as cluster, start(cluster) as first:
        assert status_of(first, "$DLOCKCTL lock job") == 0
        for signal in "TERM", "KILL":
            with start(cluster) as second:
                interrupt_a_wait(cluster, second, signal)
                assert status_of(second, "$DLOCKCTL unlock job") == 1, signal


def test_commands_that_never_had_the_lock_go_on_with_the_hold_of_their_client():
    """As with cron jobs or ssh commands, one after the other."""
    with Cluster(followers=0) as cluster:
        for is_alone in (True, False):
            for line in ("lock --ttl 1h job", "renew job", "lock --ttl 1h job || $DLOCKCTL renew job", "check --mine job", "unlock job"):
                with Script(cluster, f"$DLOCKCTL {line}; exit $?", start_new_session=is_alone) as script:
                    assert script.finish()[0] == 0, line


def test_a_person_releases_by_name_what_a_running_script_or_another_terminal_holds():
    with Cluster(followers=0) as cluster, Terminal(cluster) as terminal, Terminal(cluster) as other, start(cluster) as script:
        # Earlier holds at this terminal change nothing.
        terminal.say("$DLOCKCTL lock job; sh -c '$DLOCKCTL unlock job; $DLOCKCTL lock job; $DLOCKCTL unlock job'; echo $((6 * 7))-done\n")
        terminal.expect("42-done")
        assert status_of(script, "$DLOCKCTL lock --ttl 1h job") == 0
        terminal.say("$DLOCKCTL renew job && $DLOCKCTL unlock job\n")
        terminal.expect("job: released")
        other.say("$DLOCKCTL lock --ttl 1h job\n")
        other.expect("job: granted")
        terminal.say("echo $($DLOCKCTL unlock job)\n")
        terminal.expect("job: released")


def test_each_script_names_its_own_hold_of_a_shared_lock():
    with Cluster(followers=0) as cluster, start(cluster) as first, start(cluster) as second:
        for script in (first, second):
            assert status_of(script, "$DLOCKCTL lock --shared --ttl 1h job") == 0
        assert status_of(second, "$DLOCKCTL check --mine job && $DLOCKCTL renew job && $DLOCKCTL unlock job") == 0
        assert status_of(second, "$DLOCKCTL unlock job") == 1
        assert shown(cluster, "job")["pid"] == first.process.pid


def test_the_commands_of_one_start_of_a_unit_are_one_script():
    """systemd starts each of them in a new session, with these two variables."""
    def run_for_unit(invocation, command):
        with Script(cluster, f"INVOCATION_ID={invocation} SYSTEMD_EXEC_PID=$$ exec $DLOCKCTL {command} job", start_new_session=True) as script:
            return script.finish()[0]

    with Cluster(followers=0) as cluster:
        assert run_for_unit("a", "lock --ttl 1h --lock-delay 0") == 0
        take_away(cluster)
        assert run_for_unit("b", "lock --ttl 1h") == 0
        assert run_for_unit("a", "unlock") == 1 and run_for_unit("b", "unlock") == 0


def test_the_records_of_a_script_are_limited_and_end_with_it():
    with Cluster(followers=0) as cluster:
        records = cluster.directory / ".local/state/dlock/scripts"
        with start(cluster, start_new_session=True) as script:
            assert status_of(script, "$DLOCKCTL lock job") == 0
            (file,) = records.iterdir()
            with file.open("ab") as stream:
                stream.truncate(65536 - 16)
            assert status_of(script, "$DLOCKCTL lock a b") == 0 and file.stat().st_size == 48
            assert status_of(script, "$DLOCKCTL unlock job") == 0
            with Script(cluster, "$DLOCKCTL lock job; true", start_new_session=True) as other:
                other.finish()
            assert status_of(script, "$DLOCKCTL unlock job") == 1
        with start(cluster, start_new_session=True) as script:
            assert status_of(script, "$DLOCKCTL lock c") == 0 and len(list(records.iterdir())) == 1


@needs_root
def test_a_user_without_a_home_is_protected_under_runuser_and_su():
    with Cluster(followers=0) as cluster, start(cluster) as first, start(cluster) as second:
        cluster.directory.chmod(0o755)
        program = shutil.copy(DLOCKCTL, cluster.directory)
        for as_nobody in (f"runuser -u nobody -- {program} --client me {{}}", f"su -s /bin/sh nobody -c '{program} --client me {{}}'"):
            assert status_of(first, as_nobody.format("lock --ttl 1h --lock-delay 0 job")) == 0
            take_away(cluster)
            assert status_of(second, as_nobody.format("lock --ttl 1h job")) == 0
            assert [status_of(script, as_nobody.format("unlock job")) for script in (first, second)] == [1, 0]


def test_a_node_that_is_cut_off_does_not_confirm_a_hold():
    with Cluster() as cluster:
        token = tool(cluster, "lock", "-q", "job")[1].strip()
        guards = (("--mine",), ("--token", token))
        assert [tool(cluster, "check", *guard, "job")[0] for guard in guards] == [0, 0]
        pause(cluster.nodes[:-1])
        for guard in guards:
            assert tool(cluster, "--timeout", "500ms", "check", *guard, "job")[:2] == (3, ""), guard
            assert tool(cluster, "check", *guard, "--max-age", "1h", "job")[0] == 0
        assert tool(cluster, "check", "job")[0] == 0
