#!/bin/sh
# make newcomer: runs the commands of README.md by the letter, on a clone of this tree in a fresh minimal Debian.
# PARTS picks: run (build and run it), test (an ordinary user runs make test), deb (build the packages).
# Needs root, git, debootstrap and the package archive that this machine's own apt uses.
set -eu
cd "$(dirname "$0")/.."
parts=${PARTS:-run test deb}
# This Debian is thrown away, so dpkg need not wait for the disk.
export DPKG_FORCE=unsafe-io

for program in git unshare; do
        command -v $program >/dev/null || { echo "newcomer: $program is missing: apt-get install git util-linux"; exit 1; }
done
[ "$(id -u)" = 0 ] || { echo "newcomer: must be root, to debootstrap"; exit 1; }
root=$(mktemp -d "${TMPDIR:-/var/tmp}/dlock-newcomer-XXXXXX")
chmod 755 "$root"                       # others than root live in it too
trap 'rm -rf --one-file-system "$root"' EXIT
trap 'exit 130' INT TERM

tests/debian.sh "$root"
git clone -q --depth 1 "file://$PWD" "$root/srv/dlock"

passed=0 failed=0 number=0
# tests/system/test_readme.py runs the other commands.
sed -En 's/^    ((apt-get update|make) .*)/\1/p' README.md > "$root/srv/lines"
[ "$(wc -l < "$root/srv/lines")" = 3 ] || { echo "newcomer: README.md has not three command lines with make"; exit 1; }
# README.md says that only apt-get needs root.
sed -i 's/ && make test$/ \&\& useradd --create-home newcomer \&\& chown -R newcomer . \&\& su newcomer -c "make test"/' "$root/srv/lines"
grep -q 'su newcomer' "$root/srv/lines" || { echo "newcomer: no command line of README.md ends with make test"; exit 1; }
while read -r line; do
        number=$((number + 1))
        part=$(echo run test deb | cut -d ' ' -f $number)
        case " $parts " in *" $part "*) ;; *) continue ;; esac
        printf 'set -e\nexport DEBIAN_FRONTEND=noninteractive\ncd /srv/dlock\n%s\n' "$line" > "$root/srv/line"
        echo "newcomer: $line"
        if unshare --mount --pid --fork --kill-child sh -c '
                mount --bind "$0" "$0" && mount -t proc proc "$0/proc" && mount --rbind /dev "$0/dev" && mount -t tmpfs tmpfs "$0/tmp" &&
                exec chroot "$0" /bin/sh /srv/line' "$root" </dev/null; then
                passed=$((passed + 1))
        else
                failed=$((failed + 1))
        fi
done < "$root/srv/lines"
echo "newcomer: $passed passed, $failed failed"
[ "$failed" = 0 ] && [ "$passed" != 0 ]
