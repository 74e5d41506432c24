"""A dlockctl run in the background, its processes and its terminal."""
import contextlib
import json
import os
import pathlib
import pty
import select
import signal
import subprocess
import tempfile
import time

from commands import tool, variables_of
from nodes import BUILD, DLOCKCTL, PATIENCE, missed_if, open_files, wait_until

HELD, LOST, UNKNOWN, UNREACHABLE, USAGE, NOT_RUN, NOT_FOUND = 119, 120, 121, 122, 125, 126, 127
CGROUPS = ("/sys/fs/cgroup", "/sys/fs/cgroup/unified")
# Writes its number, and so does one that has got away by the book: orphaned, in a session of its own, deaf to what can be ignored.
GETAWAY = """
(setsid sh -c 'trap "" TERM HUP INT; echo $$ >>"$PIDS"; while :; do sleep 0.05; done' &)
until [ -s "$PIDS" ]; do sleep 0.01; done
echo $$ >>"$PIDS"
while :; do sleep 0.05; done
"""


def now_ns():
    return time.clock_gettime_ns(time.CLOCK_BOOTTIME)


def state_of(pid):
    """The letter of proc(5); X when there is no such process."""
    try:
        with open(f"/proc/{pid}/stat") as file:
            return file.read().rsplit(")", 1)[1].split()[0]
    except OSError:
        return "X"


def is_alive(pid):
    """Zombies are not."""
    return state_of(pid) not in "ZX"


def environment_of(cluster, **more):
    return {**variables_of(cluster, cluster.directory), "PIDS": str(cluster.directory / "pids"), "D": str(cluster.directory), "DLOCKCTL": str(DLOCKCTL), **more}


def children_of(pid):
    with contextlib.suppress(OSError), open(f"/proc/{pid}/task/{pid}/children") as file:
        return [int(child) for child in file.read().split()]
    return []


def below(pid):
    """The process and its descendants, parents first."""
    pids = [pid]
    for each in pids:
        pids += children_of(each)
    return pids


def sockets_of(pid):
    return {file for file in open_files(pid) if file.startswith("socket:")}


class Run:
    """A dlockctl run in the background; whoever leaves the context leaves nothing behind."""

    def __init__(self, cluster, *arguments, program=(DLOCKCTL,), environment=None, **more):
        options = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True, "start_new_session": True, **more}
        self.cluster = cluster
        self.process = subprocess.Popen([*program, "run", *arguments], env=environment or environment_of(cluster), **options)
        self.pids = []

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for pid in (*self.guardians(), self.process.pid, *self.pids):
            with contextlib.suppress(OSError):
                # Not somebody else who has got the number since.
                with open(f"/proc/{pid}/environ", "rb") as file:
                    if str(self.cluster.directory).encode() in file.read():
                        os.kill(pid, signal.SIGKILL)
        self.process.wait()
        for name in ("pids", "ready"):
            (self.cluster.directory / name).unlink(missing_ok=True)

    def guardians(self):
        """Its child, as soon as there is one. Before that it has another for a moment, which starts the watcher and stays in its group."""
        with contextlib.suppress(OSError):
            return [pid for pid in children_of(self.process.pid) if os.getpgid(pid) == pid]
        return []

    def guardian(self):
        return wait_until(self.guardians, "there is a guardian")[0]

    def wait_for_pids(self, count=2):
        file = self.cluster.directory / "pids"
        self.pids = wait_until(lambda: file.exists() and len(lines := file.read_text().split()) >= count and [int(pid) for pid in lines],
                               lambda: f"{count} processes run: {self.process.poll()} "
                                       f"{self.process.stderr and self.process.stderr.read() if self.process.poll() else ''}")
        return self.pids

    def wait_for_file(self, name):
        file = self.cluster.directory / name
        wait_until(lambda: file.exists() and file.read_text().endswith("\n"), lambda: f"{name} is written: {self.process.poll()}")
        return file.read_text().splitlines()

    def finish(self, bound=PATIENCE):
        """(status, stdout, stderr)"""
        out, error = self.process.communicate(timeout=bound)
        return self.process.returncode, out, error

    def finish_with(self, text, bound=PATIENCE):
        out, error = self.process.communicate(text, timeout=bound)
        return self.process.returncode, out, error

    def wait_until_dead(self, bound=PATIENCE):
        """When that was, at the latest, by CLOCK_BOOTTIME."""
        end = time.monotonic() + bound
        while any(is_alive(pid) for pid in self.pids):
            assert time.monotonic() < end, "the tree does not die"
            time.sleep(0.002)
        return now_ns()


