"""A holder with a slow bus (V8, V35), and with processes that hang on a disk (V22)."""
import contextlib
import os
import signal
import subprocess
import time

import layer
from dlock import one_host, owner, three_hosts
from lab import wait_until
from services import add, holds_for, within, write_units
from shared_disk import local_disks
from watcher import Service, runs

APP = Service("app")
STUBBORN = "[Service]\nExecStart=sleep infinity\nKillSignal=SIGCONT\nTimeoutStopSec=10min\n"
CROWD = """
trap '' TERM
mkfifo /run/write
for n in $(seq 300); do { read line </run/write; echo >>/mnt/file; } & done
for n in $(seq 400); do sleep 999 & done
touch /run/crowd
wait
"""


@contextlib.contextmanager
def slow_bus(host, delay_ms):
    """Each message of dbus-daemon takes this time."""
    pid = subprocess.check_output(["pgrep", "-P", str(host.leader), "-x", "dbus-daemon"], text=True).strip()
    with subprocess.Popen(["strace", "-qq", "-o/dev/null", "-p", pid, "-e", "trace=sendmsg", "-e", f"inject=sendmsg:delay_enter={delay_ms}ms"]) as brake:
        try:
            yield
            assert brake.poll() is None
        finally:
            brake.terminate()


def test_a_slow_bus_delays_the_release_until_the_service_has_stopped(labs):
    host = one_host(labs)
    write_units([host], app=STUBBORN, part="[Unit]\nPartOf=app.service\n[Service]\nRemainAfterExit=yes\nExecStart=true\nExecStop=true\n")
    host.run("systemctl -q add-wants app.service part.service && systemctl start app dbus")
    adding = host.start("dlockctl service add app")
    host.run("until [ -e /run/dlock-hold/dlock-hold@app.gate ]; do sleep 0.01; done")
    with slow_bus(host, 40):
        wait_until(lambda: host.is_active(APP.supervisor), "the service to be bound")
        stopping = host.start("dlockctl service stop app", bound=300)
        wait_until(lambda: host.unit("app", "ActiveState") == "deactivating", "the stop to begin")
        holds_for(12, lambda: owner(host, "app") and runs(host, APP), "the lock is held while the service runs")
        host.run(["kill", "-KILL", host.unit("app", "MainPID")])
        assert "app is stopped" in stopping.communicate()[0] and not owner(host, "app")
    adding.communicate()


def test_a_look_that_outlasts_the_lease_costs_no_lease_and_delays_no_kill(labs):
    host = one_host(labs)
    write_units([host], app=STUBBORN)
    add([host], APP)
    holder = owner(host, "app")
    with slow_bus(host, 400):
        holds_for(20, lambda: owner(host, "app") == holder, "the lock is kept")
        host.run("dlockctl break --now --reason test app")
        begin = time.monotonic()
        wait_until(lambda: not runs(host, APP), "the service to be killed")
        within("from the break to the kill", time.monotonic() - begin, 2)


def test_a_supervisor_that_hangs_on_a_file_still_kills_in_time(labs):
    _, (a, b, _) = three_hosts(labs)
    write_units([a, b], app=STUBBORN)
    add([a, b], APP)
    a.run(f"rm /var/lib/dpkg/lock-frontend && mkfifo /var/lib/dpkg/lock-frontend && kill -STOP {a.unit('dlock-hold@app', 'MainPID')}")
    os.kill(a.leader, signal.SIGSTOP)
    try:
        wait_until(lambda: runs(b, APP), "the next host to begin")
        assert not runs(a, APP)
    finally:
        os.kill(a.leader, signal.SIGCONT)


def test_remove_does_not_take_a_failed_question_for_a_stop(labs):
    _, (a, b, _) = three_hosts(labs)
    write_units([a, b], app=STUBBORN)
    add([a, b], APP)
    a.write("/usr/local/bin/flaky", '#!/bin/sh\ncase "$*" in *" Job "*) exit 1 ;; esac\nexec systemctl "$@"\n', 0o755)
    done = a.run("DLOCK_SYSTEMCTL=/usr/local/bin/flaky dlockctl service remove app", check=False)
    holds_for(3, lambda: runs(a, APP) and not runs(b, APP), "the lock stays with the service")
    assert done.returncode != 0 and "run this command again" in done.stderr, done
    assert "is stopped here" in a.out("systemctl kill -s KILL app && dlockctl service remove app")


@layer.needs("disks")
def test_processes_that_hang_on_a_disk_shield_no_other(labs):
    lab, (a, b, _) = three_hosts(labs)
    a.write("/srv/crowd", CROWD)
    write_units([a], app="[Service]\nExecStart=sh /srv/crowd\nTasksMax=infinity\n")
    write_units([b], app=STUBBORN)
    with local_disks(lab, [a], 1) as devices:
        a.run(f"mkfs.ext4 -q {devices[a][0]} && mount {devices[a][0]} /mnt")
        add([a, b], APP)
        wait_until(lambda: a.ok("test -e /run/crowd"), "all processes to run")
        a.run("fsfreeze --freeze /mnt")
        try:
            wait_until(lambda: a.out("true 1<>/run/write; pgrep -c -r D -x sh", check=False) == "300", "the writers to hang")
            lab.cut(a)
            wait_until(lambda: runs(b, APP), "the next host to begin")
            assert a.out("pgrep -cxf 'sleep 999'", check=False) == "0"
        finally:
            a.run("fsfreeze --unfreeze /mnt")
