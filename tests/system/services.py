"""Debian's servers on three hosts, and what the tests do with a service there."""
import contextlib
import json
import os
import pathlib
import re
import signal
import time

from base import LAB, SUITE
from dlock import PACKAGES, debs, three_hosts
from lab import wait_until
from layer import POSTGRESQL
from watcher import CLAIMS_TO_RUN, SLACK_S, Service, runs, serves

UNITS = "/etc/systemd/system"
WITH_WEB = (*PACKAGES, "dlock-web")
REDIS_PACKAGES = ("adduser", "libatomic1", "libjemalloc2", "liblzf1", "redis-tools", "redis-server")
CLUSTER = f"postgresql@{POSTGRESQL}-main.service"

REDIS = Service("redis-server", port=6379)
NGINX = Service("nginx", port=80)
POSTGRES = Service("postgresql", f"system-postgresql.slice/{CLUSTER}", 5432,
                   ready=f"/var/lib/postgresql/{POSTGRESQL}/main/postmaster.pid")
HAPROXY = Service("haproxy", port=8080)
MARIADB = Service("mariadb", port=3306)
DNSMASQ = Service("dnsmasq", port=53)
POSTFIX = Service("postfix", "system-postfix.slice/postfix@-.service" if SUITE == "bookworm" else "", 25)


def service_hosts(labs, *services, packages=None):
    """(lab, hosts) with dlock-web. Each host runs the services of its layer, as their packages leave them."""
    lab, hosts = three_hosts(labs, packages=packages or debs(names=WITH_WEB))
    units = ["dlock-web.socket", *(service.name for service in services)]
    lab.each(lambda host: host.run(f"systemctl -q enable --now {' '.join(units)} && sync", bound=300))
    return lab, hosts


def redis_hosts(labs):
    lab, hosts = service_hosts(labs)
    files = " ".join(f"{LAB}/{package}_*.deb" for package in REDIS_PACKAGES)
    lab.each(lambda host: host.run(f"dpkg -i {files} && systemctl start {REDIS.name} && sync", bound=300))
    return lab, hosts


def apt_install(host, *packages, options="", directory=LAB):
    """What apt prints."""
    files = " ".join(f"{directory}/{package}_*.deb" for package in packages)
    # With files alone, apt refuses to begin while a dependency is unmet, even one that the files meet.
    return host.out(f"apt-get -q -y {options} install {files} {' '.join(packages)} 2>&1 && sync", bound=300)


def apt_upgrade(host, *packages, options="", directory=LAB):
    """dpkg is told that the installed packages are a little older than their files. So the files upgrade them."""
    host.run(["sed", "-Ei", f"/^Package: ({'|'.join(packages)})$/,/^$/ s/^Version: .*/&~/", "/var/lib/dpkg/status"])
    said = apt_install(host, *packages, options=options, directory=directory)
    assert len(re.findall(r"Unpacking \S+ \((\S+)\) over \(\1~\)", said)) == len(packages), said
    return said


def need_a_tmpfs(host, service):
    """The service requires its mount, which is a tmpfs."""
    host.write(f"{UNITS}/{service.name}.service.d/data.conf", f"[Unit]\nRequiresMountsFor={service.mount}\n")
    host.run(f"echo 'tmpfs {service.mount} tmpfs noauto,nofail 0 0' >>/etc/fstab && systemctl daemon-reload && sync")


def silence_alarm_timer(host):
    """Each start of a node starts that timer. With this, the alarm looks only when the test says so."""
    host.write(f"{UNITS}/dlock-alarm.timer.d/never.conf", "[Timer]\nOnBootSec=\nOnActiveSec=1000d\n")
    host.run("systemctl daemon-reload")


def write_units(hosts, **texts):
    for host in hosts:
        for name, text in texts.items():
            host.write(f"{UNITS}/{name}.service", text)


def add(hosts, service, options=""):
    """Adds it on each host. Returns the warnings of the first one, which runs it."""
    said = [host.run(f"dlockctl service add {service.name} {options} && sync", bound=180).stderr for host in hosts]
    assert settle(hosts, service)[0] is hosts[0]
    return said[0]


@contextlib.contextmanager
def watching(watcher, *services):
    """The first look at a service that runs counts as its start. So that look must be over before a test notes the time."""
    before, watcher.services = watcher.services, services
    wait_until(lambda: watcher.has_looked_at is services, "the watcher's first look")
    yield
    watcher.services = before


def remove(hosts, service):
    for host in reversed(settle(hosts, service)):
        host.run(f"dlockctl service remove {service.name} && systemctl stop {service.name}")


def quoted(said, text):
    """What is in quotes in the line that has this text."""
    (line,) = (line for line in said.splitlines() if text in line)
    return line.split('"')[1::2]


def write_drop_in(host, said, text):
    """Follows the advice to write two lines into a file."""
    head, line, path = re.search(rf'{text}.*write "(.*?)" and "(.*?)" into (\S+),', said).groups()
    host.write(path, f"{head}\n{line}\n")
    host.run("systemctl daemon-reload")


