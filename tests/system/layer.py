"""Layers above the base, in which Debian's servers are installed. Each is made once and kept.

A layer also has the servers' package files in LAB, so that a host can install them again offline.
No server is enabled, so a host pays only for those that its test starts.
"""
import fcntl
import hashlib
import shutil
import sys

import base
import enclosure
import image_stock
from base import HOME, LAB, SUITE, Unable

POSTGRESQL = {"bookworm": "15", "trixie": "17"}.get(SUITE)
# A server as people keep it: see lived_in.py.
LIVED_IN = "sudo nftables openssh-server nginx curl ca-certificates ansible-core bsd-mailx python3-redis adduser liblua5.4-0"
ENGINES = "docker.io docker-compose podman busybox-static" + (" docker-cli" if SUITE == "trixie" else "")
ENGINE_UNITS = "docker docker.socket containerd podman.socket podman podman-restart podman-auto-update podman-auto-update.timer"
# Debian's Node.js is too old for the client, so the hosts get that of this machine.
NODE = """
install -D "$(command -v node)" files/usr/local/bin/node
cp -r "$(dirname "$(realpath "$(command -v npm)")")/.." files/usr/local/npm
ln -s ../npm/bin/npm-cli.js files/usr/local/bin/npm
"""
# What an upgrade of PostgreSQL to that of Debian 13 needs, with its C library. A host installs these files later.
NEXT_POSTGRESQL = f"""
mkdir -p lists/partial files{LAB}/trixie/partial
echo "deb $mirror trixie main" >sources.list
apt="apt-get -q -y --no-install-recommends -o Acquire::Languages=none -o Dir::Etc::SourceList=$PWD/sources.list -o Dir::Etc::SourceParts=-
    -o Dir::State::Lists=$PWD/lists -o Dir::State::status=$PWD/files/var/lib/dpkg/status -o Dir::State::extended_states=$PWD/lists/states
    -o Dir::Cache=$PWD/lists -o Dir::Cache::Archives=$PWD/files{LAB}/trixie"
$apt update --error-on=any
$apt --download-only install postgresql
rm -r lists sources.list
"""
# Each layer's packages, the units that they enable, and any scripts that add more to its directory "files".
LAYERS = {
    "nginx": ("nginx", "nginx"),
    "neighbours": ("e2fsprogs cron nginx", "cron nginx e2scrub_all.timer e2scrub_reap"),
    "haproxy": ("haproxy", "haproxy"),
    "keepalived": ("keepalived", "keepalived"),
    "ansible": ("ansible-core openssh-server sudo", "ssh"),
    "remote": ("openssh-server nginx curl ca-certificates", "ssh nginx"),
    "redis": ("adduser e2fsprogs liblua5.4-0 openssh-server python3-redis redis-server", "redis-server ssh"),
    "languages": ("golang-go default-jdk-headless libatomic1", "fstrim.timer", NODE),
    "mail": ("cron exim4-daemon-light bsd-mailx", "cron exim4"),
    "crontab": ("cron exim4-daemon-light bsd-mailx postgresql restic php-cli needrestart", "cron exim4 postgresql"),
    "old-zones": ("tzdata-legacy" if SUITE == "trixie" else "tzdata", "fstrim.timer"),
    "duplicity": ("cron duplicity", "cron"),
    "msmtp": ("msmtp-mta curl", "msmtpd"),
    "readme": ("sudo bsd-mailx python3-redis adduser liblua5.4-0", "exim4"),
    "lived-in": (LIVED_IN, "ssh nginx exim4"),
    "story": (f"{LIVED_IN} postgresql mosquitto e2fsprogs", "ssh nginx exim4 postgresql mosquitto"),
    "groups": ("redis-server openvpn mosquitto mosquitto-clients squid e2fsprogs",
               "redis-server openvpn mosquitto squid"),
    "next-postgresql": ("postgresql e2fsprogs psmisc", "postgresql", NEXT_POSTGRESQL),
    "patroni": ("postgresql patroni python3-etcd etcd-server curl", "postgresql patroni etcd"),
    "disks": ("e2fsprogs xfsprogs btrfs-progs bindfs", "e2scrub_all.timer e2scrub_reap"),
    "vm": ("linux-image-amd64 initramfs-tools zstd udev apparmor openssh-server e2fsprogs cryptsetup lvm2 drbd-utils"
           + (" systemd-cryptsetup" if SUITE == "trixie" else ""), "ssh"),
    "containers": (ENGINES, ENGINE_UNITS),
    "app-containers": (f"{ENGINES} iptables nftables crun netavark aardvark-dns make curl adduser liblua5.4-0"
                       + (" docker-buildx" if SUITE == "trixie" else ""), ENGINE_UNITS, image_stock.SCRIPT),
    "servers": (f"postgresql postgresql-common postgresql-{POSTGRESQL} haproxy nginx mariadb-server postfix dnsmasq "
                "needrestart libc6 e2fsprogs psmisc",
                "postgresql haproxy nginx mariadb postfix dnsmasq"),
}

