"""The commands of each step of the walk, as the operator types them through sudo.

Each function has the name of its step in walk_model.py, and gets a Turn.
"""
import re
import time
from typing import NamedTuple

from lab import wait_until
from outages import addresses_of
from services import apt_upgrade
from shared_disk import cut_power, is_in_use
from walk_model import MEMBER, NETWORK, NUMBERS, OLD, POWER, Model, may_keep_service
from walk_site import ADDRESSES, APP, CRASH, MOUNT, PACKAGES, RUNS, WORKER, WalkSite

BACKUP = "/var/backups/dlock.db"
START_GATEWAYS = "systemctl -q enable --now dlock-web.socket dlock-redis.socket"
STOP_NODES = "systemctl stop 'dlock-leader*' 'dlock-follower*'"
# The work of the lost hosts has ended before, so the new cluster need not wait for their leases.
RESCUE = "--yes --grants-after 0s"


def has_run(site, name, begin):
    """At some time since the command began, because a preferred host may have taken the service since."""
    (host,) = (host for host in site.hosts if host.name == name)
    history = site.observer.history[APP]
    since = sum(when <= begin for when, _ in history) - 1
    return APP.pids(host) or any(host in places and places[host].pids for _, places in history[since:])


def has_address(host):
    return bool(addresses_of(host) & set(ADDRESSES.values()))


def has_stopped(host):
    """The address would also expire by itself a few seconds later, so only a look at once shows that it was deleted."""
    return not APP.pids(host) and not is_in_use(host) and not has_address(host)


# Check 5: what a command claims must be true when it returns. Each function gets the site, the host, the command's start, and the match.
CLAIMS = {
    r"app: (\w+)\S* has it": lambda site, _, begin, match: has_run(site, match[1], begin),
    r"app runs on (web\d)": lambda site, _, begin, match: has_run(site, match[1], begin),
    r"app is stopped\.": lambda site, *_: all(map(has_stopped, site.hosts)),
    r"app is stopped here": lambda _, host, *__: has_stopped(host),
    r"its floating address is deleted": lambda _, host, *__: not has_address(host),
    r"has left the cluster": lambda _, host, *__: not host.ok("pidof dlockd") and has_stopped(host),
    r" and votes": lambda _, host, *__: host.ok("dlockctl --json members | grep this-host | grep -v learner"),
    r"The new cluster runs on this host": lambda _, host, *__: host.ok("dlockctl status --check"),
}


class Turn(NamedTuple):
    site: WalkSite
    number: int
    before: Model
    after: Model
    is_refused: bool = False

    @property
    def host(self):
        return self.site.hosts[self.number]

    def hosts(self, numbers):
        return [self.site.hosts[number] for number in numbers]

    def type_in(self, command, host=None, *, fails=False):
        """Returns the standard output."""
        host, begin = host or self.host, time.monotonic()
        done = host.run(["sudo", "sh", "-ec", command], user="alice", check=False, bound=180)
        self.site.typed.append(f"{host.name}# {command}  # {time.monotonic() - begin:.0f} s\n{done.stdout}{done.stderr}")
        assert bool(done.returncode) == (fails or self.is_refused), f"{command}: status {done.returncode}"
        assert not done.returncode or done.stdout or done.stderr, f"{command} gives no reason"
        for claim, is_true in CLAIMS.items():
            match = re.search(claim, done.stdout)
            assert not match or is_true(self.site, host, begin, match), f"{command} says '{match[0]}', which is not so"
        return done.stdout

    def add_service(self, numbers):
        for number in numbers:
            wanted = self.after.hosts[number]
            self.type_in(f"dlockctl service add app --address {ADDRESSES[wanted.address]}{' --prefer' * wanted.prefers}", self.site.hosts[number])

    def join(self, hosts):
        for host in hosts:
            self.type_in(f"dlockctl join {self.host.address} {self.type_in('dlockctl invite --quiet').strip()} --yes", host)
            self.type_in(START_GATEWAYS, host)

    def rescue(self, command):
        """The new cluster makes up for no earlier due time, because the old one may have run it."""
        self.type_in(f"dlockctl {command} {RESCUE}")
        self.site.job_since = time.time()

    def cut_power(self, host):
        self.site.collect_runs()
        # A run that has just begun is lost.
        if time.time() % 60 < 10:
            self.site.job_since = time.time()
        if is_in_use(host):
            cut_power(host, MOUNT)
        else:
            host.power_cut()


