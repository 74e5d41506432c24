"""What a service does with default settings when its group grows, a host leaves it, or a user wants its lock."""
import json

import layer
from dlock import NODES, PACKAGES, REFUSED, debs, install, one_host, three_hosts
from lab import wait_until
from services import (
    UNITS,
    add,
    is_calm,
    listed,
    quoted,
    refused,
    wait_for_no_problem,
    wait_for_problem,
    wait_for_state,
    write_units,
)
from shared_disk import DISK, shared_disk
from watcher import Service

APP = Service("app")
FORBIDDEN = 125
AT_BOOT = "[Install]\nWantedBy=multi-user.target\n"
# It leaves a trace of each start, however short. /run is empty after a boot.
TRACED = "[Service]\nExecStartPre=touch /run/started-%n\nExecStart=sleep infinity\n"
PART = f"[Unit]\nPartOf=app.service\n{TRACED}"


def started_since_boot(host):
    return sorted(host.out("ls /run | sed -n 's/^started-//p'").split())


def reboot_as_standby(host, hosts):
    host.reboot()
    wait_until(lambda: host.name in [each["host"] for each in listed(hosts[0], APP).get("next", ())], "it to wait again")
    wait_until(lambda: is_calm(host), "the boot to end")


def rules(host):
    found = map(json.loads, host.out("dlockctl --json allow").splitlines())
    return {rule["locks"]: rule["who"] for rule in found if not rule["locks"].startswith("dlock/")}


# --- V28 -------------------------------------------------------------------------------------------------------------


def enlarge_the_group(host):
    """Adds a unit in each way, and does not reload systemd."""
    write_units([host], part=PART + AT_BOOT, client=f"[Unit]\nRequires=app.service\n{TRACED}{AT_BOOT}",
                neighbour=TRACED + AT_BOOT, **{"worker@": PART + "[Install]\nWantedBy=app.service\n"},
                unlock="[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=touch /run/started-%n\n")
    host.write(f"{UNITS}/app.service.d/data.conf", "[Unit]\nRequiresMountsFor=/srv/data\n")
    host.run("echo 'tmpfs /srv/data tmpfs noauto,nofail,x-systemd.requires=unlock.service 0 0' >>/etc/fstab")
    host.run("systemctl -q enable --no-reload part client neighbour worker@1 && sync")


def test_a_unit_that_joins_the_group_later_runs_only_on_the_holder(labs):
    _, hosts = three_hosts(labs)
    a, b, _ = hosts
    members = ["app.service", "client.service", "part.service", "unlock.service", "worker@1.service"]
    write_units([a, b], app=TRACED + AT_BOOT)
    for host in (a, b):
        host.run("systemctl -q enable app")
    add([a, b], APP)

    # Only the boot can learn of them.
    b.run(f"systemctl stop {APP.supervisor}")
    enlarge_the_group(b)
    reboot_as_standby(b, hosts)
    assert started_since_boot(b) == ["neighbour.service"] and not b.ok("mountpoint /srv/data")
    wait_for_no_problem(hosts)
    a.run("dlockctl service move app b")
    wait_until(lambda: b.is_active(*members, "srv-data.mount"), "the holder to run the whole group")

    # A package enables and starts its unit on a standby.
    write_units([a], packaged=PART + AT_BOOT)
    a.run("systemctl -q enable --now packaged")
    wait_until(lambda: not a.is_active("packaged"), "the standby to stop the new unit")
    wait_for_no_problem(hosts)
    a.run("dlockctl service move app a")
    wait_until(lambda: a.is_active("packaged"), "the new unit to run on the holder")
    assert not any(b.is_active(unit) for unit in (*members, "srv-data.mount"))

    # Without its disk, the service must not start on the empty directory.
    b.run("sed -i /srv.data/d /etc/fstab && sync")
    reboot_as_standby(b, hosts)
    assert "ConditionPathIsMountPoint=/srv/data" in b.read(f"{UNITS}/app.service.d/dlock.conf")
    assert started_since_boot(b) == ["neighbour.service"]


