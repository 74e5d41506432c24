#!/bin/sh
# What the pure rooms call: memory, strings, sorting, assertions and each other - no kernel, clock, randomness or
# SQLite. No two functions of one name in different rooms: the linker would silently take the first.
# And some libraries are used in one place only.
set -eu
build=${BUILD:-build}
allowed='__assert_fail abort free bcmp memcmp memmem memcpy memmove memset snprintf __snprintf_chk __vsnprintf_chk strcmp strlen strncmp stpcpy strcpy strcspn memchr strspn
__memcpy_chk __memmove_chk __memset_chk __stpcpy_chk __strcpy_chk __stack_chk_fail qsort bsearch _GLOBAL_OFFSET_TABLE_
client_id_is_transient client_id_matches hold_unit_parse'
failed=0

# What the rooms define themselves; of base only what is as pure as they are.
own=$(nm --defined-only -g "$build"/lib/lock.a "$build"/lib/raft.a "$build"/lib/replica.a | awk 'NF == 3 { print $3 }')
base=$(for file in alloc bytes codec digest due event_detail fields hash holder id128 line name needs parse principal requester rule spares text voucher; do
        nm --defined-only -g "$build/obj/base/$file.o" "$build/obj/format/$file.o" 2>/dev/null || true
done | awk 'NF == 3 { print $3 }')
for room in lock raft replica; do
        for symbol in $(nm -u "$build/lib/$room.a" | awk '$1 == "U" { print $2 }' | sort -u); do
                if ! printf '%s\n' $allowed $own $base | grep -qx -- "$symbol"; then
                        echo "purity: $room/ calls $symbol, which is not on the list in tests/purity.sh"
                        failed=$((failed + 1))
                fi
        done
done

for symbol in $(for archive in "$build"/lib/*.a; do nm --defined-only -g "$archive" | awk 'NF == 3 { print $3 }' | sort -u; done | sort | uniq -d); do
        echo "purity: $symbol is defined in more than one room"
        failed=$((failed + 1))
done

for file in $(grep -rlP '#include "(config|dlockd|libdlock(?!/private\.h)|lock|net|peer|raft|replica|store|wire)/' src/dlockctl src/report); do
        echo "purity: $file uses a room, but may use only dlock.h, libdlock/private.h, base/, format/ and report/"
        failed=$((failed + 1))
done

# The calls go one way: service/ uses trouble/, and both use bus/.
for pair in trouble:service bus:service bus:trouble; do
        above=$(nm --defined-only -g "$build/lib/${pair#*:}.a" | awk 'NF == 3 { print $3 }')
        for symbol in $(nm -u "$build/lib/${pair%:*}.a" | awk '$1 == "U" { print $2 }' | grep -Fx "$above" | sort -u); do
                echo "purity: ${pair%:*}/ calls $symbol of ${pair#*:}/, which builds on it"
                failed=$((failed + 1))
        done
done

# A folder of dlockctl may use only the folders in the lines below its own. "." has the files directly in src/dlockctl.
layers='cluster run
jobs
alarm hold locks service top watch
lease
host syntax
.'
# The list of commands, tool_request(), the fork into the cgroup of a run, and the jobs that follow a removed service.
upwards='^(command.o [a-z_]+_command|tool.o waiting_ask|lease/spawn.o cgroup_fork|service/remove.o with_warn_of_jobs)$'
objects=$(cd src/dlockctl && find . -name '*.c' | sed 's,^\./,,; s,c$,o,')
symbols=$(cd "$build/obj/dlockctl" && nm -A -g -P $objects)
echo "$symbols" | LAYERS=$layers awk -v upwards="$upwards" '
        function folder(object) { return sub("/.*", "", object) ? object : "." }
        function fail(text) { if (!said[text]++) print "purity: dlockctl/" text; status = 1 }
        BEGIN {
                for (line = split(ENVIRON["LAYERS"], lines, "\n"); line > 0; line--)
                        for (i = split(lines[line], names, " "); i > 0; i--)
                                depth[names[i]] = line
        }
        { sub(":$", "", $1) }
        !(folder($1) in depth) { fail(folder($1) "/ is in no layer of tests/purity.sh"); next }
        $3 == "U" { uses[$1 " " $2]; next }
        { home[$2] = folder($1) }
        END {
                for (use in uses) {
                        split(use, word, " ")
                        from = folder(word[1])
                        if (!(word[2] in home) || home[word[2]] == from || use ~ upwards)
                                continue
                        if (depth[home[word[2]]] <= depth[from])
                                fail(word[1] " uses " word[2] " of " home[word[2]] "/, which is not below it")
                        else if (from == "host" && word[2] ~ /^(commands?|options|usage|help)(_|$)/)
                                fail(word[1] " uses " word[2] ", but host/ knows no command")
                }
                exit status
        }' || failed=$((failed + 1))

BUILD=$build python3 tests/reach.py || failed=$((failed + 1))

while read -r header place; do
        for file in $(grep -rl "include <$header" src); do
                case $file in
                "$place"*) ;;
                *)
                        echo "purity: $file includes $header, which only $place may"
                        failed=$((failed + 1))
                        ;;
                esac
        done
done <<END
gnutls/ src/net/tls.c
sqlite3.h src/store/
ini.h src/config/reader.c
microhttpd.h src/web/
lua.h src/redis/sandbox.c
END
# Only the owner of a private format may have its text in a string or a pattern. Comments do not count.
while read -r owner pattern; do
        for file in $(grep -rlE "$pattern" src --include='*.[ch]' --include='*.js' | grep -vx "src/format/$owner"); do
                if sed -E 's,(^ \*|(^| )/[*/]).*,,' "$file" | grep -qE -- "$pattern"; then
                        echo "purity: $file has the text $pattern: use src/format/$owner"
                        failed=$((failed + 1))
                fi
        done
