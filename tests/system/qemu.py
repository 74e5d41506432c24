"""A host with Debian's own kernel: a virtual machine of qemu, on the same bridge as the other hosts.

Its disk is made from the layer "vm" and the base. Commands reach it by ssh from the bridge's own address, which no cut affects.
"""
import fcntl
import functools
import hashlib
import json
import os
import shlex
import shutil
import socket
import subprocess

import base
import layer
from lab import PATH, Host, wait_until

QEMU = "qemu-system-x86_64"
BRIDGE_ADDRESS = "10.77.0.254"
MEMORY_MB = 768
BOOT_S = 600
# With random addresses, the emulator would translate each library again for each process.
KERNEL_OPTIONS = ("root=/dev/vda rw console=ttyS0 quiet net.ifnames=0 norandmaps mitigations=off cryptomgr.notests "
                  "systemd.getty_auto=no systemd.mask=getty.target systemd.condition_needs_update=no")
# Where the kernel shares its processors among sessions, a nice value counts only within a session. So the session gets one too.
HURRIED = ("setsid", "sh", "-c", 'test ! -e /proc/self/autogroup || echo -15 >/proc/self/autogroup; exec nice -n -15 "$@"', "sh")

# Debian's usual initramfs has most drivers, and takes long to unpack in an emulator.
MAKE = """
cd "$2"
mkdir changes work root
mount -t overlay overlay -o "lowerdir=$1,upperdir=changes,workdir=work" root
ssh-keygen -q -t ed25519 -N '' -f key
install -D -m 600 key.pub root/root/.ssh/authorized_keys
chroot root systemctl -q enable ssh
echo MODULES=list >root/etc/initramfs-tools/conf.d/lab
printf '%s\\n' virtio_pci virtio_blk crc32c ext4 >root/etc/initramfs-tools/modules
unshare --mount sh -ec 'mount -t proc proc root/proc; mount --rbind /dev root/dev; chroot root update-initramfs -u'
cp root/boot/vmlinuz-* kernel
cp root/boot/initrd.img-* initrd
mkfs.ext4 -q -E lazy_itable_init=0 -d root disk.img 4G
"""
SEED = "mount -o loop disk.img disk; cp -a seed/. disk/; umount disk"


def image():
    """The directory with the kernel, the disk and the key. It lies in that of the layer, and is removed with it."""
    return layer.directory_of("vm") / f"image-{hashlib.sha256(MAKE.encode()).hexdigest()[:16]}"


def prepare():
    """Makes the image if need be, which needs the network. Returns the locks that keep it."""
    for tool, package in {QEMU: "qemu-system-x86", "ssh": "openssh-client"}.items():
        if not shutil.which(tool):
            raise SystemExit(f"vm: these tests need the program {tool}: apt-get install {package}")
    locks = layer.get_all(["vm"])
    ground, lock = base.get()
    with open(base.HOME / f"image-{base.SUITE}.log", "a", encoding="utf-8") as log:
        fcntl.flock(log, fcntl.LOCK_EX)
        if not image().exists():
            unfinished = image().with_suffix(".new")
            shutil.rmtree(unfinished, ignore_errors=True)
            unfinished.mkdir()
            base.checked(["unshare", "--mount", "sh", "-ec", MAKE, "-", layer.above(ground, "vm"), str(unfinished)], log)
            unfinished.rename(image())
    return [*locks, lock]


def command_of(accelerator):
    return [QEMU, "-accel", accelerator, "-m", str(MEMORY_MB), "-nodefaults", "-display", "none", "-kernel", image() / "kernel"]


@functools.cache
def find_accelerator():
    """/dev/kvm can exist and still run nothing. So KVM counts only if a kernel without a disk gets as far as its panic."""
    trial = ["timeout", "-s", "KILL", "20", *command_of("kvm"), "-no-reboot", "-serial", "stdio", "-append", "console=ttyS0 panic=-1"]
    said = subprocess.run(trial, stdin=subprocess.DEVNULL, capture_output=True, check=False).stdout
    return "kvm" if b"Unable to mount root" in said else "tcg"