@layer.needs("disks")
def test_a_shared_disk_that_joins_the_group_later_is_left_alone_by_a_standby(labs):
    lab, hosts = three_hosts(labs)
    a, b, _ = hosts
    write_units([a, b], app=TRACED + AT_BOOT)
    for host in (a, b):
        host.run("systemctl -q enable app")
    add([a, b], APP)
    with shared_disk(lab):
        a.run(f"mkfs.ext4 -q {DISK}")
        for host in (a, b):
            host.write(f"{UNITS}/app.service.d/data.conf", "[Unit]\nRequiresMountsFor=/srv/data\n")
            host.run(f"echo '{DISK} /srv/data ext4 noauto,nofail 0 2' >>/etc/fstab && sync")
        a.run("systemctl daemon-reload && systemctl restart app && touch /srv/data/kept")
        wait_until(lambda: a.is_active("dlock-disk@app"), "the guard of the new disk to start")
        reboot_as_standby(b, hosts)
        assert not b.ok("mountpoint /srv/data") and "systemd-fsck[" not in b.out("journalctl -q -b")
        assert not a.ok(f"ls {UNITS}/systemd-fsck@.service.d") and b.ok(f"ls {UNITS}/systemd-fsck@?*.service.d/dlock.conf")

        said = a.out("dlockctl service remove app")
        assert "It is disabled now" in said and "/etc/fstab" in said and not a.ok(f"ls {UNITS}/*.d/dlock.conf"), said
        wait_until(lambda: b.ok("test -e /srv/data/kept"), "the next host to have the data")
        assert not a.ok("mountpoint /srv/data")
        b.run("dlockctl service stop app")


# --- V31 -------------------------------------------------------------------------------------------------------------


def test_a_removed_service_stays_off_after_a_boot(labs):
    _, hosts = three_hosts(labs)
    a, b, c = hosts
    write_units(hosts, app=TRACED + AT_BOOT, part=PART + AT_BOOT, worker=PART,
                dump="[Unit]\nRequires=app.service\n[Service]\nType=oneshot\nExecStart=true\n")
    for host in hosts:
        host.write(f"{UNITS}/dump.timer", "[Timer]\nOnBootSec=0\n[Install]\nWantedBy=timers.target\n")
        host.run("systemctl -q enable app part dump.timer && systemctl -q add-wants app.service worker.service")
    add(hosts, APP)
    a.write(f"{UNITS}/app.socket", "[Socket]\nListenStream=/run/app.sock\n[Install]\nWantedBy=sockets.target\n")
    a.run("systemctl -q enable app.socket")
    write_units([c], front=f"[Unit]\nWants=app.service\n{TRACED}{AT_BOOT}")
    c.run("systemctl -q enable front")

    # On the holder.
    said = a.out("dlockctl service remove app")
    (undo,) = quoted(said, "is stopped here. It is disabled now")
    assert sorted(undo.split()[2:]) == ["app.service", "app.socket", "dump.timer", "part.service"], said
    assert not a.ok(f"ls {UNITS}/*.d/dlock.conf")
    assert wait_for_state(b, APP, "running")["host"] == "b"
    # On a standby, where another service wants it.
    unblock = quoted(c.out("dlockctl service remove app"), "front.service would start it")[-1]
    for host, expected in ((a, []), (c, ["front.service"])):
        host.reboot()
        wait_until(lambda host=host: is_calm(host), "the boot to end")
        assert started_since_boot(host) == expected
    wait_for_no_problem(hosts)

    assert "goes on running" in b.out("dlockctl service remove app")
    assert b.is_active("app") and b.unit("app", "UnitFileState") == "enabled"
    b.run("systemctl stop app")
    c.run(f"{unblock} && systemctl start app")
    a.run(f"{undo} && systemctl start app")
    assert c.is_active("app") and a.is_active("app", "worker")


# --- V30 -------------------------------------------------------------------------------------------------------------


def add_protects_the_lock(hosts):
    a, b, c = hosts
    # She has used the name before, and nobody answers a question.
    c.run("dlockctl run app true", user="alice")
    a.run(["script", "-qec", "dlockctl service add app", "/dev/null"], stdin="n\n")
    add([a, b], APP)
    assert rules(c) == {"app": ["dlock-hold"]}
    refused(c, "dlockctl lock --wait=1s app", FORBIDDEN, "refused", user="alice")
    a.run("dlockctl allow app dlock-hold && dlockctl service move app b")

    # An upgrade protects the services of older versions.
    a.run("dlockctl allow --remove app")
    install(a, "--reinstall")
    assert rules(c) == {"app": ["dlock-hold"]}

    a.run("dlockctl service remove app")
    assert rules(c) == {"app": ["dlock-hold"]}
    b.run("dlockctl service remove app && systemctl stop app")
    assert rules(c) == {}
    c.run("dlockctl run app true", user="alice")


def a_host_that_was_down_starts_no_second_copy(hosts):
    a, b, c = hosts
    add([a, b], APP)
    b.poweroff()
    wait_until(lambda: listed(a, APP).get("next") == [], "that host to leave the queue")
    done = a.run("dlockctl service remove app")
    assert "goes on running" in done.stdout and "on b is away" in done.stderr, done
    b.boot()
    wait_until(lambda: "may not take it" in b.unit(APP.hold, "StatusText"), "its hold unit to be refused")
    b.run("dlockctl service add --again app")
    assert started_since_boot(b) == [] and rules(c) == {"app": ["root"]}
    b.run("dlockctl service remove app")
    add([a], APP)
    assert rules(c) == {"app": ["dlock-hold"]}
    a.run("dlockctl service remove app")


