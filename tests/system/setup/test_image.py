"""Hosts that are clones of an image with all packages."""
import subprocess

import layer
from dlock import BUILD, LEADER, ask, install, wait_for_voters
from lab import Host, wait_until
from test_guides import create, invite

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


def clone_disk(original: Host, copy: Host, *own_files: str) -> None:
    """The original is off. The copy keeps only its address and these files."""
    for file in ("etc/systemd/network/10-host0.network", *own_files):
        copy._seed(file, copy.read(f"/{file}"))
    copy.poweroff()
    subprocess.run(["cp", "--sparse=always", original.directory / "disk.img", copy.directory], check=True)


def test_clones_of_the_first_host_join_its_cluster(labs):
    lab = labs.boot("a", "b", "c")
    a, b, c = lab.hosts
    install(a)
    first_join = create(a)
    a.write("/etc/systemd/system/app.service", "[Service]\nExecStart=sleep infinity\n[Install]\nWantedBy=multi-user.target\n")
    a.run("systemctl enable app && dlockctl service add app")
    a.poweroff()
    clone_disk(a, b, "etc/machine-id", "etc/hostname")
    clone_disk(a, c)
    lab.boot()
    assert c.out("hostname") == "a"
    wait_until(lambda: all(host.is_active("app") for host in lab.hosts), "three clusters to run the service")
    for host, join in (b, first_join), (c, invite(a, "dlockctl invite")):
        assert 'a clone, run "dlockctl join"' in host.run("dlockctl status").stderr
        assert "has joined" in host.out(join, bound=180)
    wait_until(lambda: [host.is_active("app") for host in lab.hosts] == [True, False, False], "the clones to stop the service")
    c.reboot()
    for host in lab.hosts:
        wait_for_voters(host, None, 3)
        assert "in the cluster already" in host.out(first_join)
    assert [ask(host, "lock", "deploy")[0] for host in lab.hosts] == [0, 1, 1]


# systemd syncs all file systems before it stores a new machine id. All hosts share one kernel, so that sync would wait
# for the disks that other tests hang on purpose, and the boot would time out.
test_a_first_boot_enables_nothing.runs_alone = True
test_a_first_boot_and_an_upgrade_keep_what_was_enabled.runs_alone = True
