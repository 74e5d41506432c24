"""From Debian's cron to dlockctl job apply, as the guide and the messages advise."""
import re
import sys

import layer
from base import LAB, SUITE
from dlock import ROOT, one_host, three_hosts
from lab import wait_until
from test_alarms import make_root_an_alias

sys.path.append(str(ROOT / "tests"))
from guides import section


@layer.needs("mail")
def test_the_guide_turns_a_crontab_into_a_table_on_three_hosts(labs):
    _, hosts = three_hosts(labs)
    first, _, last = hosts
    convert, apply = section("dlock-jobs", "CONVERT A CRONTAB")
    first.run("crontab -u www-data -", stdin="SECRET=web\n@yearly printenv USER SECRET >/var/tmp/seen\n")
    first.run(f"set -e; cd; {convert}")
    assert first.out("stat -c %a ~/blog.jobs") == "600"
    first.run("crontab -r -u www-data")
    for host in hosts:
        host.write("/root/blog.jobs", first.read("/root/blog.jobs"), 0o600)
        assert host.out(f"cd; {apply}") == "blog::printenv: added"
    assert "Hosts: a, b, c" in last.out("dlockctl job run blog::printenv && dlockctl jobs blog::printenv")
    assert "".join(host.out("cat /var/tmp/seen", check=False) for host in hosts) == "www-data\nweb"


@layer.needs("mail")
def test_two_crontabs_are_combined_and_keep_their_users_and_variables(labs):
    host = one_host(labs)
    host.write("/usr/local/bin/note", '#!/bin/sh\necho "$(id -un) ${SECRET-none}" >/var/tmp/$1\n', 0o755)
    host.run("crontab -u www-data -", stdin="SECRET=web\n@yearly note web\n")
    host.write("/etc/cron.d/site", "@yearly root note site\n#Ansible: tägliche Post\n@yearly root echo good news\n")
    done = host.run("set -e; cd; crontab -l -u www-data | dlockctl job export --from - --user www-data --user-column >cron.jobs\n"
                    "dlockctl job export --from /etc/cron.d/site >>cron.jobs")
    advised = re.search(r"put a line such as (\S+) above", done.stderr)[1]
    host.run(f"sed -i '/^#Ansible/i {advised}' ~/cron.jobs")
    make_root_an_alias(host)

    host.run("crontab -r -u www-data; rm /etc/cron.d/site; systemctl start exim4; dlockctl job apply ~/cron.jobs")
    for name in "www-data.note", "note", "tägliche-Post":
        host.run(f"dlockctl job run {name}")
    assert host.out("cat /var/tmp/web /var/tmp/site") == "www-data web\nroot none"
    wait_until(lambda: host.ok("grep 'good news' /var/mail/ann"), "the mail")
    assert host.out("dlockctl jobs --check >/dev/null; echo $?") == "0"
    assert "tägliche-Post" not in host.out("dlockctl status --problems", check=False)

    for command in "dlockctl job export --from /etc/crontab", "dlockctl job export --from - </etc/crontab":
        assert host.run(command).stderr.count("each host needs") == 1


@layer.needs("old-zones")
def test_an_old_name_of_a_zone_works_with_the_package_that_its_refusal_names(labs):
    host = one_host(labs)
    host.write("/root/east.jobs", "CRON_TZ=US/Eastern\neast: @daily root true\n")
    if SUITE == "trixie":
        host.run("dpkg --purge tzdata-legacy")
        refusal = host.run("dlockctl job apply /root/east.jobs", check=False)
        assert refusal.returncode == 2 and "tzdata-legacy" in refusal.stderr, refusal
        host.run(f"dpkg -i {LAB}/tzdata-legacy_*.deb")
    assert host.out("dlockctl job apply /root/east.jobs") == "east: added"