def nor_does_it_if_the_lock_has_a_rule_of_its_own(hosts):
    a, b, c = hosts
    a.run("dlockctl allow app alice dlock-hold")
    add([a, b], APP)
    b.poweroff()
    wait_until(lambda: listed(a, APP).get("next") == [], "that host to leave the queue")
    done = a.run("dlockctl service remove app")
    assert "goes on running" in done.stdout and "dlockctl service start app" in done.stdout and "on b is away" in done.stderr, done
    b.boot()
    wait_until(lambda: "service stop" in b.unit(APP.hold, "StatusText") or started_since_boot(b), "its hold unit to find the stop")
    assert started_since_boot(b) == [] and a.is_active("app") and rules(c) == {"app": ["alice", "dlock-hold"]}
    c.run("dlockctl run --wait app true", user="alice")
    assert "dlockctl service start app" in b.out("dlockctl service remove app")
    assert "no host has taken it" in b.out("dlockctl allow --remove app; dlockctl service start app", check=False)
    assert not listed(a, APP) and a.is_active("app")


def other_rules_are_respected(a):
    own = {"app": ["alice", "dlock-hold"]}
    a.run("dlockctl allow app alice dlock-hold")
    add([a], APP)
    assert rules(a) == own
    a.run("dlockctl service remove app")
    assert rules(a) == own

    a.run("dlockctl allow --remove app && dlockctl allow --yes '*' dlock-hold")
    add([a], APP)
    assert rules(a) == {"*": ["dlock-hold"]}
    a.run("dlockctl allow --yes '*' alice @leader")
    assert json.loads(a.out("dlockctl --json service add app"))["changed"]
    assert rules(a) == {"*": ["alice", "@leader"], "app": ["dlock-hold@leader"]}
    assert not json.loads(a.out("dlockctl --json service add app"))["changed"]


def test_other_users_cannot_take_the_lock_of_a_service(labs):
    _, hosts = three_hosts(labs)
    write_units(hosts, app=TRACED)
    add_protects_the_lock(hosts)
    a_host_that_was_down_starts_no_second_copy(hosts)
    nor_does_it_if_the_lock_has_a_rule_of_its_own(hosts)
    other_rules_are_respected(hosts[0])


def test_holds_by_hand_and_reboots_have_their_rules_also_in_a_new_cluster(labs):
    (a,) = labs.boot("a").hosts
    a.install_debs(debs(names=[*PACKAGES, "dlock-reboot"]))
    write_units([a], app=TRACED)
    a.write(f"{UNITS}/dlock-hold@named.service.d/own.conf", '[Service]\nEnvironment=LOCK=other/name "OPTIONS=--also second"\n')
    holds = {"by/hand": ["dlock-hold"], "other/name": ["dlock-hold"], "second": ["dlock-hold"], "reboot": ["root@*"]}

    def wait_for_rules(expected):
        wait_until(lambda: rules(a) == expected, f"the rules {expected}")

    # They start before there is a cluster.
    a.run("systemctl daemon-reload && systemctl enable --now --no-block dlock-hold@by-hand dlock-hold@named")
    a.run(["systemctl", "start", *NODES])
    wait_until(lambda: a.ok("dlockctl status --check"), "the test cluster")
    wait_for_rules(holds)
    for lock in holds:
        refused(a, f"dlockctl lock --wait=1s {lock}", FORBIDDEN, "refused", user="alice")

    # An upgrade reaches the holds that run already, and keeps the rule of an operator.
    a.run("dlockctl allow --remove second && dlockctl allow by/hand alice dlock-hold")
    install(a, "--reinstall")
    wait_for_rules(holds | {"by/hand": ["alice", "dlock-hold"]})
    wait_until(lambda: not a.out("systemctl list-units --plain --no-legend 'dlock-hold-rule@*'"), "these units to end")
    assert rules(a)["by/hand"] == ["alice", "dlock-hold"]

    add([a], APP)
    a.run(["script", "-qec", f"dlockctl create {a.address}", "/dev/null"], stdin="y\n", bound=300)
    assert rules(a).get("app") == ["dlock-hold"]
    wait_for_rules(holds | {"app": ["dlock-hold"]})


# --- V29 -------------------------------------------------------------------------------------------------------------


