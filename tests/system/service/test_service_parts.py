"""Services with several units, and what "service add" and the problems say about a wrong setup."""
import layer
from dlock import NO, REFUSED
from lab import wait_until
from services import (
    UNITS,
    add,
    holds_for,
    listed,
    play,
    quoted,
    refused,
    remove,
    service_hosts,
    settle,
    wait_for_no_problem,
    wait_for_problem,
    wait_for_state,
    watching,
    write_drop_in,
    write_units,
)
from shared_disk import DISK, shared_disk
from test_guides import section, type_in
from watcher import Service, Watcher, is_mounted, runs

ADDRESS = "10.77.0.100"
SLEEP = "[Service]\nExecStart=sleep infinity\n"
APP, WORKER = Service("app"), Service("worker")
OPENVPN = Service("openvpn", "system-openvpn.slice/openvpn@good.service")
MOSQUITTO = Service("mosquitto", port=1883, mount="/var/lib/mosquitto")
INIT_SCRIPT = """#!/bin/sh
case $1 in
start) start-stop-daemon --start --background -m -p /run/old.pid --exec /bin/sleep -- infinity ;;
stop) start-stop-daemon --stop --oknodo -p /run/old.pid ;;
esac
"""


# --- groups ----------------------------------------------------------------------------------------------------------


def tunnels_start_after_the_address_and_outlast_a_broken_one(watcher, hosts):
    for host in hosts:
        for port, name in enumerate(("good", "bad"), 1194):
            host.write(f"/etc/openvpn/{name}.conf", f"dev null\nlocal {ADDRESS}\nport {port}\n")
            host.run(f"systemctl -q add-wants openvpn.service openvpn@{name}.service")
    add(hosts, OPENVPN, f"--address {ADDRESS}")
    with watching(watcher, OPENVPN):
        for host in hosts:
            host.run("dlockctl service move openvpn")
    for host in hosts:
        said = host.out("journalctl -q -u 'openvpn@*'")
        assert "(bound)" in said and "bind failed" not in said, said
    refused(hosts[0], "dlockctl service move openvpn@good", NO, "in the group of openvpn.service")
    refused(hosts[0], "dlockctl service stop opnevpn", NO, "did you mean openvpn?")

    one, two, three = settle(hosts, OPENVPN)
    for host in hosts:
        host.write("/etc/openvpn/bad.conf", "nonsense\n")
    one.run("systemctl kill -s KILL openvpn@bad")
    wait_for_problem(one, "service-unhealthy", f"failing on {three.name} (openvpn@bad.service keeps failing)")
    process = three.unit("openvpn@good", "MainPID")
    with watching(watcher, OPENVPN):
        holds_for(12, lambda: runs(three, OPENVPN), "it stays")
        for host in (one, two):
            host.run("touch -d '-10 minutes' /run/dlock-check/openvpn")
        holds_for(8, lambda: runs(three, OPENVPN), "it stays after the marks of the other hosts have ended")
        three.write("/etc/openvpn/bad.conf", "dev null\nport 1195\n")
        assert wait_for_state(one, OPENVPN, "running")["host"] == three.name
        assert three.unit("openvpn@good", "MainPID") == process
    remove(hosts, OPENVPN)


def a_dependant_is_watched(_, hosts):
    a = hosts[0]
    write_units(hosts, app=SLEEP, worker=SLEEP)
    add(hosts, WORKER)
    write_units(hosts, worker=f"[Unit]\nRequires=app.service\n{SLEEP}[Install]\nWantedBy=multi-user.target\n")
    commands = quoted(add(hosts, APP), "worker.service requires app.service")
    assert quoted(a.run("dlockctl service add worker").stderr, "requires") == commands
    for host in reversed(hosts):
        host.run(" && ".join(["systemctl -q enable worker", *commands]))
    wait_until(lambda: runs(a, WORKER), "the worker to run beside the service")
    a.run("systemctl kill -s KILL worker")
    wait_for_state(a, APP, "stopped", "worker.service")
    wait_for_state(a, APP, "running")
    assert [runs(host, WORKER) for host in hosts] == [True, False, False]
    remove(hosts, APP)
    for host in hosts:
        host.run(f"systemctl -q disable worker && rm {UNITS}/worker.service")


