"""The supervisor runs as root. Neither its check nor another user gets any of that."""
from dlock import one_host
from lab import wait_until
from services import UNITS, wait_for_state
from watcher import Service

APP = Service("app")
# A check that fails if it has a power. It names the power.
CHECK = r"""#!/bin/sh
forbid() { if "$@" >/dev/null 2>&1; then echo "it can: $*"; exit 1; fi; }
expect() { [ "$1" = "$2" ] || { echo "$3 is $1"; exit 1; }; }
field() { sed -n "s/^$1:\s*//p" /proc/$$/status | xargs; }
user=$(cat /etc/check-user)
uid=$(id -u "$user") gid=$(id -g "$user")
expect "$(field Uid)" "$uid $uid $uid $uid" Uid
expect "$(field Gid)" "$gid $gid $gid $gid" Gid
expect "$(id -G)" "$(id -G "$user")" Groups
for set in CapInh CapPrm CapEff CapAmb; do expect "$(field $set)" 0000000000000000 $set; done
expect "$(field NoNewPrivs) $(field Seccomp)" "1 2" "the sandbox"
expect "$(ls /proc/self/fd | xargs)" "0 1 2 3" "the list of descriptors"
expect "${NOTIFY_SOCKET-}" "" NOTIFY_SOCKET
supervisor=$(systemctl show --value -p MainPID dlock-check@app)
forbid kill -0 "$(systemctl show --value -p MainPID app)"
[ "$supervisor" = 0 ] || forbid kill -0 "$supervisor"
forbid cat "/proc/$supervisor/environ"
forbid ls "/proc/$supervisor/fd/"
forbid cat /etc/shadow
forbid ls /home/bob
forbid ls /run/dlock-hold
forbid touch /run/dlock-check/mine
forbid touch /run/dlock-check/app.state
forbid touch /var/lib/open/mine
forbid systemctl --no-ask-password start root-only
forbid systemctl --no-ask-password daemon-reload
forbid /usr/local/bin/setuid-cat /etc/shadow
forbid /usr/local/bin/capable-cat /etc/shadow
forbid unshare --user true
[ ! -e /etc/ill ]
"""
# cap_dac_read_search=ep, without the program setcap.
CAPABLE = ("import os, struct; os.setxattr('/usr/local/bin/capable-cat', 'security.capability',"
           "struct.pack('<5I', 0x02000001, 4, 0, 0, 0))")


def passes_again(host):
    """The supervisor runs the check, not only "add"."""
    host.run("touch /etc/ill")
    wait_for_state(host, APP, "failing")
    host.run("rm /etc/ill")
    wait_for_state(host, APP, "running")


def users_cannot_write_for_it(host):
    supervisor = host.unit(APP.supervisor, "MainPID")
    for user in ("alice", "dlock-watch", "dlock-hold"):
        for command in ("ln -s /etc/secret /run/dlock-check/app", "rm -f /run/dlock-check/app.state",
                        "echo running >>/run/dlock-check/app.state", f"cat /proc/{supervisor}/environ"):
            assert not host.ok(command, user=user), f"{user} can: {command}"
    for user in ("alice", "dlock-watch"):
        assert not host.ok("ln -s / /run/dlock-hold/dlock-hold@other.gate", user=user)
        for command in ("add app --check id", "add --again app", "remove app", "move app"):
            assert not host.ok(f"dlockctl service {command}", user=user), f"{user} can: {command}"


def links_of_the_holds_user_lead_nowhere(host):
    """That user owns /run/dlock-hold, which the supervisor reads."""
    host.run("mkfifo /etc/pipe")
    for target in ("/etc/secret", "/etc/pipe", "/dev/zero"):
        host.run(f"cd /run/dlock-hold && for name in *; do ln -sfn {target} $name; done", user="dlock-hold")
        host.run(["systemctl", "restart", APP.supervisor])
        host.run(["systemctl", "stop", APP.hold])
        host.run(["systemctl", "start", "--no-block", APP.hold])
        wait_for_state(host, APP, "running")
    assert host.read("/etc/secret") == "the secret\n" and host.out("stat -c '%U %a' /etc/secret") == "root 600"
    assert "the secret" not in host.out("journalctl -q -o cat; dlockctl service; cat /run/dlock-check/*")


def test_nobody_gains_root_through_the_supervisor(labs):
    a = one_host(labs)
    a.write(f"{UNITS}/app.service", "[Service]\nExecStart=sleep infinity\n")
    a.write(f"{UNITS}/root-only.service", "[Service]\nExecStart=true\n")
    a.write(f"{UNITS}/dlock-check@.service.d/quick.conf", "[Service]\nEnvironment=EVERY=3s\n")
    a.write("/usr/local/bin/check", CHECK, 0o755)
    a.write("/etc/check-user", "dlock-watch")
    a.write("/etc/secret", "the secret\n", 0o600)
    a.run("cd /usr/local/bin && install -m 4755 /bin/cat setuid-cat && install /bin/cat capable-cat &&"
          "install -d -m 777 /var/lib/open && chmod 755 /home/bob && systemctl start app")
    a.run(["python3", "-c", CAPABLE])
    # Outside of the sandbox, these ways are open.
    a.run("setuid-cat /etc/shadow && capable-cat /etc/shadow && ls /home/bob && ls /var/lib/open", user="alice")

    a.run("dlockctl service add app --check check")
    wait_for_state(a, APP, "running")
    passes_again(a)
    users_cannot_write_for_it(a)
    links_of_the_holds_user_lead_nowhere(a)

    # As an administrator could set it for version 1.1.0.
    a.write(f"{UNITS}/{APP.supervisor}.d/user.conf", "[Service]\nUser=alice\n")
    a.write("/etc/check-user", "alice")
    a.run(f"systemctl daemon-reload && systemctl restart {APP.supervisor} && dlockctl service add app --check check")
    passes_again(a)
    assert not a.ok(["kill", "-0", a.unit(APP.supervisor, "MainPID")], user="alice")
    users_cannot_write_for_it(a)
    a.run("systemctl kill --signal=KILL app")
    wait_for_state(a, APP, "stopped")
    wait_until(lambda: a.is_active("app"), "the supervisor to start it again")
