"""Setups that lose data or turn the failover off: "service add" refuses them, or says what is wrong."""
import re
import subprocess

import layer
from dlock import REFUSED
from lab import wait_until
from services import (
    UNITS,
    add,
    holds_for,
    listed,
    problems,
    quoted,
    refused,
    service_hosts,
    settle,
    wait_for_no_problem,
    wait_for_problem,
    write_drop_in,
    write_units,
)
from shared_disk import DISK, local_disks, shared_disk
from test_guides import section, type_in
from watcher import Service, is_mounted, runs

LEFT, RIGHT = Service("left", mount="/srv/left"), Service("right", mount="/srv/right")
SLEEPS = "[Service]\nExecStart=sleep infinity\n"
ADDRESS = "10.77.0.100"


def give_mount(hosts, service, what, kind="btrfs", options=""):
    for host in hosts:
        host.write(f"{UNITS}/{service.name}.service", f"[Unit]\nRequiresMountsFor={service.mount}\n{SLEEPS}")
        host.write(f"{UNITS}/srv-{service.name}.mount",
                   f"[Mount]\nWhat={what}\nWhere={service.mount}\nType={kind}\nOptions=noauto,nofail{options}\n")
        host.run("systemctl daemon-reload")


def make_one_group(hosts, said):
    """Follows the advice."""
    commands = [each for each in quoted(said, "To make one group") if re.match("dlockctl|systemctl", each)]
    if "service remove" in commands[0]:
        for host in reversed(settle(hosts, RIGHT)):
            host.run(commands[0])
    for host in hosts:
        write_drop_in(host, said, "To make one group")
        host.run(" && ".join(commands[-2:]))
    wait_until(lambda: runs(settle(hosts, LEFT)[0], RIGHT), "the new part to start")
    hosts[0].run("dlockctl service move left")
    holder, other = settle(hosts, LEFT)
    wait_until(lambda: runs(holder, RIGHT), "both to run on one host")
    assert is_mounted(holder, RIGHT) and not any(runs(other, each) or is_mounted(other, each) for each in (LEFT, RIGHT))


def make_subvolumes(host):
    host.run(f"mkfs.btrfs -q -L pool {DISK} && mount {DISK} /mnt && btrfs subvolume create /mnt/left && "
             "btrfs subvolume create /mnt/right && umount /mnt")


@layer.needs("disks")
def test_add_refuses_a_device_that_another_service_has(labs):
    lab, (a, b, _) = service_hosts(labs)
    with shared_disk(lab, "btrfs"):
        make_subvolumes(a)
        give_mount([a, b], LEFT, DISK, options=",subvol=left")
        add([a, b], LEFT)
        uuid = a.out(f"blkid -o value -s UUID {DISK}")
        # The hosts have no udev, which would make these links.
        for host in (a, b):
            host.run(f"cd /dev/disk && mkdir by-uuid by-label && ln -s ../by-id/SHARED by-uuid/{uuid} && "
                     f"ln -s ../by-id/SHARED by-label/pool && ln -s {DISK} /srv/link && cp -a {DISK} /dev/node")
        for name in (f"UUID={uuid}", "LABEL=pool", "/srv/link", "/dev/node", DISK):
            give_mount([a, b], RIGHT, name, options=",subvol=right")
            for host in (a, b):
                said = refused(host, "dlockctl service add right", REFUSED, "the service left both have the disk")
                assert not host.out(f"grep -rl dlock-hold@right {UNITS}; ls -d {UNITS}/*@right*; true")
        make_one_group([a, b], said)
        wait_for_no_problem(lab.hosts)
        a.run("dlockctl service stop left")


@layer.needs("disks")
def test_two_services_that_have_one_device_already_are_a_problem(labs):
    lab, (a, b, c) = service_hosts(labs)
    with shared_disk(lab, "btrfs"):
        make_subvolumes(a)
        give_mount([a, b], LEFT, DISK, options=",subvol=left")
        give_mount([a, b], RIGHT, "/srv", "none", ",bind")
        add([a, b], LEFT)
        add([a, b], RIGHT)
        a.run("dlockctl service stop right")
        give_mount([a, b], RIGHT, DISK, options=",subvol=right")
        a.run("dlockctl service start right")
        for host in (a, b):
            problem = wait_for_problem(c, "service-setup", f"On {host.name}, the services left and right both have")
        assert len(problems(c)) == 2, problems(c)
        make_one_group([a, b], b.run(problem["command"]).stderr)
        wait_for_no_problem(lab.hosts)
        a.run("dlockctl service stop left")


