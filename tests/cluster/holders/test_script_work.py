"""dlockctl lock --hold-for PID: the lock lasts as long as the script's work, but not as long as its daemons."""
import contextlib
import os
import pathlib
import signal

from commands import tool
from kinds import takes_long
from nodes import BUILD, Cluster, wait_until
from runs import Terminal, is_alive, keeps, owner, state_of
from scripts import Script

LOCK = '"$DLOCKCTL" lock -q --hold-for $$ --ttl 1h {} >/dev/null || exit\n'
# As dlock-locks(7) has it.
LOCK_WITH_TRAPS = """token=$("$DLOCKCTL" lock -q --hold-for $$ --ttl 1h {0}) || exit
trap '"$DLOCKCTL" unlock -q --token "$token" {0}' EXIT
trap 'exit 1' TERM
"""
# Each of these programs writes its pid into the file that its argument names.
PROGRAMS = {
    "work": 'echo $$ >"$D/$1"; exec sleep 1000',
    "deaf": 'trap \'echo >"$D/$1.told"\' TERM; echo $$ >"$D/$1"; while :; do sleep 0.05; done 2>/dev/null',
    "server": """exec python3 -c 'import os, signal, sys, time
signal.signal(signal.SIGINT, print)
print(os.getpid(), file=open(sys.argv[1], "w"), flush=True)
time.sleep(1000)' "$D/$1" """,
}
# Longer than the ten seconds that a script's daemons keep its lock.
BEYOND_LINGER = 11


class Bench(contextlib.ExitStack):
    """A cluster with the programs above. No process of theirs outlives the context."""

    def __enter__(self):
        self.cluster = self.enter_context(Cluster(followers=0))
        self.scripts = self.enter_context(contextlib.ExitStack())
        for name, text in PROGRAMS.items():
            (self.cluster.directory / name).write_text(f"#!/bin/sh\n{text}\n")
            (self.cluster.directory / name).chmod(0o755)
        return self

    def start(self, name, text, shell="sh", lock=LOCK, **more):
        """Starts a script with the lock of that name. In text, {} stands for the name."""
        line = lock.format(name) + 'PATH="$D:$PATH"\n' + text.replace("{}", name)
        return self.scripts.enter_context(Script(self.cluster, line, shell, **more))

    def pid(self, name):
        file = self.cluster.directory / name
        pid = int(wait_until(lambda: file.exists() and file.read_text(), f"{name} runs"))
        self.callback(self.kill, os.pidfd_open(pid))
        return pid

    @staticmethod
    def kill(pidfd):
        with contextlib.suppress(ProcessLookupError):
            signal.pidfd_send_signal(pidfd, signal.SIGKILL)
        os.close(pidfd)

    def expect_lock_to_end_with(self, name, pid):
        assert is_alive(pid) and owner(self.cluster, name), f"{name}: the work runs without its lock"
        os.kill(pid, signal.SIGKILL)
        wait_until(lambda: owner(self.cluster, name) is None, f"{name} is free")


def count_sleeps(pid):
    return int(pathlib.Path(f"/proc/{pid}/status").read_text().split("\nvoluntary_ctxt_switches:")[1].split()[0])


def wait_for_more_looks(keeper):
    """The keeper sleeps between two looks at the script."""
    before = count_sleeps(keeper)
    wait_until(lambda: not is_alive(keeper) or count_sleeps(keeper) > before + 5, "the keeper looks again")


def wait_for_looks(script):
    keeper = wait_until(lambda: script.keepers()[1:], "the keeper runs")[0]
    wait_until(lambda: state_of(script.process.pid) in "SXZ", "the script sleeps")
    wait_for_more_looks(keeper)