def mosquitto_takes_its_data_along(watcher, hosts):
    a, b, c = hosts
    (drop_in,) = section("dlock-services", "THE GROUP")
    with shared_disk(a.lab):
        a.run(f"mkfs.ext4 -q -E root_owner=$(id -u mosquitto):0 {DISK}")
        for host in hosts:
            host.run(f"echo '{DISK} {MOSQUITTO.mount} ext4 noauto,nofail 0 2' >>/etc/fstab")
        write_drop_in(a, add(hosts, MOSQUITTO), f"the mount {MOSQUITTO.mount} is in no group")
        for host in (b, c):
            host.write(f"{UNITS}/mosquitto.service.d/data.conf", drop_in)
        assert "in no group" not in add(hosts, MOSQUITTO)
        with watching(watcher, MOSQUITTO):
            b.run("dlockctl service move mosquitto b && mosquitto_pub -q 1 -r -t door -m open")
            assert a.out("dlockctl service move mosquitto a >&2 && mosquitto_sub -t door -C 1 -W 20") == "open"
            assert is_mounted(a, MOSQUITTO)
        remove(hosts, MOSQUITTO)
        a.run(["umount", MOSQUITTO.mount])


# --- the setup -------------------------------------------------------------------------------------------------------


def a_user_who_takes_the_lock_is_named_and_a_rule_keeps_her_out(_, hosts):
    a, b, c = hosts
    write_units(hosts, app=SLEEP)
    add([a], APP)
    refused(b, "dlockctl allow --test app", 125, "refused", user="alice")
    a.run("dlockctl allow --remove app")

    alice = b.start("dlockctl run --wait app -- sleep 100", user="alice")
    wait_until(lambda: listed(a, APP)["blocked"], "her to wait")
    a.run(f"systemctl restart --no-block {APP.hold}")
    # That host does not have the service.
    problem = wait_for_problem(c, "service-nowhere", "alice on b holds its lock")
    assert not problem["may_heal"] and "alice@b holds its lock" in c.out("dlockctl service")
    c.run(f"dlockctl allow --yes app dlock-hold && {problem['command']}")
    alice.communicate()
    remove([a], APP)


def a_wrong_setup_is_a_problem(_, hosts):
    a, b, c = hosts
    add(hosts, MOSQUITTO)

    write_units([b], helper=f"[Unit]\nPartOf=mosquitto.service\n{SLEEP}")
    b.run("systemctl add-wants mosquitto.service helper.service")
    wait_until(lambda: b.unit("helper", "StopPropagatedFrom"), "the new unit to get its gate")
    for fault, text in ((f"rm {UNITS}/helper.service.d/dlock.conf", "helper.service on b has lost its start"),
                        ("systemctl revert mosquitto", "mosquitto.service on b has lost its start")):
        b.run(fault)
        b.run(wait_for_problem(c, "service-setup", text)["command"])
        wait_for_no_problem(hosts)
    gate = "/run/dlock-hold/dlock-hold@mosquitto.gate"
    a.run(["rm", gate])
    wait_until(lambda: a.ok(["test", "-e", gate]), "the holder to open its gate again")

    b.run(f"dlockctl service add mosquitto --address {ADDRESS} && systemctl mask mosquitto")
    c.run("dpkg --purge mosquitto")
    for text in (f"b has {ADDRESS}", "mosquitto.service on b is masked", "on c is masked or not installed"):
        wait_for_problem(a, "service-setup", text)
    settle(hosts, MOSQUITTO, ill=[b, c])
    b.run("systemctl unmask mosquitto")
    settle(hosts, MOSQUITTO, ill=[c])
    b.run("dlockctl service add mosquitto")
    c.run("dlockctl service remove mosquitto")
    wait_for_no_problem(hosts)
    remove([a, b], MOSQUITTO)