def test_the_output_of_a_check_stays_in_the_journal(labs):
    _, (a, _, c) = three_hosts(labs)
    write_units([a], app=TRACED)
    add([a], APP)
    a.write("/usr/local/bin/probe", "#!/bin/sh\ntest -e /run/ill || exit 0\necho postgres://shop:hunter2@db\nexit 3\n", 0o755)
    a.run("touch /run/ill")
    refused(a, "dlockctl service add app --check probe", REFUSED, "hunter2")
    a.run("rm /run/ill && dlockctl service add app --check probe && touch /run/ill")
    problem = wait_for_problem(c, "service-unhealthy", "the check exited with 3")
    wait_until(lambda: a.ok("test -e /run/dlock-check/app"), "the host to be marked as unhealthy")
    for host in (a, c):
        seen = host.out("exec 2>&1; for words in service 'show app' 'history app' 'status --problems' list; do "
                        "dlockctl $words; dlockctl --json $words; done; "
                        "grep -rs . /run/dlock-check /run/dlock-trouble; systemctl show 'dlock-*'", user="alice")
        assert "the check exited with 3" in seen and "hunter2" not in seen, seen
    assert "postgres://shop:hunter2@db" in a.out(quoted(problem["text"], "the check exited")[0])


# It takes a second, so that ps finds it. It has all letters that a shell or systemd reads in its own way.
SECRET_CHECK = r"""PASSWORD=hunter2 sleep 1
# a "comment" \
""" + "\t" + r"""printf %s '$HOME `id` 100% \n ä' >/dev/shm/checked """
# The same as 1.11.0 wrote it.
PUBLIC_CHECK = r"""Environment="CHECK=PASSWORD=hunter2 sleep 1\n# a \"comment\" \\\n\tprintf %%s '$HOME `id` 100%% \\n ä' >/dev/shm/checked """ + '"\n'


def expect_a_private_check(host, name):
    host.run("rm -f /dev/shm/checked")
    wait_until(lambda: host.out("cat /dev/shm/checked", check=False) == r"$HOME `id` 100% \n ä", "the check to run as it was typed")
    processes = wait_until(lambda: "sleep 1" in (listing := host.out("ps axeww", user="alice")) and listing, "ps to show the check")
    seen = host.out(f"exec 2>&1; systemctl show 'dlock-*'; systemctl cat 'dlock-*'; systemctl status 'dlock-*'; "
                    f"grep -rs . /etc/systemd /run/systemd/system /run/dlock-*; dlockctl service add --again --print '{name}'; "
                    f"dlockctl service status '{name}'; dlockctl --json service", user="alice", check=False)
    assert "dlock.check" in seen and "hunter2" not in seen + processes + host.out("journalctl -o verbose"), seen


def test_only_root_can_read_the_command_of_a_check(labs):
    a = one_host(labs)
    name = r"my\x2dapp"
    directory = f"{UNITS}/dlock-check@{name}.service.d"
    drop_in, private = f"{directory}/dlock.conf", f"{directory}/dlock.check"
    a.write(f"{UNITS}/{name}.service", TRACED)
    a.write(f"{UNITS}/dlock-check@.service.d/quick.conf", "[Service]\nEnvironment=EVERY=3s\n")

    def add_with(*words):
        return json.loads(a.out(["dlockctl", "--json", "service", "add", name, *words]))["changed"]

    assert add_with("--prefer", "--check", "true") and add_with("--prefer", "--check", SECRET_CHECK)
    assert not add_with("--prefer", "--check", SECRET_CHECK)
    expect_a_private_check(a, name)
    today = [a.read(drop_in), a.read(private)]

    # The upgrade moves the command. The age of the drop-in stays, because it says when --prefer was set.
    public = "".join(PUBLIC_CHECK if line.startswith("EnvironmentFile=") else line for line in today[0].splitlines(keepends=True))
    a.write(drop_in, public)
    a.run(f"rm '{private}' && touch -d @1000000000 '{drop_in}' && systemctl daemon-reload")
    install(a, "--reinstall")
    assert [a.read(drop_in), a.read(private)] == today and a.out(["stat", "-c", "%Y", drop_in]) == "1000000000"
    expect_a_private_check(a, name)

    # Without its file, the supervisor would not start again.
    a.run(["rm", private])
    refused(a, f"dlockctl service add --again '{name}'", REFUSED, "dlock.check is missing")
    assert add_with("--check", "true")

    edited = public.replace("sleep 1", "sleep 1 # %H")
    a.write(drop_in, edited)
    assert "has been edited" in a.run(["dlockctl", "service", "add", "--again", name]).stderr and a.read(drop_in) == edited

    assert add_with("--prefer") and not a.ok(["test", "-e", private])
    add_with("--check", "true")
    a.run(["dlockctl", "service", "remove", name])
    assert not a.ok(["test", "-e", directory]) and not a.out("find /run/systemd/system -name 'dlock-try*'")