# This machine's apt does the work, as for the base. The packages are installed without a network.
MAKE = f"""
base=$1 packages=$3 units=$4
cd "$2"
mkdir files work root
mount -t overlay overlay -o "lowerdir=$base,upperdir=files,workdir=work" root
root=$PWD/root
mount -t proc proc root/proc
mount --rbind /dev root/dev
hostname lab.example.org
apt="apt-get -q -y --no-install-recommends -o Dir=$root -o DPkg::Chroot-Directory=$root -o Acquire::Languages=none"
$apt update --error-on=any
env --chdir="root{LAB}" $apt download $packages
$apt --download-only install $packages
printf '#!/bin/sh\\nexit 101\\n' >root/usr/sbin/policy-rc.d
chmod +x root/usr/sbin/policy-rc.d
NEEDRESTART_SUSPEND=1 unshare --net sh -ec "ip link set lo up; $apt install $packages"
chroot root systemctl -q disable $units
# It would slow down each run of apt. Its dependencies stay.
chroot root dpkg --purge needrestart
$apt clean
rm -rf root/usr/sbin/policy-rc.d root/var/lib/apt/lists/*
"""


def directory_of(name):
    key = hashlib.sha256(repr((base.key_of(SUITE), LAYERS[name], MAKE)).encode()).hexdigest()[:16]
    return HOME / f"layer-{SUITE}-{name}-{key}"


def above(ground, name):
    """The lower directories of a host's root."""
    return f"{directory_of(name) / 'files'}:{ground}"


def build(name, ground):
    print(f"system: installing the layer {name} for {base.SUITES[SUITE]}, once", flush=True)
    for old in HOME.glob(f"layer-{SUITE}-{name}-*"):
        shutil.rmtree(old)
    unfinished = directory_of(name).with_suffix(".new")
    unfinished.mkdir()
    packages, units, *scripts = LAYERS[name]
    enclosed = ["unshare", "--mount", "--pid", "--uts", "--ipc", "--fork", "--kill-child"]
    with open(HOME / f"layer-{SUITE}-{name}.log", "w", encoding="utf-8") as log:
        base.checked([*enclosed, "sh", "-ec", MAKE, "-", str(ground), str(unfinished), packages, units], log)
        for script in scripts:
            base.checked([*enclosed, "--mount-proc", "env", f"--chdir={unfinished}", f"suite={SUITE}",
                          f"mirror={base.mirror()}", f"sources={base.sources()}", "sh", "-ec", script], log)
    unfinished.rename(directory_of(name))


def get(name):
    """Makes the layer if need be, and returns a lock. While the lock is open, nobody replaces the layer."""
    lock = open(HOME / f"layer-{SUITE}-{name}.lock", "w", encoding="utf-8")
    fcntl.flock(lock, fcntl.LOCK_SH)
    if not directory_of(name).exists():
        # Two processes may be here. The second one must not wait for the end of the first one's tests.
        fcntl.flock(lock, fcntl.LOCK_UN)
        with open(HOME / f"layer-{SUITE}-{name}.turn", "w", encoding="utf-8") as turn:
            fcntl.flock(turn, fcntl.LOCK_EX)
            if not directory_of(name).exists():
                fcntl.flock(lock, fcntl.LOCK_EX)
                ground, ground_lock = base.get()
                with ground_lock:
                    build(name, ground)
            fcntl.flock(lock, fcntl.LOCK_SH)
    return lock


def get_all(names):
    """Their locks. Ends the program if this machine cannot make them."""
    try:
        if names:
            enclosure.preflight()
        return [get(name) for name in sorted(names)]
    except Unable as error:
        print(f"system: these tests need {error}", flush=True)
        sys.exit(1)


def needs(name):
    """Marks a test whose hosts have this layer."""
    def mark(test):
        test.layer = name
        return test
    return mark


if __name__ == "__main__":
    get_all(sys.argv[1:])
