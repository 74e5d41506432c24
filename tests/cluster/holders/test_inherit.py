"""dlockctl hold --inherit: a new process takes the lease of a hold unit over (V12). slow_bus.py stands in for systemd."""
import contextlib
import os
import re
import signal

from asking import shown
from holds import HOLD, Hold
from nodes import PATIENCE, ROOT, Cluster, wait_until
from runs import environment_of, is_alive, owner
from slow_bus import SlowBus


@contextlib.contextmanager
def reloading(*options):
    """(cluster, bus, the main process, the command of ExecReload=, which also has these options)"""
    words = "--unit", HOLD, "--ttl", "10min", "job"
    with Cluster(followers=0) as cluster:
        bus = SlowBus(cluster.directory / "bus")
        environment = environment_of(cluster, DBUS_SYSTEM_BUS_ADDRESS=bus.address, RUNTIME_DIRECTORY=str(cluster.directory))
        bus.properties[HOLD, "ActiveState"] = "activating"
        with Hold(cluster, *words, notifies=True, environment=dict(environment)) as old:
            old.wait_for("READY")
            bus.properties |= {(HOLD, "ActiveState"): "reloading", (HOLD, "MainPID"): str(old.process.pid)}
            with Hold(cluster, "--inherit", *options, *words, notifies=True, environment=environment | {"MAINPID": str(old.process.pid)}) as reload:
                yield cluster, bus, old, reload


def test_the_heir_ends_the_old_process_and_keeps_the_lease_until_it_is_stopped():
    with reloading() as (cluster, bus, old, reload):
        heir = int(reload.wait_for("MAINPID")["MAINPID"])
        try:
            before = shown(cluster, "job")
            assert old.process.poll() is None and reload.process.poll() is None
            bus.properties[HOLD, "MainPID"] = str(heir)
            assert old.process.wait(PATIENCE) == -signal.SIGKILL and reload.process.wait(PATIENCE) == 0
            assert reload.wait_for("READY")["STATUS"] == f"holds job, token {before['token']}"
            reload.wait_for("WATCHDOG")
            assert owner(cluster) == before["owner"]
            bus.properties[HOLD, "ActiveState"] = "deactivating"
            os.kill(heir, signal.SIGTERM)
            wait_until(lambda: owner(cluster) is None, "the heir releases the lock")
        finally:
            if is_alive(heir):
                os.kill(heir, signal.SIGKILL)


def test_a_reload_that_fails_is_a_failure_for_systemd():
    successes = re.search("^SuccessExitStatus=(.*)", (ROOT / "systemd/dlock-hold@.service").read_text(), re.M)[1].split()
    with reloading("--server", "/nowhere", "--timeout", "100ms") as (cluster, _, old, reload):
        status, _, error = reload.end()
        assert str(status) not in ["0", *successes] and "so the old process keeps it" in error, (status, error)
        assert old.process.poll() is None and owner(cluster)
