#!/bin/sh
# make uninstall: uninstall.sh TREE [DESTDIR] - removes the files that are also in TREE, which "make install" filled.
# Settings that somebody changed stay, and so does what the programs wrote.
set -eu
tree=$1 root=${2:-}
running=
if [ -z "$root${FOR_USER:-}" ] && [ "$(id -u)" = 0 ] && [ -d /run/systemd/system ]; then
        running=yes
        # Sockets first, or the next connection starts a service again.
        systemctl stop 'dlock-*.socket' 'dlock-*.path' 'dlock-*.timer'
        systemctl stop 'dlock-*'
fi

(cd "$tree" && find . ! -type d) | while IFS= read -r file; do
        case $file in
        *.ini) cmp -s "$tree/$file" "$root/$file" || continue ;;
        esac
        rm -f "$root/$file"
done
(cd "$tree" && find . -depth -type d -path '*/dlock*') | while IFS= read -r directory; do
        rm -rf "$root/$directory/__pycache__"
        rmdir "$root/$directory" 2>/dev/null || true
done
[ -z "${FOR_USER:-}" ] || exit 0
# These are empty unless needrestart is installed.
rmdir "$root/etc/needrestart/conf.d" "$root/etc/needrestart" 2>/dev/null || true
for file in "$root"/etc/systemd/system/dlock-job-*; do
        grep -Eqs '^# Written by "dlockctl job (add|apply)"' "$file" || continue
        rm "$file"
        printf 'uninstall: deleted %s, so its job no longer runs on this host\n' "$file"
done
# The links of "systemctl enable" and "systemctl add-wants".
find "$root/etc/systemd/system" -type l -path '*/dlock-*' -delete 2>/dev/null || true

[ -n "$running" ] || exit 0
ldconfig
systemctl daemon-reload
journalctl --update-catalog >/dev/null
grep -ls '^ConditionPathExists=/run/dlock-hold/' /etc/systemd/system/*.d/dlock.conf |
        sed 's/^/uninstall: this file keeps its unit from starting. Delete it on one host only: /'
echo 'uninstall: databases and changed settings stay. To delete them, with all locks, your own files in /etc/dlock and the users:'
echo "rm -rf /etc/dlock /run/dlock* /var/lib/dlock*; for user in dlock dlock-hold dlock-watch dlock-web dlock-redis; do userdel \$user; done"
