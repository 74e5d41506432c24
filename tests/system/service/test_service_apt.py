"""What apt does to services when it upgrades, removes or purges dlockctl itself."""
import re
import time

import layer
from dlock import BUILD, NODES, PATIENCE, debs
from lab import wait_until
from services import (
    CLUSTER,
    NGINX,
    POSTGRES,
    UNITS,
    WITH_WEB,
    is_calm,
    listed,
    need_a_tmpfs,
    service_hosts,
    settle,
    started,
    wait_for_state,
)
from test_failover import is_led
from test_hold import prepare
from watcher import Service, Watcher, has_processes, is_mounted, serves, uses

WEB = NGINX._replace(mount="/srv/data")
BY_HAND = Service("app")
ADDRESS = "10.77.0.100"
CHECK = """test "$(id -un)" = alice -a ! -e /etc/ill -a "$(printf '%s' '100%')" = '100%'"""


def upgrade(host, node):
    host.install_debs(debs(names=WITH_WEB))
    wait_until(lambda: is_led(host, node), f"{node} to be back", PATIENCE)


def holders_processes(host):
    return [host.unit(unit, "MainPID") for unit in ("nginx", CLUSTER, "app")]


def plant_links(host):
    """The check of 1.1.0 could write into the supervisor's directory."""
    host.write("/etc/secret", "the secret\n", 0o600)
    names = "nginx.state postgresql postgresql.state nginx.new nginx.state.new .nginx.state"
    host.run(f"mkdir -p /run/dlock-check; for name in {names}; do ln -s /etc/secret /run/dlock-check/$name; done;"
             "chown -hR dlock-watch /run/dlock-check")


@layer.needs("servers")
def test_hosts_of_version_1_1_are_upgraded_one_at_a_time(labs):
    lab, hosts = service_hosts(labs, WEB, POSTGRES, packages=debs(BUILD / "released-1.1.0/build", WITH_WEB))
    a, b, c = hosts
    nodes = dict(zip(hosts, NODES))
    lab.each(lambda host: need_a_tmpfs(host, WEB))
    for host in hosts:
        host.write(f"{UNITS}/dlock-check@nginx.service.d/user.conf", "[Service]\nUser=alice\nEnvironment=EVERY=1s\n")
        host.run(["dlockctl", "service", "add", "nginx", "--address", ADDRESS, "--check", CHECK])
        host.run("dlockctl service add postgresql")
        prepare(host)
        settle(hosts[:hosts.index(host) + 1], BY_HAND)
    # That version lets a standby start all that the service depends on.
    wait_until(lambda: all(serves(host, POSTGRES) and is_mounted(host, WEB) for host in hosts), "the stray units")
    services, before = (NGINX, POSTGRES, BY_HAND), holders_processes(a)
    tokens = [listed(a, service)["token"] for service in services]

    with Watcher(hosts, NGINX, BY_HAND) as watcher:
        watcher.compares = False
        for host in (b, a):
            plant_links(host)
            upgrade(host, nodes[host])
        wait_until(lambda: not uses(b, POSTGRES) and not uses(b, WEB), "the stray units to stop")
        # Only the unit that is bound by hand has jobs.
        wait_until(lambda: not b.out("systemctl list-jobs --no-legend '*nginx*' '*postgresql*'"), "the jobs to end")
        assert holders_processes(a) == before and [listed(a, service)["token"] for service in services] == tokens
        assert f" {ADDRESS}/" in a.out("ip address") and is_mounted(a, WEB)

        # A service moves to a host of either version, and away again.
        b.run("dlockctl drain")
        assert a.out("dlockctl drain").count(": c has it after ") == len(services)
        for host in (a, b):
            host.run("dlockctl undrain")
        wait_until(lambda: all(settle(hosts, service)[0] is c for service in services), "c to run all of them")
        before = holders_processes(c)
        upgrade(c, nodes[c])
        wait_until(lambda: not any(uses(host, each) for host in (a, b) for each in (WEB, POSTGRES)), "no stray unit")
        assert holders_processes(c) == before

        watcher.services, watcher.compares = (WEB, POSTGRES, BY_HAND), True
        for service in (WEB, POSTGRES):
            wait_for_state(a, service, "running")
        c.run("touch /etc/ill")
        heir = settle(hosts, WEB, ill=[c])[0]
        assert f" {ADDRESS}/" in heir.out("ip address") and listed(a, WEB)["state"] == "running"
        assert c.out("dlockctl drain").count(" has it after ") == 2
        c.run("rm /etc/ill && dlockctl undrain")
        c.reboot()
        assert [settle(hosts, service)[2] for service in services] == [c] * len(services)
        wait_until(lambda: not any(uses(c, service) for service in watcher.services), "c to run nothing")
    for host in (a, b):
        assert host.read("/etc/secret") == "the secret\n"
        assert host.out("stat -c '%U %a' /etc/secret /run/dlock-check").splitlines() == ["root 600", "root 755"]
        assert "the secret" not in host.out("journalctl -q -o cat; dlockctl service; dlockctl history")
    # The unit is enabled as it was before "add" of that version.
    c.run("dlockctl service remove nginx")
    assert c.unit("nginx", "UnitFileState") == "enabled"