def create(turn):
    turn.type_in(f"dlockctl create {turn.host.address}; dlockctl allow redis-key/ dlock-redis; {START_GATEWAYS}")
    turn.site.lab.each(lambda host: host.run("systemctl start canary worker"))


def add_service(turn):
    turn.add_service(turn.after.working)


def change_service(turn):
    turn.add_service(turn.after.with_service)


def prefer(turn):
    turn.add_service([turn.number])
    if not turn.before.hosts[turn.number].prefers:
        turn.site.chosen = None


def move(turn):
    before = turn.site.processes()
    # A drained host gets no service. But if it has kept this one, the move has nothing to do, and succeeds.
    if may_keep_service(turn.before, turn.number) and turn.host in turn.site.where(APP):
        turn = turn._replace(is_refused=False)
    turn.type_in("dlockctl service move app $(hostname)")
    if turn.site.processes() != before:
        turn.site.chosen = turn.site.processes()


def stop_service(turn):
    turn.type_in("dlockctl service stop app --reason test")


def start_service(turn):
    turn.type_in("dlockctl service start app")


def open_lock(turn, service, host, said):
    """The operator has stopped the last copy of a removed service, so an absent host may have the lock again."""
    if "a rule keeps all hosts from taking its lock" in said:
        assert turn.before.away, "the lock is closed although no member is away"
        turn.type_in(f"dlockctl allow --remove {service}", host)


def remove_service(turn):
    """The last host lets the service go on without a lock."""
    for host in turn.hosts(turn.before.with_service):
        said = turn.type_in("dlockctl service remove app 2>&1", host)
    if "stays listed as stopped" in said and not turn.after.is_stopped:
        turn.type_in("dlockctl service start app | grep 'may run again'", host)
    turn.type_in(f"systemctl stop 'visitor-*' app {MOUNT}", host)
    open_lock(turn, "app", host, said)


def add_crashing(turn):
    """The service works until all hosts have added it."""
    for command in (f"rm -f {CRASH}; dlockctl service add frail", f"touch {CRASH}"):
        for host in turn.hosts(turn.after.working):
            turn.type_in(command, host)


def remove_crashing(turn):
    for host in turn.hosts(turn.before.find(turn.before.working, has_crashing=True)):
        said = turn.type_in("dlockctl service remove frail 2>&1; systemctl stop frail; systemctl reset-failed 'frail*'", host)
        open_lock(turn, "frail", host, said)


def fail_job(turn):
    """Each such job has a new name, because dlock would call a job with many failures unreliable."""
    job = f"audit{len(turn.site.failed_jobs) + 1}"
    turn.site.failed_jobs.append((job, turn.host))
    turn.type_in(f"dlockctl run --once-for first {job} -- sh -c 'echo no space; exit 3'", fails=True)


def repair_job(turn):
    turn.type_in(f"dlockctl run --once-for second {turn.site.failed_jobs[-1][0]} true")


def set_up_job(turn, is_from_file):
    if turn.before.has_job_ended or not turn.before.find(has_job=True):
        turn.site.new_jobs.append(time.time())
    for host in turn.hosts(turn.after.working):
        add = f"dlockctl job add --user bob backup '* * * * *' -- 'date +%s.%N >>{RUNS}'"
        apply = rf"printf '%s\n' 'backup: * * * * * bob date +\%s.\%N >>{RUNS}' | dlockctl job apply -"
        had_service = host.ok("test -e /etc/systemd/system/dlock-job-backup.service")
        is_applied = host.ok("grep -q 'job apply' /etc/systemd/system/dlock-job-backup.service")
        if is_applied and not is_from_file:
            turn.type_in(add, host, fails=True)
        turn.type_in(apply if is_from_file or is_applied else add, host)
        # A host that has left keeps the job's files. With those, the job goes on where it was removed, so also with its pause.
        if had_service and turn.before.has_job_ended and "stays paused" in turn.site.typed[-1]:
            turn.type_in("dlockctl job resume backup", host)


def add_job(turn):
    set_up_job(turn, is_from_file=False)


def apply_jobs(turn):
    set_up_job(turn, is_from_file=True)


def pause_job(turn):
    turn.type_in("dlockctl job pause backup")


def resume_job(turn):
    turn.type_in("dlockctl job resume backup")


def remove_job(turn):
    for host in turn.hosts(turn.before.find(turn.before.working, has_job=True)):
        turn.type_in("dlockctl job remove backup", host)


def add_rule(turn):
    turn.type_in("dlockctl allow --yes ruled/ alice@$(hostname) bob")


