"""A unit that only depends on a service gets its gate, and nothing else."""
from dlock import NO, three_hosts
from lab import wait_until
from services import (
    UNITS,
    add,
    holds_for,
    need_a_tmpfs,
    refused,
    wait_for_no_problem,
    wait_for_problem,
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


def test_a_crashing_application_leaves_its_database_alone(labs):
    a, _, _ = hosts = set_up(labs)
    process = a.unit("app", "MainPID")
    write_units([a], wiki="[Unit]\nRequires=app.service\nAfter=app.service\nStartLimitIntervalSec=0\n"
                          f"[Service]\nExecStart=sh -c 'sleep 2; exit 1'\nRestart=always\nRestartSec=2\n{AT_BOOT}")
    a.run("systemctl -q enable --now wiki")
    wait_until(lambda: has_gate(a, "wiki"), "the application to get its gate")
    enough = int(a.unit("wiki", "NRestarts")) + 6
    wait_until(lambda: int(a.unit("wiki", "NRestarts")) >= enough or not a.is_active("app"), "six more crashes")
    assert a.unit("app", "MainPID") == process
    wait_for_no_problem(hosts)


def test_a_person_decides_on_the_disk_of_a_dependant(labs):
    a, b, c = hosts = set_up(labs)
    for host in (a, b):
        write_units([host], dump="[Unit]\nRequires=app.service\nRequiresMountsFor=/backup\n[Service]\nType=oneshot\nExecStart=true\n")
        host.write(f"{UNITS}/dump.timer", "[Timer]\nOnCalendar=yearly\n")
        host.run("echo 'tmpfs /backup tmpfs noauto,nofail 0 0' >>/etc/fstab && systemctl daemon-reload && systemctl start backup.mount dump.timer")
    problem = wait_for_problem(c, "service-setup", "backup.mount on b is outside the group")
    refused(b, problem["command"], NO, "dump.service needs backup.mount")
    holds_for(8, lambda: b.ok("mountpoint /backup"), "the standby keeps its backup disk")
    assert has_gate(b, "dump") and not has_gate(b, "backup.mount")

    # One host is told that the disk is shared, and the other that it is local.
    a.run("dlockctl service add app")
    b.run("sed -i '/backup/s/noauto/x-systemd.automount/' /etc/fstab && systemctl daemon-reload")
    wait_for_no_problem(hosts)
    assert has_gate(a, "backup.mount") and not has_gate(b, "backup.mount")


def test_a_unit_is_free_once_it_only_wants_the_service(labs):
    a, b, _ = hosts = set_up(labs)
    wiki = "[Unit]\n{}=app.service\nAfter=app.service\n" + SLEEPS + AT_BOOT
    write_units([a, b], wiki=wiki.format("Requires"))
    for host in (a, b):
        host.run("systemctl -q enable wiki")
        wait_until(lambda host=host: has_gate(host, "wiki"), "the unit to get its gate")

    write_units([b], wiki=wiki.format("Wants"))
    b.run("systemctl daemon-reload")
    wait_until(lambda: not has_gate(b, "wiki"), "the supervisor to free the unit")
    b.run("systemctl start wiki")
    assert b.is_active("wiki") and not b.is_active("app")

    a.run(f"systemctl stop {APP.supervisor}")
    write_units([a], wiki=wiki.format("Wants"))
    assert "wiki.service is no longer in the group" in a.run("systemctl daemon-reload && dlockctl service add --again app").stderr
    assert not has_gate(a, "wiki")
    a.run(f"systemctl start {APP.supervisor}")
    wait_for_no_problem(hosts)


def test_a_job_keeps_its_gate_when_its_disk_vanishes(labs):
    _, b, _ = set_up(labs)
    add_mirror(b, f"RequiresMountsFor={APP.mount}")
    wait_until(lambda: has_gate(b, "dlock-job-mirror"), "the job to get its gate")
    b.run("sed -i /srv.files/d /etc/fstab && systemctl daemon-reload && systemctl start dlock-gate@app && dlockctl service add --again app")
    assert has_gate(b, "dlock-job-mirror")
