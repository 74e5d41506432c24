"""What dlock-check@ does with a service that fails, stops or changes. The service is Debian's nginx with a tmpfs."""
import os
import signal
import time

import layer
from dlock import NO, REFUSED, UNKNOWN
from lab import wait_until
from services import (
    NGINX,
    UNITS,
    forgive,
    holds_for,
    is_calm,
    listed,
    moved,
    need_a_tmpfs,
    play,
    refused,
    replaced,
    service_hosts,
    settle,
    started,
    stopped,
    wait_for_state,
    within,
)
from test_guides import section, type_in
from watcher import Service, Watcher, ask_here, is_mounted, runs, serves, uses

WEB = NGINX._replace(mount="/srv/data")
ADDRESS = "10.77.0.100"
EXTRA = f"{UNITS}/nginx.service.d/extra.conf"
BREAK, MEND = "echo 'nonsense;' >/etc/nginx/conf.d/bad.conf", "rm /etc/nginx/conf.d/bad.conf"


def change_unit(host, text):
    host.write(EXTRA, text)
    host.run("systemctl daemon-reload")


def warnings(host):
    return " ".join(listed(host, WEB)["warnings"])


def add_everywhere(hosts, *options):
    for host in hosts:
        host.run(["dlockctl", "service", "add", "nginx", *options])
    return settle(hosts, WEB)


def a_mount_needs_nofail(host):
    host.run("sed -i s/noauto,nofail/noauto/ /etc/fstab && systemctl daemon-reload")
    refused(host, "dlockctl service add nginx", REFUSED, "nofail")
    host.run("sed -i s/noauto/noauto,nofail/ /etc/fstab && systemctl daemon-reload")


# --- a service that stops or fails -----------------------------------------------------------------------------------


def a_crash_is_mended_in_place(_, hosts):
    holder = forgive(hosts, WEB)[0]
    begin = time.time()
    holder.run("systemctl kill --signal=KILL nginx")
    assert wait_for_state(hosts[0], WEB, "stopped")["reason"]
    wait_until(lambda: serves(holder, WEB), "it to be back")
    within("back after a crash", time.time() - begin, 7)


def a_crash_loop_moves_it_at_the_third_crash(watcher, hosts):
    holder = forgive(hosts, WEB)[0]
    change_unit(holder, "[Service]\nRestart=always\n")
    begin = time.time()
    for _ in range(3):
        assert settle(hosts, WEB)[0] is holder
        process = holder.unit("nginx", "MainPID")
        holder.run("systemctl kill --signal=KILL nginx")
        wait_until(lambda process=process: holder.unit("nginx", "MainPID") != process, "the crash")
    within("the move", moved(watcher, WEB, begin, holder)[0] - begin, 10)
    settle(hosts, WEB, ill=[holder])
    change_unit(holder, "")


def a_slow_restart_moves_nothing(_, hosts):
    holder = forgive(hosts, WEB)[0]
    token = listed(holder, WEB)["token"]
    for host in hosts:
        host.write(f"{UNITS}/dlock-check@.service.d/quick.conf", "[Service]\nEnvironment=EVERY=1s\n")
    add_everywhere(hosts, "--check", "wget -q --tries=1 -O /dev/null localhost")
    change_unit(holder, "[Service]\nExecStartPre=sleep 18\n")
    holder.run("systemctl restart nginx")
    assert settle(hosts, WEB)[0] is holder and listed(holder, WEB)["token"] == token
    change_unit(holder, "")
    add_everywhere(hosts)


def a_dead_service_goes_on_to_unhealthy_hosts(watcher, hosts):
    one, two, three = forgive(hosts, WEB)
    for host in hosts:
        host.run(BREAK)
    one.run("systemctl kill --signal=KILL nginx")
    wait_until(lambda: all(host.ok("test -e /run/dlock-check/nginx") for host in hosts), "all hosts to be unhealthy")
    # One that does not hold the lock is repaired, and nobody tells dlock.
    holder = wait_until(lambda: listed(one, WEB).get("host"), "a holder")
    repaired = next(host for host in (three, two) if host.name != holder)
    begin = time.time()
    repaired.run(MEND)
    wait_until(lambda: serves(repaired, WEB), "the repaired host to run it")
    within("the start on the repaired host", time.time() - begin, 45)
    for host in hosts:
        if host is not repaired:
            host.run(MEND)
    # A minute of running makes the host healthy.
    wait_until(lambda: not repaired.ok("test -e /run/dlock-check/nginx"), "the mark to go")
    assert serves(repaired, WEB) and started(watcher, WEB, time.time() - 45) == []


