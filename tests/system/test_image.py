"""Hosts that are clones of an image with all packages."""
import layer
from dlock import BUILD, LEADER, wait_for_voters

REBOOT_UNITS = {"dlock-reboot.path", "dlock-reboot.service"}
# Their packages do nothing without them.
ENABLED = REBOOT_UNITS | {"dlock-redis.socket"}


def all_packages(build=BUILD):
    return [file for file in (build / "deb").glob("*.deb") if "-dbgsym_" not in file.name]


def enabled(host):
    return set(host.out("find /etc/systemd/system -type l -name 'dlock*' -printf '%f\\n'").split())


def boot_as_clone(host, forget_id):
    before = host.read("/etc/machine-id")
    # That unit would ask questions at the console.
    host.run(f"systemctl -q mask systemd-firstboot; rm -f /var/lib/dbus/machine-id; {forget_id}")
    host.reboot()
    assert host.read("/etc/machine-id") != before


@layer.needs("redis")
def test_a_first_boot_enables_nothing(labs):
    (a,) = labs.boot("a").hosts
    a.install_debs(all_packages())
    assert enabled(a) == ENABLED and a.is_active("dlock-reboot.path")
    a.write("/usr/lib/systemd/system/other.service", "[Service]\nExecStart=true\n[Install]\nWantedBy=multi-user.target\n")
    # Only a missing id makes a first boot. An empty one gives the clone another id too.
    for forget_id in "rm /etc/machine-id", ": >/etc/machine-id":
        boot_as_clone(a, forget_id)
        assert a.ok("systemctl is-enabled other"), "that was no first boot"
        assert enabled(a) == ENABLED, enabled(a)
        assert not a.ok("pidof dlockd") and not a.ok("ls /var/lib/dlock/*/dlock.db")


@layer.needs("redis")
def test_a_first_boot_and_an_upgrade_keep_what_was_enabled(labs):
    (a,) = labs.boot("a").hosts
    a.install_debs(all_packages(BUILD / "released-1.1.0/build"))
    a.run(["systemctl", "enable", "-q", LEADER, "dlock-web.socket", "dlock-alarm.timer", "dlock-watch@app"])
    before = enabled(a)
    assert before > REBOOT_UNITS
    a.install_debs(all_packages())
    before.add("dlock-redis.socket")
    assert enabled(a) == before, enabled(a)
    boot_as_clone(a, "rm /etc/machine-id")
    assert enabled(a) == before, enabled(a)
    wait_for_voters(a, None, 1)


# systemd syncs all file systems before it stores a new machine id. All hosts share one kernel, so that sync would wait
# for the disks that other tests hang on purpose, and the boot would time out.
test_a_first_boot_enables_nothing.runs_alone = True
test_a_first_boot_and_an_upgrade_keep_what_was_enabled.runs_alone = True
