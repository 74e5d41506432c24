"""The manual as one story: a reader follows the README and then the guides in PAGES, on the same three hosts.

Other tests give each page new hosts, so they miss an example that undoes an earlier one. Here each page leaves checks
of what it has set up, and all checks must pass after each page. The hosts are those of lived_in.py, and the reader
types through sudo. A host gets only those packages of dlock that the text installs on it.
"""
import json
import re
import time

import layer
import lived_in
import test_ansible as ansible
import test_readme as readme
from dlock import debs
from lab import wait_until
from test_guides import here, section

COPY, INSTALL_ON_OTHERS = here(readme.THREE_HOSTS[0]).splitlines()


def type_in(host, text, answer=None):
    return readme.type_in(host, f"set -e\n{here(text)}", answer=answer)


def write(host, path, text):
    """As an editor under sudo would, so the file gets the strict umask."""
    type_in(host, f"mkdir -p $(dirname {path}); cat >{path} <<'END_OF_FILE'\n{text}END_OF_FILE")


def rows(host, command):
    return [json.loads(line) for line in host.out(f"dlockctl --json {command}", check=False).splitlines()]


class Story:
    def __init__(self, lab):
        self.lab, self.hosts = lab, lab.hosts
        self.checks = {}  # by what they show

    def on_each_host(self, text, answer=None):
        for host in self.hosts:
            type_in(host, text, answer)

    def hosts_that_run(self, unit):
        return [host for host in self.hosts if host.is_active(unit)]

    def expect_job(self, name, hosts):
        def is_scheduled():
            known = [len(job["hosts"]) for job in rows(hosts[0], f"jobs {name}")]
            return known == [len(hosts)] and self.hosts_that_run(f"dlock-job-{name}.timer") == hosts
        self.checks[f"the job {name} is scheduled"] = is_scheduled

    def expect_service(self, name, hosts):
        self.checks[f"{name} runs on one host, and the others stand by"] = lambda: (
            len(self.hosts_that_run(f"{name}.service")) == 1
            and all(host.unit(f"dlock-hold@{name}", "ActiveState") in ("active", "activating") for host in hosts))

    def check_all(self, page):
        for claim, check in self.checks.items():
            wait_until(check, f"after {page}: {claim}")


def prepare(story):
    """Alice may use sudo, and root on the first host may log in to the others. The first host has built the packages."""
    first, *others = story.hosts
    readme.prepare(first)
    ansible.admit_alice(story.lab)
    first.run("cp -r ~alice/.ssh /root")
    for host in others:
        host.run(f"mkdir -p {readme.SOURCE} && cp -r ~alice/.ssh /root")
    story.checks["the hosts serve their site"] = lambda: all(
        first.out(f"curl -sk https://{host.name}/", check=False) == "shop" for host in story.hosts)


def sends_mail(host):
    def count():
        return host.out("cat /var/mail/* | grep -c '^Subject: .*Test of the alarm'", check=False)
    before = count()
    return host.ok("dlockctl alarm test mail") and wait_until(lambda: count() != before, "the mail")


def follow_readme(story):
    first, *others = story.hosts
    type_in(first, readme.INSTALL)
    readme.follow_one_host(first)
    readme.follow_table(first)
    type_in(first, COPY)
    for host in others:
        type_in(host, f"cd /root; {INSTALL_ON_OTHERS}")
    readme.follow_three_hosts(story.lab)
    assert "repeat the `dlockctl allow` command for Redis" in readme.TEXT
    type_in(first, readme.TABLE["Redis"])

    story.checks["three hosts vote"] = lambda: all(
        [status.get("voters") for status in rows(host, "status")] == [3] for host in story.hosts)
    story.checks["no host sees a problem"] = lambda: all(host.ok("dlockctl status --problems") for host in story.hosts)
    story.checks["root can lock"] = lambda: all(host.ok(readme.TABLE["locks"]) for host in story.hosts)
    story.checks["Redis clients can lock"] = lambda: first.out(["python3", "-c", readme.WITH_REDIS], check=False) == "True"
    story.checks["the dashboard knows the job"] = lambda: "backup" in first.out("curl -s 127.0.0.1:7480/v1/jobs", check=False)
    story.checks["the alarm sends mail"] = lambda: first.is_active("dlock-alarm.timer") and sends_mail(first)
    story.expect_job("backup", story.hosts)
    story.expect_service("app", [first])


def follow_cluster(story):
    first, second, _ = story.hosts
    said, changed, failed = ansible.play(first)
    assert changed == failed == [0, 0, 0], said[-4000:]
    _, restart_leader, restart_follower = section("dlock-cluster", "CHANGE ADDRESSES")
    type_in(first, restart_leader)
    type_in(second, restart_follower)


