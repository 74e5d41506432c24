"""The program dlock-check without a booted host. slow_bus.py stands in for systemd, and system/service/test_supervisor.py has the real one."""
import contextlib
import pathlib
import signal
import subprocess
import tempfile
import time

from commands import inherited_variables
from holds import APP, HOLD, added_service
from kinds import needs_root
from nodes import BUILD, PATIENCE, wait_until
from runs import now_ns
from slow_bus import SlowBus

GATE = "/run/dlock-hold/dlock-hold@job.gate"


@contextlib.contextmanager
def supervising(directory, bus, **variables):
    """The supervisor of the service "job". It has its own /run, in which the directory is that of the hold units."""
    script = 'mount -t tmpfs tmpfs /run && ln -s "$1" /run/dlock-hold && exec "$0" "$1" job dlock-check@job.service'
    environment = inherited_variables() | {"DBUS_SYSTEM_BUS_ADDRESS": bus.address, "EVERY": "100ms", "GRACE": "0s"} | variables
    with subprocess.Popen(["unshare", "--mount", "sh", "-c", script, BUILD / "dlock-check", directory], env=environment,
                          stderr=subprocess.DEVNULL) as supervisor:
        try:
            yield
        finally:
            supervisor.kill()


@needs_root
def test_the_supervisor_kills_the_service_of_a_dead_hold_at_its_deadline():
    """V13. Nobody runs "hold --finish", and systemd does not answer."""
    with added_service("--ttl", "4s") as (cluster, bus, hold, app), supervising(cluster.directory, bus):
        hold.end(signal.SIGKILL)
        deadline_ms = int((cluster.directory / "dlock-hold@job.hold").read_text().split()[3])
        assert app.wait(4 + PATIENCE / 3) == -signal.SIGKILL
        assert now_ns() / 1e6 >= deadline_ms


def as_systemd(bus):
    """A unit starts and stops at once."""
    def obey(method, unit):
        if unit == APP and method in ("StartUnit", "StopUnit"):
            bus.properties |= {(APP, "ActiveState"): "active" if method == "StartUnit" else "inactive",
                               (APP, "ActiveEnterTimestampMonotonic"): str(time.monotonic_ns() // 1000)}
    bus.obey = obey
    bus.properties |= {(HOLD, "ActiveState"): "activating", (HOLD, "PropagatesStopTo"): APP, (APP, "LoadState"): "loaded",
                       (APP, "FragmentPath"): "/etc/systemd/system/job.service", (APP, "StopPropagatedFrom"): HOLD, (APP, "Conditions"): GATE}
    return bus


@needs_root
def test_the_supervisor_runs_and_checks_its_service_only_while_the_hold_is_active():
    """V3, V4"""
    def wait_for_state(words):
        wait_until(lambda: state.exists() and state.read_text().startswith(words), lambda: f"the state {words}: {state.read_text()}")

    with tempfile.TemporaryDirectory() as name:
        directory = pathlib.Path(name)
        bus, state, mark, broken = as_systemd(SlowBus(directory / "bus")), directory / "job.state", directory / "job", directory / "broken"
        with supervising(directory, bus, CHECK=f"! cat {broken} 2>/dev/null"):
            wait_for_state("starting")
            assert not bus.orders
            bus.properties |= {(HOLD, "ActiveState"): "active", (HOLD, "ActiveEnterTimestampMonotonic"): str(time.monotonic_ns() // 1000)}
            wait_for_state("running")
            assert bus.orders.count(("StartUnit", APP)) == 1 and not mark.exists()
            broken.write_text("no space left\n")
            wait_for_state("failing")
            wait_until(mark.exists, "this host counts as unhealthy")
            assert "exited with 1" in mark.read_text() and "no space left" not in mark.read_text(), mark.read_text()
            bus.properties[HOLD, "ActiveState"] = "activating"
            wait_until(lambda: ("StopUnit", APP) in bus.orders, "the standby stops the service")