def the_only_host_keeps_trying(_, hosts):
    holder, *others = forgive(hosts, WEB)
    for host in others:
        host.run("dlockctl drain")
    holder.run(f"{BREAK}; systemctl kill --signal=KILL nginx")
    wait_until(lambda: holder.ok("test -e /run/dlock-check/nginx"), "the host to be unhealthy")
    begin = time.time()
    holder.run(MEND)
    wait_until(lambda: serves(holder, WEB), "another try")
    within("the start after the repair", time.time() - begin, 15)
    for host in others:
        host.run("dlockctl undrain")


def drain_and_move_fail_if_it_does_not_start(_, hosts):
    holder, *others = forgive(hosts, WEB)
    for host in others:
        host.run(BREAK)
    done = holder.run(f"dlockctl service move nginx {others[1].name}", check=False, bound=180)
    assert done.returncode == NO and " has it after " not in done.stdout, done
    wait_until(lambda: serves(holder, WEB), "it to come back")
    forgive(hosts, WEB)
    done = holder.run("dlockctl drain", check=False, bound=180)
    assert done.returncode == NO and " has it after " not in done.stdout, done
    holder.run("dlockctl undrain")
    wait_until(lambda: serves(holder, WEB), "it to come back")
    for host in others:
        host.run(MEND)


def move_chooses_the_host(watcher, hosts):
    one, two, three = forgive(hosts, WEB)
    refused(two, "dlockctl service move nginx", REFUSED, "root", user="alice")
    assert not two.ok("dlockctl service move nginx nowhere") and not two.ok("dlockctl service move nothing")
    assert settle(hosts, WEB) == [one, two, three]
    begin = time.time()
    assert two.out(f"dlockctl service move nginx {three.name}").startswith(f"nginx: {three.name} has it after ")
    assert serves(three, WEB) and {host for _, host in started(watcher, WEB, begin)} == {three}
    # It is there already.
    process = three.unit("nginx", "MainPID")
    one.run(f"dlockctl service move nginx {three.name}")
    one.run("dlockctl drain")
    assert not two.ok(f"dlockctl service move nginx {one.name}") and three.unit("nginx", "MainPID") == process
    one.run("dlockctl undrain")
    heir = settle(hosts, WEB)[1]
    assert three.out("dlockctl service move nginx.service").startswith(f"nginx: {heir.name} has it after ")
    assert serves(heir, WEB)


def it_returns_with_the_majority(watcher, hosts):
    holder = forgive(hosts, WEB)[0]
    for host in hosts:
        host.lab.cut(host)
    stopped(holder, WEB)
    for host in hosts:
        wait_until(lambda host=host: listed(host, WEB).get("state") == "unknown", f"{host.name} not to know")
        done = host.run("dlockctl --timeout 2s service", check=False)
        assert done.returncode == UNKNOWN and "unknown" in done.stdout and ask_here(host, WEB) != 200, done
    # Until the watcher judges these answers.
    holds_for(12, lambda: not any(uses(host, WEB) for host in hosts), "it runs nowhere")
    begin = time.time()
    holder.lab.heal()
    within("the start after the majority's return", moved(watcher, WEB, begin, None)[0] - begin, 15)
    settle(hosts, WEB)


def a_standby_without_a_supervisor_is_passed_over(_, hosts):
    one, two, three = forgive(hosts, WEB)
    two.run(["systemctl", "stop", WEB.supervisor])
    assert settle(hosts, WEB, ill=[two]) == [one, three, two]
    assert one.out("dlockctl service move nginx").startswith(f"nginx: {three.name} has it after ")
    two.run(["systemctl", "start", WEB.supervisor])


def a_killed_supervisor_disturbs_nothing(_, hosts):
    holder = forgive(hosts, WEB)[0]
    process, supervisor = holder.unit("nginx", "MainPID"), holder.unit(WEB.supervisor, "MainPID")
    holder.run(["kill", "-KILL", supervisor])
    wait_until(lambda: holder.unit(WEB.supervisor, "MainPID") not in ("0", supervisor), "another supervisor")
    wait_for_state(holder, WEB, "running")
    assert holder.unit("nginx", "MainPID") == process