def drain(turn):
    turn.type_in("dlockctl drain", fails=turn.before.takers == [turn.number])


def undrain(turn):
    turn.type_in("dlockctl undrain")


def leave(turn):
    """It only drains the host if no other can take the service."""
    turn.type_in("dlockctl leave --yes", fails=turn.after.hosts[turn.number].node == MEMBER)


def join(turn):
    # The last backup may have other names for the nodes.
    turn.site.backup = None
    turn.join(turn.hosts(set(turn.after.present) - set(turn.before.present)))


def remove_node(turn):
    turn.type_in(f"dlockctl remove {turn.host.name}.$(dnsdomainname)", turn.hosts(turn.after.working)[0])


def recover(turn):
    if turn.is_refused:
        # Right after a rescue, dlock takes the command for a repetition.
        turn._replace(is_refused=False).type_in(f"dlockctl recover {RESCUE} 2>&1 | grep -E 'still works|has its new cluster already'")
        return
    for host in turn.hosts(set(turn.before.present) - {turn.number}):
        turn.cut_power(host)
    wait_until(lambda: not turn.host.ok("dlockctl status --check"), "the majority to be lost")
    turn.site.new_jobs.append(time.time())
    turn.site.alarm.doubt(turn.site.hosts)
    turn.rescue("recover")


def restore(turn):
    """From the last backup. The operator has made one after each change of what the cluster stores."""
    site, hosts, model = turn.site, turn.hosts(turn.after.present), turn.before
    stored = (model._replace(hosts=()), len(site.failed_jobs), site.alarm.stored(),
              {site.hosts[each]: host for each, host in enumerate(model.change(NUMBERS, has_restored=False).hosts)})
    if not site.backup or site.backup[0] != stored:
        turn.type_in(f"dlockctl backup --force {BACKUP}")
        site.backup = stored, site.lab.directory / "backup.db"
        turn.host.pull(BACKUP, site.backup[1])
    for host in hosts:
        turn.type_in(f"{STOP_NODES}; rm -rf /var/lib/dlock/*", host)
    wait_until(lambda: not site.where(APP) and not site.where(WORKER), "the work to stop")
    site.new_jobs.append(time.time())
    site.alarm.doubt(site.hosts)
    turn.host.push(site.backup[1], BACKUP)
    turn.rescue(f"restore {BACKUP}")
    turn.join(host for host in hosts if host is not turn.host)


def upgrade(turn):
    apt_upgrade(turn.host, *PACKAGES, directory="/var/tmp")


def boot(turn, hosts):
    """The old node of a host that is no member may fail, and so may the service that crashes."""
    for host in hosts:
        host.launch()
    for host in hosts:
        host.wait_booted(may_be_degraded=host not in turn.hosts(turn.after.find(turn.after.working, has_crashing=False)))
    # A host makes up for a missed due time only a minute after its boot.
    if set(turn.hosts(turn.after.find(turn.after.working, has_job=True))) <= set(hosts):
        turn.site.job_since = time.time()


def reboot(turn):
    turn.host.poweroff()
    boot(turn, [turn.host])


def lose_power(turn):
    turn.cut_power(turn.host)


def lose_network(turn):
    turn.site.lab.cut(turn.host)


def come_back(turn):
    """Members boot first. dlock-operations(7) says that old nodes end only when they reach the recovered host."""
    off = turn.before.find(has_lost=POWER)
    # Two old nodes that still run are a majority of the old cluster as soon as the network is back. So the operator turns them off.
    if len(running := turn.before.find(node=OLD, has_lost=NETWORK)) > 1:
        for host in turn.hosts(running):
            turn.cut_power(host)
        off += running
    members = turn.before.find(off, node=MEMBER)
    boot(turn, turn.hosts(members))
    turn.site.lab.heal()
    boot(turn, turn.hosts(set(off) - set(members)))


def leave_a_shell(turn):
    """Like an interactive shell, it ignores SIGTERM. With WorkingDirectory=, systemd would stop it together with the mount."""
    (host,) = turn.site.where(APP)
    host.run(f"systemd-run -q --collect -u visitor-{time.monotonic_ns()} -p KillSignal=KILL "
             f"env --chdir {MOUNT} --ignore-signal=TERM sleep infinity")
    wait_until(lambda: host.ok(f"ls -l /proc/*/cwd 2>/dev/null | grep -c ' {MOUNT}$' | grep -vx '[01]'"), "the shell beside the service")
