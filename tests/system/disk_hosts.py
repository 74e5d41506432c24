"""Three hosts with a service on a shared disk, and what the tests of the guard do there."""
import contextlib
import pathlib
import time

from lab import wait_until
from services import UNITS, add, service_hosts, write_units
from shared_disk import DISK, is_in_use, shared_disk
from watcher import Service, Watcher, has_processes

APP = Service("app", mount="/srv/app")
DATA = f"{APP.mount}/data"
APP_UNIT = f"[Unit]\nRequiresMountsFor={APP.mount}\n[Service]\nExecStart=sleep infinity\n"
# A part without a daemon, whose stop command nobody may kill.
LATE_UNIT = f"""[Unit]
PartOf=app.service
RequiresMountsFor={APP.mount}
[Service]
Type=oneshot
RemainAfterExit=yes
WorkingDirectory={DATA}
ExecStart=true
ExecStop=sh -c 'while [ -e /run/late ]; do sleep 0.1; done'
"""
# As cryptsetup does, this helper of the mount fails to stop while the device is in use.
HELPER_UNIT = f"""[Unit]
DefaultDependencies=no
Before=srv-app.mount
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=true
ExecStop=python3 -c 'import os; os.open("{DISK}", os.O_EXCL)'
"""
# All hosts have one kernel, which would refuse a second xfs with the same id. Real hosts do not.
OPTIONS = {"ext4": "", "xfs": ",nouuid", "btrfs": ""}


@contextlib.contextmanager
def app_on(labs, kind):
    """Yields the hosts and their watcher. /proc hides the processes of other users."""
    lab, hosts = service_hosts(labs)
    with shared_disk(lab, kind):
        hosts[0].run(f"mkfs.{kind} -q {DISK} && mount {DISK} /mnt")
        # A subvolume has a device number of its own.
        hosts[0].run(f"{'btrfs subvolume create' if kind == 'btrfs' else 'mkdir'} /mnt/data && umount /mnt")
        write_units(hosts, app=APP_UNIT, late=LATE_UNIT, helper=HELPER_UNIT)
        for host in hosts:
            host.push(pathlib.Path(__file__).parent / "programs/disk_user.py", "/srv/disk_user.py")
            host.write("/etc/fstab", f"{DISK} {APP.mount} {kind} noauto,nofail{OPTIONS[kind]} 0 0\n")
            host.write(f"{UNITS}/srv-app.mount.d/helper.conf", "[Unit]\nRequires=helper.service\n")
            host.run("systemctl -q add-wants app.service late.service")
            host.run("mount -o remount,hidepid=2 /proc")
        add(hosts, APP)
        with Watcher(hosts, APP) as watcher:
            watcher.compares = False
            yield hosts, watcher
        hosts[0].run("dlockctl service stop app")


def start(host, unit, command):
    """Returns the process id."""
    host.run(f"systemd-run -q --collect --unit={unit} -p TimeoutStopSec=1 {command}")
    return host.unit(unit, "MainPID")


def start_sleeper(host, unit, command):
    pid = start(host, unit, command)
    wait_until(lambda: host.ok(f"grep -qx sleep /proc/{pid}/comm"), f"{unit} to be ready")
    return pid


def has_visitor(host, way="cwd"):
    return has_processes(host, f"visitor-{way}.service")


def guard_log(host):
    return "\n".join(host.messages("dlock-disk@app.service"))


def move(hosts, holder):
    """Another host gives the command. Returns the seconds that it took."""
    begin = time.time()
    asker = next(host for host in hosts if host is not holder)
    assert " has it after " in asker.out("dlockctl service move app") and not is_in_use(holder)
    return time.time() - begin


def wait_for_heir(hosts, holder):
    """Returns as soon as another host has the lock. The visitor must be dead by then."""
    records = [pathlib.Path(f"/proc/{host.leader}/root/run/dlock-hold/dlock-hold@app.hold")
               for host in hosts if host is not holder]
    wait_until(lambda: any(record.exists() for record in records), "another host to get the lock")
    assert not has_visitor(holder) and not is_in_use(holder)