def interrupt_scripts(bench):
    """Returns the pid of the work for each lock. Some scripts are killed before the keeper can have seen their work."""
    cases = {
        "foreground": ("work {}; true", signal.SIGKILL, "sh", LOCK_WITH_TRAPS),
        "background": ("work {} >/dev/null 2>&1 & wait", signal.SIGKILL, "sh", LOCK),
        "pipeline": ("true | work {} | cat; true", signal.SIGKILL, "bash", LOCK),
        "substitution": ("out=$(work {})", signal.SIGKILL, "sh", LOCK),
        "own-group": ("timeout 1000 work {}; true", signal.SIGTERM, "sh", LOCK),
        "trap": ("work {} & wait", signal.SIGTERM, "sh", LOCK_WITH_TRAPS),
        "bash-trap": ("trap - TERM; work {}; true", signal.SIGTERM, "bash", LOCK_WITH_TRAPS),
    }
    pids = {}
    for name, (text, number, shell, lock) in cases.items():
        script = bench.start(name, text, shell, lock)
        pids[name] = bench.pid(name)
        wait_for_looks(script)
        script.process.send_signal(number)
        script.process.wait()
    for name, text in (("at-once", """timeout 1000 sh -c "kill -9 $$; exec work {}"; true"""),
                       ("handed-on", "sh -c 'kill -9 $PPID; sleep 0.2; work {} &'; true")):
        bench.start(name, text, start_new_session=True).process.wait()
        pids[name] = bench.pid(name)
    return pids


def test_the_lock_of_an_interrupted_script_lasts_until_its_work_has_ended():
    with Bench() as bench:
        for name, pid in interrupt_scripts(bench).items():
            bench.expect_lock_to_end_with(name, pid)


@takes_long
def test_work_keeps_the_lock_for_any_time_but_a_server_that_was_left_behind_does_not():
    with Bench() as bench:
        servers = {}
        for name, text in (("plain", "work {} &"), ("handler", "server {} & until [ -s $D/{} ]; do sleep 0.01; done"),
                           ("orphan", "(work {} &)"), ("nohup", "nohup work {} & read line; kill -9 $$")):
            script = bench.start(name, text, start_new_session=True)
            servers[name] = bench.pid(name)
            assert owner(bench.cluster, name), name
            script.process.stdin.close()
            script.process.stdin = None
            script.process.wait()
        pids = interrupt_scripts(bench)
        bench.start("job", "sh -c 'kill -9 $PPID; exec work {}'; true", lock=LOCK.replace("1h", "6s"), start_new_session=True)
        pids["job"] = bench.pid("job")
        assert keeps(bench.cluster, BEYOND_LINGER)
        for name, pid in servers.items():
            wait_until(lambda name=name: owner(bench.cluster, name) is None, f"{name} is free")
            assert is_alive(pid), name
        for name, pid in pids.items():
            bench.expect_lock_to_end_with(name, pid)


def test_a_daemon_of_a_killed_script_neither_keeps_the_lock_nor_is_stopped():
    with Bench() as bench:
        script = bench.start("job", "setsid work daemon & work {}; true")
        daemon, work = bench.pid("daemon"), bench.pid("job")
        script.process.kill()
        script.process.wait()
        bench.expect_lock_to_end_with("job", work)
        assert is_alive(daemon)


def test_a_script_that_releases_on_purpose_does_so_beside_its_background_processes():
    with Bench() as bench:
        for number, unlock in enumerate(('"$DLOCKCTL" unlock -q {}', '(sleep 0.2; "$DLOCKCTL" unlock -q {}; true) & wait $!')):
            script = bench.start(f"job{number}", f"work {{}} & sleep 0.2; {unlock}; echo $?; read line")
            bench.pid(f"job{number}")
            assert script.line() == "0" and owner(bench.cluster, f"job{number}") is None


def test_the_work_of_a_killed_script_is_told_when_the_lock_is_lost():
    def break_lock(bench, _):
        assert tool(bench.cluster, "break", "--reason", "test", "job")[0] == 0

    def kill_keeper(_, script):
        os.kill(script.keeper, signal.SIGKILL)

    for lose in (break_lock, kill_keeper):
        with Bench() as bench:
            script = bench.start("job", "setsid work daemon >/dev/null 2>&1 & work {}; true")
            daemon, work = bench.pid("daemon"), bench.pid("job")
            wait_for_looks(script)
            script.keeper = script.keepers()[1]
            script.process.kill()
            script.process.wait()
            lose(bench, script)
            assert f"the lock was lost, so process {work} gets SIGTERM" in script.finish()[2]
            assert is_alive(daemon)