@layer.needs("disks")
def test_a_btrfs_on_two_devices_is_one_disk_unless_it_is_the_hosts_own(labs):
    lab, (a, _, _) = service_hosts(labs)
    with local_disks(lab, [a], 2) as devices:
        one, two = devices[a]
        subprocess.run(["mkfs.btrfs", "-q", one, two], capture_output=True, check=True)
        give_mount([a], LEFT, one, options=f",device={two}")
        give_mount([a], RIGHT, two, options=f",device={one}")
        add([a], LEFT)
        refused(a, "dlockctl service add right", REFUSED, "the service left both have the disk")
        a.run("dlockctl service stop left")
        refused(a, "dlockctl service add right", REFUSED, "the service left both have the disk")

        a.write("/etc/fstab", f"{one} /pool btrfs device={two}\n")
        a.run("systemctl daemon-reload && systemctl start pool.mount && dlockctl service add right")
        holds_for(8, lambda: not problems(a), "two services may have subvolumes of the host's own disk")


@layer.needs("disks")
def test_add_names_each_file_system_without_protection(labs):
    lab, (a, _, _) = service_hosts(labs)
    with shared_disk(lab):
        for kind, options in (("xfs", "-f"), ("btrfs", "-f"), ("ext4", "-F"), ("ext4", "-F -O mmp")):
            a.run(f"wipefs -qa {DISK} && mkfs.{kind} -q {options} {DISK}")
            give_mount([a], LEFT, DISK, kind)
            said = add([a], LEFT)
            assert (f"the {kind} on {DISK} has no multiple mount protection" in said) == ("mmp" not in options), said
            assert ("tune2fs" in said) == (options == "-F"), said
            a.run("dlockctl service stop left && dlockctl service remove left")

        # e2fsck sets this mark while it runs. debugfs sets the same one, and waits to be killed.
        a.run(f"systemd-run -q -u checker sh -c 'sleep infinity | debugfs -w {DISK}'")
        wait_until(lambda: "e24d4d50" in a.out(f"dumpe2fs -h {DISK}"), "the mark of a running check")
        a.run("systemctl kill -s KILL checker")
        assert not a.ok(f"mount {DISK} /mnt")
        a.run(f"tune2fs -f -E clear_mmp {DISK} && mount {DISK} /mnt && umount /mnt")


@layer.needs("haproxy")
def test_add_warns_of_a_check_that_no_standby_can_pass(labs):
    _, (a, b, c) = service_hosts(labs, Service("haproxy"))
    command = "dlockctl service add haproxy --check 'pidof haproxy'"
    c.run("systemctl stop haproxy")
    # HAProxy still runs on b when the command begins.
    said = [host.run(f"{command} --check-standbys").stderr for host in (a, b, c)]
    assert ["no standby can ever pass" in each for each in said] == [False, True, True], said
    assert "can ever pass" not in c.run("dlockctl service add haproxy --check true --check-standbys").stderr
    write_units([c], vip="[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=true\n")
    assert "can ever pass" not in c.run("dlockctl service add vip --check false --check-standbys").stderr

    assert not any("can ever pass" in host.run(command).stderr for host in (a, b, c))
    assert "haproxy: b has it after " in a.out("dlockctl service move haproxy b")


def test_prefer_keeps_the_address_and_takes_no_service_without_it(labs):
    _, (a, b, _) = service_hosts(labs)
    app, other = Service("app"), Service("other")
    write_units([a, b], app=SLEEPS, other=SLEEPS)
    add([a, b], other, "--address 10.77.0.101")
    add([a, b], app, f"--address {ADDRESS} --check 'pidof sleep' --ttl 20s")
    b.run("dlockctl service add other --prefer")
    (recipe,) = section("dlock-services", "GIVE IT A HOME")
    files = f"cat {UNITS}/dlock-*@app.service.d/dlock.conf"
    before = b.out(files).splitlines()
    for _ in range(2):
        type_in(b, recipe)
        assert sorted(b.out(files).splitlines()) == sorted([*before, "Environment=PREFER=yes"])
    wait_until(lambda: runs(b, app), "the service to go home")
    assert f" {ADDRESS}/" in b.out("ip -o address")
    holds_for(8, lambda: runs(a, other), "the service stays with its address")
    assert listed(a, other)["host"] == "a"
    wait_for_problem(a, "service-setup", "different addresses for other")
