"""The default alarm of dlock-alarms(7), with the packages and exim4."""
import re
import sys

import layer
from dlock import BUILD, ROOT, debs, wait_for_voters
from lab import wait_until
from test_alarms import is_running, make_root_an_alias
from test_failures import look, take_mail

sys.path.append(str(ROOT / "tests"))
from guides import section

TIMER = "dlock-alarm.timer"
TEST_CLUSTER = "systemctl enable --now dlock-leader dlock-follower@1 dlock-follower@2"


def fail(host, job):
    host.run(f"! dlockctl run --every 1d {job} false")
    return f"{job} failed on {host.name}: status 1"


@layer.needs("mail")
def test_a_new_host_mails_root_until_that_is_turned_off(labs):
    hosts = (a,) = labs.boot("a").hosts
    make_root_an_alias(a)
    a.run("mv /usr/sbin/sendmail /usr/sbin/later")
    a.install_debs(debs())
    assert not a.is_active(TIMER), "this host has no node"
    a.run(TEST_CLUSTER)
    wait_for_voters(a, None, 3)
    assert a.is_active(TIMER) and "no alarm" in a.run("dlockctl job add report @yearly true").stderr
    first = fail(a, "first")
    assert look(hosts) == [] and a.out("dlockctl alarm list") == ""

    # A timer that has fired in vain fires again, also after its restart.
    a.write(f"/run/systemd/system/{TIMER}.d/boot.conf", "[Timer]\nOnBootSec=1s\nAccuracySec=100ms\n")
    a.run("systemctl daemon-reload")
    wait_until(lambda: a.unit(TIMER, "LastTriggerUSec") not in ("", "n/a"), "the timer to fire")
    a.run(f"systemctl restart {TIMER}")
    assert a.unit(TIMER, "SubState") != "elapsed"
    a.write(f"/run/systemd/system/{TIMER}.d/short.conf", "[Timer]\nOnActiveSec=1s\nOnUnitActiveSec=2s\n")
    a.run(f"systemctl daemon-reload && systemctl restart {TIMER} && mv /usr/sbin/later /usr/sbin/sendmail")
    wait_until(lambda: a.ok("dlockctl --json list dlock/alarm/default/ | grep -q first"), "the message")
    a.run(f"rm -r /run/systemd/system/{TIMER}.d && systemctl daemon-reload")
    assert look(hosts) == [first]
    assert a.out("dlockctl alarm list") == "default" and "no alarm" not in a.run("dlockctl job add report @yearly true").stderr
    assert "default: sent a test message" in a.out("dlockctl alarm test default") and len(take_mail(hosts)) == 1
    assert "dlockctl alarm" not in a.out("dlockctl export")

    # A program takes its place, and gives it back.
    a.run("dlockctl alarm add mail alice")
    assert look(hosts) == [] and first in a.read("/var/mail/alice") and a.out("dlockctl --json list dlock/alarm/default/") == ""
    turn_off = a.out("dlockctl alarm remove mail").partition("To turn it off: ")[2]
    assert look(hosts) == [first] and a.is_active(TIMER)

    assert [turn_off] == [each.strip() for each in section("dlock-alarms", "TURN THE DEFAULT OFF")]
    a.run(f"{turn_off} --print")
    assert a.out("dlockctl alarm list") == "default"
    turn_on = a.out(turn_off).partition("To turn it on: ")[2]
    a.run("dlockctl export >/root/host.sh && sh /root/host.sh && sync")
    a.install_debs(debs(), "--reinstall")
    a.reboot()
    wait_for_voters(a, None, 3)
    assert look(hosts) == [] and a.is_active(TIMER)
    a.run(turn_on)
    assert look(hosts) == [first]

    a.run("apt-get -qy remove dlockctl && systemctl restart dlock-leader", bound=300)
    assert not a.is_active(TIMER) and is_running(a)
    a.install_debs(debs())
    wait_until(lambda: a.is_active(TIMER), "the timer")
    a.run("sh /root/host.sh && test -e /etc/dlock/no-default-alarm && apt-get -qy purge dlockctl dlock-server", bound=300)
    assert not a.ok("ls -d /etc/dlock") and not a.ok("ls -d /var/lib/dlock-alarm") and not a.is_active(TIMER)


@layer.needs("mail")
def test_after_an_upgrade_each_problem_is_told_once_and_a_witness_is_quiet(labs):
    lab = labs.boot("a", "b", "witness")
    hosts = a, b, witness = lab.hosts
    lab.each(lambda host: host.install_debs(debs(BUILD / "released-1.11.0/build")))
    lab.each(make_root_an_alias)
    b.run(re.search("dlockctl join .*", a.out(f"dlockctl create {a.address}", bound=120))[0], bound=120)
    witness.run(re.search("dlockctl join .*", a.out("dlockctl invite --witness"))[0], bound=120)
    wait_for_voters(a, None, 3)
    a.run("dlockctl alarm add mail", bound=120)
    take_mail(hosts)
    for host in hosts:
        host.install_debs(debs(), "--reinstall --allow-downgrades")
        wait_for_voters(a, None, 3)
    wait_until(lambda: all(host.is_active(TIMER) for host in hosts), "the timers")
    assert (a.out("dlockctl alarm list"), b.out("dlockctl alarm list")) == ("mail", "default")

    first = fail(b, "first")
    assert look([b]) == [] and look([a]) == [first]
    assert look(hosts) == look(hosts) == look(hosts) == []
    a.run(f"systemctl stop {TIMER}; systemctl -q disable {TIMER}")
    second = fail(b, "second")
    (subject,) = look([b]) + look([b]) + look([b])
    assert subject.startswith((first, second)) and not take_mail(hosts), subject
    assert all(map(is_running, hosts)) and "dlockctl" not in witness.out("journalctl --sync; journalctl -o cat -u dlock-alarm")
    witness.run("dlockctl leave --yes", check=False, bound=120)
    assert not witness.is_active(TIMER)


test_after_an_upgrade_each_problem_is_told_once_and_a_witness_is_quiet.takes_long = True
