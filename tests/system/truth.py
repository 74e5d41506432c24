"""A cluster in which canaries do real work, and the comparison of their fate with the list of problems.

The canaries are the truth. Each host takes locks through dlockctl, HTTP and Redis (programs/canary.py). A job of root and one of
ann are due every minute. The service "app" runs with an address. And host3 needs a reboot, for which it waits in the queue.
"""
import json
import os
import re
import sys
import time
import traceback
from collections.abc import Callable
from typing import NamedTuple

from dlock import BUILD, PACKAGES, ROOT, debs
from lab import wait_until
from test_jobs import inside
from watcher import SLACK_S, Service, read_proc, runs

sys.path.append(str(ROOT / "tests/cluster"))
from disk import Disk

ALL_PACKAGES = (*PACKAGES, "dlock-web", "dlock-redis", "dlock-reboot")
APP, ADDRESS = Service("app"), "10.77.0.100"
# A canary has failed if its last success is older.
LOCK_S, JOB_S = 10 + SLACK_S, 90
# dlock-alarms(7) states at most a minute for a report, and ten seconds for its way. A look takes some time too.
STATED_S = 80
WANTED = "[Install]\nWantedBy=multi-user.target\n"
FILES = {
    "/etc/systemd/system/canary.service":
        f"[Service]\nExecStart=python3 /usr/local/bin/canary.py\nRuntimeDirectory=canary\n{WANTED}",
    "/etc/systemd/system/app.service": f"[Service]\nExecStart=sleep infinity\nUser=ann\n{WANTED}",
    "/usr/local/bin/backup": "#!/bin/sh\ntouch /var/tmp/backup\n",
    "/home/ann/report": "#!/bin/sh\ntouch /var/tmp/report\n",
}
START_WORK = f"""set -e
systemctl daemon-reload
systemctl -q enable --now dlock-web.socket dlock-redis.socket canary
dlockctl job add backup '* * * * *' /usr/local/bin/backup
dlockctl job add --user ann report '* * * * *' /home/ann/report
dlockctl service add app --address {ADDRESS}
"""
# While host1 has the lock of the reboots, host3 waits for its turn.
KEEP_REBOOTS, ALLOW_REBOOTS = "dlockctl -c keeper lock --wait reboot", "dlockctl -c keeper unlock reboot"


def is_chosen(name):
    return any(word in name for word in os.environ.get("ONLY", "").split(","))


def age_s(host, path):
    try:
        return time.time() - inside(host, path).stat().st_mtime
    except OSError:
        return float("inf")


