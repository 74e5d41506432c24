"""A unit that only depends on a service gets its gate, and nothing else."""
from dlock import NO, three_hosts
from lab import wait_until
from services import (
    UNITS,
    add,
    need_a_tmpfs,
    refused,
    wait_for_no_problem,
    write_units,
)
from watcher import Service

APP = Service("app", mount="/srv/files")
SLEEPS = "[Service]\nExecStart=sleep infinity\n"
AT_BOOT = "[Install]\nWantedBy=multi-user.target\n"


def has_gate(host, unit):
    return APP.hold.removesuffix(".service") in host.unit(unit, "StopPropagatedFrom")


def set_up(labs):
    """Returns all hosts. The first one runs the service, and the second is its standby."""
    _, hosts = three_hosts(labs)
    write_units(hosts[:2], app=f"[Service]\nExecStartPre=touch {APP.mount}/orders\nExecStart=sleep infinity\n")
    for host in hosts[:2]:
        need_a_tmpfs(host, APP)
    add(hosts[:2], APP)
    return hosts


def add_mirror(host, dependency):
    host.run(["dlockctl", "job", "add", "mirror", "@yearly", "--", f"ls {APP.mount} >/srv/mirror"])
    host.write(f"{UNITS}/dlock-job-mirror.service.d/override.conf", f"[Unit]\n{dependency}\n")
    host.run("systemctl daemon-reload")


def test_a_job_that_needs_the_disk_runs_only_on_the_holder(labs):
    a, b, _ = hosts = set_up(labs)
    for host in (a, b):
        add_mirror(host, f"RequiresMountsFor={APP.mount}")
        wait_until(lambda host=host: has_gate(host, "dlock-job-mirror"), "the job to get its gate")
    refused(b, "dlockctl job run mirror", NO, "mirror needs app, which is on a")
    a.run("dlockctl job run mirror")
    assert a.out("cat /srv/mirror") == "orders"

    # A run is due, but the holder's start is held back.
    a.write(f"{UNITS}/dlock-job-mirror.service.d/off.conf", "[Unit]\nConditionPathExists=/nonexistent\n")
    refused(a, "systemctl daemon-reload && dlockctl job run mirror", NO, "did not run")
    b.run("systemctl start dlock-job-mirror")
    assert b.unit("dlock-job-mirror", "ConditionResult") == "no"
    a.run("dlockctl service move app b")
    wait_until(lambda: b.ok("test -e /srv/mirror"), "the new holder to make up for the run")
    wait_for_no_problem(hosts)


def test_no_job_starts_a_removed_service(labs):
    a, b, _ = set_up(labs)
    for dependency in ("Wants", "Requires"):
        add_mirror(b, f"{dependency}=app.service\nAfter=app.service")
        add([a, b], APP)
        assert "dlock-job-mirror.service would start it" in b.out("dlockctl service remove app")
        b.run("systemctl start dlock-job-mirror")
        assert not b.is_active("app") and not b.ok(["mountpoint", APP.mount])
        assert a.is_active("app") and b.is_active("dlock-job-mirror.timer")
