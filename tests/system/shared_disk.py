"""A loop device that all hosts see as the same disk.

The hosts have no udev, so systemd knows no devices there. Two changes make it treat this disk as it does a real one.
"""
import contextlib
import ctypes
import fcntl
import os
import struct

from lab import EXT4_IOC_SHUTDOWN, NO_LOG_FLUSH

DISK = "/dev/disk/by-id/SHARED"
FSCK = r"systemd-fsck@dev-disk-by\x2did-SHARED.service"
FSCK_CGROUP = rf"system-systemd\x2dfsck.slice/{FSCK}"
LOOP_CTL_GET_FREE, LOOP_CONFIGURE, LO_FLAGS_AUTOCLEAR = 0x4C82, 0x4C0A, 4

# systemd ignores the devices in /etc/fstab where /sys is read-only.
GENERATOR = """#!/bin/sh
exec unshare --mount sh -c 'mount -t tmpfs tmpfs /sys && exec "$0" "$@"' \\
        /lib/systemd/system-generators/systemd-fstab-generator "$@"
"""
# The check does not wait for the device's unit. It lasts long enough for the watcher to see it.
CHECK = r"""sed 's/^BindsTo=.*//; s/%i\.device//; s/^Type=oneshot/&\nExecStartPre=sleep 0.2/' \
    /lib/systemd/system/systemd-fsck@.service >/etc/systemd/system/systemd-fsck@.service"""


def attach(image):
    """An open loop device. The kernel detaches it when nobody has it open, also if this process is killed."""
    # struct loop_config, with the file and the flags.
    config = struct.pack("II52xI240x", image.fileno(), 0, LO_FLAGS_AUTOCLEAR)
    with open("/dev/loop-control", "rb") as control:
        for _ in range(10):
            device = open(f"/dev/loop{fcntl.ioctl(control, LOOP_CTL_GET_FREE)}", "r+b")
            # Another process may take it first.
            with contextlib.suppress(OSError):
                fcntl.ioctl(device, LOOP_CONFIGURE, config)
                return device
            device.close()
    raise OSError("no loop device is free")


@contextlib.contextmanager
def shared_disk(lab):
    """While inside, each host has an empty disk at DISK."""
    def plug_in(host):
        host.write("/etc/tmpfiles.d/shared.conf", f"b {DISK} 0660 root disk - {os.major(number)}:{os.minor(number)}\n")
        host.write("/etc/systemd/system-generators/systemd-fstab-generator", GENERATOR, 0o755)
        host.run(f"{CHECK} && systemd-tmpfiles --create shared.conf && sync")

    with open(lab.directory / "shared.img", "w+b") as image:
        image.truncate(512 << 20)
        with attach(image) as device:
            number = os.fstat(device.fileno()).st_rdev
            lab.each(plug_in)
            yield


def lose_writes(host, mount):
    """For a power cut: the disk gets nothing more from this host, so the next one finds an unclean file system."""
    directory = os.open(f"/proc/{host.leader}/root{mount}", os.O_RDONLY)
    fcntl.ioctl(directory, EXT4_IOC_SHUTDOWN, ctypes.c_uint32(NO_LOG_FLUSH))
    os.close(directory)
