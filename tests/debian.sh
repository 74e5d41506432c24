#!/bin/sh
# debian.sh DIRECTORY: makes a fresh minimal Debian there. SUITE is bookworm, trixie or sid, and ARCHITECTURE may be i386.
# Its packages come from where this machine has them from. Needs root and debootstrap.
set -eu
cd "$(dirname "$0")/.."
root=$1 suite=${SUITE:-bookworm}

command -v debootstrap >/dev/null || { echo "debian: debootstrap is missing: apt-get install debootstrap"; exit 1; }
mirror=$(python3 -c 'import sys; sys.path.insert(0, "tests/system"); import base; print(base.mirror())')
debootstrap --variant=minbase ${ARCHITECTURE:+"--arch=$ARCHITECTURE"} "$suite" "$root" "$mirror" >"$root.log" 2>&1 || { tail -n 20 "$root.log"; rm -f "$root.log"; exit 1; }
rm -f "$root.log"

if grep -qx "VERSION_CODENAME=$suite" /etc/os-release; then
        rm -f "$root/etc/apt/sources.list"
        cp -a /etc/apt/sources.list* "$root/etc/apt/"
fi
for file in /etc/apt/apt.conf.d/*; do
        grep -qiE '^ *(Dpkg|APT::Update)::' "$file" || cp -a "$file" "$root/etc/apt/apt.conf.d/"
done
cp /etc/resolv.conf "$root/etc/resolv.conf"
cp /etc/hosts "$root/etc/hosts"