class Site:
    """host1 to host3 vote. host4, if there is one, has only the packages."""

    def __init__(self, labs, count=3, build=BUILD):
        self.lab = labs.boot(*(f"host{number}" for number in range(1, count + 1)))
        self.hosts, self.by_name = self.lab.hosts[:3], {host.name: host for host in self.lab.hosts}
        self.disks = {}
        self.lab.each(lambda host: self.install(host, build))
        self.host1.run(f"dlockctl create {self.host1.address}", bound=120)
        self.host1.run("dlockctl allow redis-key/ dlock-redis")
        for host in self.hosts[1:]:
            self.join(host)
        for host in self.hosts:
            host.run(START_WORK, bound=300)
        # The timer may just have begun a run, which refuses another one.
        for job in ("backup", "report"):
            wait_until(lambda job=job: self.host1.ok(f"dlockctl job run {job}"), f"a run of {job}")
        self.host1.run(KEEP_REBOOTS)
        self.host3.run("touch /run/reboot-required")
        self.wait_until_well()

    def __getattr__(self, name):
        if not name.startswith("host"):
            raise AttributeError(name)
        return self.by_name[name]

    @staticmethod
    def install(host, build):
        host.install_debs(debs(build, ALL_PACKAGES))
        host.run("useradd -m ann")
        for path, text in FILES.items():
            host.write(path, text, 0o755 if text.startswith("#!") else None)
        host.push(ROOT / "tests/system/programs/canary.py", "/usr/local/bin/canary.py")
        host.write("/usr/local/bin/hasty", (BUILD / "tests/hasty").read_bytes(), 0o755)

    def join(self, host, options=""):
        if not host.is_up():
            host.boot()
        code = self.host1.out(f"dlockctl invite --quiet {options}")
        host.run(f"dlockctl join {self.host1.address} {code}", bound=300)
        # A node tells the name of its host up to half a second after it has joined.
        wait_until(lambda: host.name in self.host1.out("dlockctl members"), "the name of the new host")

    def remove(self, host):
        """Returns what the command has printed."""
        (node,) = (line.split()[0] for line in self.host1.out("dlockctl members").splitlines() if host.name in line)
        return self.host1.out(f"dlockctl remove {node}")

    def give_disks(self):
        """The nodes get disks that fail on command."""
        for host in self.hosts:
            variables = names_of(host)
            host.push(BUILD / "tests/disk.so", "/usr/local/lib/disk.so")
            host.write(f"/etc/systemd/system/{variables['NODE']}.service.d/disk.conf",
                       "[Service]\nEnvironment=LD_PRELOAD=/usr/local/lib/disk.so DISK_DIRECTORY=/run/disk\n"
                       "ReadWritePaths=/run/disk\n")
            self.disks[host] = Disk("", inside(host, "/run/disk"), None)
            host.run(f"touch /run/disk/undo.0 /run/disk/undo.1 && chown -R dlock /run/disk && systemctl daemon-reload && systemctl restart {variables['NODE']}")
            self.wait_until_well()

    # --- the truth, and the list ---

    def failing_canaries(self):
        """Such as "http on host2", or "service"."""
        up = [host for host in self.hosts if host.is_up()]
        failing = {f"{way} on {host.name}" for host in up for way in ("dlockctl", "http", "redis")
                   if age_s(host, f"/run/canary/{way}") > LOCK_S}
        failing |= {job for job in ("backup", "report") if min(age_s(host, f"/var/tmp/{job}") for host in up) > JOB_S}
        serving = [host for host in up if runs(host, APP)]
        if len(serving) != 1 or f" {ADDRESS}\n" not in (read_proc(serving[0], "net/fib_trie") or ""):
            failing.add("service")
        return failing

    def is_reboot_pending(self):
        shown = json.loads(self.host1.run("dlockctl --json --timeout 3s show reboot", check=False).stdout or "{}")
        return shown.get("host") == "host1" and any(each["host"] == "host3" for each in shown["queue"] or ())

    def has_failed(self, canary):
        return not self.is_reboot_pending() if canary == "reboot" else canary in self.failing_canaries()

    @staticmethod
    def problems(host):
        return json.loads(host.run("hasty --json --timeout 5s status --problems", check=False).stdout)["problems"]

    def describe(self):
        lists = {host.name: [each["text"] for each in self.problems(host)] for host in self.hosts if host.is_up()}
        return f"failing: {sorted(self.failing_canaries())}, reboot pending: {self.is_reboot_pending()}, listed: {lists}"

    def wait_for(self, event, what, bound):
        """Looks seldom, because each look costs processes on all hosts."""
        end = time.monotonic() + bound + SLACK_S
        while not (value := event()):
            assert time.monotonic() < end, f"waited {bound} s in vain for {what}; {self.describe()}"
            time.sleep(1.5)
        return value

    def wait_until_well(self):
        """Each lock canary succeeds anew, all others work, and no host lists a problem."""
        def is_well():
            waited_s = time.time() - begin
            return (all(age_s(host, f"/run/canary/{way}") < waited_s for host in self.hosts for way in ("dlockctl", "http", "redis"))
                    and not self.failing_canaries() and not any(map(self.problems, self.hosts)) and self.is_reboot_pending())
        begin = time.time()
        self.wait_for(is_well, "all canaries to work, and the lists to be empty", 150)


def names_of(host):
    """For the shell lines of a fault. The hosts have joined in the order of their numbers."""
    number = int(host.name[-1]) - 1
    unit, name = (f"dlock-follower@{number}", f"follower-{number}") if number else ("dlock-leader", "leader")
    peer = f"dlock-follower-peer@{number}" if number else "dlock-leader-peer"
    return {"NODE": unit, "NAME": name, "DATA": f"/var/lib/dlock/{name}", "ALL": f"{unit}.socket {peer}.socket {unit}.service"}


# drop_in UNIT LINE... changes a unit until "drop_in UNIT" takes that back.
SHELL = """set -e
drop_in() {
        file=/run/systemd/system/$1.d/fault.conf; shift
        mkdir -p "${file%/*}"; printf '%s\\n' "$@" >"$file"; systemctl daemon-reload
}
"""


def act(site, host, action):
    """action: shell lines for that host, or a function of the site and the host."""
    if callable(action):
        action(site, host)
    elif action:
        host.run(SHELL + "".join(f"{key}='{value}'\n" for key, value in names_of(host).items()) + action, bound=300)


