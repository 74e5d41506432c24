"""A host that lacks a unit of a service does not take it."""
import json
import re
import shlex

from lab import wait_until
from services import (
    UNITS,
    add,
    holds_for,
    listed,
    need_a_tmpfs,
    play,
    problems,
    refused,
    service_hosts,
    settle,
    wait_for_no_problem,
    wait_for_problem,
    write_units,
)
from watcher import Service, Watcher, is_mounted, runs

SHOP = Service("shop", mount="/srv/shop")
MOUNT, WORKER = "srv-shop.mount", "shop-worker.service"
SLEEPS = "[Service]\nExecStart=sleep infinity\n"
# Longer than a standby needs to take over.
TAKE_OVER_S = 5


def needs(host):
    return json.loads(host.out("dlockctl --json service needs shop", user="alice"))["units"]


def take_disk_away(host):
    host.run(f"sed -i '\\|{SHOP.mount}|d' /etc/fstab && systemctl daemon-reload && sync")


def wait_until_barred(holder, barred, unit):
    wait_until(lambda: {each["host"]: each["lacks"] for each in listed(holder, SHOP).get("next", ()) if each["lacks"]}
               == {host.name: unit for host in barred}, f"{[host.name for host in barred]} to be barred")


def a_standby_without_the_disk_is_a_problem_and_gets_no_move(watcher):
    holder, first, second = settle(watcher.hosts, SHOP)
    take_disk_away(first)
    wait_for_problem(second, "service-setup", f"{MOUNT} on {first.name}", "/etc/fstab")
    refused(holder, f"dlockctl service move shop {first.name}", 1, f"lacks {MOUNT}")
    # A script repeats this command, so it must not override the list.
    assert f"lacks {MOUNT}" in first.out("dlockctl service add shop") and needs(first) == [MOUNT]

    # After this move, it is first in the queue, and passes the lock on.
    holder.run("dlockctl service move shop", bound=120)
    assert settle(watcher.hosts, SHOP, ill=[first])[0] is second
    second.run("systemctl restart --no-block dlock-hold@shop")
    wait_until(lambda: runs(holder, SHOP), "the complete host to take over")
    need_a_tmpfs(first, SHOP)
    wait_for_no_problem(watcher.hosts)


def a_new_worker_bars_the_others_only_until_they_have_it(watcher):
    def give_worker(host):
        host.write(f"{UNITS}/{WORKER}", f"[Unit]\nPartOf=shop.service\n{SLEEPS}")
        host.write(f"{UNITS}/shop.service.d/worker.conf", f"[Unit]\nWants={WORKER}\n")
        host.run("systemctl daemon-reload")

    def take_worker(host):
        host.run(f"rm {UNITS}/shop.service.d/worker.conf && systemctl daemon-reload")

    holder, first, second = settle(watcher.hosts, SHOP)
    pid = holder.unit("shop", "MainPID")
    give_worker(first)
    holds_for(3, lambda: needs(holder) == [MOUNT], "a standby lists nothing")
    give_worker(holder)
    wait_until_barred(holder, [second], WORKER)
    give_worker(second)
    wait_until_barred(holder, [], WORKER)

    for host in first, second:
        take_worker(host)
    wait_until_barred(holder, [first, second], WORKER)
    assert f"lacks {WORKER}" in holder.run("dlockctl drain", check=False, bound=120).stdout
    holder.run("dlockctl undrain")
    take_worker(holder)
    wait_until_barred(holder, [], WORKER)
    assert holder.unit("shop", "MainPID") == pid and needs(first) == [MOUNT]


def a_new_disk_that_cannot_be_mounted_bars_nobody(watcher):
    holder, first, second = settle(watcher.hosts, SHOP)
    first.run("echo 'none /srv/bad nosuchfs noauto,nofail 0 0' >>/etc/fstab")
    first.write(f"{UNITS}/shop.service.d/bad.conf", "[Unit]\nRequiresMountsFor=/srv/bad\n")
    first.run("systemctl daemon-reload && dlockctl service add --again shop", bound=120)
    holder.run(f"dlockctl service move shop {first.name}", check=False, bound=180)
    wait_until(lambda: runs(holder, SHOP) or runs(second, SHOP), "a host without the bad disk to take over")
    assert needs(holder) == [MOUNT] and "it uses srv-bad.mount" in holder.out("dlockctl history --all shop")

    first.run(f"sed -i /srv.bad/d /etc/fstab && rm {UNITS}/shop.service.d/bad.conf && systemctl daemon-reload")
    first.run("systemctl reset-failed; dlockctl service add --again shop && rm -f /run/dlock-check/shop", bound=120)


