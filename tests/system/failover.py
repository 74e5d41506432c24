"""make failover, on booted hosts: what a service survives, and how soon another host takes it over.

Three hosts run services with three leases, and Debian's keepalived with its default times. Each has a floating address.
It also measures how soon a waiter gets the lock that "dlockctl run" held on a lost host.
A service has survived if its process and its address stayed, and no other host had either.
The sleeps are the lengths of the disturbances, and the time to see their effects.
"""
import collections
import os
import random
import re
import statistics
import sys
import time

import enclosure
import layer
import runner
from dlock import is_led, three_hosts
from lab import wait_until
from outages import App, Observer, add, cut_off, dropping, paused, settle
from services import UNITS
from watcher import SLACK_S

# The time of a take-over varies by half a second, and with a lease of 4 s its median is close to the goal. So it needs many trials.
TAKEOVERS = int(os.environ.get("TAKEOVERS") or 36)
# So many of the take-overs wait for the lease of a minute.
LONG_TAKEOVERS = 2
# Each takes 40 s, and timers decide nearly all of that time. So a few are enough.
LOST_RUNS = max(1, TAKEOVERS // 6)
CUTS_S, PAUSES_S, LOSS_S, AFTER_S = (1, 1, 1, 3.5, 5, 5, 5, 6, 37), (1, 1, 1, 5, 5, 5, 37), 40, 3
OPTIONS = {"4s": ("--ttl", "4s"), "10s": (), "1min": ("--ttl", "1min")}
KEEPALIVED = App("keepalived", "10.77.0.99", unit="")
COLUMNS = {ttl: [App(f"app{ttl}{host}", f"10.77.0.1{column}{host}", options) for host in range(3)]
           for column, (ttl, options) in enumerate(OPTIONS.items())} | {"keepalived": [KEEPALIVED]}
APPS = [app for apps in COLUMNS.values() for app in apps]
BY_OPTIONS = App("options", "10.77.0.98")
NODE_NAMES = {"a": "leader", "b": "follower-1", "c": "follower-2"}
VRRP = f"""vrrp_instance app {{
    interface host0
    virtual_router_id 1
    nopreempt
    virtual_ipaddress {{
        {KEEPALIVED.address}
    }}
}}
"""


def say(text):
    print(f"      {text}", flush=True)


def set_up(lab):
    """Each host holds one service of each lease. Returns the seconds of silence that "add" promises for each lease."""
    promises = {}

    def add_own(host):
        host.write("/etc/keepalived/keepalived.conf", VRRP)
        host.run("systemctl start keepalived")
        for ttl in OPTIONS:
            promises[ttl] = float(re.search(r"silence of ([\d.]+) s", add(host, COLUMNS[ttl][lab.hosts.index(host)]))[1])

    lab.each(add_own)
    lab.each(lambda host: [add(host, app) for app in APPS if app.unit and not app.pids(host)])
    return promises


def print_memory(hosts):
    """dlock has three processes for a service with an address. Only their anonymous memory is not shared with other services."""
    app = COLUMNS["10s"][0]
    host = settle(hosts, APPS)[app]
    pids = [host.unit(f"dlock-{unit}@{app.name}", "MainPID") for unit in ("hold", "check", "address")]
    text = "\n".join(host.read(f"/proc/{pid}/smaps_rollup") for pid in pids)
    resident, own = (sum(map(int, re.findall(rf"^{field}: +(\d+) kB", text, re.M))) / 1024 for field in ("Rss", "Anonymous"))
    say(f"dlock's processes for one service have {resident:.1f} MiB resident, of which {own:.1f} MiB are their own")


def bring(hosts, wanted):
    """Moves each app to its host."""
    for app, holder in settle(hosts, list(wanted)).items():
        if holder is not wanted[app]:
            holder.run(["dlockctl", "service", "move", app.name, wanted[app].name])
    settle(hosts, list(wanted))


class Measurement:
    def __init__(self, lab):
        self.lab, self.hosts, self.faults = lab, lab.hosts, []
        self.promises = set_up(lab)
        self.stops = collections.defaultdict(lambda: collections.defaultdict(list))
        self.takeovers = collections.defaultdict(list)

    def count_stops(self, what, disturb, must_stay, host=None):
        """host: only its services count, and those of other hosts that stop."""
        holders = settle(self.hosts, APPS)
        time.sleep(random.random())
        with Observer(self.hosts, APPS) as observer:
            disturb()
            time.sleep(AFTER_S)
            settle(self.hosts, APPS)
        for column, apps in COLUMNS.items():
            stops = [observer.was_disturbed(app) for app in apps if host in (None, holders[app]) or observer.was_disturbed(app)]
            self.stops[what][column] += stops
            if column in must_stay:
                self.faults += [f"{what}: a service with a lease of {column} was disturbed: {observer.describe(app)}"
                                for app in apps if observer.was_disturbed(app)]
        # A paused host keeps its processes, but they do not run.
        if not host:
            self.faults += [f"{what}: {app.name} was on two hosts" for app in observer.doubled if app.unit]

    def endure(self, what, disturbance, seconds, must_stay=None, host=None):
        def disturb():
            with disturbance:
                time.sleep(seconds)
        promised = [ttl for ttl, most in self.promises.items() if seconds <= most]
        self.count_stops(f"{what} for {seconds} s", disturb, must_stay or promised, host)

    def fill_disks(self):
        a, b, c = self.hosts
        for host in b, c:
            host.run("fallocate -l $(($(df --output=avail -B1M / | tail -1) - 100))M /fill")
        wait_until(lambda: a.run("dlockctl status --problems", check=False).stdout.count("is nearly full") >= 2, "a warning")
        for host in b, c:
            host.run("for size in 64M 1M 4K; do while fallocate -o $(stat -c %s /fill) -l $size /fill; do :; done; done")
        a.run("for run in $(seq 500); do dlockctl run job true || exit; done", bound=300)
        for host in b, c:
            host.run("rm /fill")

    def measure_survival(self):
        self.count_stops("two disks are full during 500 runs of a command", self.fill_disks, OPTIONS)
        # A lease of 10 s is lost by chance here, so the table only counts those.
        self.endure("30 % of the packets are lost", dropping("numgen random mod 100 < 30"), LOSS_S, ("1min",))
        for seconds in CUTS_S:
            self.endure("the network is gone", dropping(""), seconds)
        for number, seconds in enumerate(PAUSES_S):
            host = settle(self.hosts, APPS)[KEEPALIVED]
            bring(self.hosts, {COLUMNS[ttl][0]: host for ttl in OPTIONS})
            self.choose_leader(host, number)
            self.endure("the host pauses", paused(host), seconds, host=host)

    def choose_leader(self, host, trial):
        """In every third trial, the host leads the cluster."""
        node = NODE_NAMES[self.hosts[(self.hosts.index(host) + trial) % 3].name]
        wait_until(lambda: host.ok(["dlockctl", "transfer", node]), f"{node} to lead")

    def take_over(self, trial, apps):
        host = settle(self.hosts, apps.values())[KEEPALIVED]
        bring(self.hosts, dict.fromkeys(apps.values(), host))
        self.choose_leader(host, trial)
        time.sleep(1 + random.random())
        role = wait_until(lambda: is_led(host), "a leader")["role"]
        with Observer(self.hosts, apps.values()) as observer, cut_off(host):
            begin = time.monotonic()
            wait_until(lambda: all(observer.replaced_at(app, host) for app in apps.values()), "the take-over")
        for column, app in apps.items():
            self.takeovers[column].append(observer.replaced_at(app, host) - begin)
        say(f"the host of a {role} is lost: " + ", ".join(f"{column}: {self.takeovers[column][-1]:.2f} s" for column in apps))
        self.faults += [f"{app.name} was on two hosts" for app in observer.doubled if app.unit]

    def measure_takeovers(self):
        """One service of each lease is left, so that no start waits for another."""
        def prepare(host):
            host.run(["systemctl", "stop", *(f"dlock-{unit}@{app.name}" for ttl in OPTIONS for app in COLUMNS[ttl][1:]
                                             for unit in ("check", "hold"))])
            host.write(f"{UNITS}/dlock-hold@options.service.d/options.conf", "[Service]\nEnvironment='OPTIONS=--ttl 5s'\n")
            add(host, BY_OPTIONS)

        self.lab.each(prepare)
        apps = {column: apps[0] for column, apps in COLUMNS.items()} | {"OPTIONS=--ttl 5s": BY_OPTIONS}
        for trial in range(TAKEOVERS):
            self.take_over(trial, {column: app for column, app in apps.items()
                                   if column != "1min" or trial < LONG_TAKEOVERS})
        for column, judge, goal in ("4s", statistics.median, 5), ("4s", max, 6.5), ("10s", max, 15):
            if judge(self.takeovers[column]) > goal + SLACK_S:
                self.faults.append(f"the {judge.__name__} of the take-overs with a lease of {column} is above {goal} s")

    def measure_lost_run(self, trial):
        """The holder has the default lease and lock-delay."""
        lost, other, _ = self.hosts
        lock = f"lost-run-{trial}"
        self.choose_leader(lost, trial)
        lost.run(["systemd-run", "dlockctl", "run", lock, "--", "sh", "-c", f"touch /run/{lock} && exec sleep infinity"])
        wait_until(lambda: lost.ok(["test", "-e", f"/run/{lock}"]), "the command to run")
        time.sleep(1 + 5 * random.random())
        role = wait_until(lambda: is_led(lost), "a leader")["role"]
        with cut_off(lost):
            begin = time.monotonic()
            other.run(["dlockctl", "run", "--wait", lock, "--", "true"], bound=400)
            say(f"the host of a {role} is lost: the lock of its dlockctl run is free after {time.monotonic() - begin:.1f} s")

    def print_table(self):
        say(f"| | {' | '.join(COLUMNS)} |")
        for what, stops in self.stops.items():
            say(f"| stopped: {what} | " + " | ".join(f"{sum(stops[each])} of {len(stops[each])}" for each in COLUMNS) + " |")
        for what, judge in ("median", statistics.median), ("worst", max):
            say(f"| take-over, {what} | " + " | ".join(f"{judge(self.takeovers[each]):.1f} s" for each in COLUMNS) + " |")


@layer.needs("keepalived")
def measure(labs):
    measurement = Measurement(three_hosts(labs)[0])
    print_memory(measurement.hosts)
    measurement.measure_survival()
    measurement.measure_takeovers()
    measurement.print_table()
    for trial in range(LOST_RUNS):
        measurement.measure_lost_run(trial)
    assert not measurement.faults, "\n".join(measurement.faults)


def main():
    if enclosure.INSIDE not in os.environ:
        _locks = layer.get_all([measure.layer])
    return runner.run("failover on hosts", [("services beside keepalived", measure)], *enclosure.enter())


if __name__ == "__main__":
    sys.exit(main())