class VirtualMachine(Host):
    """It has one processor, no swap, a hardware watchdog, and the empty disk /dev/vdb."""

    def __init__(self, lab, number, name):
        super().__init__(lab, number, name)
        self.qemu, self.boot_id = None, None
        self._seed("etc/systemd/network/10-host0.network", f"[Match]\nName=eth0\n[Network]\nAddress={self.address}/24\nLinkLocalAddressing=no\n")
        for command in (f"cp --sparse=always {image()}/disk.img .", f"unshare --mount sh -ec '{SEED}'", "truncate -s 256M data.img",
                        f"ip address replace {BRIDGE_ADDRESS}/24 dev br0", "ip link set br0 address 02:00:00:00:00:fe",
                        f"ip tuntap add {self.port} mode tap", f"ip link set {self.port} master br0 up"):
            subprocess.run(command, shell=True, cwd=self.directory, check=True)

    # --- power ---

    def launch(self):
        devices = f"""
            -drive id=root,file=disk.img,format=raw,if=virtio,cache=unsafe -drive file=data.img,format=raw,if=virtio,cache=unsafe
            -netdev tap,id=lan,ifname={self.port},script=no,downscript=no -device virtio-net-pci,netdev=lan,romfile=
            -device virtio-rng-pci -device i6300esb -serial stdio -qmp unix:monitor,server,nowait"""
        # Beside busy processes, an emulated host would be too slow for its leases.
        command = [*HURRIED, *command_of(find_accelerator()), "-initrd", image() / "initrd", "-append", KERNEL_OPTIONS, *devices.split()]
        with open(self.directory / "console.log", "ab") as console:
            self.qemu = subprocess.Popen(command, cwd=self.directory, stdin=subprocess.DEVNULL, stdout=console, stderr=console)

    def _find_new_boot(self):
        assert self.is_up(), f"{self.name} did not boot:\n{self.console()[-2000:]}"
        subprocess.run(self._ssh("-O", "exit"), capture_output=True, check=False)
        try:
            boot_id = self.out("cat /proc/sys/kernel/random/boot_id", check=False, bound=10)
        except subprocess.TimeoutExpired:
            return None
        return boot_id != self.boot_id and boot_id

    def wait_booted(self, bound=BOOT_S, may_be_degraded=False):
        """Waits for the end of a boot that the last call has not seen."""
        self.boot_id = wait_until(self._find_new_boot, f"{self.name} to boot", bound)
        state = self.out("systemctl is-system-running --wait", check=False, bound=bound)
        assert state == "running" or may_be_degraded, f"{self.name} is {state}:\n{self.out('systemctl --failed --no-legend')}"

    def is_up(self):
        return self.qemu is not None and self.qemu.poll() is None

    def kill(self):
        self.qemu.kill()
        self.qemu.wait()

    power_cut = kill

    def poweroff(self):
        self.run("systemctl poweroff", check=False)
        self.qemu.wait(BOOT_S)

    def reboot(self):
        self.poweroff()
        self.boot()

    def end(self):
        if self.is_up():
            self.kill()
        subprocess.run(["ip", "link", "delete", self.port], check=True)

    # --- the hypervisor ---

    def monitor(self, command, until_event=None, **arguments):
        """Sends a command of QMP. Returns its answer, or the next event of this name."""
        with socket.socket(socket.AF_UNIX) as connection:
            connection.settimeout(BOOT_S)
            connection.connect(os.fspath(self.directory / "monitor"))
            for request in {"execute": "qmp_capabilities"}, {"execute": command, "arguments": arguments, "id": "answer"}:
                connection.sendall(json.dumps(request).encode())
            for message in map(json.loads, connection.makefile()):
                assert "error" not in message, message
                if message.get("event", message.get("id")) == (until_event or "answer"):
                    return message
        raise AssertionError(f"qemu has ended:\n{self.console()[-2000:]}")

    def limit_disk(self, operations_per_second):
        """0 ends the limit."""
        self.monitor("block_set_io_throttle", device="root", iops=operations_per_second, iops_rd=0, iops_wr=0, bps=0, bps_rd=0, bps_wr=0)

    # --- commands ---

    def _ssh(self, *more):
        options = ("BatchMode=yes StrictHostKeyChecking=no UserKnownHostsFile=/dev/null LogLevel=QUIET ConnectTimeout=10 "
                   f"KexAlgorithms=curve25519-sha256 ControlMaster=auto ControlPersist=yes ControlPath={self.directory}/ssh")
        return ["ssh", "-F", "none", "-i", image() / "key", *(f"-o{option}" for option in options.split()), *more, f"root@{self.address}"]

    def _command(self, command, user, bound):
        words = super()._command(command, user, bound)
        return [*self._ssh(), shlex.join(["env", "-i", *words[words.index(PATH):]])]