test_hosts_of_version_1_1_are_upgraded_one_at_a_time.takes_long = True


def apt(host, verb):
    return host.out(f"apt-get -q -y {verb} dlockctl 2>&1 && sync", bound=300).replace("\r", "")


def follow(host, said, service):
    """Runs the last command that apt has printed for the service."""
    commands = re.findall(rf"^dlock: {service.name} is stopped on this host.*\n.*\n +(.*)$", said, re.M)
    assert commands, said
    host.run(commands[-1])


def boots_without_them(host, services):
    host.reboot()
    wait_until(lambda: is_calm(host), "no job and no failed unit")
    assert not any(uses(host, service) for service in services)


@layer.needs("servers")
def test_no_two_hosts_start_a_service_after_apt_removes_dlockctl(labs):
    lab, hosts = service_hosts(labs, WEB, POSTGRES)
    a, b, c = hosts
    services = (WEB, POSTGRES)
    lab.each(lambda host: need_a_tmpfs(host, WEB))
    for host in hosts:
        host.run(f"dlockctl service add nginx --address {ADDRESS} && dlockctl service add postgresql && sync")

    with Watcher(hosts, *services) as watcher:
        watcher.silent = (a,)
        said = apt(a, "remove")
        assert all(service.name in said and settle([b, c], service)[0] is b for service in services), said
        assert not has_processes(a, r"system-dlock\x2dcheck.slice/dlock-check@nginx.service")
        boots_without_them(a, services)

        # The package comes back, and the host waits again.
        a.install_debs(debs(names=WITH_WEB))
        a.run("systemctl start dlock-web.socket")
        assert [settle(hosts, service) for service in services] == [[b, c, a]] * 2
        watcher.silent = ()
        a.run("dlockctl service move nginx a")
        assert f" {ADDRESS}/" in a.out("ip address")

        watcher.compares = False
        said = {a: apt(a, "purge"), c: apt(c, "remove") + apt(c, "purge")}
        assert [settle([b], service) for service in services] == [[b]] * 2
        for host in (a, c):
            boots_without_them(host, services)
            assert not host.out(f"grep -rl dlock-hold {UNITS}; find {UNITS} -name 'dlock-check*'")

        # The last host runs them without dlock, once it is told to.
        begin = time.time()
        said[b] = apt(b, "remove")
        assert not any(uses(b, service) for service in services)
        for service in services:
            follow(b, said[b], service)
            wait_until(lambda service=service: serves(b, service), f"{service.name} to run without dlock")
        b.reboot()
        wait_until(lambda: all(serves(b, service) for service in services), "both to start at boot")
        assert {host for service in services for _, host in started(watcher, service, begin)} == {b}
        b.poweroff()
        for service in services:
            follow(a, said[a], service)
            wait_until(lambda service=service: serves(a, service), f"{service.name} to run after the purge")
        a.reboot()
        wait_until(lambda: all(serves(a, service) for service in services), "both to start at boot")


test_no_two_hosts_start_a_service_after_apt_removes_dlockctl.takes_long = True