done <<'END'
client_id.c ["'`^](reboot|ill|web|redis)-(node-|[^a-z])
principal.h ["'`^](uid:|tcp["'@])
rule.h ["'`^](dlock|redis-key)/
note.c patience_ms=
hold_unit.h dlock-hold@[^ ]|"/run/dlock-hold["/]
hold_record.c [+](by-command|no-daemon)
mark.h "/run/dlock-check|("|%s)[.](state|tried)"
mark.c ("|\\n)(down|part)\\n"
event_detail.c "with "|", stopped"
status_line.c joining a cluster|"(leader|follower|learner), |", (term|commit|leader) [^a-z]
END
for file in $(grep -rl '#include "format/' src/base); do
        echo "purity: $file uses format/, which builds on base/"
        failed=$((failed + 1))
done
for file in $(grep -rl 'include <sys/pidfd.h' src tests --include='*.[ch]'); do
        echo "purity: $file includes sys/pidfd.h, which needs glibc 2.36: include base/os/pidfd.h"
        failed=$((failed + 1))
done
for file in $(grep -rlE '(str(n?cmp|str|chr|c?spn)|sscanf|text_after)\([a-z_]*answer(->|\.)reason' src); do
        echo "purity: $file searches the reason of an answer: use its cause"
        failed=$((failed + 1))
done
# A phrase lives until a scope ends, and these programs have no scopes.
for program in "$build"/dlockd "$build"/dlock-redis "$build"/libdlock.so.0; do
        if nm "$program" | grep -qE ' phrase(_add)?$'; then
                echo "purity: $program uses base/phrase.h"
                failed=$((failed + 1))
        fi
done
# Only the package of dlockctl says in Built-Using that it has parts of other libraries.
for program in "$build"/dlockd "$build"/dlock-* "$build"/libdlock.so.0; do
        if nm --defined-only "$program" 2>/dev/null | grep -qE ' (SHA256Init|ini_parse_stream|json_object_put|u8_check)$'; then
                echo "purity: $program has a static library in it"
                failed=$((failed + 1))
        fi
done
[ "$failed" = 0 ] && echo "purity: 1 passed, 0 failed" || { echo "purity: 0 passed, 1 failed"; exit 1; }
