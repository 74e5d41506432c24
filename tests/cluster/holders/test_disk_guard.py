"""The program dlock-disk with a real file system, but without a booted host. slow_bus.py stands in for systemd."""
import contextlib
import os
import pathlib
import signal
import subprocess
import tempfile

from commands import inherited_variables
from holds import APP, HOLD
from kinds import needs_root
from nodes import BUILD, PATIENCE
from slow_bus import SlowBus

GUARD, MOUNT = "dlock-disk@job.service", "data.mount"


def is_free(device):
    with contextlib.suppress(OSError):
        os.close(os.open(device, os.O_RDONLY | os.O_EXCL))
        return True
    return False


class Host:
    """It has mounted the disk in a namespace of its own. Other tests copy the machine's mounts, which would keep the disk busy."""

    def __init__(self, stack, file_system, name):
        self.stack, self.directory = stack, pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        self.device, self.place, image = self.directory / name, self.directory / "data", self.directory / "image"
        self.place.mkdir()
        with open(image, "wb") as file:
            file.truncate(128 << 20)
        subprocess.run([f"mkfs.{file_system}", "-q", image], check=True, capture_output=True)
        loop = subprocess.check_output(["losetup", "--find", "--show", image], text=True).strip()
        stack.callback(subprocess.run, ["losetup", "--detach", loop], check=True)
        self.device.symlink_to(loop)
        self.enter = ["unshare", "--mount"]
        self.bystander = self.start('mount --no-canonicalize "$1" "$0"')
        self.enter = ["nsenter", "--mount", f"--target={self.bystander.pid}"]
        self.bus = SlowBus(self.directory / "bus")
        self.bus.obey = self.obey
        self.bus.properties = {(HOLD, "ActiveState"): "deactivating", (HOLD, "PropagatesStopTo"): f"{APP}\n{MOUNT}\n{GUARD}",
                               (GUARD, "UpheldBy"): MOUNT, (MOUNT, "ActiveState"): "active", (MOUNT, "What"): str(self.device),
                               (MOUNT, "StopPropagatedFrom"): HOLD}

    def start(self, script):
        """A process that runs the script, and then stays. $0 is the mount point."""
        process = self.stack.enter_context(subprocess.Popen([*self.enter, "sh", "-c", f"{script} && echo && exec sleep 600", self.place, self.device],
                                                            stdout=subprocess.PIPE, cwd="/"))
        self.stack.callback(process.kill)
        assert process.stdout.readline()
        return process

    def obey(self, method, unit):
        if (method, unit) == ("StopUnit", MOUNT) and not subprocess.call([*self.enter, "umount", self.place], stderr=subprocess.DEVNULL):
            self.bus.properties[MOUNT, "ActiveState"] = "inactive"

    def stop_guard(self):
        environment = inherited_variables() | {"DBUS_SYSTEM_BUS_ADDRESS": self.bus.address, "DLOCK_TROUBLE_DIRECTORY": str(self.directory)}
        guard = self.stack.enter_context(subprocess.Popen([BUILD / "dlock-disk", "job", GUARD], env=environment, stderr=subprocess.PIPE, text=True))
        self.stack.callback(guard.kill)
        return guard


def expect_freed(file_system, name):
    """V15, V19"""
    with contextlib.ExitStack() as stack:
        host = Host(stack, file_system, name)
        visitor, writer = host.start('cd "$0"'), host.start('trap "" TERM && exec 3>"$0/file"')
        guard = host.stop_guard()
        assert visitor.wait(PATIENCE / 3) == -signal.SIGTERM and not is_free(host.device)
        # The hold unit says so when its lease is about to end.
        guard.send_signal(signal.SIGURG)
        said = guard.communicate(timeout=PATIENCE)[1]
        assert guard.returncode == 0 and is_free(host.device), said
        assert writer.wait(PATIENCE) == -signal.SIGKILL and host.bystander.poll() is None
        assert f"(process {writer.pid}, sleep), which kept the disk {host.device} of the service job busy" in said


@needs_root
def test_the_guard_ends_the_users_of_a_disk_and_frees_it():
    expect_freed("ext4", "disk")


@needs_root
def test_the_guard_frees_a_btrfs_whose_device_has_a_space_in_its_path():
    expect_freed("btrfs", "shared disk\\1")


@needs_root
def test_the_guard_waits_for_a_copy_of_the_mount_and_names_its_process():
    with contextlib.ExitStack() as stack:
        host = Host(stack, "ext4", "disk")
        inside, host.enter = host.enter, [*host.enter, "unshare", "--mount"]
        sandbox, host.enter = host.start("true"), inside
        guard = host.stop_guard()
        assert f"(process {sandbox.pid}, sleep) has a mount of it" in guard.stderr.readline()
        assert guard.poll() is None and sandbox.poll() is None and not is_free(host.device)
        sandbox.kill()
        assert guard.wait(PATIENCE) == 0 and is_free(host.device)