def a_new_bus_and_a_new_systemd_disturb_nothing(_, hosts):
    holder = forgive(hosts, WEB)[0]
    process, token = holder.unit("nginx", "MainPID"), listed(holder, WEB)["token"]
    holder.run("systemctl daemon-reexec && systemctl restart dbus")
    holds_for(7, lambda: serves(holder, WEB), "it goes on")
    assert holder.unit("nginx", "MainPID") == process
    holder.run("systemctl stop nginx")
    wait_until(lambda: serves(holder, WEB), "the supervisor to start it")
    assert settle(hosts, WEB)[0] is holder and listed(holder, WEB)["token"] == token


def a_restart_of_the_hold_without_a_supervisor_runs_it_once(watcher, hosts):
    """systemd 252 does not stop the group then, and would not start the supervisor until the hold has stopped."""
    holder = forgive(hosts, WEB)[0]
    begin = time.time()
    holder.run(f"systemctl stop {WEB.supervisor} && systemctl restart --no-block {WEB.hold}")
    within("the move", moved(watcher, WEB, begin, holder)[0] - begin, 5)
    holder.run(["systemctl", "start", WEB.supervisor])
    heir = settle(hosts, WEB)[0]
    assert heir is not holder and not uses(holder, WEB)
    # It exits with 1, because the hold's job is cancelled.
    assert heir.run(["systemctl", "restart", WEB.supervisor, WEB.hold], check=False, bound=20).returncode in (0, 1)
    assert settle(hosts, WEB)[0] is not heir and not uses(heir, WEB)


def a_network_cut_ends_it_while_systemd_hangs(watcher, hosts):
    holder = forgive(hosts, WEB)[0]
    # Only systemd can unmount.
    watcher.services = (NGINX,)
    begin = time.time()
    holder.lab.cut(holder)
    os.kill(holder.leader, signal.SIGSTOP)
    try:
        within("the stop", stopped(holder, WEB) - begin, 10)
        replaced(watcher, WEB, begin, holder)
    finally:
        os.kill(holder.leader, signal.SIGCONT)
    holder.lab.heal()
    wait_until(lambda: not is_mounted(holder, WEB), "systemd to unmount")
    watcher.services = (WEB,)
    settle(hosts, WEB)


# --- the group -------------------------------------------------------------------------------------------------------


def a_mount_by_hand_is_undone(watcher, hosts):
    standby = settle(hosts, WEB)[1]
    watcher.services = (NGINX,)
    begin = time.time()
    standby.run(["mount", WEB.mount])
    wait_until(lambda: not is_mounted(standby, WEB), "the supervisor to unmount it")
    within("the unmount", time.time() - begin, 3)
    watcher.services = (WEB,)


def a_later_mount_or_part_is_noticed(_, hosts):
    later = Service("helper", mount="/srv/later")
    holder, standby, _ = settle(hosts, WEB)
    process = holder.unit("nginx", "MainPID")
    assert not warnings(holder)
    # On a standby alone, too: it is the standby that would mount it.
    standby.write(f"{UNITS}/helper.service", "[Unit]\nPartOf=nginx.service\n[Service]\nExecStart=sleep infinity\n")
    change_unit(standby, "[Unit]\nWants=helper.service\n")
    wait_until(lambda: "helper.service" in warnings(holder), "a warning about the part")
    standby.run(warnings(holder).split('"')[1])
    wait_until(lambda: not warnings(holder), "the warning to go")
    standby.run("systemctl start nginx helper")
    assert not runs(standby, later)

    holder.run(f"echo 'tmpfs {later.mount} tmpfs noauto,nofail 0 0' >>/etc/fstab")
    change_unit(holder, f"[Unit]\nRequiresMountsFor={later.mount}\n")
    wait_until(lambda: "srv-later.mount" in warnings(standby), "a warning about the mount")
    assert "service add" in standby.out("dlockctl service", user="alice")
    assert "srv-later.mount" in holder.out(warnings(standby).split('"')[1])
    wait_until(lambda: not warnings(standby), "the warning to go")
    assert holder.unit("nginx", "MainPID") == process

    for host in (holder, standby):
        change_unit(host, "")


def a_unit_is_in_one_group_only(_, hosts):
    standby = settle(hosts, WEB)[1]
    standby.write(f"{UNITS}/second.service", f"[Unit]\nRequiresMountsFor={WEB.mount}\n[Service]\nExecStart=sleep 1h\n")
    standby.run("systemctl daemon-reload")
    refused(standby, "dlockctl service add second", REFUSED, "nginx")
    standby.run(f"rm {UNITS}/second.service && systemctl daemon-reload")