def refused(host, command, status, text, **options):
    """What the command says on standard error."""
    done = host.run(command, check=False, **options)
    assert done.returncode == status and text in done.stderr, done
    return done.stderr


def within(what, took, bound):
    print(f"      {what}: {took:.1f} s", flush=True)
    assert took < bound + SLACK_S, f"{what} took {took:.1f} s, and {bound} s are promised"


def play(watcher, steps, *arguments):
    """Runs steps that share their hosts. ONLY=WORD,WORD runs those whose name has one of the words."""
    for step in steps:
        if any(word in step.__name__ for word in os.environ.get("ONLY", "").split(",")):
            print(f"    {time.strftime('%T')} {step.__name__.replace('_', ' ')}", flush=True)
            step(watcher, *arguments)
            watcher.check()


# --- what dlock says -------------------------------------------------------------------------------------------------


def listed(host, service):
    """What the host says of the service, and of drained hosts. {} while it cannot tell."""
    whole = json.loads(host.run("dlockctl --json --timeout 2s service", check=False).stdout or "{}")
    found = [each for each in whole.get("services", ()) if each["service"] == service.name]
    return {**found[0], "drained": whole["drained"]} if found else {}


def wait_for_state(host, service, state, reason=""):
    """The entry of the list, once it has the state and a reason with this text."""
    def found():
        entry = listed(host, service)
        return entry if entry.get("state") == state and reason in (entry["reason"] or "") else None
    return wait_until(found, f"{service.name} to be {state} {reason}")


def problems(host):
    return json.loads(host.run("dlockctl --json status --problems", check=False).stdout)["problems"]


def wait_for_problem(host, kind, *texts):
    def found():
        return [each for each in problems(host) if each["kind"] == kind and all(text in each["text"] for text in texts)]
    return wait_until(found, f"a problem {kind} with {texts}")[0]


def wait_for_no_problem(hosts):
    wait_until(lambda: not any(map(problems, hosts)), "all problems to end")


def settle(hosts, service, ill=()):
    """Waits until one of the hosts runs the service and the others wait. Returns them in this order."""
    by_name = {host.name: host for host in hosts}

    def order():
        entry = listed(hosts[0], service)
        names = [entry.get("host"), *(each["host"] for each in entry.get("next", ()))]
        if sorted(map(str, names)) != sorted(by_name):
            return None
        marked = {each["host"] for each in entry["next"] if each["ill"]}
        is_ready = entry.get("state") in CLAIMS_TO_RUN and serves(by_name[names[0]], service)
        return [by_name[name] for name in names] if is_ready and marked == {host.name for host in ill} else None
    return wait_until(order, f"one of {', '.join(by_name)} to run {service.name}, and the others to wait")


def forgive(hosts, service):
    """The hosts forget the failures of the service, as they do after ten minutes."""
    command = f"systemctl restart {service.supervisor} && rm -f /run/dlock-check/{service.name}"
    hosts[0].lab.each(lambda host: host.run(command))
    return settle(hosts, service)


def is_calm(host):
    """systemd has no job, and no unit has failed."""
    return host.out("systemctl list-jobs --no-legend; systemctl is-system-running; true") == "running"


# --- what happens ----------------------------------------------------------------------------------------------------


def started(watcher, service, since):
    """Each (time, host) at which the service has started since then."""
    return [(when, host) for when, host, name in watcher.starts if when > since and name == service.name]


def moved(watcher, service, since, away_from):
    """Waits until the service starts on another host. Returns (that time, that host)."""
    def found():
        return [start for start in started(watcher, service, since) if start[1] is not away_from]
    return wait_until(found, f"{service.name} to start on another host")[0]


def replaced(watcher, service, since, lost):
    """Waits until another host starts the service. It must do so within 15 s of the loss. Returns that host."""
    start, heir = moved(watcher, service, since, lost)
    within("from the loss to the start", start - since, 15)
    return heir


def stopped(host, service):
    """Waits until the service has no processes on the host. Returns that time."""
    wait_until(lambda: not runs(host, service), f"{service.name} to stop on {host.name}")
    return time.time()


def find_unlocked_code(host, unit):
    flags = dict(re.findall(r" r-xp .*/([^/.\n]+).*\n(?s:.*?)VmFlags:(.*)", host.read(f"/proc/{host.unit(unit, 'MainPID')}/smaps")))
    assert "libsystemd" in flags
    return [f"{name} of {unit}" for name, words in flags.items() if "lo" not in words.split()]


def holds_for(seconds, fact, what):
    """For what must not happen. The time is longer than dlock would take to do it."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        assert fact(), what
        time.sleep(0.1)


def signal_all(host, number):
    """To every process of the host."""
    space = os.readlink(f"/proc/{host.leader}/ns/pid")
    for process in pathlib.Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if os.readlink(process / "ns/pid") == space:
                os.kill(int(process.name), number)


@contextlib.contextmanager
def paused(watcher, host):
    signal_all(host, signal.SIGSTOP)
    watcher.paused = host
    try:
        yield
    finally:
        signal_all(host, signal.SIGCONT)
