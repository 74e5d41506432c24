"""Causes a fault at each system call of a process of dlockctl run, one in each trial, and judges what follows.

A first trial without a fault lists the calls. inject.c causes the faults. In each trial, a rival waits for the lock.
The verdict in judge() needs no clock. SWEEP='cut guardian hang' plays only the series that have all these words.
"""
import concurrent.futures
import contextlib
import dataclasses
import functools
import json
import os
import pathlib
import platform
import re
import signal
import subprocess
import tempfile
import time

from commands import tool
from memory import is_sanitized
from nodes import BUILD, DLOCKCTL, PATIENCE, STEADY, Cluster, wait_until
from outcomes import Skipped
from runs import HELD, LOST, NOT_FOUND, NOT_RUN, UNKNOWN, UNREACHABLE, USAGE, children_of, environment_of, own_cgroup

# Most of a trial is a wait for the end of a lease.
TRIALS_AT_ONCE = 48
TIMES = ("--ttl", "3s", "--lock-delay", "1s", "--timeout", "3s")
# A fault that lasts ends when the rival has had the lock. But a run may go on renewing it, so this is the limit.
LASTING_S = 5
LASTING_FAULTS = ("hang", "hang-with-parent", "keep-failing")
NO_FAULT = ("read", 0)
FORKS = {"parent": "", "guardian": "1", "command": "11", "probe": "2", "watcher": "31"}

ALLOCATING_CALLS = {"clone", "clone3", "epoll_create1", "eventfd2", "mkdir", "mmap", "openat", "pidfd_open", "pipe2", "sendto", "signalfd4", "socket",
                    "socketpair", "timerfd_create"}
FALLIBLE_CALLS = ALLOCATING_CALLS | {"access", "connect", "epoll_ctl", "execve", "getdents64", "mlockall", "newfstatat", "poll", "read", "readlink",
                                     "recvfrom", "recvmsg", "rmdir", "sendmsg", "statfs", "write"}

# The work ignores SIGTERM, has a child in another session, and lasts until its input ends. The kernel keeps the file "work" locked while
# one of its processes lives. Each side first leaves its own sign and then looks for the other's, so one of them sees each overlap.
OWN_STATUS = 7
WORK = f"""
trap '' TERM
exec 8<&0 9>work
flock 9
[ -s rival ] && read token <rival && [ "$token" -gt "$DLOCK_TOKEN" ] && : >began-late
setsid cat <&8 &
: >begun
wait
: >ended
exit {OWN_STATUS}
"""
RIVAL = "echo $DLOCK_TOKEN >rival; exec 9>work; flock -n 9 || : >outlived"


@dataclasses.dataclass(frozen=True)
class Series:
    """The scene says what happens once the work has begun. ends: it ends by itself. job: the same, with --every. cut: the node falls silent.
    broken: an operator breaks the lock."""
    scene: str
    target: str
    fault: str
    has_cgroup: bool = False

    def __str__(self):
        return f"{self.scene} {self.target} {self.fault} {'cgroup' if self.has_cgroup else 'no-cgroup'}"


@dataclasses.dataclass
class Outcome:
    calls: list         # of the target, up to the fault
    files: set          # that the work, the rival and inject.c have created
    status: int | None  # None: some process has not ended
    said: str
    is_free: bool
    record: str | None  # the result of a job


def judge(series, outcome):
    """Yields each promise that the run has broken."""
    if "outlived" in outcome.files:
        yield "the work has outlived its lock"
    if "began-late" in outcome.files:
        yield "the work has begun after the next holder"
    if not outcome.is_free:
        yield "the lock stays held"
    if outcome.status is None:
        yield "a process does not end"
    elif outcome.status not in true_statuses(series, outcome):
        yield "the status is not true"
    if "--hold-at-least" in outcome.said or ("nothing was run" in outcome.said and "begun" in outcome.files):
        yield "the message is not true"
    if outcome.record in ("ok", "runs"):
        yield "the record of the job is not true"


def true_statuses(series, outcome):
    statuses = set()
    if series.fault in ("kill-parent", "kill-with-parent") or (series.fault == "kill" and series.target in ("parent", "command")):
        statuses.add(128 + signal.SIGKILL)
    if "ended" in outcome.files:
        statuses.add(OWN_STATUS)
    # The cluster has the status of the work only if the lock has lasted.
    if outcome.record != "failed":
        statuses.add(LOST)
    if "begun" not in outcome.files:
        statuses |= {HELD, UNKNOWN, UNREACHABLE, USAGE, NOT_RUN, NOT_FOUND}
        if series.fault == "terminate-group":
            statuses.add(128 + signal.SIGTERM)
    return statuses


@functools.cache
def names_of_calls():
    macros = subprocess.run(["gcc", "-E", "-dM", "-"], input="#include <sys/syscall.h>", capture_output=True, text=True, check=True).stdout
    return {number: name for name, number in re.findall(r"#define __NR_(\w+) (\d+)", macros)}


def ends_within(process, seconds):
    with contextlib.suppress(subprocess.TimeoutExpired):
        process.wait(seconds)
    return process.returncode is not None


def kill_group(process):
    if process.poll() is None:
        os.killpg(process.pid, signal.SIGKILL)


