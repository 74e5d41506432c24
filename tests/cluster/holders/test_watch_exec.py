"""dlockctl watch --exec: a command runs once for each change, in order, whatever ends the watch."""
import errno
import os
import random
import resource
import signal

from asking import Waiter, give_back, take, wait_for_queue
from commands import tool
from disk import Disk
from nodes import DISK, Cluster, wait_until

TELL = 'printf "%s\\n" "$DLOCK_CHANGE|$DLOCK_NAME|$DLOCK_OWNER|$DLOCK_TOKEN|$DLOCK_NOTE" >>"$D/told"'


class Hook(Waiter):
    """A watch whose command writes what it is told to a file."""

    def __init__(self, cluster, *arguments, command=TELL, **more):
        self.file = cluster.directory / "told"
        super().__init__(cluster, "watch", "--exec", command, *arguments, **more)

    def told(self):
        return self.file.read_text(encoding="utf-8").splitlines() if self.file.exists() else []

    def wait_for(self, text):
        wait_until(lambda: any(text in line for line in self.told()), lambda: f"{text} is told: {self.told()} {self.process.poll()}")

    def stop(self):
        self.process.terminate()
        return self.finish()


def test_a_command_is_told_each_change_and_runs_nothing_of_what_clients_wrote():
    with Cluster(followers=0) as cluster:
        name, note = "w/$(touch $D/ran) `touch $D/ran`; touch $D/ran", "'; touch $D/ran; \"$(touch $D/ran)"
        first = take(cluster, "--note", note, name)
        with Hook(cluster, "w/") as hook:
            hook.wait_for("complete|")
            second = take(cluster, "w/b")
            take(cluster, "other")
            give_back(cluster, second, "w/b")
            hook.wait_for("released|w/b")
            assert hook.stop() == (0, "", "")
            assert hook.told() == [f"held|{name}|first|{first}|{note}", "complete||||", f"granted|w/b|first|{second}|", f"released|w/b|first|{second}|"]
        assert not (cluster.directory / "ran").exists()


def test_a_signal_lets_the_command_end_and_the_next_watch_continues_in_the_middle_of_an_entry():
    with Cluster(followers=0) as cluster:
        state = str(cluster.directory / "state")
        slow = f'{TELL}; [ "$DLOCK_CHANGE" != released ] || until [ -e "$D/go" ]; do sleep 0.02; done; echo over'
        token = take(cluster, "w/a")
        with Waiter(cluster, "lock", "--wait", "w/a", client="second") as waiter, Hook(cluster, "--state", state, "w/", command=slow) as hook:
            wait_for_queue(cluster, "w/a", 1)
            hook.wait_for("complete|")
            # This entry has two changes: the lock goes from one client to the other.
            give_back(cluster, token, "w/a")
            assert waiter.finish()[0] == 0
            hook.wait_for("released|")
            hook.process.terminate()
            status, _, error = tool(cluster, "watch", "--exec", "true", "--state", state, "w/")
            assert status == 2 and "used by another watch" in error, (status, error)
            (cluster.directory / "go").touch()
            assert hook.finish() == (0, "over\n" * 3, "")
            before = hook.told()
            assert [line.split("|")[0] for line in before] == ["held", "complete", "released"]
        with Hook(cluster, "--state", state, "w/") as hook:
            hook.wait_for("granted|w/a|second")
            take(cluster, "w/b")
            hook.wait_for("granted|w/b")
            assert hook.stop()[0] == 0
            assert [line.split("|")[:2] for line in hook.told()[len(before):]] == [["granted", "w/a"], ["granted", "w/b"]]


def test_a_watch_that_was_killed_runs_its_last_command_again_and_another_prefix_begins_anew():
    with Cluster(followers=0) as cluster:
        state = str(cluster.directory / "state")
        with Hook(cluster, "--state", state, "w/", command=f'{TELL}; [ "$DLOCK_CHANGE" != granted ] || exec sleep 1000') as hook:
            hook.wait_for("complete|")
            take(cluster, "w/a")
            hook.wait_for("granted|w/a")
            hook.process.kill()
            hook.process.wait()
        with Hook(cluster, "--state", state, "w/") as hook:
            wait_until(lambda: sum("granted|w/a" in line for line in hook.told()) == 2, hook.told)
            assert hook.stop()[0] == 0
        count = len(hook.told())
        with Hook(cluster, "--state", state, "w") as hook:
            wait_until(lambda: len(hook.told()) == count + 3, hook.told)
            assert [line.split("|")[0] for line in hook.told()[count:]] == ["anew", "held", "complete"]
            assert hook.stop()[0] == 0


