"""A disk that all hosts share. Each host has its own loop device on one file, and so its own page cache.

The hosts have no udev, so systemd knows no devices there. Two changes make it treat this disk as it does a real one.
"""
import contextlib
import ctypes
import fcntl
import glob
import itertools
import os
import pathlib
import re
import struct
import subprocess

from base import HOME
from lab import EXT4_IOC_SHUTDOWN, NO_LOG_FLUSH, wait_until

DISK = "/dev/disk/by-id/SHARED"
FSCK = r"systemd-fsck@dev-disk-by\x2did-SHARED.service"
FSCK_CGROUP = rf"system-systemd\x2dfsck.slice/{FSCK}"
# After a crash, multiple mount protection delays the next mount by up to this time.
MMP_S = 64
# It delays fsck by this time, even after a clean unmount.
MMP_FSCK_S = 11
CHECKERS = {"ext4": ("e2fsck", "-fn"), "xfs": ("xfs_repair", "-fn"), "btrfs": ("btrfs", "check")}
LOOP_SET_STATUS64, LOOP_GET_STATUS64, SIZE_LIMIT_AT = 0x4C04, 0x4C05, 32

# systemd ignores the devices in /etc/fstab where /sys is read-only.
GENERATOR = """#!/bin/sh
exec unshare --mount sh -c 'mount -t tmpfs tmpfs /sys && exec "$0" "$@"' \\
        /lib/systemd/system-generators/systemd-fstab-generator "$@"
"""
# The check does not wait for the device's unit. It lasts long enough for the watcher to see it.
CHECK = r"""sed 's/^BindsTo=.*//; s/%i\.device//; s/^Type=oneshot/&\nExecStartPre=sleep 0.2/' \
    /lib/systemd/system/systemd-fsck@.service >/etc/systemd/system/systemd-fsck@.service"""


def losetup(*words):
    return subprocess.run(["losetup", *words], capture_output=True, text=True, check=True).stdout


def detach_leftovers():
    """A device that a test kept open would keep its page cache. So the devices outlast a run that is killed."""
    for file in pathlib.Path("/sys/block").glob("loop*/loop/backing_file"):
        with contextlib.suppress(OSError, subprocess.CalledProcessError):
            image = file.read_text()
            if image.startswith(f"{HOME}/") and re.search(r"/disk-\w+\.img \(deleted\)$", image):
                losetup("--detach", f"/dev/{file.parts[3]}")


def is_in_use(host):
    """The kernel has the file system of this host's device, whatever the mount tables say."""
    name = os.path.basename(host.shared_device)
    return any(glob.glob(f"/sys/fs/{place}/{name}") for place in ("ext4", "xfs", "btrfs/*/devices"))


@contextlib.contextmanager
def shared_disk(lab, kind="ext4"):
    """While inside, each host has an empty disk at DISK. At the end it must be unmounted, and without damage."""
    def plug_in(host):
        number = os.stat(host.shared_device).st_rdev
        host.write("/etc/tmpfiles.d/shared.conf", f"b+ {DISK} 0660 root disk - {os.major(number)}:{os.minor(number)}\n")
        host.write("/etc/systemd/system-generators/systemd-fstab-generator", GENERATOR, 0o755)
        host.run(f"{CHECK} && systemd-tmpfiles --create shared.conf && sync")

    image = lab.directory / "disk-shared.img"
    with open(image, "wb") as file:
        file.truncate(512 << 20)
    detach_leftovers()
    with contextlib.ExitStack() as devices:
        for host in lab.hosts:
            host.shared_device = losetup("--find", "--show", image).strip()
            devices.callback(losetup, "--detach", host.shared_device)
        lab.each(plug_in)
        yield
        wait_until(lambda: not any(map(is_in_use, lab.hosts)), "the disk to be unmounted")
        done = subprocess.run([*CHECKERS[kind], image], capture_output=True, text=True, check=False)
        assert done.returncode == 0 and "? no" not in done.stdout and "with errors" not in done.stdout, done


@contextlib.contextmanager
def local_disks(lab, hosts, count):
    """Yields so many empty devices for each host. They have the same paths inside and outside."""
    devices = {host: [] for host in hosts}
    detach_leftovers()
    with contextlib.ExitStack() as stack:
        for host, number in itertools.product(hosts, range(count)):
            image = lab.directory / f"disk-{host.name}{number}.img"
            with open(image, "wb") as file:
                file.truncate(256 << 20)
            device = losetup("--find", "--show", image).strip()
            stack.callback(losetup, "--detach", device)
            host.run(f"mknod {device} b 7 {os.minor(os.stat(device).st_rdev)}")
            host.write("/etc/systemd/system-generators/systemd-fstab-generator", GENERATOR, 0o755)
            devices[host].append(device)
        yield devices


def limit_size(host, size):
    """0: no limit."""
    with open(host.shared_device, "rb") as device:
        status = bytearray(232)
        fcntl.ioctl(device, LOOP_GET_STATUS64, status)
        struct.pack_into("Q", status, SIZE_LIMIT_AT, size)
        fcntl.ioctl(device, LOOP_SET_STATUS64, status)


def cut_power(host, mount):
    """The disk gets nothing more from this host, not even the mark of a clean unmount."""
    directory = os.open(f"/proc/{host.leader}/root{mount}", os.O_RDONLY)
    limit_size(host, 512)
    fcntl.ioctl(directory, EXT4_IOC_SHUTDOWN, ctypes.c_uint32(NO_LOG_FLUSH))
    os.close(directory)
    host.power_cut()
    wait_until(lambda: not is_in_use(host), f"the kernel to forget the mounts of {host.name}")
    limit_size(host, 0)
