"""make vm: what only a host with its own kernel can show.

All tests share one cluster of two containers and a virtual machine. The work under a lock is vm_canary.py.
An observer outside the hosts notes when its signs of life arrive, so no result depends on the clock of the machine.
"""
import collections
import contextlib
import functools
import itertools
import json
import os
import re
import socket
import sys
import threading
import time

import enclosure
import lived_in
import qemu
import runner
import vm_canary
from dlock import ROOT, ask, debs, wait_for_voters
from lab import wait_until
from services import UNITS, find_unlocked_code, wait_for_no_problem, within

sys.path.append(str(ROOT / "tests"))
from guides import HOSTS, examples, prints, section, text_of

CANARY = f"/usr/bin/python3 -SI /usr/local/lib/canary.py {qemu.BRIDGE_ADDRESS}"
BOUND_S = 300
# A cheap disk of a cloud.
DISK_OPERATIONS = 300


class Site:
    """The hosts, and the observer."""

    def __init__(self, labs):
        self.lab = labs.boot("a", "b", "vm", kinds={"vm": qemu.VirtualMachine})
        self.a, self.b, self.vm = self.lab.hosts
        self.signs = collections.defaultdict(list)
        threading.Thread(target=self._listen, daemon=True).start()
        self.lab.each(lambda host: host.install_debs(debs(names=("dlock-server", "dlockctl", "libdlock0", "dlock-reboot", "dlock-web"))))
        self.lab.each(lambda host: host.push(vm_canary.__file__, "/usr/local/lib/canary.py"))
        join = re.search("dlockctl join .*", self.a.out(f"dlockctl create {self.a.address}"))[0]
        for host in self.b, self.vm:
            host.run(join, bound=BOUND_S)
        wait_for_voters(self.vm, None, 3)

    def _listen(self):
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as observer:
            observer.bind((qemu.BRIDGE_ADDRESS, vm_canary.PORT))
            while True:
                word, (address, _) = observer.recvfrom(100)
                self.signs[address, word.decode()].append(time.monotonic())

    def first_sign(self, host, name):
        return wait_until(lambda: self.signs[host.address, name], f"{name} to run on {host.name}", BOUND_S)[0]

    def last_sign(self, name):
        """Waits until the work has ended on the virtual machine."""
        wait_until(lambda: self.vm.run(["pgrep", "-xf", f"{CANARY} {name}"], check=False).returncode == 1, f"{name} to end")
        return self.signs[self.vm.address, name][-1]

    def wait_for_waiter(self, lock):
        wait_until(lambda: ask(self.a, "show", lock)[1].get("waiting"), f"a host to wait for {lock}")

    @contextlib.contextmanager
    def service(self, name, options=""):
        """It runs on the virtual machine, and the host a is next."""
        try:
            for host in self.vm, self.a:
                host.write(f"{UNITS}/{name}.service", f"[Service]\nExecStart={CANARY} {name}\nTimeoutStopSec=8\n")
                host.run(f"dlockctl service add {name} {options} && sync --file-system /", bound=BOUND_S)
            self.first_sign(self.vm, name)
            yield
        finally:
            self.lab.heal()
            self.wait_for_waiter(name)
            for host in self.vm, self.a:
                host.run(f"dlockctl service remove {name} && systemctl stop --no-block {name}", bound=BOUND_S)

    @contextlib.contextmanager
    def command(self, name, options):
        """The same under dlockctl run."""
        line = f"systemd-run -u {name} --collect dlockctl run --wait {options} {name} -- {CANARY} {name}"
        self.vm.run(line)
        self.first_sign(self.vm, name)
        self.a.run(line)
        self.wait_for_waiter(name)
        yield
        self.a.run(["pkill", "-KILL", "-xf", f"{CANARY} {name}"])

    @contextlib.contextmanager
    def short_memory(self):
        self.vm.run("sync")
        self.vm.limit_disk(DISK_OPERATIONS)
        leak = self.vm.start(f"exec choom -n 1000 -- {CANARY} leak", bound=BOUND_S)
        try:
            self.first_sign(self.vm, "leak")
            yield
            end = time.monotonic()
        finally:
            self.vm.limit_disk(0)
            leak.communicate()
        assert self.signs[self.vm.address, "leak"][-1] > end, "the shortage has ended too early"

    def assert_one_at_a_time(self, name, since):
        begin, end = self.first_sign(self.a, name) - since, self.last_sign(name) - since
        print(f"      {name} ended after {end:.1f} s, and began on the next host after {begin:.1f} s", flush=True)
        silence = max(two - one for one, two in itertools.pairwise(self.signs[self.vm.address, name]))
        assert end < begin, f"{name} ran on two hosts for {end - begin:.1f} s; it stood still itself for up to {silence:.1f} s"


