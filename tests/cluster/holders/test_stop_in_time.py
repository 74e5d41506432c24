"""What a holder must not assume about its machine: see ADD-ONS.md. system/vm.py shows the same on a virtual machine."""
import contextlib
import json
import os
import pathlib
import re
import resource
import signal
import subprocess
import time

from commands import tool
from holds import APP, Hold, added_service
from kinds import needs_root, takes_long
from memory import is_sanitized
from nodes import BUILD, DLOCKCTL, PATIENCE, Cluster, wait_until
from runs import LOST, UNKNOWN, Run, environment_of, keeps, now_ns, owner
from slow_bus import SlowBus

DEAF = ("sh", "-c", 'trap "" TERM; echo $$ >"$PIDS"; exec sleep 600')
# The work would outlast the test if it got its whole time to stop.
LONG_STOP = ("--ttl", "1h", "--kill-after", "10min", "--lock-delay", "1s")


def break_now(cluster, lock="job"):
    """Of the first holder."""
    token = json.loads(tool(cluster, "--json", "show", lock)[1])["token"]
    assert tool(cluster, "break", "--now", "--token", str(token), "--reason", "test", lock)[0] == 0


def stall_through_lock_delay(cluster, pid, *mode):
    os.kill(pid, signal.SIGSTOP)
    break_now(cluster)
    assert tool(cluster, "--client", "next", "preempt", "--wait", *mode, "job")[0] == 0
    os.kill(pid, signal.SIGCONT)


# --- the lock-delay (T21) ---


def test_a_run_that_has_missed_its_lock_delay_starts_on_lost_and_kills_at_once():
    for mode in (), ("--shared",), ("--slots", "2"):
        with Cluster(followers=0) as cluster, Run(cluster, *LONG_STOP, *mode, "--on-lost", 'echo >"$D/ready"', "job", *DEAF) as job:
            job.wait_for_pids(1)
            stall_through_lock_delay(cluster, job.guardian(), *mode)
            assert job.finish(PATIENCE / 3)[0] == LOST and (cluster.directory / "ready").exists()


def test_a_run_keeps_its_time_to_stop_also_beside_other_holders():
    for mode in (), ("--shared",):
        with Cluster(followers=0) as cluster, Run(cluster, "--ttl", "1h", "--kill-after", "2500ms", *mode, "job", *DEAF) as job:
            job.wait_for_pids(1)
            assert not mode or tool(cluster, "--client", "other", "preempt", *mode, "job")[0] == 0
            begin = time.monotonic()
            break_now(cluster)
            assert job.finish()[0] == LOST and time.monotonic() - begin >= 2.5


def test_a_script_that_outlives_its_lease_does_not_skip_the_lock_delay():
    script = 'trap "" TERM; "$DLOCKCTL" lock --hold-for $$ --ttl 4s --lock-delay 10min job && echo held && exec cat'
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.DEVNULL}
    with Cluster(followers=0) as cluster, subprocess.Popen(["sh", "-c", script], env=environment_of(cluster), **pipes) as shell:
        assert b"held\n" in shell.stdout
        tool(cluster, "break", "--reason", "test", "job")
        wait_until(lambda: not owner(cluster), "the lease has ended")
        assert json.loads(tool(cluster, "--json", "show", "job")[1])["free_in_ms"]


# --- memory (T20) ---


def has_locked_code(pid):
    """Its program and libc."""
    flags = re.findall(r" r-xp .*/(?:dlockctl|libc\.so.*)\n(?s:.*?)VmFlags:(.*)", pathlib.Path(f"/proc/{pid}/smaps").read_text())
    return len(flags) == 2 and all("lo" in each.split() for each in flags)


@needs_root
def test_a_guardian_and_a_hold_lock_their_memory_within_the_usual_limit():
    usual = ("prlimit", f"--memlock={8 << 20}", "setpriv", "--bounding-set=-ipc_lock", BUILD / "tests/filtered", DLOCKCTL)
    with Cluster(followers=0) as cluster, Run(cluster, "job", *DEAF, program=usual) as job, Hold(cluster, "other") as hold:
        job.wait_for_pids(1)
        hold.line()
        # AddressSanitizer replaces mlock(2) with a function that does nothing.
        if not is_sanitized(cluster.leader):
            wait_until(lambda: has_locked_code(job.guardian()) and has_locked_code(hold.process.pid), "the memory is locked")


def test_a_run_goes_on_if_it_must_not_lock_memory():
    with Cluster(followers=0) as cluster:
        for way in ({"program": ("env", "FORBID_MEMLOCK=1", BUILD / "tests/filtered", DLOCKCTL)},
                    {"preexec_fn": lambda: resource.setrlimit(resource.RLIMIT_MEMLOCK, (0, 0))}):
            with Run(cluster, "job", "sleep", "0.6", **way) as job:
                assert job.finish() == (0, "", "")


