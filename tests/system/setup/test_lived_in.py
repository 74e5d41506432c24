"""Each setting of system/lived_in.py has its effect. Otherwise, the tests on such hosts would pass for no reason."""
import time

import layer
import lived_in
from lab import wait_until


def has_strict_umask(host, _):
    host.write("/etc/sudoers.d/alice", "alice ALL=(ALL) NOPASSWD: ALL\n", 0o440)
    return host.out("umask 022; sudo sh -c umask; sh -lc umask", user="alice").split() == ["0077", "0077"]


def refuses_programs_in_tmp(host, _):
    return host.run("cp /bin/true /tmp/true && /tmp/true", check=False).returncode == 126


def locks_out_old_accounts(host, _):
    user = f"user{time.monotonic_ns()}"
    host.run(f"useradd {user} && su {user} -c true")
    lived_in.let_months_pass(host)
    return not host.ok(f"su {user} -c true")


def has_other_uids(host, other):
    command = "useradd --system probe && id -u probe && userdel probe && id -u alice && id -u bob"
    return not set(host.out(command).split()) & set(other.out(command).split())


def reachable_ports(host, other):
    """Programs listen on both ports, so only a firewall can keep the other host out."""
    found = []
    for port in (7401, 7402):
        host.run(f"systemd-run -q -u port-{time.monotonic_ns()} --socket-property=ListenStream={port} sleep infinity")
        if other.ok(["timeout", "3", "bash", "-c", f": </dev/tcp/{host.address}/{port}"]):
            found.append(port)
        host.run("systemctl stop 'port-*'")
    return found


# Each gets the host, and another one to look from.
EFFECTS = {
    "umask": has_strict_umask,
    "hidepid": lambda host, _: not host.ok("test -e /proc/1", user="alice"),
    "noexec": refuses_programs_in_tmp,
    "full name": lambda host, _: host.out("uname -n") == f"{host.name}.{lived_in.DOMAIN}",
    "many processes": lambda host, _: int(host.out("ps -e | wc -l")) > 64,
    "expiring passwords": locks_out_old_accounts,
    "other uids": has_other_uids,
    "https site": lambda host, other: other.out(f"curl -sk https://{host.name}/", check=False) == "shop",
    "firewall": lambda host, other: reachable_ports(host, other) == [7402],
}


@layer.needs("lived-in")
def test_each_setting_has_its_effect_also_after_a_reboot(labs):
    lab = labs.boot("a", "b")
    a, b = lab.hosts

    def wait_for_effects():
        for name in lived_in.SETTINGS:
            wait_until(lambda name=name: EFFECTS[name](a, b), f"the effect of the setting {name}", 30)

    assert {name for name, has_effect in EFFECTS.items() if has_effect(a, b)} == set(lived_in.FREE)
    lab.each(lived_in.move_in)
    wait_for_effects()
    a.reboot()
    wait_for_effects()
    lived_in.open_port(a, 7401)
    assert reachable_ports(a, b) == [7401, 7402]
