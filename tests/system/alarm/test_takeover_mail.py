"""The recipe of dlock-alarms(7) that mails each take-over of a service, with exim4."""
import re
import sys

import layer
from dlock import ROOT, three_hosts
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

    a.run("dlockctl service move nginx b")
    wait_until(lambda: subjects(b), "the mail about the move")
    a.run("dlockctl service move nginx a")
    wait_until(lambda: subjects(a), "the mail about the way back")
    # An upgrade does this, and it is no take-over.
    a.run("systemctl reload dlock-hold@nginx")
    settle(hosts, NGINX)
    assert [subjects(host) for host in hosts] == [["a has taken over nginx"], ["b has taken over nginx"], []]

    a.power_cut()
    heir, other = settle([b, c], NGINX)
    expected = {b: 1, c: 0}
    wait_until(lambda: len(subjects(heir)) == expected[heir] + 1, "the mail about the failover")
    assert len(subjects(other)) == expected[other]
