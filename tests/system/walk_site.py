"""The three hosts of a walk, and the comparison of what happens there with the model.

An observer outside the hosts sees where the service, its addresses, its disk and a user's worker are. The canaries are
those of the truth test, and so is the dlockctl for which five minutes of absence pass in ten seconds.
"""
import collections
import contextlib
import json
import pathlib
import time

import applications
import lived_in
import walk_alarm
import walk_applications
import walk_problems
from dlock import BUILD, ROOT, debs
from outages import App, Observer, addresses_of
from services import UNITS
from shared_disk import DISK, is_in_use
from test_jobs import inside
from truth import FILES, STATED_S, WANTED, age_s
from walk_model import MEMBER, OLD
from watcher import SLACK_S, pids_in

PACKAGES = applications.PACKAGES
ADDRESSES = {1: "10.77.0.100", 2: "10.77.0.101"}
MOUNT, RUNS = "/srv/data", "/var/tmp/runs"
# dlock-services(7): a take-over needs up to 15 s, and twice as long if the leader changes meanwhile.
PROMISED_S = 30
# A preferred host takes its service back after a minute, which passes in two seconds here. Each failed move doubles that.
PREFER_S, FAILED_MOVES = 2, "/var/lib/dlock-check/app"
MINUTE_S = 60
# Time enough for two nodes to find each other, elect a leader, and give a canary its lock.
ELECTION_S = 8
# Like a database, the service saves its data before it ends. That is long enough for dlock to tell of the stop.
SERVE = """import signal, time
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
signal.sigwait([signal.SIGTERM])
time.sleep(7)
"""
CRASH = "/var/tmp/crash"
OWN_FILES = {
    "/usr/local/bin/serve.py": SERVE,
    "/etc/sudoers.d/alice": "alice ALL=(ALL) NOPASSWD: ALL\n",
    f"{UNITS}/canary.service": FILES[f"{UNITS}/canary.service"],
    f"{UNITS}/app.service":
        f"[Unit]\nRequiresMountsFor={MOUNT}\n[Service]\nExecStart=sh -c 'cd {MOUNT} && date >>log && exec python3 /usr/local/bin/serve.py'\n",
    f"{UNITS}/frail.service": f"[Service]\nExecStart=sh -c 'until sleep 3 && test -e {CRASH}; do :; done; exit 1'\nRestart=on-failure\n",
    f"{UNITS}/worker.service":
        f"[Service]\nUser=alice\nExecStart=sh -c 'while :; do dlockctl run --wait --ttl 10s baton -- sudo tail -f /dev/null; sleep 3; done'\n{WANTED}",
    # For --prefer, the supervisor starts the hasty dlockctl.
    f"{UNITS}/dlock-check@.service.d/hasty.conf": "[Service]\nEnvironment=PATH=/usr/local/lib/hasty:/usr/bin\n",
}
# The generators that nothing here needs would take most of the time of each daemon-reload.
MOVE_IN = f"""set -e
mkdir -p /etc/systemd/system-generators
for each in $(ls /lib/systemd/system-generators | grep -v 'dlock\\|fstab'); do ln -s /dev/null /etc/systemd/system-generators/$each; done
mkdir {MOUNT} /usr/local/lib/hasty
echo '{DISK} {MOUNT} ext4 noauto,nofail 0 0' >>/etc/fstab
ln -s /usr/local/bin/hasty /usr/local/lib/hasty/dlockctl
systemctl daemon-reload
systemctl -q enable canary worker
"""


class Part:
    """For the observer: something else that may be on only one host."""
    address = ""

    def __init__(self, name, pids):
        self.name, self.pids = name, pids


def find_workers(host):
    def is_working(pid):
        with contextlib.suppress(OSError):
            return pathlib.Path(f"/proc/{pid}/comm").read_text(encoding="utf-8") == "tail\n"
        return False
    return [pid for pid in pids_in(host, "worker.service") if is_working(pid)]


APPS = {number: App("app", address) for number, address in ADDRESSES.items()}
APP, WORKER, MOUNTED = APPS[1], Part("worker", find_workers), Part("disk", lambda host: ["mounted"] * is_in_use(host))


