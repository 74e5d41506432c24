"""Several of Debian's servers under dlock on the same hosts, while apt and needrestart work on them."""
import time

import layer
from lab import wait_until
from services import (
    DNSMASQ,
    HAPROXY,
    MARIADB,
    NGINX,
    POSTFIX,
    POSTGRES,
    apt_install,
    apt_upgrade,
    is_calm,
    listed,
    play,
    refused,
    service_hosts,
    settle,
    started,
)
from watcher import Watcher, runs, serves

SERVERS = (POSTGRES, HAPROXY, NGINX, MARIADB, POSTFIX, DNSMASQ)
PACKAGES = ("postgresql-common", f"postgresql-{layer.POSTGRESQL}", "haproxy", "nginx", "mariadb-server", "postfix",
            "dnsmasq")
# dpkg takes longer between the stop of a server and its start than the supervisor would wait.
SLOWLY = "-o 'DPkg::Options::=--pre-invoke=[ $DPKG_HOOK_ACTION != configure ] || sleep 8'"


def tokens(host):
    return {service.name: listed(host, service)["token"] for service in SERVERS}


def settle_all(hosts):
    """The holders."""
    return [settle(hosts, service)[0] for service in SERVERS]


def add_stops_all_parts_on_the_other_hosts(hosts):
    a = hosts[0]
    for host in hosts:
        # Not every version of the package enables it.
        host.run("systemctl -q enable mariadb.socket")
        host.run(refused(host, "dlockctl service add mariadb", 2, "systemctl disable").split('"')[1])
    for service in SERVERS:
        wait_until(lambda service=service: all(serves(host, service) for host in hosts), f"{service.name} on all hosts")
        for host in hosts:
            said = host.out(["dlockctl", "service", "add", service.name])
            assert ("stopped here" in said) == (host is not a), said
            assert runs(host, service) == serves(host, service) == (host is a), f"{service.name} on {host.name}"
    assert settle_all(hosts) == [a] * len(SERVERS)


def apt_starts_nothing_on_a_standby(watcher, hosts):
    standby, begin = hosts[1], time.time()
    apt_upgrade(standby, *PACKAGES)
    assert not standby.out("dpkg --configure -a && dpkg --audit")
    standby.run(f"pg_ctlcluster {layer.POSTGRESQL} main start", bound=20)
    for service in SERVERS:
        standby.run(f"systemctl start {service.name} && systemctl restart {service.name}", bound=20)
        if standby.unit(service.name, "CanReload") == "yes":
            refused(standby, f"systemctl reload {service.name}", 1, "cannot reload", bound=20)
        assert not started(watcher, service, begin), service.name
    wait_until(lambda: is_calm(standby), "no job and no failed unit")


def apt_moves_nothing_on_the_holder(watcher, hosts):
    holder, before = hosts[0], tokens(hosts[0])
    apt_upgrade(holder, *PACKAGES, options=SLOWLY)
    assert settle_all(hosts) == [holder] * len(SERVERS) and tokens(holder) == before
    assert any(name == "mariadb" and state == "stopped" and "dpkg" in (reason or "")
               for name, state, reason in watcher.said.copy()), watcher.said


def needrestart_moves_nothing(watcher, hosts):
    holder, standby, _ = hosts
    before = tokens(holder)
    for host in (standby, holder):
        begin = time.time()
        holds = [host.unit(service.hold, "MainPID") for service in SERVERS]
        processes = [host.unit(service.name, "MainPID") for service in (NGINX, MARIADB)]
        apt_install(host, "needrestart")
        host.write("/etc/needrestart/conf.d/automatic.conf", "$nrconf{restart} = 'a';\n")
        said = apt_upgrade(host, "libc6")
        assert "systemctl restart" in said, said
        assert settle_all(hosts) == [holder] * len(SERVERS) and tokens(holder) == before
        assert [host.unit(service.hold, "MainPID") for service in SERVERS] == holds
        assert not any(where is not holder for service in SERVERS for _, where in started(watcher, service, begin))
        wait_until(lambda host=host: is_calm(host), "no job and no failed unit")
    assert not {holder.unit(service.name, "MainPID") for service in (NGINX, MARIADB)} & set(processes)


def a_host_that_waits_for_dnsmasq_starts_nginx(_, hosts):
    """nginx is after nss-lookup.target, and dnsmasq is before it."""
    holder, standby, _ = hosts
    standby.reboot()
    settle_all(hosts)
    assert standby.out(f"dlockctl service move nginx {standby.name}").startswith(f"nginx: {standby.name} has it after ")
    assert serves(standby, NGINX) and settle(hosts, DNSMASQ)[0] is holder


def drain_moves_all_of_them(_, hosts):
    holder = hosts[0]
    here = [service for service in SERVERS if runs(holder, service)]
    assert holder.out("dlockctl drain", bound=180).count(" has it after ") == len(here)
    assert all([serves(host, service) for host in hosts].count(True) == 1 for service in SERVERS)
    assert not any(runs(holder, service) for service in SERVERS)


@layer.needs("servers")
def test_six_servers_live_with_apt_and_needrestart(labs):
    lab, hosts = service_hosts(labs, *SERVERS)
    lab.each(lambda host: host.run(r"printf 'frontend lab\n bind :8080\n http-request return status 200\n' "
                                   ">>/etc/haproxy/haproxy.cfg && systemctl restart haproxy"))
    add_stops_all_parts_on_the_other_hosts(hosts)
    with Watcher(hosts, *SERVERS) as watcher:
        play(watcher, [
            apt_starts_nothing_on_a_standby,
            apt_moves_nothing_on_the_holder,
            needrestart_moves_nothing,
            a_host_that_waits_for_dnsmasq_starts_nginx,
            drain_moves_all_of_them,
        ], hosts)


test_six_servers_live_with_apt_and_needrestart.takes_long = True
