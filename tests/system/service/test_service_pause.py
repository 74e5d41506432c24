"""A person works on a service: during a pause, or with its disk mounted by hand during a stop."""
import json

from lab import wait_until
from services import (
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
    wait_for_state,
    write_units,
)
from test_guides import section, type_in
from test_reboot import come_back, install, status_of
from watcher import Service, Watcher, is_mounted, runs

APP = Service("app", mount="/srv/app")
ADDRESS = "10.77.0.100"
# The supervisor starts a stopped service after 5 s.
LONGER_THAN_A_RESTART_S = 8


def has_address(host):
    return ADDRESS in host.out("ip -o address")


def status_on_a_terminal(host):
    return host.out(["script", "-qec", "stty cols 200; dlockctl status", "/dev/null"])


def the_holder_keeps_all_and_does_nothing(_, hosts):
    pause, resume = section("dlock-services", "WORK ON IT")
    holder, second, third = settle(hosts, APP)
    token = listed(holder, APP)["token"]
    holder.run("dlockctl job add report @yearly --with app -- touch /run/reported")
    # The state then says as little about pauses as that of 1.11.0.
    holder.run(f"systemctl stop {APP.supervisor}")
    wait_for_state(second, APP, "not watched")
    refused(second, pause, 1, "newer than 1.11.0")
    holder.run(f"systemctl start {APP.supervisor}")
    wait_for_state(second, APP, "running")
    assert f"app is paused on {holder.name}" in type_in(second, pause)
    holder.run("systemctl stop app && rm -f /dev/shm/checked")

    for verb in "move", "stop", "start":
        refused(third, f"dlockctl service {verb} app", 1, "dlockctl service resume app")
    refused(holder, "dlockctl service remove app", 1, "paused here")
    assert "paused" in holder.run("dlockctl job run report", check=False).stderr and not holder.ok("test -e /run/reported")
    holder.run(f"systemctl restart {APP.supervisor} && systemctl reload {APP.hold}")
    drained = holder.run("dlockctl drain", check=False)
    assert drained.returncode == 1 and "because it is paused" in drained.stdout + drained.stderr, drained
    holds_for(LONGER_THAN_A_RESTART_S, lambda: is_mounted(holder, APP) and not any(runs(host, APP) for host in hosts), "nothing changes")
    assert has_address(holder) and not holder.ok("test -e /dev/shm/checked") and not problems(third)
    holder.run("dlockctl undrain")

    holder.run("dlockctl job pause report --reason 'not today'")
    assert "app is paused" in third.out("dlockctl") and "paused   The service app" in third.out("dlockctl status")
    said = status_on_a_terminal(third)
    assert f"app is paused on {holder.name}, by root@{second.name} since" in said and ": new schema" in said, said
    assert f"The job report is paused by root@{holder.name} since" in said and ": not today" in said, said
    assert json.loads(third.out("dlockctl --json jobs report"))["paused_by"]["reason"] == "not today"
    assert listed(third, APP)["paused_by"]["paused_on"] == holder.name
    holder.run("dlockctl job remove report")

    assert f"app runs on {holder.name}" in type_in(third, resume)
    assert settle(hosts, APP)[0] is holder and listed(holder, APP)["token"] == token
    wait_for_no_problem(hosts)


def nobody_takes_over_from_a_lost_holder(_, hosts):
    holder, second, third = settle(hosts, APP)
    holder.run("dlockctl service pause app")
    holder.lab.cut(holder)
    assert not wait_for_problem(second, "service-nowhere", f"{holder.name} has lost it during a pause")["may_heal"]
    holds_for(LONGER_THAN_A_RESTART_S, lambda: not any(runs(host, APP) or is_mounted(host, APP) for host in hosts), "it runs nowhere")
    holder.lab.heal()
    wait_until(lambda: listed(second, APP).get("host") == holder.name, "the holder to get the lock back")
    wait_until(lambda: is_mounted(holder, APP), "the holder to get its disk back")
    holder.run(f"umount {APP.mount}")
    holds_for(3, lambda: not runs(holder, APP) and not is_mounted(holder, APP), "it is still paused")
    assert " restart " not in second.out("dlockctl service status app")

    holder.lab.cut(holder)
    advice = wait_for_problem(second, "service-nowhere", "during a pause")["text"].split('"')[1]
    second.run(advice)
    assert runs(second, APP) or runs(third, APP)
    holder.lab.heal()


def the_paused_host_reboots_only_afterwards(hosts):
    holder = settle(hosts, APP)[0]
    install(holder)
    holder.run("dlockctl service pause app && dlock-reboot now")
    wait_until(lambda: "the service app is paused" in status_of(holder), "the reboot to wait")
    holder.run("dlockctl service resume app", check=False)
    come_back(holder)


def a_disk_that_is_mounted_by_hand_stays(hosts):
    holder, second, third = settle(hosts, APP)
    third.run("dlockctl drain")
    holder.run("dlockctl service stop app")
    refused(holder, "dlockctl service pause app", 1, "is stopped")
    refused(holder, "dlockctl service resume app", 1, "is stopped")
    for host in holder, third:
        host.run(f"mount {APP.mount}")
        wait_for_problem(second, "service-not-stopped", f"On {host.name}", "is mounted")
        holds_for(3, lambda: is_mounted(host, APP), "it stays mounted")  # noqa: B023
        host.run(refused(second, "dlockctl service start app", 1, f"{host.name} has mounted its disk").split('"')[1])
        wait_for_no_problem(hosts)
    refused(holder, f"mount {APP.mount} && dlockctl service start app", 1, "has mounted its disk")
    holder.run(f"umount {APP.mount} && dlockctl service start app")
    third.run(f"mount {APP.mount}", check=False)
    wait_until(lambda: not is_mounted(third, APP), "a drained host to unmount the disk of a service that runs")
    third.run("dlockctl undrain")


def test_a_person_works_on_a_service(labs):
    _, hosts = service_hosts(labs)
    write_units(hosts, app="[Service]\nExecStart=sleep infinity\n")
    for host in hosts:
        need_a_tmpfs(host, APP)
    add(hosts, APP, f"--address {ADDRESS} --check 'touch /dev/shm/checked'")
    with Watcher(hosts, APP) as watcher:
        play(watcher, [the_holder_keeps_all_and_does_nothing, nobody_takes_over_from_a_lost_holder], hosts)
    # The watcher would take a disk on a host without the lock for a fault.
    a_disk_that_is_mounted_by_hand_stays(hosts)
    the_paused_host_reboots_only_afterwards(hosts)


test_a_person_works_on_a_service.takes_long = True