class Fault(NamedTuple):
    name: str                    # it begins with the public report that it comes from, if any
    cause: str | Callable
    repair: str | Callable = ""
    shows: str = ""              # a pattern in what the advised commands print; "": they cure the fault
    stalls: str = ""             # a canary that must fail, so the fault is real; "": it takes only a reserve
    hosts: str = "host2"         # where it happens, with spaces between them
    says: str = ""               # a pattern for the problem, if its host's name is not enough
    cuts_off: bool = False       # these hosts cannot reach the cluster, so they may list any problem
    heals: bool = False          # dlock gets over it without a person
    is_last: bool = False        # the cluster is not repaired
    is_of_a_host: bool = True
    must_alarm: bool = False     # the problem counts only when it may no longer end by itself


def find_problems(site, fault, culprits):
    """The problems about the fault, once each host lists them. No lasting problem may blame only other hosts."""
    found = []
    for host in (host for host in site.hosts if host.is_up()):
        listed = site.problems(host)
        if fault.cuts_off and host in culprits:
            found += listed
            if not listed:
                return None
            continue
        named = [(each, set(re.findall(r"host\d", each["text"]))) for each in listed]
        wrong = [each for each, names in named if names and not names & set(fault.hosts.split()) and not each["may_heal"]]
        assert not wrong, f"{host.name} blames the wrong host: {wrong}"
        mine = [each for each, names in named if re.search(fault.says, each["text"]) and (names or not fault.is_of_a_host)
                and not (fault.must_alarm and each["may_heal"])]
        if not mine or (fault.is_of_a_host and not all(any(one.name in each["text"] for each in mine) for one in culprits)):
            return None
        found += mine
    return found


def follow_advice(site, fault, culprits, attempts):
    """Types the commands on the host that has the fault. Returns whether they have done their part.

    People begin at the top of the list. So the first command alone must cure a fault that has no cause to show."""
    problems = find_problems(site, fault, culprits) or []
    host = next(host for host in (*culprits, *site.hosts) if host.is_up())
    commands = sorted({each["command"] for each in (problems if fault.shows else site.problems(host)[:1])})
    said = {command: host.run(f"exec 2>&1; {command}", check=False).stdout for command in commands}
    attempts.append(f"{[each['text'] for each in problems]}: {commands} printed:\n{''.join(said.values())[-3000:]}")
    return commands and re.search(fault.shows, "".join(said.values()))


def compare(site, fault, culprits):
    begin = time.monotonic()
    if fault.stalls:
        site.wait_for(lambda: site.has_failed(fault.stalls), f"the canary {fault.stalls} to fail", STATED_S)
    if fault.heals:
        site.wait_until_well()
        site.wait_until_well()  # a fault may take a moment to show
        return "healed"
    problems = site.wait_for(lambda: find_problems(site, fault, culprits), "each host to list it",
                             round(STATED_S - (time.monotonic() - begin)))
    took_s, attempts = time.monotonic() - begin, []
    # A host that is cut off may need longer for its own report than the others for its absence, whose wait is faked.
    try:
        site.wait_for(lambda: follow_advice(site, fault, culprits, attempts), "the advice to help", STATED_S - round(took_s))
    except AssertionError as error:
        raise AssertionError(attempts[-1]) from error
    if not fault.shows and not fault.repair:
        site.wait_until_well()
    return f"after {took_s:.0f} s: {problems[0]['text']}"


def play(site, faults):
    """Goes on after a fault that dlock misses, as long as the repair works."""
    missed = []
    for fault in (fault for fault in faults if is_chosen(fault.name)):
        culprits, begin = [site.by_name[name] for name in fault.hosts.split()], time.monotonic()
        for host in culprits:
            act(site, host, fault.cause)
        cause_s = time.monotonic() - begin
        try:
            outcome = compare(site, fault, culprits)
        except AssertionError:
            outcome = f"MISSED\n{traceback.format_exc()}"
            missed.append(fault.name)
        print(f"    {time.strftime('%T')} {fault.name} ({cause_s:.0f} s to cause it): {outcome}", flush=True)
        if not fault.is_last:
            for host in culprits:
                act(site, host, fault.repair)
            site.wait_until_well()
    assert not missed, missed


def wait_for_line(host, command, text):
    wait_until(lambda: text in host.run(command, check=False).stdout, f"{command} to say {text}")
