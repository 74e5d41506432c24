"""A watcher outside of the hosts. It sees where services really run, and compares what dlock says with that.

One thread reads cgroups and mount tables, and needs nothing of a host. It notes a service, a mount, a file system
check or the work of a oneshot unit that is on two hosts.
One more thread for each host asks "dlockctl service" and /here/NAME there.
"""
import contextlib
import ctypes
import http.client
import json
import os
import pathlib
import socket
import struct
import subprocess
import threading
import time
from typing import NamedTuple

SLACK_S = float(os.environ.get("SLACK") or 0)
# How long an answer may be wrong: at any time, and after a host or its network was lost or came back.
WRONG_S, WRONG_AFTER_LOSS_S = 3, 15
LOOK_S, ASK_S = 0.04, 0.5
CLONE_NEWNET = 0x40000000
NETLINK_SOCK_DIAG, SOCK_DIAG_BY_FAMILY, DUMP, TCP_LISTEN = 4, 20, 0x301, 10
CLAIMS_TO_RUN = ("running", "not watched")


class Service(NamedTuple):
    name: str
    cgroup: str = ""             # below system.slice, if it is not NAME.service
    port: int = 0                # it serves while it listens there
    mount: str = ""
    ready: str = ""              # a file that says "ready", of a server that listens before it serves
    parts: tuple[str, ...] = ()  # other cgroups that must not be on another host, such as the mount's fsck
    work: str = ""               # of a oneshot unit: a file that its start makes, and its stop deletes

    @property
    def hold(self):
        return f"dlock-hold@{self.name}.service"

    @property
    def supervisor(self):
        return f"dlock-check@{self.name}.service"


# --- what really happens on a host, which may be paused or cut off ---------------------------------------------------


def read_proc(host, path):
    with contextlib.suppress(OSError):
        return pathlib.Path(f"/proc/{host.leader}/{path}").read_text()
    return None


def pids_in(host, cgroup):
    for hierarchy in ("unified/", "", "systemd/"):
        text = read_proc(host, f"root/sys/fs/cgroup/{hierarchy}system.slice/{cgroup}/cgroup.procs")
        if text is not None:
            return text.split()
    return []


def has_processes(host, cgroup):
    return bool(pids_in(host, cgroup))


def runs(host, service):
    if service.work:
        return read_proc(host, f"root{service.work}") is not None
    return has_processes(host, service.cgroup or f"{service.name}.service")


def is_mounted(host, service):
    return bool(service.mount) and f" {service.mount} " in (read_proc(host, "mountinfo") or "")


def uses(host, service):
    return runs(host, service) or is_mounted(host, service) or any(has_processes(host, part) for part in service.parts)


@contextlib.contextmanager
def network_of(host):
    """This thread's new sockets are in the host's network."""
    setns = ctypes.CDLL(None).setns
    with open("/proc/thread-self/ns/net", "rb") as own, open(f"/proc/{host.leader}/ns/net", "rb") as other:
        if setns(other.fileno(), CLONE_NEWNET):
            raise OSError("cannot enter the host's network")
        try:
            yield
        finally:
            setns(own.fileno(), CLONE_NEWNET)


def listening(diag, family):
    """The TCP ports. /proc/net/tcp would be slow, because it walks the table of all connections."""
    diag.send(struct.pack("IHH8xBB2xI48x", 72, SOCK_DIAG_BY_FAMILY, DUMP, family, socket.IPPROTO_TCP, 1 << TCP_LISTEN))
    while True:
        data = diag.recv(65536)
        while data:
            size, kind = struct.unpack_from("IH", data)
            if kind != SOCK_DIAG_BY_FAMILY:
                return
            yield int.from_bytes(data[20:22], "big")
            data = data[size:]


def ports_of(host):
    with contextlib.suppress(OSError), network_of(host), \
            socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, NETLINK_SOCK_DIAG) as diag:
        return {*listening(diag, socket.AF_INET), *listening(diag, socket.AF_INET6)}
    return set()