def test_a_watch_that_has_told_nothing_yet_has_missed_nothing():
    with Cluster(followers=0) as cluster:
        state = str(cluster.directory / "state")
        cluster.leader.kill()
        with Hook(cluster, "--timeout", "100ms", "--state", state, "w/") as hook:
            assert hook.finish()[0] == 4
        cluster.leader.launch()
        take(cluster, "w/a")
        # The list is told again if it was not told completely.
        with Hook(cluster, "--state", state, "w/", command=f"{TELL}; exec sleep 1000") as hook:
            hook.wait_for("held|w/a")
            hook.process.kill()
            hook.process.wait()
        with Hook(cluster, "--state", state, "w/") as hook:
            hook.wait_for("complete|")
            assert hook.stop() == (0, "", "")
            assert [line.split("|")[0] for line in hook.told()] == ["held", "held", "complete"]


def test_a_damaged_state_begins_anew_and_another_file_is_left_alone():
    with Cluster(followers=0) as cluster:
        state = cluster.directory / "state"
        with Hook(cluster, "--state", str(state), "w/") as hook:
            hook.wait_for("complete|")
            assert hook.stop() == (0, "", "")
            hook.file.unlink()
        whole = state.read_bytes()
        # The first number of the mixture is another one than its repetition.
        for damaged in (whole[:30], whole[:60], bytes(len(whole)), b"1" + whole[1:]):
            state.write_bytes(damaged)
            with Hook(cluster, "--state", str(state), "w/") as hook:
                hook.wait_for("complete|")
                assert hook.stop() == (0, "", "")
                assert [line.split("|")[0] for line in hook.told()] == ["anew", "complete"]
                hook.file.unlink()
        state.write_text("1 precious text", encoding="utf-8")
        status, _, error = tool(cluster, "watch", "--exec", "true", "--state", str(state), "w/")
        assert status == 2 and "expected another file" in error and state.read_text(encoding="utf-8") == "1 precious text", error


def test_a_command_that_fails_is_named_and_the_next_change_follows():
    with Cluster(followers=0) as cluster:
        take(cluster, "w/a")
        with Hook(cluster, "--after", "1", "--count", "2", "w/", command=f'{TELL}; [ "$DLOCK_NAME" = w/b ] || exit 7') as hook:
            take(cluster, "w/b")
            assert hook.finish() == (1, "", "dlockctl: the command exited with 7 for: granted w/a\n")
            assert [line.split("|")[1] for line in hook.told()] == ["w/a", "w/b"]


def test_a_terminal_that_interrupts_both_leaves_the_change_for_the_next_watch():
    for trap, rest, end in (("", "exec sleep 1000", "ended by signal 2"),
                            ('trap "exit 3" INT; ', "while :; do sleep 0.02; done", "exited with 3")):
        with Cluster(followers=0) as cluster:
            state = str(cluster.directory / "state")
            with Hook(cluster, "--state", state, "w/", command=f'{trap}{TELL}; [ "$DLOCK_CHANGE" != granted ] || {rest}') as hook:
                hook.wait_for("complete|")
                take(cluster, "w/a")
                hook.wait_for("granted|w/a")
                # The session has this group only, as a job in a terminal.
                os.killpg(hook.process.pid, signal.SIGINT)
                status, _, error = hook.finish()
                assert status == 1 and f"{end} for: granted w/a" in error, (status, error)
            with Hook(cluster, "--state", state, "w/") as hook:
                take(cluster, "w/b")
                hook.wait_for("granted|w/b")
                assert hook.stop()[0] == 0
                assert [line.split("|")[1] for line in hook.told()] == ["", "w/a", "w/a", "w/b"], hook.told()


def test_a_command_that_cannot_be_started_is_tried_again():
    with Cluster(followers=0) as cluster, Hook(cluster, "w/") as hook:
        hook.wait_for("complete|")
        limits = resource.prlimit(hook.process.pid, resource.RLIMIT_NOFILE, (3, resource.getrlimit(resource.RLIMIT_NOFILE)[1]))
        take(cluster, "w/a")
        assert hook.process.stderr.readline() == "dlockctl: cannot run the command: Too many open files; trying again\n"
        resource.prlimit(hook.process.pid, resource.RLIMIT_NOFILE, limits)
        hook.wait_for("granted|w/a")
        assert hook.stop() == (0, "", "")