def test_short_memory_costs_no_lease_and_delays_no_kill(site):
    with site.service("hungry"), site.command("hungry-run", "--ttl 10s"):
        unlocked = find_unlocked_code(site.vm, "dlock-hold@hungry") + find_unlocked_code(site.vm, "dlock-check@hungry")
        with site.short_memory():
            wait_until(lambda: time.monotonic() > site.first_sign(site.vm, "leak") + 20, "two leases to pass")
            site.lab.cut(site.vm)
            since = time.monotonic()
            for name in "hungry", "hungry-run":
                site.first_sign(site.a, name)
        for name in "hungry", "hungry-run":
            site.assert_one_at_a_time(name, since)
            assert site.last_sign(name) > since, f"{name} has lost its lease before the cut"
    assert not unlocked, unlocked


def test_work_ends_at_once_after_a_pause(site):
    with site.service("paused", "--ttl 40s"), site.command("paused-run", "--ttl 40s"):
        site.vm.monitor("stop")
        for name in "paused", "paused-run":
            site.first_sign(site.a, name)
        site.vm.monitor("cont")
        since = time.monotonic()
        heard = site.first_sign(site.vm, "SIGTERM for paused-run")
        # A command of the test would take the only processor from the holders.
        wait_until(lambda: all(site.signs[site.vm.address, name][-1] < time.monotonic() - 2 for name in ("paused", "paused-run")), "silence")
        within("from the end of the pause to the news of the loss", heard - since, 3)
        for name in "paused", "paused-run":
            within(f"from the end of the pause to the end of {name}", site.last_sign(name) - since, heard - since + 1)


def test_a_job_recovers_from_a_clock_that_was_days_ahead(site):
    def seconds_to_next_start():
        return json.loads(vm.out(f"systemctl list-timers -o json {timer}"))[0]["next"] / 1e6 - time.time()

    vm, timer, service = site.vm, "dlock-job-tick.timer", "dlock-job-tick.service"
    vm.run(f"date -s @{time.time()}; dlockctl job add tick '* * * * *' -- touch /run/tick", bound=BOUND_S)
    vm.run(f"systemctl stop {timer} {service}")
    # Only a job that is really due waits for the network. A host with a wrong clock leaves the first 30 s to the others.
    due = time.time() // 60 * 60 + 60
    wait_until(lambda: int(vm.out("date +%s")) > due + 31, "the next due time")
    site.lab.cut(vm)
    vm.run(f"date -s '+3 days' && systemctl start {timer}")
    wait_until(lambda: vm.is_active(service), "the job to wait for the network")
    vm.run(f"date -s @{time.time()}")
    assert vm.unit(timer, "SubState") == "running"
    site.lab.heal()
    wait_until(lambda: vm.unit(timer, "SubState") == "waiting", "the job to end", BOUND_S)
    assert seconds_to_next_start() < 62 * 60, vm.out("systemctl list-timers")

    # The test cannot wait for an hour, so it shortens that time for one start.
    shorter, last = f"/run/systemd/system/{timer}.d/10-dlock.conf", vm.unit(timer, "LastTriggerUSec")
    vm.write(shorter, vm.read(vm.unit(timer, "DropInPaths")).replace("61min", "10s"))
    vm.run("systemctl daemon-reload")
    wait_until(lambda: vm.unit(timer, "LastTriggerUSec") != last, "the timer to fire")
    vm.run(f"rm {shorter} && systemctl daemon-reload")
    wait_until(lambda: vm.unit(timer, "SubState") == "waiting", "the job to end")
    vm.run("rm -f /run/tick")
    wait_until(lambda: vm.ok("test -e /run/tick"), "the job to run at its next due time")
    vm.run("dlockctl job remove tick", bound=BOUND_S)


