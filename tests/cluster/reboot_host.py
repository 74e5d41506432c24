"""A host without systemd on which dlock-reboot runs."""
import os
import shutil
import subprocess
import time

from nodes import BUILD
from runs import environment_of

HERE = os.uname().nodename
MACHINE = "0123456789abcdef0123456789abcdef"
SYSTEMCTL = """#!/bin/sh
case "$1" in
is-system-running) echo running ;;
reboot) touch "$D/reboots" ;;
start) [ ! -e "$D/refuses" ] ;;
esac
"""
BUSCTL = """#!/bin/sh
[ ! -e "$D/inhibited" ] || echo 's "shutdown:sleep"'
"""
BEGIN = ('mount -t tmpfs none /var/lib/dpkg; mount --bind "$D/etc" /etc; mount --bind "$D/run" /run; '
         'echo "$NAME" >/proc/sys/kernel/hostname; exec "$@"')


class Host:
    """It has a name and directories /etc, /run and /var/lib/dpkg of its own."""
    word = "--service"

    def __init__(self, cluster, check="true", settings="", node=None, machine=MACHINE, name=HERE, prefix=(), identity=None, needs_reboot=False):
        """node: the one of this host that serves clients; None: there is none. prefix: of its command.
        identity: its node, whose key says which host this is."""
        self.cluster, self.directory, self.name, self.prefix = cluster, cluster.directory / f"host-{identity.name if identity else machine}", name, prefix
        files = {"etc/machine-id": f"{machine}\n", "etc/dlock/reboot.ini": f"[reboot]\n{settings}\n",
                 "etc/dlock/reboot.d/check": f"#!/bin/sh\n{check}\n", "bin/systemctl": SYSTEMCTL, "bin/busctl": BUSCTL}
        for name, text in files.items():
            file = self.directory / name
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(text, encoding="utf-8")
            file.chmod(0o755)
        if identity:
            (self.directory / "etc/dlock/leader.ini").write_text(f"[node]\ndirectory = {identity.data}\n", encoding="utf-8")
        (self.directory / "run/dlock-reboot").mkdir(parents=True)
        (self.directory / "run/dlock").mkdir()
        if node:
            self.socket(node.name).symlink_to(node.address)
        if needs_reboot:
            self.require()

    def socket(self, name):
        return self.directory / f"run/dlock/{name}.sock"

    def set_hour(self, hour):
        """It moves to a time zone where it is that hour."""
        offset = (hour - time.gmtime().tm_hour + 12) % 24 - 12
        shutil.copy(f"/usr/share/zoneinfo/Etc/GMT{-offset:+d}", self.directory / "etc/localtime")

    def require(self):
        (self.directory / "run/reboot-required").touch()

    def __enter__(self):
        environment = environment_of(self.cluster)
        environment |= {"PATH": f"{self.directory}/bin:{environment['PATH']}", "LD_LIBRARY_PATH": str(BUILD), "D": str(self.directory), "NAME": self.name,
                        "XDG_STATE_HOME": str(self.directory / "state")}
        with open(self.directory / "log", "wb") as log:
            command = [*self.prefix, "unshare", "--mount", "--uts", "sh", "-ec", BEGIN, "sh", BUILD / "dlock-reboot", self.word]
            self.process = subprocess.Popen(command, env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()

    def boot(self, name):
        """After that it needs no reboot."""
        for file in ("run/reboot-required", "run/dlock-reboot/granted", "reboots"):
            (self.directory / file).unlink()
        self.name = name

    def log(self):
        return (self.directory / "log").read_text(encoding="utf-8", errors="replace")

    def has(self, name):
        return (self.directory / name).exists()