def serves(host, service, ports=None):
    if service.port:
        return service.port in (ports or ports_of(host))
    return runs(host, service) and all(has_processes(host, part) for part in service.parts)


def is_supervised(host, service):
    """The commands before and after the supervisor do not count. Only its own line ends with the name of its unit."""
    if read_proc(host, f"root/run/dlock-hold/dlock-hold@{service.name}.pause") is not None:
        return False
    for pid in pids_in(host, rf"system-dlock\x2dcheck.slice/{service.supervisor}"):
        with contextlib.suppress(OSError):
            if pathlib.Path(f"/proc/{pid}/cmdline").read_text().endswith(f"{service.supervisor}\0"):
                return True
    return False


def is_ready(host, service):
    return not service.ready or "ready" in (read_proc(host, f"root{service.ready}") or "")


class Fact(NamedTuple):
    """About one service on one host."""
    runs: bool
    serves: bool
    is_supervised: bool  # a supervisor runs, and the service is not paused


# --- the judge -------------------------------------------------------------------------------------------------------


def wrong_in_list(states, facts):
    """What is wrong with the holders' states, if anything. Both are by the name of the host."""
    for name, fact in facts.items():
        state = states.get(name)
        if state == "not watched" and not fact.is_supervised:
            continue
        if state in ("not watched", "unknown"):
            return f"it is {state} on {name}"
        if state == "running" and not fact.runs:
            return f"it is said to run on {name}, but does not"
        if fact.serves and state in (None, "stopped", "starting"):
            return f"it serves on {name}, but is said to be {state or 'elsewhere'}"
    return None


def wrong_here(status, state, fact):
    """What is wrong with the status of /here/NAME, if anything. state: of this host in the list."""
    if status == 200 and not fact.runs and fact.is_supervised:
        return "/here answers 200, but it does not run"
    if (status == 200) != (state in CLAIMS_TO_RUN):
        return f"/here answers {status}, but the list says {state}"
    return None


def wrong_without_majority(exit_status, states, status):
    if status == 200 or exit_status == 0 or set(states.values()) - {"unknown"}:
        return f"without a majority, /here answers {status}, and the list has {states} and status {exit_status}"
    return None


# --- what a host says ------------------------------------------------------------------------------------------------


def ask_list(host):
    """(exit status, services by name). The command stays outside the host's processes, so no shutdown waits for it."""
    command = ["nsenter", "-t", str(host.leader), "--mount", "--net", "--uts", "--setuid=65534", "--setgid=65534",
               "/usr/bin/dlockctl", "--json", "--timeout", "2s", "--client", "watcher", "service"]
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, env={}, check=False)
    return done.returncode, {each["service"]: each for each in json.loads(done.stdout or "{}").get("services", ())}


def ask_here(host, service):
    """The status of /here/NAME, or None."""
    with contextlib.suppress(OSError, http.client.HTTPException), network_of(host), \
            contextlib.closing(http.client.HTTPConnection("127.0.0.1", 7480, timeout=4)) as connection:
        connection.request("GET", f"/here/{service.name}")
        return connection.getresponse().status
    return None