def an_address_alone_is_probed_and_moves(_, hosts):
    a, b, c = hosts
    (recipe,) = section("dlock-services", "AN ADDRESS ALONE")
    recipe = f"exec 2>&1\n{recipe}".replace("10.0.0.", "10.77.0.")
    for host in (a, b):
        host.run("cp /bin/sleep /opt/haproxy && systemd-run /opt/haproxy infinity")
        assert "another machine" not in type_in(host, recipe)
    c.run(f"ping -c 1 -w 20 {ADDRESS}")
    a.power_cut()
    wait_until(lambda: c.ok(f"ping -c 1 -w 1 {ADDRESS}"), "the other host to answer")

    for number, host in enumerate((b, c), 2):
        host.run(f"sysctl -q net.ipv6.conf.host0.disable_ipv6=0 && ip address add 2001:db8::{number}/64 dev host0 nodad")
    c.run("ip address add 10.77.0.101/24 dev host0")
    options = " ".join(f"--address {each}" for each in (ADDRESS, "10.77.0.101", "2001:db8::3", "2001:db8::4"))
    said = b.run(f"dlockctl service add vip {options}").stderr
    used = [line.split()[6] for line in said.splitlines() if "another machine uses" in line]
    assert used == ["10.77.0.101,", "2001:db8::3,"], said
    assert "its floating address is deleted" in b.out("dlockctl service remove vip")
    assert ADDRESS not in b.out("ip address")


def an_init_script_gets_a_unit(watcher, hosts):
    old = Service("old")
    for host in hosts:
        host.write("/etc/init.d/old", INIT_SCRIPT, 0o755)
        host.run(*quoted(refused(host, "dlockctl service add old", REFUSED, "init script"), "init script"))
    add(hosts, old, "--check 'pgrep -F /run/old.pid'")
    with watching(watcher, old):
        hosts[0].run("dlockctl service move old")
    remove(hosts, old)


@layer.needs("groups")
def test_a_group_is_ordered_and_watched_as_a_whole(labs):
    _, hosts = service_hosts(labs)
    with Watcher(hosts) as watcher:
        play(watcher, [
            a_dependant_is_watched,
            tunnels_start_after_the_address_and_outlast_a_broken_one,
            mosquitto_takes_its_data_along,
        ], hosts)


test_a_group_is_ordered_and_watched_as_a_whole.takes_long = True


@layer.needs("groups")
def test_a_wrong_setup_is_named(labs):
    _, hosts = service_hosts(labs)
    with Watcher(hosts) as watcher:
        play(watcher, [
            a_user_who_takes_the_lock_is_named_and_a_rule_keeps_her_out,
            a_wrong_setup_is_a_problem,
            an_init_script_gets_a_unit,
            an_address_alone_is_probed_and_moves,
        ], hosts)


test_a_wrong_setup_is_named.takes_long = True


@layer.needs("groups")
def test_a_part_without_its_mount_is_a_problem(labs):
    _, hosts = service_hosts(labs)
    a, b, _ = hosts
    mount = "echo 'none /srv/data tmpfs noauto,nofail{} 0 0' >/etc/fstab && systemctl daemon-reload"
    write_units([a, b], app=f"[Unit]\nWants=worker.service\n{SLEEP}",
                worker=f"[Unit]\nPartOf=app.service\nWants=srv-data.mount\nAfter=srv-data.mount\n{SLEEP}")
    for host in (a, b):
        host.run(mount.format(""))
    add([a, b], APP)
    wait_until(lambda: runs(a, WORKER), "the worker to run")
    # The gate comes first, so a standby still skips the start without an error.
    b.run("systemctl start worker")
    assert not runs(b, WORKER)
    b.run("dlockctl service remove app")

    a.run(f"{mount.format(',size=nonsense')} && systemctl stop worker srv-data.mount")
    wait_for_problem(a, "service-unhealthy", "worker.service keeps failing")
    assert not runs(a, WORKER)
    a.run(mount.format(""))
    wait_until(lambda: runs(a, WORKER), "the worker to run on its mount")
    wait_for_no_problem(hosts)
