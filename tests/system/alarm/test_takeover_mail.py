"""The recipe of dlock-alarms(7) that mails each take-over of a service, and the mail of an alarm, with exim4."""
import re
import sys

import layer
from dlock import ROOT, one_host, three_hosts
from lab import wait_until
from services import add, settle, write_units
from watcher import Service

sys.path.append(str(ROOT / "tests"))
from guides import section

NGINX = Service("nginx")


def subjects(host):
    return re.findall("^Subject: (.*)", host.out("cat /var/mail/*", check=False), re.M)


@layer.needs("mail")
def test_the_host_that_takes_over_sends_one_mail(labs):
    _, hosts = three_hosts(labs)
    (recipe,) = section("dlock-alarms", "A MAIL FOR EACH TAKE-OVER")
    write_units(hosts, nginx="[Service]\nExecStart=sleep infinity\n")
    hosts[0].run("systemctl start nginx")
    add(hosts, NGINX)
    for host in hosts:
        host.run(["sh", "-ec", recipe + "sync --file-system /"])
    a, b, c = hosts

    def restart_on_a():
        """Returns when the command that decides about the mail has ended."""
        a.run("dlockctl service stop nginx && dlockctl service start nginx")
        assert settle(hosts, NGINX)[0] is a
        wait_until(lambda: not a.out("systemctl list-units --no-legend 'run-*.service'"), "the end of that command")

    restart_on_a()
    a.run("dlockctl service move nginx b")
    wait_until(lambda: subjects(b), "the mail about the move")
    body = b.out("cat /var/mail/*").partition("\n\n")[2]
    assert "nginx has moved to b" in body and re.search(r" a .* ok", body), body
    # The lock passes through c, which is first in the queue.
    a.run("dlockctl service move nginx a")
    wait_until(lambda: subjects(a), "the mail about the way back")
    # An upgrade does this, and it is no take-over.
    a.run("systemctl reload dlock-hold@nginx")
    restart_on_a()
    assert [subjects(host) for host in hosts] == [["a has taken over nginx"], ["b has taken over nginx"], []]
    assert a.ok("dlockctl status --problems")

    a.power_cut()
    heir, other = settle([b, c], NGINX)
    expected = {b: 1, c: 0}
    wait_until(lambda: len(subjects(heir)) == expected[heir] + 1, "the mail about the failover")
    assert len(subjects(other)) == expected[other]


@layer.needs("mail")
def test_the_alarm_names_the_step_without_which_exim_delivers_only_on_its_host(labs):
    host = one_host(labs)
    step = "dpkg-reconfigure exim4-config"
    refused = host.run("dlockctl alarm add mail ops@example.org", check=False)
    assert refused.returncode == 1 and "was not sent" in refused.stdout and step in refused.stdout, refused

    said = host.out("dlockctl alarm add mail alice ops@example.org")
    assert f"not to ops@example.org, until you run: {step}" in said, said
    wait_until(lambda: host.ok("grep 'Test of the alarm' /var/mail/alice"), "the mail for the local user")
    assert step not in host.out("dlockctl alarm add mail alice")

    host.run("echo 'bob: ops@example.org' >>/etc/aliases")
    assert step in host.out("dlockctl alarm add mail bob", check=False)

    # dpkg-reconfigure takes its default answers from this file.
    host.run("""sed -i "s/configtype='local'/configtype='smarthost'/; s/smarthost=''/smarthost='127.0.0.2'/" /etc/exim4/update-exim4.conf.conf""")
    host.run(step)
    said = host.out("dlockctl alarm add mail ops@example.org")
    assert "sent a test message" in said and step not in said, said