def test_a_command_under_nohup_is_work_if_the_script_waits_for_it():
    """Job control, or a SIGINT that the whole script ignores, makes a command in the foreground look like a server."""
    for shell, setting, end in ("bash", "set -m", "; true"), ("sh", "trap '' INT", "; true"), ("sh", ":", "& wait"):
        text = f"exec >/dev/null 2>&1; {setting}; nohup work daemon & nohup work job {end}"
        with Bench() as bench:
            script = bench.start("job", text, shell, start_new_session=True)
            daemon, work = bench.pid("daemon"), bench.pid("job")
            wait_for_looks(script)
            keeper = script.keepers()[1]
            script.process.kill()
            script.process.wait()
            wait_for_more_looks(keeper)
            assert tool(bench.cluster, "break", "--reason", "test", "job")[0] == 0
            wait_until(lambda work=work: not is_alive(work), f"the work is stopped: {text}")
            assert is_alive(daemon), text


def test_the_work_of_others_is_not_taken_for_that_of_a_killed_script():
    """All four commands begin in one session between two looks. At the second look, each looks like an orphan."""
    with Bench() as bench:
        neighbour = bench.start("neighbour", "read line; (work {} &); echo; read line", lock="", process_group=0)
        script = bench.start("job", "read line; work plain & timeout 1000 work timed & echo; read line")
        wait_for_looks(script)
        keeper = script.keepers()[1]
        os.kill(keeper, signal.SIGSTOP)
        wait_until(lambda: state_of(keeper) == "T", "the keeper has stopped")
        bench.start("run", 'exec "$DLOCKCTL" run {} work {}', lock="")
        for each in neighbour, script:
            each.say()
            each.line()
        others, own = [bench.pid("neighbour"), bench.pid("run")], [bench.pid("plain"), bench.pid("timed")]
        script.process.kill()
        script.process.wait()
        os.kill(keeper, signal.SIGCONT)
        wait_for_more_looks(keeper)
        assert tool(bench.cluster, "break", "--reason", "test", "job")[0] == 0
        wait_until(lambda: not any(map(is_alive, [*own, keeper])), "the script's work and its keeper have ended")
        assert all(map(is_alive, others)), [state_of(pid) for pid in others]


def test_a_keeper_that_is_killed_during_a_look_still_has_the_work_stopped():
    lock = f"LD_PRELOAD={BUILD}/tests/moment.so MOMENT=read ASAN_OPTIONS=verify_asan_link_order=0 {LOCK}"
    with Bench() as bench:
        script = bench.start("job", "work {} & wait", lock=lock)
        work = bench.pid("job")
        wait_for_looks(script)
        script.process.kill()
        script.process.wait()
        (bench.cluster.directory / "fatal").symlink_to(f"/proc/{work}/stat")
        assert f"process {work} gets SIGTERM: the process that renewed the lease was killed" in script.finish()[2]


def test_a_command_that_starts_while_proc_is_listed_is_stopped_too():
    lock = f"LD_PRELOAD={BUILD}/tests/moment.so MOMENT=scan ASAN_OPTIONS=verify_asan_link_order=0 {LOCK}"
    with Bench() as bench:
        script = bench.start("job", "work {} & read line; work late & wait", lock=lock)
        bench.pid("job")
        wait_for_looks(script)
        watcher, keeper = script.keepers()
        os.kill(keeper, signal.SIGKILL)
        wait_until(lambda: state_of(watcher) == "T", "the watcher has listed /proc")
        script.process.stdin.close()
        script.process.stdin = None
        late = bench.pid("late")
        os.kill(watcher, signal.SIGCONT)
        wait_until(lambda: not is_alive(late), "the late command is stopped")


def test_a_broken_lease_is_not_released_while_the_work_cleans_up():
    for text, lock, status in (("deaf {}; true", LOCK, -signal.SIGTERM), ("deaf {} & sleep 1000 & wait", LOCK_WITH_TRAPS, 1)):
        with Bench() as bench:
            script = bench.start("job", text, lock=lock)
            work = bench.pid("job")
            assert tool(bench.cluster, "break", "--reason", "test", "job")[0] == 0
            assert script.process.wait() == status
            wait_until((bench.cluster.directory / "job.told").exists, "the work is told")
            bench.expect_lock_to_end_with("job", work)


def test_a_person_releases_the_lock_of_a_shell_that_has_stopped_and_running_jobs():
    with Bench() as bench, Terminal(bench.cluster) as terminal:
        terminal.say(LOCK.format("job") + "$D/work first &\n$D/work second\n")
        bench.pid("first")
        bench.pid("second")
        terminal.say("\x1a")
        terminal.expect("Stopped")
        terminal.say("$DLOCKCTL unlock job\n")
        terminal.expect("job: released")
