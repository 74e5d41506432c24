"""A node and its clients in next year's January, or on any other day: only these processes have the other clock."""
import datetime
import functools
import json
import subprocess
import time
import zoneinfo

from nodes import BUILD, DLOCKCTL, PATIENCE, Cluster
from runs import Run, environment_of

NIGHTLY = "30 2 * * *"
YEAR = time.gmtime().tm_year + 1
RAN, SKIPPED = (0, "ran\n", ""), (0, "", "")
IN_ZONE = 'mount --bind "/usr/share/zoneinfo/$0" /etc/localtime && exec "$@"'


def own_clock(seconds):
    return {"LD_PRELOAD": str(BUILD / "tests/wall_clock.so"), "WALL_CLOCK": str(seconds),
            "ASAN_OPTIONS": "verify_asan_link_order=0"}


@functools.cache
def libfaketime():
    return subprocess.check_output(["faketime", "-f", "+0", "printenv", "LD_PRELOAD"], text=True).strip()


def faketime(seconds):
    return own_clock(0) | {"LD_PRELOAD": libfaketime(), "FAKETIME": f"{seconds:+d}", "DONT_FAKE_MONOTONIC": "1"}


class Days(Cluster):
    """One node. zone: that of all clients, which needs root; None: that of this machine."""

    def __init__(self, zone=None, clock=own_clock):
        super().__init__(followers=0)
        self.zone, self.clock, self.shift = zone, clock, 0

    def __enter__(self):
        self.set_clock(self.moment("01-01 12:00"))
        return super().__enter__()

    def moment(self, text):
        """Of "01-04 02:30" or "01-04 02:30:58", in seconds since 1970."""
        local = datetime.datetime.fromisoformat(f"{YEAR}-{text}")
        return int(local.replace(tzinfo=self.zone and zoneinfo.ZoneInfo(self.zone)).timestamp())

    def set_clock(self, moment):
        self.shift = moment - int(time.time())
        self.leader.environment |= self.clock(self.shift)

    def go_to(self, when):
        """A node counts the time for which it was stopped."""
        self.leader.stop()
        self.set_clock(self.moment(when) if isinstance(when, str) else when)
        self.leader.bring_up()

    def host(self, ahead=0, zone=None, prefix=(), **variables):
        """The program and the environment of a client, whose clock may be some seconds ahead."""
        zone = zone or self.zone
        clock = [f"{name}={value}" for name, value in self.clock(self.shift + ahead).items()]
        enter = ["unshare", "--mount", "sh", "-c", IN_ZONE, zone] if zone else []
        return {"program": [*enter, *prefix, "env", *clock, DLOCKCTL], "environment": environment_of(self, **variables)}

    def ctl(self, *words, **host):
        """(status, stdout, stderr)"""
        host = self.host(**host)
        done = subprocess.run([*host["program"], *words], env=host["environment"], stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, timeout=2 * PATIENCE, check=False)
        return done.returncode, done.stdout, done.stderr

    def start(self, *options, at=NIGHTLY, command=("echo", "ran"), **host):
        """As cron does."""
        return self.ctl("run", "--at", at, *options, "backup", "--", *command, **host)

    def night(self, when, hosts=2, **more):
        """How many of the hosts run the job then."""
        self.go_to(when)
        results = [self.start(**more) for _ in range(hosts)]
        assert set(results) <= {RAN, SKIPPED}, (when, results)
        return results.count(RAN)

    def in_background(self, *options, at=NIGHTLY, command=("echo", "ran"), **more):
        return Run(self, "--at", at, *options, "backup", "--", *command, **self.host(), **more)

    def job(self, name="backup"):
        """None: it is not listed."""
        status, out, _ = self.ctl("--json", "jobs", name)
        return json.loads(out) if status == 0 else None

    def is_late(self):
        status, out, error = self.ctl("jobs", "--check")
        assert status in (0, 1), (status, out, error)
        return status == 1