def run(cluster, *arguments, **more):
    return tool(cluster, "run", *arguments, **more)


def owner(cluster, lock="job"):
    return json.loads(tool(cluster, "--json", "check", "--consistent", lock)[1])["owner"]


def waiters(cluster, lock="job"):
    return json.loads(tool(cluster, "--json", "show", "--consistent", lock)[1])["waiting"]


def take_away(cluster, lock="job"):
    """What an operator does who thinks that the holder is dead: the lease is over, and the holder does not know."""
    assert tool(cluster, "--client", owner(cluster, lock), "release", lock)[0] == 0


def one_line(error):
    return error.startswith("dlockctl: ") and error.count("\n") == 1


def interrupt_group(job):
    os.killpg(job.process.pid, signal.SIGTERM)


def at_moment(cluster, moment):
    """The environment with which tests/cluster/moment.c sends a signal just then."""
    return environment_of(cluster, LD_PRELOAD=str(BUILD / "tests/moment.so"), MOMENT=moment, ASAN_OPTIONS="verify_asan_link_order=0")


def cgroup_in(cluster, *words, **more):
    """Where a command is that is run so."""
    with Run(cluster, *words, "grep", "^0::", "/proc/self/cgroup", **more) as job:
        status, out, error = job.finish()
    assert error == "" and (status, bool(out)) in ((0, True), (1, False)), (status, out, error)
    return out.strip()


def cgroups_are_given(cluster):
    given = "/run-dlock-" in cgroup_in(cluster, "where")
    with open("/proc/self/cgroup") as file:
        own = [line[4:].strip() for line in file if line.startswith("0::/")]
    # On a host of systemd it depends on what the tests were started from.
    assert given or os.path.exists("/run/systemd/system") or not any(os.access(f"{top}/{path}/cgroup.procs", os.W_OK) for top in CGROUPS for path in own)
    return given


@contextlib.contextmanager
def own_cgroup():
    """The directory of a new cgroup of version 2, for root. At the end, all in it is killed and removed."""
    top = next(top for top in CGROUPS if os.path.exists(f"{top}/cgroup.controllers"))
    cgroup = pathlib.Path(tempfile.mkdtemp(prefix="dlock-test-", dir=top))
    try:
        # Under systemd, a run needs this mark to create a cgroup below.
        os.setxattr(cgroup, "user.delegate", b"1")
        yield cgroup
    finally:
        (cgroup / "cgroup.kill").write_text("1")
        wait_until(lambda: "populated 0" in (cgroup / "cgroup.events").read_text(), "the cgroup is empty")
        for directory, _, _ in os.walk(cgroup, topdown=False):
            os.rmdir(directory)


def kill_both(job):
    """As kill -9 does it: neither has the time to do what takes some when the other dies."""
    for pid in (job.guardian(), job.process.pid):
        os.kill(pid, signal.SIGKILL)


def keeps(cluster, seconds):
    """Whoever has the lock still has it so much later, and all the time."""
    holder, end = owner(cluster), time.monotonic() + seconds
    with missed_if(lambda: owner(cluster) is None):
        assert holder, "nobody has the lock"
        while time.monotonic() < end:
            assert owner(cluster) == holder, "the lock was lost"
    return True


class Terminal:
    """An interactive shell on a pty."""

    def __init__(self, cluster):
        self.pid, self.fd = pty.fork()
        if self.pid == 0:
            os.execvpe("bash", ["bash", "--norc", "--noprofile", "-i"], {**environment_of(cluster), "PS1": "ready> ", "TERM": "dumb", "HISTFILE": ""})
        self.text = ""
        self.expect("ready> ")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        os.close(self.fd)
        with contextlib.suppress(OSError):
            os.kill(self.pid, signal.SIGHUP)
        os.waitpid(self.pid, 0)

    def say(self, text):
        os.write(self.fd, text.encode())

    def expect(self, what):
        """Everything up to that, which is dropped."""
        end = time.monotonic() + PATIENCE
        while what not in self.text:
            assert select.select([self.fd], [], [], max(0, end - time.monotonic()))[0], f"no {what!r} in {self.text!r}"
            self.text += os.read(self.fd, 65536).decode(errors="replace")
        before, _, self.text = self.text.partition(what)
        return before