def a_timer_is_refused_with_advice(_, hosts):
    said = refused(hosts[0], "dlockctl service add systemd-tmpfiles-clean.timer", REFUSED, "dlockctl ")
    assert ".timer.service" not in said, said


# --- checks and addresses --------------------------------------------------------------------------------------------


def checks_see_processes_and_the_network(_, hosts):
    holder, standby, _ = forgive(hosts, WEB)
    process = holder.unit("nginx", "MainPID")
    refused(holder, "dlockctl service add nginx --check 'pidof apache2'", REFUSED, "check")
    # It would pass outside of the sandbox.
    refused(holder, "dlockctl service add nginx --check 'touch /etc/touched'", REFUSED, "check")
    holder.write("/root/check", "#!/bin/sh\n", 0o755)
    refused(holder, "dlockctl service add nginx --check /root/check", REFUSED, "as the user dlock-watch")
    assert "CHECK" not in holder.out(f"cat {UNITS}/*/dlock.*") and holder.unit("nginx", "MainPID") == process
    check = "pidof nginx && pgrep -x nginx && ss -Hltn | grep -q ':80 ' && ip address | grep -q host0"
    add_everywhere(hosts, "--check", f"{check} && test ! -e /etc/ill")
    holder.run(f"dlockctl service move nginx {standby.name}")
    standby.run("touch /etc/ill")
    assert settle(hosts, WEB, ill=[standby])[0] is not standby
    standby.run("rm /etc/ill")


def a_check_that_fails_is_shown(_, hosts):
    holder, *others = forgive(hosts, WEB)
    add_everywhere(hosts, "--check", "test ! -e /etc/ill || { echo out of order; exit 1; }")
    for host in others:
        host.run("dlockctl drain")
    holder.run("touch /etc/ill")
    wait_for_state(others[0], WEB, "failing", "out of order")
    assert ask_here(holder, WEB) == 503 and "out of order" in others[0].out("dlockctl service")
    holder.run("rm /etc/ill")
    wait_for_state(others[0], WEB, "running")
    for host in others:
        host.run("dlockctl undrain")
    add_everywhere(hosts)


def addresses_of_hosts_are_refused(_, hosts):
    one, two, _ = forgive(hosts, WEB)
    one.run("ip address add 10.77.0.50/32 dev host0")
    for address in (one.address, f"{one.address}/32", "10.77.0.50", "10.77.0.50/32", two.address, "10.77.0.255",
                    "255.255.255.255"):
        refused(one, f"dlockctl service add nginx --address {address}", REFUSED, address.partition("/")[0])
    one.run("ip address delete 10.77.0.50/32 dev host0")

    one.run(f"dlockctl service add nginx --address {ADDRESS}")
    wait_until(lambda: f" {ADDRESS}/" in one.out("ip address"), "the address")
    # Now it is an address of this host, but the service's.
    one.run(f"dlockctl service add nginx --address {ADDRESS}")
    assert ADDRESS in two.run("dlockctl service add nginx --address 10.77.0.101").stderr
    wait_until(lambda: "10.77.0.101" in warnings(one), "a warning about the addresses")
    add_everywhere(hosts, "--address", ADDRESS)
    wait_until(lambda: not warnings(one), "the warning to go")


def a_link_without_a_carrier_moves_it(watcher, hosts):
    for number, host in enumerate(hosts, 1):
        host.run("ip link add front type veth peer name switch && ip link set front up && ip link set switch up &&"
                 f"ip address add 192.0.2.{number}/24 dev front")
    forgive(hosts, WEB)
    holder = add_everywhere(hosts, "--address", "192.0.2.100")[0]
    wait_until(lambda: " 192.0.2.100/" in holder.out("ip address"), "the address")
    begin = time.time()
    holder.run("ip link set switch down")
    start, heir = moved(watcher, WEB, begin, holder)
    within("the move", start - begin, 20)
    assert settle(hosts, WEB, ill=[holder])[0] is heir and "carrier" in holder.read("/run/dlock-check/nginx")
    assert " 192.0.2.100/" in heir.out("ip address") and " 192.0.2.100/" not in holder.out("ip address")


# --- tests -----------------------------------------------------------------------------------------------------------