def a_disk_stays_listed_while_the_holder_has_it_mounted(watcher):
    holder, *_ = settle(watcher.hosts, SHOP)
    take_disk_away(holder)
    holds_for(7, lambda: needs(holder) == [MOUNT] and runs(holder, SHOP), "the disk stays in the list, and the service runs")
    need_a_tmpfs(holder, SHOP)


def with_only_barred_hosts_it_stays_down_until_one_is_repaired(watcher):
    holder, *others = settle(watcher.hosts, SHOP)
    for host in others:
        take_disk_away(host)
    holder.run("systemctl stop dlock-hold@shop")
    problem = wait_for_problem(others[0], "service-nowhere", "no host that is left", MOUNT)
    assert not problem["may_heal"] and problem["command"] == f"dlockctl service needs --forget={MOUNT} shop", problem
    token = listed(holder, SHOP)["token"]
    for host in others:
        host.run("systemctl start shop")
    holds_for(TAKE_OVER_S, lambda: not any(runs(host, SHOP) for host in others), "no barred host starts it")
    assert listed(holder, SHOP)["token"] == token, "the lock does not circle"

    # The host that waits is repaired, and not the one that has the lock.
    (waiter,) = (host for host in others if host.name != listed(holder, SHOP)["host"])
    need_a_tmpfs(waiter, SHOP)
    wait_until(lambda: runs(waiter, SHOP) and is_mounted(waiter, SHOP), "the repaired host to take over")
    need_a_tmpfs(others[others[0] is waiter], SHOP)
    holder.run("systemctl start --no-block dlock-hold@shop")


def the_list_survives_a_power_cut_of_all_hosts_and_only_root_overrides_it(watcher):
    holder, *others = settle(watcher.hosts, SHOP)
    for host in others:
        take_disk_away(host)
    for host in watcher.hosts:
        host.power_cut()
    for host in others:
        host.boot()
    problem = wait_for_problem(others[0], "service-nowhere", "no host that is left", MOUNT)
    assert not any(runs(host, SHOP) for host in others)
    refused(others[0], problem["command"], 2, "only root", user="alice")
    said = others[0].out(shlex.split(problem["command"]))
    for host in others:
        host.run(re.search(r"also run: (.*)", said)[1], bound=120)
    settle(others, SHOP)
    assert needs(others[0]) == [] and not [each for each in problems(others[0]) if each["kind"].startswith("service")]
    holder.boot()


def test_a_host_takes_a_service_only_if_it_has_its_units(labs):
    _, hosts = service_hosts(labs)
    a, b, c = hosts
    write_units(hosts, shop=f"[Unit]\nRequiresMountsFor={SHOP.mount}\n{SLEEPS}")
    for host in a, b:
        need_a_tmpfs(host, SHOP)
    add([a, b], SHOP)
    said = refused(c, "dlockctl service add shop", 1, f"lacks {MOUNT}, which shop uses on a")
    assert "/etc/fstab" in said and not c.ok(f"ls {UNITS}/dlock-hold@shop.service.d")
    need_a_tmpfs(c, SHOP)
    add(hosts, SHOP)
    assert needs(c) == [MOUNT]

    with Watcher(hosts, SHOP) as watcher:
        play(watcher, [
            a_standby_without_the_disk_is_a_problem_and_gets_no_move,
            a_new_worker_bars_the_others_only_until_they_have_it,
            a_new_disk_that_cannot_be_mounted_bars_nobody,
            a_disk_stays_listed_while_the_holder_has_it_mounted,
            with_only_barred_hosts_it_stays_down_until_one_is_repaired,
            the_list_survives_a_power_cut_of_all_hosts_and_only_root_overrides_it,
        ])

    # The list ends with the service.
    holder, *others = settle(hosts, SHOP)
    a.run("dlockctl service needs shop")
    for host in *others, holder:
        host.run("dlockctl service remove shop", bound=120)
    refused(a, "dlockctl service needs shop", 1, "shop")


test_a_host_takes_a_service_only_if_it_has_its_units.takes_long = True
