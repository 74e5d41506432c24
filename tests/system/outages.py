"""Many small services with floating addresses, disturbances of their hosts, and an observer outside the hosts."""
import contextlib
import json
import signal
import subprocess
import threading
import time
from typing import NamedTuple

from lab import wait_until
from services import UNITS, signal_all
from watcher import pids_in, read_proc

LOOK_S = 0.02
POLITE = "[Service]\nExecStart=/bin/sleep infinity\n"
STUBBORN = "[Service]\nExecStart=/usr/bin/env --ignore-signal=TERM /bin/sleep infinity\n"


class App(NamedTuple):
    name: str
    address: str                   # "": it has none
    options: tuple[str, ...] = ()  # of "service add"
    unit: str = POLITE             # "": it is only an address, and no service of dlock

    def pids(self, host):
        return pids_in(host, f"{self.name}.service") if self.unit else []

    def hold_pids(self, host):
        return pids_in(host, rf"system-dlock\x2dhold.slice/dlock-hold@{self.name}.service")


def add(host, app):
    """What the command prints."""
    host.write(f"{UNITS}/{app.name}.service", app.unit)
    address = ["--address", app.address] if app.address else []
    done = host.run(["dlockctl", "service", "add", app.name, *address, *app.options], bound=180)
    return done.stdout + done.stderr


def addresses_of(host):
    return set((read_proc(host, "net/fib_trie") or "").split())


def settle(hosts, apps):
    """Waits until each app runs with its address, and all other hosts wait for it. Returns the host of each."""
    def find_holders():
        said = json.loads(hosts[0].run("dlockctl --json --timeout 2s service", check=False).stdout or "{}")
        ready = {each["service"]: each["host"] for each in said.get("services", ())
                 if each["state"] == "running" and len(each["next"]) == len(hosts) - 1}
        addresses, holders = {host: addresses_of(host) for host in hosts}, {}
        for app in apps:
            found = [host for host in hosts if (app.address in addresses[host] if app.address else app.pids(host))]
            if len(found) != 1 or (app.unit and (ready.get(app.name) != found[0].name or not app.pids(found[0]))):
                return None
            holders[app] = found[0]
        return holders
    return wait_until(find_holders, "each service to run, and its standbys to wait")


class Place(NamedTuple):
    """What one host has of an app."""
    pids: tuple[str, ...]
    has_address: bool


class Observer:
    """A context manager. For each app, history has each (time, {host: Place}) that differs from the one before."""

    def __init__(self, hosts, apps, look_s=LOOK_S):
        self.hosts, self.history, self.look_s = hosts, {app: [] for app in apps}, look_s
        self.doubled = {}
        self.ends, self.thread = threading.Event(), threading.Thread(target=self.watch)

    def look(self):
        addresses = {host: addresses_of(host) for host in self.hosts}
        for app, history in self.history.items():
            places = {host: Place(tuple(app.pids(host)), app.address in addresses[host]) for host in self.hosts}
            places = {host: place for host, place in places.items() if any(place)}
            if not history or history[-1][1] != places:
                history.append((time.monotonic(), places))
            # One host may have stopped while the others were read.
            if len(places) > 1 and sum(bool(app.pids(host)) or app.address in addresses_of(host) for host in places) > 1:
                self.doubled.setdefault(app, (time.strftime("%T"), {host.name: place for host, place in places.items()}))

    def watch(self):
        while not self.ends.wait(self.look_s):
            self.look()

    def was_disturbed(self, app):
        return len(self.history[app]) > 1

    def describe(self, app):
        """What each host had of it, with the seconds since the first look."""
        begin = self.history[app][0][0]
        return "; ".join(f"{when - begin:.2f} s: {[(host.name, place) for host, place in places.items()]}" for when, places in self.history[app])

    def replaced_at(self, app, lost):
        """When another host first had its process and its address. None: none has yet."""
        return next((when for when, places in self.history[app] for host, place in places.items()
                     if host is not lost and (place.has_address or not app.address) and (place.pids or not app.unit)), None)

    def gaps(self, app):
        """For each move, the seconds in which no host had anything of it."""
        history = self.history[app]
        return [after[0] - gap[0] for before, gap, after in zip(history, history[1:], history[2:], strict=False)
                if not gap[1] and before[1].keys() != after[1].keys()]

    def __enter__(self):
        self.look()
        self.thread.start()
        return self

    def __exit__(self, *_):
        assert self.thread.is_alive(), "the observer broke"
        self.ends.set()
        self.thread.join()


@contextlib.contextmanager
def dropping(*matches):
    """The hosts' switch drops these frames, those of ARP too."""
    rules = "".join(f"; add rule bridge outage frames {match} drop" for match in matches)
    subprocess.run(["nft", "add table bridge outage; "
                    f"add chain bridge outage frames {{ type filter hook forward priority 1; }}{rules}"], check=True)
    try:
        yield
    finally:
        subprocess.run(["nft", "delete table bridge outage"], check=True)


def cut_off(host):
    return dropping(f'iifname "{host.port}"', f'oifname "{host.port}"')


@contextlib.contextmanager
def paused(host):
    """The kernel of a paused machine answers no packet either."""
    with cut_off(host):
        signal_all(host, signal.SIGSTOP)
        try:
            yield
        finally:
            signal_all(host, signal.SIGCONT)