def test_dlock_reboot_moves_a_service_and_no_unit_meets_a_denial_or_a_cycle(site):
    vm = site.vm
    vm.run("systemctl -q enable --now dlock-web.socket dlock-alarm.timer && dlockctl job add nightly @daily -- true", bound=BOUND_S)
    with site.service("rebooted", "--address 10.77.0.100/24 --check true"):
        vm.run("systemctl reset-failed && dlock-reboot now")
        since = time.monotonic()
        vm.monitor("query-status", until_event="RESET")
        vm.wait_booted()
        site.assert_one_at_a_time("rebooted", since)
        wait_until(lambda: not ask(site.a, "check", "reboot")[1]["owner"], "the end of the turn", BOUND_S)
        site.wait_for_waiter("rebooted")
        wait_for_no_problem([site.a])
        vm.run("systemctl start dlock-alarm dlock-job-nightly && wget -qO- http://127.0.0.1:7480/v1/locks && aa-enabled")
    journal = vm.out("journalctl -q -o with-unit")
    faults = r'ordering cycle|apparmor="DENIED"|SECCOMP auid|type=1326|/SYS\b|Failed at step|dlock.*(not permitted|Permission denied|Read-only file)'
    assert "dlock-hold@rebooted" in journal
    assert not (found := [line for line in journal.splitlines() if re.search(faults, line)]), "\n".join(found)


# The other hosts have no kernel of their own, so nothing answers at the second address.
DRBD = "resource data { device /dev/drbd0; disk /dev/vdb; meta-disk internal; on vm { address 10.77.0.3:7789; } on a { address 10.77.0.1:7789; } }"
# How each kind of device is made, whether it is open, and how it is taken down.
DEVICES = {
    "LVM": ("vgcreate data /dev/vdb && lvcreate -y -L 64M -n app data && vgchange --setautoactivation n data", "test -e /dev/data/app", "vgremove -fy data"),
    "DRBD": (f"echo 'global {{ usage-count no; }} {DRBD}' >/etc/drbd.conf && drbdadm create-md --force data && drbdadm up data && drbdadm primary --force data",
             "drbdadm role data | grep Primary/", "drbdadm down data"),
    "LUKS": ("head -c 32 /dev/urandom >/etc/data.key && cryptsetup -q luksFormat --pbkdf pbkdf2 --pbkdf-force-iterations 1000 /dev/vdb /etc/data.key",
             "test -e /dev/mapper/data", "true"),
}


def test_the_recipe_closes_a_device_after_its_disk_is_free(site):
    vm = site.vm
    recipe = "\0".join(section("dlock-services", "LUKS, LVM OR DRBD")).replace("/dev/disk/by-id/SHARED", "/dev/vdb")
    of_luks = [*re.findall("Exec.*?=(.*)", recipe), "/dev/mapper/data"]
    vm.write(f"{UNITS}/app.service", "[Unit]\nRequiresMountsFor=/srv/data\n[Service]\nExecStart=sleep infinity\n[Install]\nWantedBy=multi-user.target\n")
    for kind, (make, is_open, take_down) in DEVICES.items():
        row = re.search(rf"^\| {kind} \|.*", text_of("dlock-services"), re.M)
        start, stop, device = words = re.findall("`(.*?)`", row[0]) if row else of_luks
        unit, commands = functools.reduce(lambda text, pair: text.replace(*pair), zip(of_luks, words), recipe).split("\0")
        vm.run(f"wipefs -a /dev/vdb && {make} && {start} && mkfs.ext4 -qF {device} && udevadm settle && {stop}", bound=BOUND_S)
        vm.write(f"{UNITS}/open-data.service", unit)
        assert "open-data.service" in vm.out(f"set -e; exec 2>&1\n{commands}", bound=BOUND_S)
        if kind == "DRBD" and vm.out("drbdadm cstate data") != "Connected":
            print("      DRBD had no peer", flush=True)
        vm.run(f"{is_open} && mountpoint /srv/data && cd /srv/data && trap '' TERM && setsid -f sleep 600 >/dev/null 2>&1")
        vm.run("dlockctl service stop app", bound=BOUND_S)
        assert not vm.ok(is_open) and vm.unit("open-data", "ActiveState") == "inactive", kind
        if kind == "LUKS":
            reboot_as_standby(site, is_open)
        vm.run(f"dlockctl service remove app && sed -i /open-data/d /etc/fstab && {take_down}", bound=BOUND_S)