# --- descriptors (T23) ---


@contextlib.contextmanager
def without_descriptors(*pids):
    """Their first four descriptors are in use, so they can open no file. poll(2) would refuse a lower limit."""
    before = resource.getrlimit(resource.RLIMIT_NOFILE)
    for pid in pids:
        assert os.path.lexists(f"/proc/{pid}/fd/3")
        resource.prlimit(pid, resource.RLIMIT_NOFILE, (4, before[1]))
    yield
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            resource.prlimit(pid, resource.RLIMIT_NOFILE, before)


def test_a_run_that_cannot_open_files_kills_all_that_its_command_has_started():
    """The command has a child, a grandchild and an orphan. All of them ignore SIGTERM."""
    script = """trap "" TERM; stay='echo $$ >>"$PIDS"; exec sleep 600'
                (setsid sh -c "$stay" &); sh -c 'sh -c "$0" & eval "$0"' "$stay" & eval "$stay" """
    for loses_guardian in False, True:
        with Cluster(followers=0) as cluster, Run(cluster, "--ttl", "1h", "--kill-after", "100ms", "job", "sh", "-c", script) as job:
            job.wait_for_pids(4)
            with without_descriptors(job.guardian(), job.process.pid):
                if loses_guardian:
                    os.kill(job.guardian(), signal.SIGKILL)
                else:
                    break_now(cluster)
                job.wait_until_dead(PATIENCE / 3)
            assert job.finish()[0] == LOST


# --- a slow bus (V8, V21, V35) ---


@needs_root
def test_a_hold_that_has_missed_its_lock_delay_kills_at_once_without_systemd():
    with added_service(*LONG_STOP) as (cluster, _, hold, app):
        stall_through_lock_delay(cluster, hold.process.pid)
        assert app.wait(PATIENCE / 4) == -signal.SIGKILL
        # The supervisor and the address follow this deadline.
        deadline_ms = int((cluster.directory / "dlock-hold@job.hold").read_text().split()[3])
        assert deadline_ms < now_ns() / 1e6 + 1000


@needs_root
def test_a_hold_renews_during_a_slow_look_and_releases_only_after_it_has_seen_the_stop():
    with added_service("--ttl", "6s") as (cluster, bus, hold, app):
        hold.process.terminate()
        assert keeps(cluster, 7) and app.poll() is None
        app.kill()
        # Meanwhile a question times out. The cgroup is empty, but other units may have been bound.
        assert keeps(cluster, 5)
        bus.properties[APP, "ActiveState"], bus.delay_s = "inactive", 0.1
        bus.is_awake.set()
        assert hold.end()[0] == 0 and not owner(cluster)


def test_finish_finds_the_record_of_its_unit_and_releases_only_after_an_answer():
    records = [("dlock-hold@a:b", "dlock-hold@a:b.hold"), (r"dlock-hold@web\x2ddb", r"dlock-hold@web\x2ddb.hold")]
    with Cluster(followers=0) as cluster:
        for number, (unit, record) in enumerate(records):
            directory = cluster.directory / str(number)
            token = json.loads(tool(cluster, "--json", "--client", "holder", "preempt", "job")[1])["token"]
            (directory / record).parent.mkdir(parents=True)
            (directory / record).write_text(f"job\nholder {token} 99999999999999 1000 0\n")
            (directory / "dlock-hold@other.hold").write_text("other\nsomebody 6 99999999999999 1000 0\n")
            environment = environment_of(cluster, DBUS_SYSTEM_BUS_ADDRESS=f"unix:path={directory}/bus", RUNTIME_DIRECTORY=f"{directory}:/nowhere")
            words = "--finish", "--unit", f"{unit}.service", "job"
            with Hold(cluster, *words, notifies=True, environment=dict(environment)) as finish:
                assert "keeps job" in finish.wait_for("STATUS")["STATUS"] and owner(cluster)
                SlowBus(directory / "bus").properties[f"{unit}.service", "ActiveState"] = "deactivating"
                assert finish.end()[0] == 0 and not owner(cluster)
            with Hold(cluster, *words, environment=environment) as again:
                assert again.end() == (0, "", "")


@takes_long
def test_a_hold_whose_bus_stays_dead_ends_without_a_release():
    with added_service("--ttl", "1h") as (cluster, _, hold, app):
        app.kill()
        hold.process.terminate()
        hold.process.wait(40 + PATIENCE)
        status, _, error = hold.end()
        assert status == UNKNOWN and "job is not released" in error and owner(cluster)