class Watcher:
    """A context manager that fails if a service is on two hosts, or if an answer stays wrong for too long.

    starts has each (time, host, service's name). said has each (service's name, state, reason) that a list had.
    """

    def __init__(self, hosts, *services, slack_s=SLACK_S):
        self.hosts, self.services, self.slack_s = hosts, services, slack_s
        self.lab = hosts[0].lab
        self.starts, self.said, self.faults = [], set(), {}
        self.has_looked_at = ()         # the services of the last complete look
        self.compares = True            # False: the hosts' programs are too old to know states
        self.paused = None              # a host whose processes stand still
        self.unwatched = None           # a host whose holds are too old to tell a state
        self.silent = ()                # hosts that are not asked, because their dlock is removed or hangs
        self.answers, self.longest, self.disturbed = 0, (0.0, "none"), 0.0
        self.ends = threading.Event()
        jobs = [(self.look,), *((self.ask, host) for host in hosts)]
        self.threads = [threading.Thread(target=self.guard, args=job) for job in jobs]

    def guard(self, job, *arguments):
        try:
            job(*arguments)
        except Exception as error:
            self.fault("the watcher broke", repr(error))
            raise

    def fault(self, what, detail=""):
        self.faults.setdefault(what, f"{time.strftime('%T')}: {what} {detail}")

    def reachable(self):
        """The hosts that work and reach each other."""
        lost = {self.paused, *self.lab.cut_off}
        return [host for host in self.hosts if host.is_up() and not host.goes_down and host not in lost]

    def look(self):
        before, shape = None, self.reachable()
        while not self.ends.wait(LOOK_S):
            if shape != self.reachable():
                shape, self.disturbed = self.reachable(), time.monotonic()
            hosts, now = [host for host in self.hosts if host is not self.paused], []
            services = self.services
            for service in services:
                users = [host for host in hosts if uses(host, service)]
                # The first one may have stopped while the others were read.
                if len(users) > 1 and uses(users[0], service) and self.paused not in users:
                    self.fault(f"{service.name} was on {' and '.join(host.name for host in users)}")
                now += [(host, service.name) for host in users if runs(host, service)]
            self.starts += [(time.time(), *each) for each in now if before is not None and each not in before]
            before, self.has_looked_at = now, services

    def facts(self):
        ports = {host: ports_of(host) for host in self.hosts}
        return {service: {host.name: Fact(runs(host, service),
                                          serves(host, service, ports[host]) and is_ready(host, service),
                                          host is not self.unwatched and is_supervised(host, service))
                          for host in self.hosts if host is not self.paused} for service in self.services}

    def differences(self, host):
        """What is wrong with the host's answers now, by service and by the facts that they lag behind."""
        exit_status, listed = ask_list(host)
        reachable, found = self.reachable(), {}
        for service, facts in self.facts().items():
            if host.name not in facts:  # It was paused just now.
                continue
            entry = listed.get(service.name, {})
            states = {holder["host"]: holder.get("state") for holder in entry.get("holders", ())}
            status = ask_here(host, service)
            self.said.add((service.name, entry.get("state"), entry.get("reason")))
            case = (service, *(fact.serves for fact in facts.values()))
            if host not in reachable or 2 * len(reachable) <= len(self.hosts):
                found[case] = wrong_without_majority(exit_status, states, status)
            elif exit_status != 0:
                found[case] = f"the list has status {exit_status}"
            else:
                found[case] = (wrong_in_list(states, facts)
                               or wrong_here(status, states.get(host.name), facts[host.name]))
        self.answers += 1
        return {case: text for case, text in found.items() if text}

    def ask(self, host):
        since = {}
        while not self.ends.wait(ASK_S if len(self.services) < 3 else 2 * ASK_S):
            now = time.monotonic()
            is_asked = self.compares and host.is_up() and not host.goes_down and host not in (self.paused, *self.silent)
            wrong = self.differences(host) if is_asked else {}
            since = {case: since.get(case, now) for case in wrong}
            if now - self.disturbed <= WRONG_AFTER_LOSS_S + self.slack_s:
                continue
            for case, text in wrong.items():
                self.longest = max(self.longest, (now - since[case], f"{time.strftime('%T')} {text}"))
                if now - since[case] > WRONG_S + self.slack_s:
                    self.fault(f"{host.name} was wrong about {case[0].name} for too long:", text)

    def check(self):
        assert not self.faults, "\n".join(self.faults.values())

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, kind, *_):
        self.ends.set()
        for thread in self.threads:
            thread.join()
        print(f"      the watcher compared {self.answers} answers; the longest difference apart from losses: "
              f"{self.longest[0]:.1f} s ({self.longest[1]})", *self.faults.values(), sep="\n      ", flush=True)
        if not kind:
            self.check()