class Trial(contextlib.ExitStack):
    """One run, with a lock, a directory and a namespace of processes of its own. The point ("sendto", 3) is the third such call."""

    def __init__(self, cluster, cgroup, series, point):
        super().__init__()
        self.cluster, self.cgroup, self.series, self.point = cluster, cgroup, series, point
        self.directory = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(dir=cluster.directory)))
        self.lock = self.directory.name
        self.run = self.relay = None

    def start(self, *words, stdin=subprocess.DEVNULL, stderr=subprocess.DEVNULL):
        # The search for leaks does not work in a process that is traced.
        environment = environment_of(self.cluster, ASAN_OPTIONS="detect_leaks=0")
        process = self.enter_context(subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *words], cwd=self.directory, env=environment,
                                                      stdin=stdin, stdout=subprocess.DEVNULL, stderr=stderr, start_new_session=True))
        self.callback(kill_group, process)
        return process

    def start_run(self):
        options = ("--every", "1d") if self.series.scene == "job" else ()
        if self.series.scene == "cut":
            self.relay = self.start("socat", "UNIX-LISTEN:relay,fork", f"UNIX-CONNECT:{self.cluster.leader.address}")
            wait_until(lambda: self.has("relay"), "the relay listens")
            options = ("--server", self.directory / "relay")
        call = next(number for number, name in names_of_calls().items() if name == self.point[0])
        prepare = f"echo 0 >'{self.cgroup}/cgroup.procs'" if self.series.has_cgroup else "mount -t tmpfs none /sys/fs/cgroup"
        with open(self.directory / "said", "w") as said:
            self.run = self.start("unshare", "--pid", "--kill-child", "--mount-proc", "sh", "-ec", f'{prepare}; exec "$@"', "sh",
                                  BUILD / "tests/inject", FORKS[self.series.target], call, str(self.point[1]), self.series.fault,
                                  DLOCKCTL, "run", *TIMES, *options, self.lock, "sh", "-c", WORK, stdin=subprocess.PIPE, stderr=said)

    def start_rival(self):
        return self.start(DLOCKCTL, "run", "--wait", self.lock, "sh", "-c", RIVAL)

    def has(self, name):
        return (self.directory / name).exists()

    def wait_for(self, *names, seconds=PATIENCE):
        """Returns whether one of these files has appeared before the end of the run."""
        end = time.monotonic() + seconds
        while not any(map(self.has, names)) and self.run.poll() is None and time.monotonic() < end:
            time.sleep(0.05)
        return any(map(self.has, names))

    def end_fault(self, rival):
        ends_within(rival, LASTING_S)
        if self.run.poll() is None:
            for injector in children_of(self.run.pid):
                with contextlib.suppress(ProcessLookupError):
                    os.kill(injector, signal.SIGUSR1)

    def play_scene(self):
        if self.series.scene == "cut":
            os.killpg(self.relay.pid, signal.SIGSTOP)
        elif self.series.scene == "broken":
            tool(self.cluster, "break", "--reason", "test", self.lock)
        else:
            self.run.stdin.close()

    def play(self):
        is_lasting = self.series.fault in LASTING_FAULTS
        self.start_run()
        # Nothing tells whether a fault keeps the work from beginning. If that guess is wrong, the trial only proves less.
        if is_lasting and self.wait_for("begun", "struck") and not self.wait_for("begun", seconds=0.5):
            self.end_fault(self.start_rival())
        if self.wait_for("begun"):
            self.play_scene()
        rival = self.start_rival()
        if is_lasting and self.wait_for("struck"):
            self.end_fault(rival)
        ends_within(self.run, PATIENCE)
        is_free = ends_within(rival, PATIENCE) and rival.returncode == 0
        job = tool(self.cluster, "--json", "jobs", self.lock)[1] if self.series.scene == "job" else ""
        return Outcome(calls=[names_of_calls().get(call, call) for call in (self.directory / "calls").read_text().split()],
                       files=set(os.listdir(self.directory)), status=self.run.returncode, said=(self.directory / "said").read_text(),
                       is_free=is_free, record=json.loads(job or "{}").get("result"))


def choose_points(series, calls, has_sanitizer):
    """Each kind of call is counted by itself. Otherwise one more poll would shift all later calls, and a trial could miss its own."""
    names = {"fail": FALLIBLE_CALLS, "keep-failing": ALLOCATING_CALLS}.get(series.fault, set(calls))
    if has_sanitizer:
        names = names - {"mmap"}  # it ends the process if one of its own fails
    # The calls before main() are those of the loader.
    first = calls.index("fcntl") if series.target == "parent" else 0
    return [(calls[index], calls[:index + 1].count(calls[index])) for index in range(first, len(calls)) if calls[index] in names]


def sweep(all_series):
    if platform.machine() != "x86_64":
        raise Skipped("inject.c needs amd64")
    chosen = [series for series in all_series if set(os.environ.get("SWEEP", "").split()) <= set(str(series).split())]
    failures, struck = [], 0
    with Cluster(followers=0, settings=STEADY) as cluster, own_cgroup() as cgroup, concurrent.futures.ThreadPoolExecutor(TRIALS_AT_ONCE) as pool:
        def play(series, point=NO_FAULT):
            with Trial(cluster, cgroup, series, point) as trial:
                return trial.play()

        trials = []
        for series, plain in zip(chosen, list(pool.map(play, chosen))):
            assert plain.status == (OWN_STATUS if series.scene in ("ends", "job") else LOST) and plain.calls, (series, plain)
            assert not list(judge(series, plain)), (series, plain)
            trials += [(series, point) for point in choose_points(series, plain.calls, is_sanitized(cluster.leader))]
        for (series, point), outcome in zip(trials, pool.map(lambda trial: play(*trial), trials)):
            struck += "struck" in outcome.files
            if broken := ", and ".join(judge(series, outcome)):
                failures.append(f"{series}, at {point} (last: {' '.join(outcome.calls[-3:])}): {broken}; status {outcome.status}, {outcome.said!r}")
    print(f"      {struck} faults in {len(trials)} trials", flush=True)
    assert not failures, "\n" + "\n".join(failures)
    # The number of calls varies with the load, so some runs end before their fault.
    assert struck > len(trials) / 10