def test_a_watch_begins_anew_when_another_cluster_takes_the_place_of_its_own():
    with Cluster(followers=0) as cluster:
        for _ in range(20):
            give_back(cluster, take(cluster, "w/old"), "w/old")
        with Hook(cluster, "--state", str(cluster.directory / "state"), "w/") as hook:
            hook.wait_for("complete|")
            cluster.leader.kill()
            for file in cluster.leader.data.iterdir():
                file.unlink()
            for home in ({}, {"HOME": str(cluster.directory)}):
                assert tool(cluster, "forget-cluster", **home)[0] == 0
            cluster.leader.launch()
            take(cluster, "w/new")
            hook.wait_for("|w/new|")
            assert hook.stop()[0] == 0
            assert [line.split("|")[0] for line in hook.told()][:2] == ["complete", "anew"], hook.told()


class StateOnDisk:
    """A state on a disk that fails on command. It has the name of a file that disk.c knows."""

    def __init__(self, cluster):
        self.cluster, data = cluster, cluster.directory / "hook"
        data.mkdir()
        self.path, self.disk = data / "dlock.db", Disk(DISK, cluster.directory / "disk", data)

    def watch(self, command=TELL):
        variables = self.disk.environment | {"ASAN_OPTIONS": "verify_asan_link_order=0"}
        return Hook(self.cluster, "--state", str(self.path), "w/", command=command, variables=variables)


def test_no_command_runs_while_the_disk_is_full():
    with Cluster(followers=0) as cluster:
        state = StateOnDisk(cluster)
        state.disk.set("write_errno", errno.ENOSPC)
        with state.watch(TELL + '; while [ "$DLOCK_NAME" = w/b ] && [ ! -e "$D/full" ]; do sleep 0.02; done') as hook:
            assert "No space left on device; no command runs until this works" in hook.process.stderr.readline()
            token = take(cluster, "w/a")
            wait_until(lambda: state.disk.get("ended") > 2, "it tries again")
            assert hook.told() == []
            state.disk.heal()
            wait_until(lambda: int("0" + state.path.read_text(encoding="utf-8")[:20]) >= token, "the first changes are done")
            take(cluster, "w/b")
            hook.wait_for("granted|w/b")
            state.disk.set("write_errno", errno.ENOSPC)
            (cluster.directory / "full").touch()
            take(cluster, "w/c")
            ended = state.disk.get("ended")
            wait_until(lambda: state.disk.get("ended") > ended + 2, "it tries again")
            hook.process.kill()
        state.disk.heal()
        with state.watch() as hook:
            hook.wait_for("granted|w/c")
            assert hook.stop()[0] == 0
            assert [line.split("|")[:2] for line in hook.told()][2:] == [["granted", "w/b"], ["granted", "w/b"], ["granted", "w/c"]]


def test_a_power_cut_at_any_step_loses_no_change_and_repeats_at_most_one():
    with Cluster(followers=0) as cluster:
        state = StateOnDisk(cluster)
        with state.watch() as hook:
            hook.wait_for("complete|")
            assert hook.stop()[0] == 0
        # The state file is saved at each start and after each change, by a write, a truncation and a sync.
        # After a power cut, the disk has the whole write or nothing of it.
        steps = [(call, how) for call in range(1, 16) for how in ("all is lost", "all is kept") if call % 3 != 1 or how == "all is lost"]
        for number, (call, how) in enumerate(steps):
            before = len(hook.told())
            names = [f"w/{number}a", f"w/{number}b"]
            give_back(cluster, take(cluster, *names), *names)
            state.disk.set("dies_in", call)
            with state.watch() as hook:
                assert hook.process.wait() == -signal.SIGKILL
            state.disk.heal()
            state.disk.cut_power(random.Random(call), how)
            take(cluster, f"w/{number}end")
            with state.watch() as hook:
                hook.wait_for(f"w/{number}end")
                assert hook.stop() == (0, "", "")
            told = [tuple(line.split("|")[:2]) for line in hook.told()[before:]]
            once = [change for change, last in zip(told, [None, *told]) if change != last]
            changes = [(kind, name) for kind in ("granted", "released") for name in names] + [("granted", f"w/{number}end")]
            assert once == changes and len(told) <= len(changes) + 1, (call, how, told)