def reboot_as_standby(site, is_open):
    vm = site.vm
    vm.run("dlockctl service start app", bound=BOUND_S)
    vm.poweroff()
    site.a.run("dlockctl preempt app")
    vm.boot()
    assert not vm.ok(is_open) and not vm.ok("journalctl -q -g 'ordering cycle|Timed out waiting for device'")
    site.a.run("dlockctl release app")
    wait_until(lambda: vm.is_active("app"), "the standby to take over")
    vm.run("dlockctl service stop app", bound=BOUND_S)


# Process 1 ignores SIGSTOP, but a tracer stops it.
FREEZE = """
import ctypes, os, signal, sys, time
PTRACE_ATTACH = 16
assert ctypes.CDLL(None).ptrace(PTRACE_ATTACH, 1, 0, 0) == 0
for pid in sys.argv[1:]:
    os.kill(int(pid), signal.SIGSTOP)
print("frozen", flush=True)
time.sleep(100)
"""


def test_the_watchdog_resets_a_frozen_host_before_the_next_one_begins(site):
    vm = site.vm
    (recipe,) = section("dlock-hold", "A WATCHDOG")
    (output,) = (example.output for example in examples("dlock-hold", HOSTS) if example.text == recipe)
    with site.service("frozen"):
        assert prints(output, vm.out(f"set -e\n{recipe}")) and "i6300ESB" in vm.out("wdctl")
        # The new hold gets the delay. The next boot has no watchdog, because an emulator can be too slow for it.
        site.a.run("dlockctl drain")
        vm.run("rm /etc/systemd/system.conf.d/watchdog.conf && sync && dlockctl service stop frozen && dlockctl service start frozen", bound=BOUND_S)
        site.a.run("dlockctl undrain")
        site.wait_for_waiter("frozen")
        freezer = vm.start(["python3", "-c", FREEZE, *(vm.unit(f"dlock-{part}@frozen", "MainPID") for part in ("hold", "check"))])
        assert freezer.stdout.readline() == "frozen\n"
        since = time.monotonic()
        vm.monitor("query-status", until_event="WATCHDOG")
        reset = time.monotonic()
        vm.wait_booted()
        freezer.communicate()
        site.assert_one_at_a_time("frozen", since)
        assert abs(site.last_sign("frozen") - reset) < 2, "something else than the reset has ended the service"


def main():
    def on_site(test):
        def run(_labs):
            try:
                test(site)
            except Exception:
                print(site.lab.report(), flush=True)
                site.lab.heal()
                raise
        return run

    if enclosure.INSIDE not in os.environ:
        _locks = qemu.prepare()
    place = enclosure.enter()
    begin = time.monotonic()
    site = Site(runner.Labs(*place, lambda host: lived_in.apply(host, ("expiring passwords", "other uids"))))
    print(f"Linux {site.vm.out('uname -r')} has booted and joined in {time.monotonic() - begin:.0f} s, with {qemu.find_accelerator()}", flush=True)
    words = os.environ.get("ONLY", "").split(",")
    tests = [(name[5:].replace("_", " "), on_site(test)) for name, test in globals().items()
             if name.startswith("test_") and any(word in name for word in words)]
    return runner.run("vm", tests, *place, command_for=lambda title: f"make vm ONLY={title.replace(' ', '_')}")


if __name__ == "__main__":
    sys.exit(main())