def install(host):
    lived_in.move_in(host)
    host.install_debs(debs(names=PACKAGES))
    for path, text in OWN_FILES.items():
        host.write(path, text)
    host.push(ROOT / "tests/system/programs/canary.py", "/usr/local/bin/canary.py")
    host.write("/usr/local/bin/hasty", (BUILD / "tests/hasty").read_bytes(), 0o755)
    walk_alarm.install(host)
    applications.install(host)
    host.run(MOVE_IN)


class WalkSite:
    def __init__(self, lab):
        self.lab = lab
        self.hosts = list(lab.hosts)  # by their numbers in the model
        self.observer = Observer(lab.hosts, (*APPS.values(), WORKER, MOUNTED), look_s=0.2)
        self.typed = []               # each command with what it printed, since the last step began
        self.token = 0                # the highest so far
        self.backup = None            # (what the cluster stored then, the file)
        self.chosen = None            # the processes of the service that a move by hand has started
        self.runs = set()             # (time, host) of each run of the job
        self.job_since = 0.0          # the job must run for each due time after this one
        self.new_jobs = []            # after these times, a due time may run again: the job was added, or the cluster rescued
        self.failed_jobs = []         # (name, host) of each job that was made to fail
        self.nodes = {}               # the name of each host's node, when that last worked
        self.alarm = walk_alarm.Alarm(self)
        self.applications = walk_applications.Applications()

    def where(self, part):
        return [host for host in self.lab.hosts if part.pids(host)]

    def processes(self):
        return [(host.name, APP.pids(host)) for host in self.where(APP)]

    def up(self):
        return [host for host in self.lab.hosts if host.is_up()]

    def renumber(self, model):
        """Hosts that are equal in the model can swap their numbers. The service's host gets the lowest, because most steps choose 0."""
        for number in (self.hosts.index(host) for host in self.where(APP)):
            first = model.hosts.index(model.hosts[number])
            self.hosts[first], self.hosts[number] = self.hosts[number], self.hosts[first]

    # --- check 1: nothing was ever in two places ---

    def collect_runs(self):
        for host in self.up():
            with contextlib.suppress(FileNotFoundError):
                # A power cut can turn the last line into zero bytes. The runs are collected just before each cut.
                lines = inside(host, RUNS).read_text().replace("\0", "").split()
                self.runs |= {(float(line), host.name) for line in lines}

    def check_single(self):
        assert not self.observer.doubled, f"on two hosts: { {part.name: seen for part, seen in self.observer.doubled.items()} }"
        self.collect_runs()
        counts = collections.Counter((when // MINUTE_S, sum(when > each for each in self.new_jobs)) for when, _ in self.runs)
        assert max(counts.values(), default=0) <= 1, f"a due time ran twice: {sorted(self.runs)}"

    # --- check 2: the work goes on. Each of these yields what is wrong now. ---

    def find_homes(self, model, number):
        """The hosts that may have the service. number: the host that has it."""
        if not model.takers:
            return [] if model.is_stopped else model.with_service
        preferred = model.find(model.takers, prefers=True, address=model.hosts[number].address)
        return preferred if preferred and self.processes() != self.chosen else model.takers

    def compare_service(self, model):
        running = [self.hosts.index(host) for host in self.where(APP)]
        if model.takers and not running:
            yield "the service does not run"
        for number, host in enumerate(self.hosts):
            if number in running and number not in self.find_homes(model, number):
                yield f"the service runs on {host.name}"
            expected = {ADDRESSES[model.hosts[number].address]} if number in running else set()
            if (found := addresses_of(host) & set(ADDRESSES.values())) != expected:
                yield f"{host.name} has the addresses {found}"
            if is_in_use(host) != (number in running):
                yield f"the disk is {'still' if is_in_use(host) else 'not'} mounted on {host.name}"

    def compare_locks(self, model, waited_s):
        workers = [self.hosts.index(host) for host in self.where(WORKER)]
        if len(workers) != bool(model.working) or not set(workers) <= set(model.working):
            yield f"the worker runs on {[self.hosts[each].name for each in workers]}"
        if (len(model.find(node=OLD, has_lost="")) > 1 or not model.working) and waited_s < ELECTION_S:
            yield "nodes that must grant nothing may still elect a leader"
        for number, host in enumerate(self.hosts):
            for way in ("dlockctl", "http", "redis"):
                canary_s = age_s(host, f"/run/canary/{way}")
                if number in model.working and canary_s > waited_s:
                    yield f"the canary {way} gets no lock on {host.name}"
                if number not in model.working and canary_s < min(waited_s - 1, 5):
                    yield f"the canary {way} gets locks on {host.name}"

    def compare_job(self, model):
        self.collect_runs()
        last = max((when for when, _ in self.runs), default=0)
        due = time.time() // MINUTE_S * MINUTE_S
        if model.find(model.working, has_job=True) and not model.is_paused:
            if self.job_since < due and last < due:
                yield f"the job has not run for {time.strftime('%T', time.localtime(due))}"
        elif last > self.job_since:
            yield f"the job has run at {time.strftime('%T', time.localtime(last))}"

    def compare_answers(self, model):
        """These need commands on the hosts, so they come last."""
        for number in model.working:
            host, expected = self.hosts[number], model.hosts[number]
            said = host.out("dlockctl --json status; systemctl is-active dlock-job-backup.timer;"
                            "for user in alice bob; do runuser -u $user -- dlockctl run ruled/job printenv DLOCK_TOKEN || echo status $?; done")
            status, timer, alice, bob = said.splitlines()
            self.nodes[host] = json.loads(status).get("node")
            if (voters := json.loads(status).get("voters")) != len(model.find(node=MEMBER)):
                yield f"{host.name} knows {voters} voters"
            if (timer == "active") != expected.has_job:
                yield f"the timer of the job is {timer} on {host.name}"
            if not bob.isdigit() or not (alice.isdigit() if expected.is_admitted else alice == "status 125"):
                yield f"on {host.name}, alice gets {alice}, and bob gets {bob}"
            assert int(bob) > self.token, f"{host.name} gets the token {bob} after {self.token}"
            self.token = int(bob)

    def find_service_hosts(self, model):
        """Those that run the service or wait for it."""
        return {*model.takers, *(self.hosts.index(host) for host in self.where(APP))}

    def compare_standbys(self, model):
        for host in (self.hosts[number] for number in model.working[:1]):
            services = json.loads(host.out("dlockctl --json service", check=False) or "{}").get("services", ())
            names = {each["host"].partition(".")[0] for service in services if service["service"] == "app"
                     for each in service["next"] + service["holders"]}
            if names != {self.hosts[number].name for number in self.find_service_hosts(model)}:
                yield f"these hosts have the service or wait for it: {names}"

    # --- the wait for checks 1 to 3 ---

    def find_backoff_s(self, model):
        """How much longer than usual a preferred host will leave the service elsewhere, because moves to it have failed."""
        preferred = [self.hosts[number] for number in model.find(model.takers, prefers=True)]
        failures = [int(host.out(f"cat {FAILED_MOVES}", check=False) or 0) for host in preferred if host not in self.where(APP)]
        return PREFER_S * (2 ** max(failures, default=0) - 1)

    def settle(self, model):
        """Waits until the hosts are as the model says. Returns the seconds until the work went on."""
        begin, working_s = time.monotonic(), None
        promised_s = PROMISED_S + self.find_backoff_s(model)
        while True:
            self.check_single()
            waited_s = time.monotonic() - begin
            comparisons = (self.compare_service(model), self.compare_locks(model, waited_s), self.compare_job(model),
                           self.compare_standbys(model), self.compare_answers(model) if working_s is None else ())
            if wrong := next((each for comparison in comparisons for each in comparison), None):
                assert waited_s < (promised_s if working_s is None else STATED_S) + SLACK_S, f"after {waited_s:.0f} s, {wrong}"
            else:
                working_s = waited_s if working_s is None else working_s
                if not (wrong := next(walk_problems.compare_lists(self, model), None)):
                    return working_s
                assert waited_s < STATED_S + SLACK_S, f"after {waited_s:.0f} s, {wrong}"
            time.sleep(0.3 if working_s is None else 1.5)
