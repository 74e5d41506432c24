#!/bin/sh
# make run: a leader and two followers on loopback, in a scratch directory. It needs no systemd and no root.
# Each step prints its commands, runs them, and checks their exit status and their output.
# On a terminal, the cluster then stays until Enter is pressed.
# shellcheck disable=SC2016 # The commands are printed with their variables, and expanded when they run.
set -eu
for program in curl sqlite3; do
        command -v $program >/dev/null || { echo "run: $program is missing: apt-get install $program" >&2; exit 1; }
done
build=$(cd "${BUILD:-build}" && pwd)
here=$(mktemp -d "${TMPDIR:-/tmp}/dlock-run-XXXXXX")
port=${PORT:-$((20000 + $$ % 10000))}
patience=${PATIENCE:-30}
step=0

finish() {
        status=$?
        trap - EXIT INT TERM
        for file in "$here"/*.pid; do
                { kill "$(cat "$file")" || :; } 2>/dev/null
        done
        wait
        rm -rf "$here"
        exit "$status"
}
trap finish EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

fail() {
        printf '\nStep %s FAILED: %s\n\n' "$step" "$1" >&2
        tail -n 10 ./*.log >&2
        exit 1
}

tell() {
        step=$((step + 1))
        printf '\n%s. %s\n\n' "$step" "$1"
}

now_ms() {
        date +%s%3N
}

# dlockctl tells a terminal more about a lock than a pipe, and the README shows what a terminal gets.
on_terminal() {
        SHELL=/bin/sh NO_COLOR=1 script -qec "stty columns 77 -onlcr; $1" /dev/null
}

# gives STATUS PATTERN COMMAND: whether the command ends with that status, and its whole output matches the pattern.
gives() {
        status=0
        case $3 in
        dlockctl*' db') on_terminal "$3" ;;
        *) eval "$3" ;;
        esac >output 2>&1 </dev/null || status=$?
        # shellcheck disable=SC2254 # It is a pattern.
        case $(cat output) in
        $2) [ "$status" = "$1" ] ;;
        *) false ;;
        esac
}

# show STATUS PATTERN COMMAND: the same for the reader. Any other result ends the show.
show() {
        printf '%s\n' "$3" | sed '1s/^/   $ /; 2,$s/^/   > /'
        is_expected=true
        gives "$@" || is_expected=false
        sed "s|$leader|\$leader|" output | fold -s -w 77 | sed 's/^/   /'
        $is_expected || fail "expected status $1 and the output '$2', but the status was $status."
}

# await STATUS PATTERN COMMAND: repeats a question silently, because a node can be behind for a moment.
await() {
        deadline=$(($(now_ms) + patience * 1000))
        until gives "$@"; do
                [ "$(now_ms)" -lt "$deadline" ] || fail "after $patience s, $3 still says: $(cat output)"
                sleep 0.02
        done
}

# configure NODE ADDRESS CLUSTER-SETTING. Each node has an address of its own, where no other program listens.
configure() {
        mkdir "$1"
        printf '[node]\ndirectory = %s\n[listen]\nclients = %s\npeers = %s\n[cluster]\n%s\n' \
                "$here/$1" "$here/$1.sock" "$2:$port" "$3" >"$1.ini"
}

# Waits until each of the three databases has the same log as the others.
await_equal_logs() {
        await 0 1 'for node in leader follower-1 follower-2; do
                sqlite3 -readonly $node/dlock.db "SELECT idx, term, kind, hex(body) FROM log" | cksum
        done | uniq | wc -l'
}

# The user's own settings stay out of this, and the user's state does not remember this cluster.
cat >"$here/env" <<END
cd '$here'
unset DLOCK_CLIENT
export leader='$here/leader.sock' follower1='$here/follower-1.sock' follower2='$here/follower-2.sock'
export PATH='$build':"\$PATH" XDG_STATE_HOME='$here/state' DLOCK_SERVER="\$leader,\$follower1,\$follower2"
END
# shellcheck disable=SC1091 # It was written just now.
. "$here/env"

configure leader 127.77.1.1 'bootstrap = now'
configure follower-1 127.77.1.2 "join = 127.77.1.1:$port"
configure follower-2 127.77.1.3 "join = 127.77.1.1:$port"
start_leader='dlockd --config-dir . leader 2>>leader.log & echo $! >leader.pid'
eval "$start_leader" >/dev/null
for number in 1 2; do
        dlockd --config-dir . follower $number >follower-$number.log 2>&1 &
        echo $! >follower-$number.pid
done
for node in follower1 follower2; do
        await 0 '*"role":"follower"*"leader":"leader"*"voters":3,*' "dlockctl -s \$$node --json status"
done
printf '\nA leader and two followers run in %s.\n' "$here"
echo 'In the commands, -s names the node to ask, and --client says who asks.'

tell 'alice preempts a lock at follower 1, which forwards it to the leader.'
show 0 'db: granted, token *, owner alice' 'dlockctl -s $follower1 --client alice preempt db'
token=$(sed 's/.*token \([0-9]*\).*/\1/' output)
owned="db: held by *@*alice*for*token*$token"
await 0 "$owned" 'dlockctl -s $leader check db'

tell 'Follower 2 answers a check from its own map of the locks.'
await 0 "$owned" 'dlockctl -s $follower2 check db'
show 0 "$owned" 'dlockctl -s $follower2 check db'

tell 'bob is refused, and he cannot release the lock of alice.'
show 1 "$owned" 'dlockctl -s $follower2 --client bob preempt db'
show 1 "db: not released*alice*" 'dlockctl -s $leader --client bob release db'
echo '   Both answers are "no", as they must be.'

tell 'The three SQLite files have the same entries, and the nodes have equal maps.'
await_equal_logs
show 0 '' "query=\"SELECT idx, kind, lock, client FROM log WHERE lock = 'db'
  AND kind IN ('preempt', 'release')\""
for node in leader follower-1 follower-2; do
        show 0 "$token|preempt|db|alice*" "sqlite3 -readonly $node/dlock.db \"\$query\""
done
await 0 '*' 'dlockctl -s $leader status --verbose |
        grep "equal at entry $(sqlite3 -readonly leader/dlock.db "SELECT max(idx) FROM log") on 3 of 3"'
show 0 'maps     equal at entry * on 3 of 3 nodes' 'dlockctl -s $leader status --verbose | grep ^maps'

tell 'The leader is killed, a follower takes over, and alice still owns the lock.'
killed_ms=$(now_ms)
show 0 '' 'kill -9 $(cat leader.pid)'
wait "$(cat leader.pid)" 2>/dev/null || :
rm leader.pid
show 0 "$owned" 'dlockctl -s $follower1 check --consistent db'
show 0 "db: released, token $token" 'dlockctl -s $follower1 --client alice release db'
took_ms=$(($(now_ms) - killed_ms))
await 0 '*"leader":"follower-[12]"*' 'dlockctl -s $follower1 --json status'
echo "   $(sed 's/.*"leader":"\([^"]*\)".*/\1/' output) leads now. From the kill to the release, it took $took_ms ms."

tell 'The old leader comes back, and catches up on the release that it missed.'
show 0 '' "$start_leader"
await_equal_logs
await 1 'db: free' 'dlockctl -s $leader check db'
show 0 "$token|preempt|db|alice*|release|db|alice" 'sqlite3 -readonly leader/dlock.db "$query"'

tell 'Three hosts, here the three nodes, start the same daily job, and one runs it.'
show 0 'backup ran at *' 'printf "%s\n" leader follower-1 follower-2 | xargs -P 3 -I NODE \
  dlockctl -s $PWD/NODE.sock run --at @daily backup echo backup ran at NODE'
[ "$(wc -l <output)" = 1 ] || fail 'expected one run.'
await 0 'JOB*backup * ok' 'dlockctl jobs'
show 0 'JOB*backup * ok' 'dlockctl jobs'

if [ -t 0 ]; then
        dlock-web --config /dev/null --listen "127.0.0.1:$port" >web.log 2>&1 &
        echo $! >web.pid
        await 0 '*' 'curl -fsS --noproxy "*" http://127.0.0.1:$port/health'
        printf '\nThe cluster stays until you press Enter.\n'
        printf '   Its dashboard:        http://127.0.0.1:%s/\n' "$port"
        printf '   In another terminal:  . %s/env && dlockctl members\n' "$here"
fi
printf '\nAll %s steps went as expected.\n' "$step"
[ ! -t 0 ] || read -r _ || :