def nginx_hosts(labs):
    lab, hosts = service_hosts(labs, WEB)
    lab.each(lambda host: need_a_tmpfs(host, WEB))
    lab.each(lambda host: host.run("systemctl restart nginx"))
    a_mount_needs_nofail(hosts[0])
    assert add_everywhere(hosts) == list(hosts) and [uses(host, WEB) for host in hosts] == [True, False, False]
    return hosts


@layer.needs("nginx")
def test_a_service_that_fails_is_started_again_or_moves(labs):
    hosts = nginx_hosts(labs)
    with Watcher(hosts, WEB) as watcher:
        play(watcher, [
            a_crash_is_mended_in_place,
            a_crash_loop_moves_it_at_the_third_crash,
            a_slow_restart_moves_nothing,
            a_dead_service_goes_on_to_unhealthy_hosts,
            the_only_host_keeps_trying,
            drain_and_move_fail_if_it_does_not_start,
            it_returns_with_the_majority,
            a_network_cut_ends_it_while_systemd_hangs,
        ], hosts)
    wait_until(lambda: all(map(is_calm, hosts)), "no job and no failed unit")


test_a_service_that_fails_is_started_again_or_moves.takes_long = True


@layer.needs("nginx")
def test_groups_checks_addresses_and_moves(labs):
    hosts = nginx_hosts(labs)
    with Watcher(hosts, WEB) as watcher:
        play(watcher, [
            move_chooses_the_host,
            a_standby_without_a_supervisor_is_passed_over,
            a_killed_supervisor_disturbs_nothing,
            a_new_bus_and_a_new_systemd_disturb_nothing,
            a_restart_of_the_hold_without_a_supervisor_runs_it_once,
            a_mount_by_hand_is_undone,
            a_later_mount_or_part_is_noticed,
            a_unit_is_in_one_group_only,
            a_timer_is_refused_with_advice,
            checks_see_processes_and_the_network,
            a_check_that_fails_is_shown,
            addresses_of_hosts_are_refused,
            a_link_without_a_carrier_moves_it,
        ], hosts)
    # Also of units that have left the group.
    for host in hosts:
        host.run("dlockctl service remove nginx")
        assert not host.out(f"find {UNITS} -name dlock.conf -o -name 'dlock-check@nginx*'")


test_groups_checks_addresses_and_moves.takes_long = True


def test_several_units_run_together(labs):
    """As dlock-services(7) says. The worker ignores SIGTERM."""
    app, worker = Service("app", parts=("worker.service",)), Service("worker")
    part, commands = section("dlock-services", "SEVERAL UNITS")
    _, hosts = service_hosts(labs)
    for host in hosts:
        host.write(f"{UNITS}/app.service", "[Service]\nExecStart=sleep infinity\n")
        host.write(f"{UNITS}/worker.service", "[Service]\nExecStart=env --ignore-signal=TERM sleep infinity\n"
                                              "TimeoutStopSec=3\n[Install]\nWantedBy=multi-user.target\n")
        host.write(f"{UNITS}/worker.service.d/part.conf", part)
        host.run("systemctl -q enable --now worker")
        assert "worker.service" in type_in(host, commands)
    with Watcher(hosts, app) as watcher:
        one, two, three = settle(hosts, app)
        assert [runs(host, worker) for host in (one, two, three)] == [True, False, False]
        one.run("systemctl kill --signal=KILL worker")
        wait_for_state(two, app, "stopped", "worker.service")
        wait_until(lambda: runs(one, worker), "the worker to be back")
        assert settle(hosts, app)[0] is one
        one.run("dlockctl service move app")
        assert runs(two, app) and runs(two, worker) and not runs(one, worker)
        begin = time.time()
        two.run(["kill", "-KILL", two.unit(app.hold, "MainPID")])
        within("the move after a kill", moved(watcher, app, begin, two)[0] - begin, 5)
        # The lock-delay begins at once then, long before the deadline of the lease.
        holder = settle(hosts, app)[0]
        holder.write(f"{UNITS}/worker.service.d/slow.conf", "[Service]\nTimeoutStopSec=1min\n")
        holder.run("systemctl daemon-reload")
        begin = time.time()
        holder.run("dlockctl break --now --reason test app")
        within("the move after a break", moved(watcher, app, begin, holder)[0] - begin, 4)
        one.reboot()
        assert [runs(host, worker) for host in settle(hosts, app)] == [True, False, False]
