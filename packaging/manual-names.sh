#!/bin/sh
# make install: manual-names.sh MANDIR - lets man find a page by the name of each function, unit and ini file.
set -eu
export LC_ALL=C # in Turkish, [a-z] lacks the i
mandir=$1

# add_name NAME.SECTION PAGE.SECTION. The guides are missing without lowdown.
add_name() {
        page=man${2##*.}/$2
        if [ "${1%.*}" != "${2%.*}" ] && [ -e "$mandir/$page" ]; then
                ln -sfr "$mandir/$page" "$mandir/man${1##*.}/$1"
        fi
}

sed -n 's/^ *\(dlock_[a-z0-9_]*\);$/\1/p' src/libdlock/libdlock.sym | while read -r function; do
        add_name "$function.3" libdlock.3
done

for file in leader follower client; do
        add_name "$file.ini.5" dlock.ini.5
done
add_name web.ini.5 dlock-web.8
add_name reboot.ini.5 dlock-reboot.7

# A unit names its page. People also type it without its suffix, and without its "@".
for file in systemd/*.service systemd/*.socket systemd/*.path systemd/*.target systemd/*.timer; do
        unit=${file#systemd/}
        manual=$(sed -n 's/^Documentation=man:\([^(]*\)(\(.\)).*/\1.\2/p' "$file")
        for name in "$unit" "${unit%.*}" "${unit%%[@.]*}"; do
                add_name "$name.8" "$manual"
        done
done
