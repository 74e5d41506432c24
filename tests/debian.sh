#!/bin/sh
# debian.sh DIRECTORY: makes a fresh minimal Debian there. SUITE is bookworm, trixie or sid, and ARCHITECTURE may be i386.
# Its packages come from where this machine has them from. Needs root and debootstrap.
set -eu
cd "$(dirname "$0")/.."
root=$1 suite=${SUITE:-bookworm}

command -v debootstrap >/dev/null || { echo "debian: debootstrap is missing: apt-get install debootstrap"; exit 1; }
ask() { PYTHONPATH=tests/system python3 -c "import base; print(base.$1())"; }
mirror=$(ask mirror)
debootstrap --variant=minbase ${ARCHITECTURE:+"--arch=$ARCHITECTURE"} "$suite" "$root" "$mirror" >"$root.log" 2>&1 || { tail -n 20 "$root.log"; rm -f "$root.log"; exit 1; }
rm -f "$root.log"

ask sources >"$root/etc/apt/sources.list"
for file in /etc/apt/apt.conf.d/*; do
        grep -qiE '^ *(Dpkg|APT::Update)::' "$file" || cp -a "$file" "$root/etc/apt/apt.conf.d/"
done
cp /etc/resolv.conf "$root/etc/resolv.conf"
cp /etc/hosts "$root/etc/hosts"