def follow_jobs(story):
    first, _, last = story.hosts
    for host in story.hosts:
        host.write("/usr/local/sbin/backup.sh", '#!/bin/sh\necho "$RESTIC_PASSWORD" >/root/backed-up\n', 0o755)
    add, show = section("dlock-jobs", "ADD A JOB")
    story.on_each_host(add)
    assert "backup" in type_in(first, show)
    type_in(first, section("dlock-jobs", "The dashboard")[0])
    story.on_each_host(section("dlock-jobs", "FROM A CRONTAB")[0])
    run, pause_and_resume, remove = section("dlock-jobs", "CHANGE, RUN OR REMOVE A JOB")
    type_in(first, run)
    assert "secret" in [host.out("cat /root/backed-up", check=False) for host in story.hosts]
    type_in(first, pause_and_resume)
    type_in(last, remove)
    story.expect_job("backup", story.hosts[:2])
    for heading in ("PREFER ONE HOST", "TWO SCHEDULES FOR ONE TASK"):
        (text,) = section("dlock-jobs", heading)
        story.on_each_host(text)
        for name in re.findall(r"job add (\w+)", text):
            type_in(first, f"dlockctl job run {name}")
            story.expect_job(name, story.hosts)
    # The hosts have no PHP, and the job only starts it.
    (scheduler,) = section("dlock-jobs", "BACKGROUND TASKS")
    first.write("/usr/local/bin/php", "#!/bin/sh\n", 0o755)
    type_in(first, scheduler)
    type_in(first, "dlockctl job run " + re.search(r"job add (\w+)", scheduler)[1])


def follow_alarms(story):
    first = story.hosts[0]
    story.on_each_host(*section("dlock-alarms", "DESCRIPTION"))
    story.checks["each host can send mail"] = lambda: all(sends_mail(host) for host in story.hosts[1:])
    program, set_up = section("dlock-alarms", "YOUR OWN PROGRAM")
    write(first, "/etc/dlock/alarm.d/syslog", program)
    type_in(first, set_up)

    def logs_alarm():
        before = len(first.journal("SYSLOG_IDENTIFIER=dlock-alarm", "PRIORITY=2"))
        return first.ok("dlockctl alarm test syslog") and len(first.journal("SYSLOG_IDENTIFIER=dlock-alarm", "PRIORITY=2")) > before
    story.checks["the reader's own alarm logs"] = logs_alarm


def follow_locks(story):
    first = story.hosts[0]
    settings, enable = section("dlock-locks", "As a service")
    write(first, "/etc/dlock/watch.d/app", settings)
    type_in(first, enable)

    def reports_change():
        lock = f"app/{time.monotonic_ns()}"
        first.run(f"dlockctl run {lock} true")
        return wait_until(lambda: lock in first.out("journalctl -b -o cat -t dlock-watch"), "the command of the watch")
    story.checks["the watch reports changes"] = reports_change


def follow_rules(story):
    type_in(story.hosts[0], *section("dlock-rules", "DESCRIPTION"))
    story.checks["the rule admits alice on web1 and web2 only"] = lambda: [
        host.run("dlockctl run deploy/shop true", user="alice", check=False).returncode for host in story.hosts] == [0, 0, 125]


def remains_of_dlock(host):
    """Its packages, settings and data."""
    packages = host.out(["dpkg-query", "-W", "-f", "${source:Package} ${Package}\n"]).splitlines()
    files = host.out("find /etc/dlock /var/lib/dlock ! -type d", check=False).splitlines()
    return sorted(files + [line for line in packages if line.startswith("dlock ")])


PAGES = (follow_readme, follow_cluster, follow_jobs, follow_alarms, follow_locks, follow_rules)


@layer.needs("lived-in")
def test_no_page_breaks_what_earlier_pages_have_set_up(labs):
    story = Story(lived_in.boot(labs, "web1", "web2", "web3"))
    prepare(story)
    for follow in PAGES:
        follow(story)
        story.check_all(follow.__name__)
        print(f"      {follow.__name__}: {len(story.checks)} checks pass", flush=True)


test_no_page_breaks_what_earlier_pages_have_set_up.takes_long = True


@layer.needs("readme")
def test_the_purge_removes_whichever_packages_a_host_has(labs):
    (host,) = labs.boot("web1").hosts
    everything = [deb for deb in debs()[0].parent.glob("*.deb") if "dbgsym" not in deb.name]
    for packages in (debs(names=re.findall(r"\./([\w-]+)_", INSTALL_ON_OTHERS)), everything):
        host.install_debs(packages)
        assert remains_of_dlock(host)
        type_in(host, readme.PURGE)
        assert not (remains := remains_of_dlock(host)), remains
