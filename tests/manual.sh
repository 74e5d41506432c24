#!/bin/bash
# What is written about the programs against what they are: every command, option and function has its place in the
# manual and the list of symbols; the header is C and C++ by itself, and the example of the library's page can be
# built as pkg-config says.
set -eu
build=${BUILD:-build} cc=${CC:-cc} man=packaging/man
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
passed=0 failed=0 skipped=

expect() { # WHAT COMMAND...
        local what=$1
        shift
        if "$@" >"$scratch/out" 2>&1; then
                passed=$((passed + 1))
        else
                echo "manual: $what"
                cat "$scratch/out"
                failed=$((failed + 1))
        fi
}

# systemctl stops one unit after the other. A connection to a socket that is left starts the service again.
stops_sockets_first() { ! grep -rnE 'systemctl (stop|disable --now) .*\.service .*\.socket' README.md $man; }
expect 'a node is stopped before its sockets' stops_sockets_first

# An edit at a wrong line leaves a paragraph that begins in mid-sentence. Only these names may begin one in lower case.
lower_names='^(dlock|libdlock|systemd|apt|curl|keepalived|needrestart|nginx|pip|podman|ssh|unattended-upgrades)([^a-z]|ctl|d |$)'
# In mdoc, a paragraph follows .Pp, a heading, or an item that is no bullet and no row. In Markdown, it follows an empty line.
begins_each_paragraph() {
        LC_ALL=C awk -v names="$lower_names" '
                FNR == 1 { is_code = begins = depth = 0; is_markdown = FILENAME ~ /\.md$/ }
                is_markdown && /^```/ { is_code = !is_code }
                begins && !is_code && /^[a-z,;:)]/ && $0 !~ names { print FILENAME ":" FNR ": " $0; failed = 1 }
                /^\.Bl / { has_tags[++depth] = /-tag/ }
                /^\.El/ { depth-- }
                { begins = is_markdown ? /^(#.*)?$/ : /^\.(Pp|Sh|Ss)( |$)/ || (/^\.It / && has_tags[depth]) }
                END { exit failed }' "$@"
}
expect 'a paragraph begins in mid-sentence' begins_each_paragraph README.md $man/*
printf '.El\n.Pp\nthe lock was lost.\n' >"$scratch/garbled.1"
printf 'A sentence.\n\nthe lock was lost.\n' >"$scratch/garbled.7.md"
is_refused() { ! begins_each_paragraph "$1"; }
for page in garbled.1 garbled.7.md; do
        expect "the paragraph of $page passes" is_refused "$scratch/$page"
done

# --- dlockctl(1) ---
"$build/dlockctl" help --all >"$scratch/help"
for command in $(sed -n '/^  [a-z]/s/^  \([a-z-]*\)[ ,].*/\1/p' "$scratch/help"); do "$build/dlockctl" help --all $command; done >>"$scratch/help"
is_short() { [ "$("$build/dlockctl" "$@" | tee -a "$scratch/screens" | wc -l)" -le 23 ]; }
for words in help --help 'help run' 'run --help'; do
        expect "dlockctl $words and the prompt do not fit on 24 lines" is_short $words
done
while read -r word; do
        expect "a short screen shows $word, but help --all does not" grep -qE -- "^  (-.*|[a-z]+, )?$word\\b" "$scratch/help"
done < <(grep -oP -- '^  \K[a-z-]{3,}|--[a-z-]+' "$scratch/screens" | grep -vx dlockctl | sort -u)
for command in check members; do
        expect "dlockctl help does not list $command" grep -q "^  $command " "$scratch/screens"
done
begins_with_locks() { "$build/dlockctl" "$@" | grep -m2 '^  [a-z]' | grep -owE 'preempt|release|(un)?lock' | sort -u | xargs | grep -x 'lock preempt release unlock'; }
for words in help 'help --all'; do
        expect "dlockctl $words does not begin with both names of lock and unlock" begins_with_locks $words
done
has_gaps() { ! "$build/dlockctl" help --all | grep -E '^  [a-z].*[^ ] ?[A-Z][a-z]'; }
expect 'a summary in help --all touches its operands' has_gaps
is_narrow() { ! grep -E '^.{81}' "$@"; }
expect 'help of dlockctl is wider than 80 columns' is_narrow "$scratch/help" "$scratch/screens"
for command in $(sed -n '/^  [a-z]/s/^  \([a-z-]*\)[ ,].*/\1/p' "$scratch/help"); do
        expect "dlockctl(1) says nothing of $command" grep -qE "^\.Ss $command( |\$)" $man/dlockctl.1
done
for option in $(grep -oE -- '--[a-z]+(-[a-z]+)*' "$scratch/help" | sort -u); do
        expect "dlockctl(1) says nothing of $option" grep -qE "Fl Fl ${option#--}( |\$)" $man/dlockctl.1
done
for option in $("$build/dlockd" --help | grep -oE -- ' --[a-z-]+' | sort -u); do
        [ "$option" = --help ] || expect "dlockd(8) says nothing of $option" grep -qE "Fl Fl ${option#--}( |\$)" $man/dlockd.8
done

# A reader who types an example is told that the code is not known, and not that it is mistyped.
for code in $(grep -rhoE 'dlockctl join [^ ]+ [0-9A-Z]{5}-[0-9A-Z-]+' README.md $man | sed 's/.* //' | sort -u); do
        expect "the code $code in the guides is mistyped" "$build/dlockctl" join --print 10.0.0.1 "$code"
done

# --- the library ---
for symbol in $(sed -n 's/^ *\(dlock_[a-z_]*\);$/\1/p' src/libdlock/libdlock.sym); do
        expect "libdlock(3) says nothing of $symbol" grep -q "^\.Fn ${symbol%_sized} " $man/libdlock.3
        expect "dlock.h does not declare $symbol" grep -qE "^[a-z].*[ *]$symbol\(" include/dlock.h
        expect "the symbols file does not have $symbol" grep -q "^ $symbol@" packaging/debian/libdlock0.symbols
done
echo '#include "dlock.h"' >"$scratch/header.c"
expect 'dlock.h is not C99 by itself' $cc -std=c99 -pedantic -Wall -Wextra -Werror -Iinclude -fsyntax-only "$scratch/header.c"
if command -v c++ >/dev/null; then
        expect 'dlock.h is not C++11 by itself' c++ -x c++ -std=c++11 -pedantic -Wall -Wextra -Werror -Iinclude -fsyntax-only "$scratch/header.c"
else
        echo 'skipped  manual: dlock.h is C++ by itself: it needs c++'
        skipped=', 1 skipped'
fi
{
        printf '#include <dlock.h>\nextern void work(uint64_t token);\nvoid work(uint64_t token) { (void)token; }\n'
        awk '/^\.Sh/ { here = $0 == ".Sh EXAMPLES" }
                here && /^\.Bd/ { inside = 1; print "int main(void)\n{"; next }
                here && /^\.Ed/ { inside = 0; print "return 0;\n}" }
                inside' $man/libdlock.3
} >"$scratch/example.c"
flags=$(PKG_CONFIG_PATH=$build/install pkg-config --define-variable=includedir=include --define-variable="libdir=$build" --cflags --libs libdlock) || flags=--no-pkg-config
expect 'the last example of libdlock(3) does not build' $cc -std=c99 -Wall -Wextra -Werror -o "$scratch/example" "$scratch/example.c" $flags
exports() { nm --defined-only --extern-only "$@" | awk '$2 != "A" && NF == 3 { sub(/@.*/, "", $3); print $3 }' | sort -u; }
expect 'libdlock.a exports other names than libdlock.so' diff <(exports "$build/libdlock.a") <(exports --dynamic "$build/libdlock.so.0")
echo 'int parse_u64(void); int parse_u64(void) { return 0; }' >>"$scratch/example.c"
expect 'a program with its own parse_u64 does not link with libdlock.a' \
        $cc -Iinclude -o "$scratch/example" "$scratch/example.c" "$build/libdlock.a" $(sed -n 's/^Libs.private://p' "$build/install/libdlock.pc")
expect 'pkg-config and the library differ in their version' test "dlockctl $(PKG_CONFIG_PATH=$build/install pkg-config --modversion libdlock)" = "$("$build/dlockctl" --version)"

echo "manual: $passed passed, $failed failed$skipped"
[ "$failed" = 0 ]
