"""The manual as one story: a reader follows the README and then the guides, on the same three hosts.

Other tests give each page new hosts, so they miss an example that undoes an earlier one. Here each page leaves checks
of what it has set up, and all checks must pass after each page. The hosts are those of system/lived_in.py, and the reader
types through sudo. A host gets only those packages of dlock that the text installs on it.
"""
import json
import pathlib
import re
import shlex
import sys
import time

import layer
import lived_in
import test_ansible as ansible
import test_readme as readme
from base import LAB
from dlock import ROOT, debs, wait_for_voters
from lab import wait_until
from services import REDIS_PACKAGES, UNITS
from shared_disk import is_in_use, shared_disk
from test_guides import compare_output, edit, here
from test_reboot import come_back

sys.path.append(str(ROOT / "tests"))
from guides import BACKGROUND, HERE, HOSTS, examples, names, section

COPY, INSTALL_ON_OTHERS = here(readme.THREE_HOSTS[0]).splitlines()


def type_in(host, text, answer=None):
    return readme.type_in(host, f"set -e\n{here(text)}", answer=answer)


def write(host, path, text):
    """As an editor under sudo would, so the file gets the strict umask."""
    type_in(host, f"mkdir -p $(dirname {path}); cat >{path} <<'END_OF_FILE'\n{text}END_OF_FILE")


def type_plain_examples(host, name):
    """Those that need no systemd. 1234 stands for the last token, and the reader's own programs do nothing."""
    token = ""
    for example in examples(name, HERE, BACKGROUND):
        text = example.text.replace("1234", token)
        command = shlex.join(["python3" if example.language == "python" else "sh", "-c", text])
        if example.where == BACKGROUND:
            command = f"systemd-run --unit example-{time.monotonic_ns()} {command}"
        token = (re.findall(r"granted.*?, token (\d+)", readme.type_in(host, command, example.status)) or [token])[-1]
    host.run("systemctl stop 'example-*'; systemctl reset-failed 'example-*'")


def join_line(said):
    return re.search(r"^  (dlockctl join .*)", said, re.M)[1]


def run_job(host, name):
    """If the job has just become due, dlock refuses a second run. The reader then tries again."""
    def has_run():
        done = host.run(["sudo", "dlockctl", "job", "run", name], user="alice", check=False, bound=300)
        assert done.returncode == 0 or "refused during a run" in done.stderr, done.stdout + done.stderr
        return done.returncode == 0
    wait_until(has_run, f"a run of {name}")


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
            try:
                wait_until(check, f"after {page}: {claim}", 180)
            except AssertionError as error:
                for host in self.hosts:
                    error.add_note(f"{host.name}: {host.out('dlockctl status --problems', check=False)}")
                raise


def prepare(story):
    """Alice may use sudo, and root on the first host may log in to the others. The first host has built the packages."""
    first, *others = story.hosts
    readme.prepare(first)
    ansible.admit_alice(story.lab)
    first.run("cp -r ~alice/.ssh /root")
    for name in ("read-it", "write-it", "build-it", "move-it", "make-report", "app"):
        first.write(f"/usr/local/bin/{name}", "#!/bin/sh\n" + "exec sleep infinity\n" * (name == "app"), 0o755)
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
    readme.follow_commands(first)
    type_in(first, COPY)
    for host in others:
        type_in(host, f"cd /root; {INSTALL_ON_OTHERS}")
    readme.follow_three_hosts(story.lab)
    readme.follow_redis(first)

    story.checks["three hosts vote"] = lambda: all(
        [status.get("voters") for status in rows(host, "status")] == [3] for host in story.hosts)
    story.checks["no host sees a problem"] = lambda: all(host.ok("dlockctl status --problems") for host in story.hosts)
    story.checks["root can lock"] = lambda: all(host.ok(readme.COMMANDS["locks"]) for host in story.hosts)
    story.checks["Redis clients can lock"] = lambda: first.out(["python3", "-c", readme.WITH_REDIS], check=False) == "True"
    story.checks["the dashboard knows the job"] = lambda: "backup" in first.out("curl -s 127.0.0.1:7480/v1/jobs", check=False)
    story.checks["the alarm sends mail"] = lambda: first.is_active("dlock-alarm.timer") and sends_mail(first)
    story.expect_job("backup", story.hosts)
    story.expect_service("app", [first])


def follow_cluster(story):
    first, second, _ = story.hosts
    said, changed, failed = ansible.play(first, here(*section("dlock-cluster", "ANSIBLE")).strip())
    assert changed == failed == [0, 0, 0], said[-4000:]
    address, restart_leader, restart_follower = section("dlock-cluster", "CHANGE ADDRESSES")
    type_in(second, "sed -i '/^Address=/a Address=10.0.0.12/24' /etc/systemd/network/*.network; ip address add 10.0.0.12/24 dev host0")
    edit(second, "follower-1.ini", address)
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
    story.on_each_host(section("dlock-jobs", "ALARMS")[0])
    story.on_each_host(section("dlock-jobs", "DIFFERENCES FROM CRON")[0])
    run, pause_and_resume, remove = section("dlock-jobs", "CHANGE, RUN OR REMOVE A JOB")
    type_in(first, run)
    assert "secret" in [host.out("cat /root/backed-up", check=False) for host in story.hosts]
    type_in(first, pause_and_resume)
    type_in(last, remove)
    story.expect_job("backup", story.hosts[:2])
    # The test cannot wait for 02:30, so it starts the crontab's command itself.
    type_in(first, section("dlock-jobs-reference", "KEEP YOUR CRONTAB")[0].partition(" root ")[2])
    type_plain_examples(first, "dlock-jobs-reference")
    for text in section("dlock-jobs-reference", "PREFER ONE HOST") + section("dlock-jobs-reference", "TWO SCHEDULES FOR ONE TASK"):
        story.on_each_host(text)
        for name in re.findall(r"job add (\w+)", text):
            run_job(first, name)
            story.expect_job(name, story.hosts)
    story.on_each_host(section("dlock-jobs-reference", "PLAIN FILES")[0])
    story.on_each_host(section("dlock-jobs", "DEPLOY THE JOBS OF AN APPLICATION")[0])
    first.run("visudo -cf -", stdin=section("dlock-jobs", "Deploy without root")[0])
    type_in(last, *section("dlock-jobs", "Retire an application"))
    type_in(last, section("dlock-jobs", "DEPLOY THE JOBS OF AN APPLICATION")[0] + "dlockctl job resume shop::cleanup")
    for name in "dump", "index", "shop::cleanup":
        run_job(first, name)
        story.expect_job(name, story.hosts)
    # The hosts have no cron. job/test_convert.py uses the real one.
    first.write("/usr/local/bin/crontab", "#!/bin/sh\necho @daily ls\n", 0o755)
    assert "blog::ls: added" in type_in(first, "".join(section("dlock-jobs", "CONVERT A CRONTAB")))
    type_in(first, "rm /usr/local/bin/crontab; dlockctl job run blog::ls")
    first.write("/usr/local/bin/certbot", "#!/bin/sh\n", 0o755)
    first.write("/etc/systemd/system/certbot.service", section("dlock-jobs-reference", "Keep your timer")[0] + "Type=oneshot\n")
    type_in(first, "systemctl start certbot && dlockctl jobs certbot && dlockctl job remove certbot")
    # The hosts have no PHP, and the job only starts it.
    (scheduler,) = section("dlock-jobs", "BACKGROUND TASKS")
    first.write("/usr/local/bin/php", "#!/bin/sh\n", 0o755)
    type_in(first, scheduler)
    run_job(first, re.search(r"job add (\w+)", scheduler)[1])


def follow_alarms(story):
    first = story.hosts[0]
    story.on_each_host(*section("dlock-alarms", "MAIL"))
    story.checks["each host can send mail"] = lambda: all(sends_mail(host) for host in story.hosts[1:])
    first.write("/etc/nginx/sites-enabled/chat", "server { listen 127.0.0.1:8065; access_log /run/chat.log; return 200; }")
    type_in(first, "systemctl reload nginx; echo http://127.0.0.1:8065/hook >url.txt; echo http://127.0.0.1:8065/ntfy >ntfy-url.txt")
    type_in(first, *section("dlock-alarms", "CHAT AND PHONE"))
    compare_output(first, *section("dlock-alarms", "TEST OR REMOVE AN ALARM"))
    story.checks["the alarm reaches the chat"] = lambda: first.ok(": >/run/chat.log && dlockctl alarm test webhook && grep /hook /run/chat.log")
    program, set_up = section("dlock-alarms", "YOUR OWN PROGRAM")
    write(first, "/etc/dlock/alarm.d/syslog", program)
    type_in(first, set_up)

    def logs_alarm():
        before = len(first.journal("SYSLOG_IDENTIFIER=dlock-alarm", "PRIORITY=2"))
        return first.ok("dlockctl alarm test syslog") and len(first.journal("SYSLOG_IDENTIFIER=dlock-alarm", "PRIORITY=2")) > before
    story.checks["the reader's own alarm logs"] = logs_alarm


def follow_locks(story):
    first = story.hosts[0]
    type_plain_examples(first, "dlock-locks")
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


def follow_python(story):
    type_in(story.hosts[0], "apt-get install -y ./build/deb/python3-dlock_*.deb ./build/deb/libdlock0_*.deb")
    type_plain_examples(story.hosts[0], "dlock-python")
    # No replica runs the task of the example any more, so the reader retires it, as dlock-jobs(7) says.
    type_in(story.hosts[0], "dlockctl job remove shop/report")


def follow_services(story):
    first, second, _ = story.hosts
    story.lab.each(lambda host: type_in(host, f"apt-get install -y {' '.join(f'{LAB}/{each}_*.deb' for each in REDIS_PACKAGES)}"))
    add, show = section("dlock-services", "SET UP A SERVICE")
    story.on_each_host(add, answer="y\n")
    story.expect_service("redis-server", story.hosts)
    assert "redis-server" in type_in(first, show)
    type_in(first, section("dlock-services", "KEEP IT STOPPED")[0].replace("squid", "redis-server"))
    assert not story.hosts_that_run("redis-server")
    type_in(second, "dlockctl service start redis-server")

    (needs_mount,) = section("dlock-services", "THE GROUP")
    part, add_both = section("dlock-services", "SEVERAL UNITS")
    for host in story.hosts:
        write(host, f"{UNITS}/mosquitto.service.d/data.conf", needs_mount)
        type_in(host, "echo 'tmpfs /var/lib/mosquitto tmpfs noauto,nofail 0 0' >>/etc/fstab; systemctl daemon-reload")
        assert "var-lib-mosquitto.mount" in type_in(host, "dlockctl service add mosquitto", answer="y\n")
        for name in ("app", "worker"):
            write(host, f"{UNITS}/{name}.service", readme.APP)
        write(host, f"{UNITS}/worker.service.d/part.conf", part)
        type_in(host, add_both.rstrip() + " --again" * (host is first), answer="y\n")
    story.expect_service("mosquitto", story.hosts)
    story.expect_service("app", story.hosts)
    story.checks["the worker runs beside app"] = lambda: story.hosts_that_run("worker") == story.hosts_that_run("app")

    drain, undrain = section("dlock-services", "MOVE IT AWAY")
    type_in(first, drain)
    assert not any(first.is_active(name) for name in ("app", "worker", "mosquitto", "redis-server"))
    type_in(first, undrain)
    type_in(first, *section("dlock-services", "GIVE IT A HOME"))
    story.checks["app is at its home"] = lambda: story.hosts_that_run("app") == [first]


def follow_addresses(story):
    """The rest of dlock-services(7). These hosts run nginx in the place of HAProxy, and have no name server."""
    first, *_ = story.hosts
    copy, add = section("dlock-services", "POSTGRESQL ON A SHARED DISK")
    story.on_each_host("systemctl enable --now postgresql")
    type_in(first, "runuser -u postgres -- createdb shop")
    type_in(first, copy)
    story.on_each_host(add, answer="y\n")
    story.expect_service("postgresql", story.hosts)
    story.checks["the database is at its address"] = lambda: [
        host.ok(here("psql -lh /run/postgresql | grep -q shop && ip address | grep -q 10.0.0.100/"), user="postgres")
        for host in story.hosts_that_run("postgresql")] == [True]

    story.on_each_host(section("dlock-services", "AN ADDRESS ALONE")[0].replace("haproxy", "nginx").replace(".100", ".101"), answer="y\n")
    story.expect_service("vip", story.hosts)
    story.checks["the site answers at the floating address"] = lambda: all(
        host.out(here("curl -sk -m 5 https://10.0.0.101/"), check=False) == "shop" for host in story.hosts)

    for host in story.hosts:
        host.write("/usr/local/bin/nsupdate", '#!/bin/sh\ncat >>"$STATE_DIRECTORY/told"\n', 0o755)
        write(host, "/etc/dlock/watch.d/dns", *section("dlock-services", "FIND THE ACTIVE HOST"))
        type_in(host, "systemctl enable --now dlock-watch@dns")
    story.checks["DNS knows the host of app"] = lambda: all(
        f"CNAME {holder.name}." in host.out("tail -2 /var/lib/dlock-watch/told", check=False)
        for host in story.hosts for holder in story.hosts_that_run("app"))


def with_user_of_job(text):
    """A job of dlock-jobs(7) runs as www-data, so the reader adds that user to the rule, as dlock-remote(7) says."""
    return text.replace("allow '*' dlock-hold", "allow '*' dlock-hold www-data")


def follow_remote(story):
    """Alice on the last host is the machine outside."""
    first, second, last = story.hosts
    on_member, on_client = section("dlock-remote", "SSH")
    key = last.out("ssh-keygen -q -N '' -t ed25519 -f ~/.ssh/id_ed25519 && cat ~/.ssh/id_ed25519.pub", user="alice")
    for host in (first, second):
        type_in(host, f"KEY='{key}'\n{with_user_of_job(on_member)}")
    (pipeline,) = section("dlock-remote", "Lock in one job, and unlock in another")
    story.checks["a runner can lock through ssh"] = lambda: last.ok(["sh", "-ec", f"PIPELINE=1\n{on_client}{pipeline}"], user="alice")

    server, set_up, on_runner = section("dlock-remote", "HTTPS")
    type_in(first, "cd /etc/nginx; cp shop.crt dlock.crt; cp shop.key dlock.key")
    write(first, "/etc/nginx/conf.d/dlock.conf", server)
    password = type_in(first, with_user_of_job(set_up)).split()[-1]
    lived_in.open_port(first, re.search(r"listen (\d+)", server)[1])
    last.write("/home/alice/web1.crt", first.read("/etc/nginx/dlock.crt"))

    def locks_through_https():
        lock = f"ci/{time.monotonic_ns()}"
        script = f"export PASSWORD={password} CURL_CA_BUNDLE=~/web1.crt\n{on_runner.replace('ci/build', lock)}"
        return last.ok(script, user="alice") and first.ok(f"dlockctl check --consistent {lock}")
    story.checks["a runner can lock through HTTPS"] = locks_through_https

    edit(first, "leader.ini", *section("dlock-remote", "CLOSED NETWORKS"))
    type_in(first, section("dlock-cluster", "CHANGE ADDRESSES")[1])
    lived_in.open_port(first, 7401)
    story.checks["a client can ask through TCP"] = lambda: last.ok(f"dlockctl --server {first.address}:7401 check app")


def follow_operations(story):
    first, second, _ = story.hosts
    for text in (*section("dlock-operations", "LOOK AT THE CLUSTER"), *section("dlock-operations", "MONITOR"), *section("dlock-operations", "Judge a disk"),
                 *section("dlock-troubleshooting", "BEGIN HERE"), *section("dlock-operations", "WORK ON A HOST")):
        type_in(second, text)
    assert " leads in term " in type_in(second, *section("dlock-troubleshooting", "Why did the leader change?"))
    keys = type_in(second, *section("dlock-operations", "Compare keys"))
    stop, replace = section("dlock-operations", "Replace a node")
    type_in(first, stop)
    type_in(first, join_line(type_in(second, replace)))
    new_keys = type_in(first, *section("dlock-operations", "Compare keys"))
    assert [line.split()[0] for line in set(new_keys.splitlines()) - set(keys.splitlines())] == ["leader"], (keys, new_keys)


def follow_reboot(story):
    """Months have passed, and all hosts need a reboot. The first one then lacks a disk, and the others go on without it."""
    first, *others = story.hosts
    type_in(first, "apt-get install -y ./build/deb/dlock-reboot_*.deb ./build/deb/libdlock0_*.deb")
    for host in others:
        type_in(host, "cd /root; apt-get install -y ./dlock-reboot_*.deb ./libdlock0_*.deb")
    write(first, "/etc/dlock/reboot.d/disk", *section("dlock-reboot", "WHEN A HOST IS HEALTHY"))
    type_in(first, "chmod +x /etc/dlock/reboot.d/disk; mount -t tmpfs tmpfs /srv")
    (now,) = section("dlock-reboot", "DESCRIPTION")
    for host in story.hosts:
        lived_in.let_months_pass(host)
        type_in(host, now)
        come_back(host)
        if host is first:
            wait_until(lambda: "the check disk exited with" in first.out("dlockctl show reboot", check=False), "the host to say what it lacks")
            type_in(first, *section("dlock-reboot", "WHEN A HOST DOES NOT COME BACK"))
            type_in(first, "rm /etc/dlock/reboot.d/disk")


def rescue(story, command):
    """On the second host. The others do no work, so their leases do not matter. The runner is outside the cluster, and must forget it."""
    said = type_in(story.hosts[1], f"{command.strip()} --grants-after 0s", answer="y\n")
    for host in story.hosts[::2]:
        if not host.is_up():
            host.boot()
        type_in(host, join_line(said))
    story.hosts[2].run("DLOCK_SERVER=ssh://ci@web1,ssh://ci@web2 dlockctl forget-cluster", user="alice")


def follow_recovery(story):
    # After each failure of its host, --prefer waits twice as long.
    del story.checks["app is at its home"]
    # The disk's multi-mount protection would add a minute after a crash of its host.
    type_in(story.hosts[1], "dlockctl service move postgresql $(hostname)")
    for host in story.hosts[::2]:
        host.run("sync --file-system /")
        host.power_cut()
    wait_until(lambda: not story.hosts[1].ok("dlockctl status --check"), "the majority to be lost")
    rescue(story, *section("dlock-operations", "A majority is lost"))


def follow_restore(story):
    type_in(story.hosts[1], *section("dlock-operations", "BACK UP"))
    type_in(story.hosts[1], *section("dlock-operations", "Check a backup"))
    story.on_each_host(*section("dlock-operations", "A majority still works"))
    wait_until(lambda: not any(map(is_in_use, story.hosts)), "the work to stop")
    rescue(story, *section("dlock-operations", "All nodes are lost"))


def remains_of_dlock(host):
    """Its packages, settings and data."""
    packages = host.out(["dpkg-query", "-W", "-f", "${source:Package} ${Package}\n"]).splitlines()
    files = host.out("find /etc/dlock /var/lib/dlock ! -type d", check=False).splitlines()
    return sorted(files + [line for line in packages if line.startswith("dlock ")])


def uninstall(story):
    """The last host leaves, and serves in the other roles. Then all hosts are purged."""
    first, _, last = story.hosts
    leave, remove = section("dlock-operations", "TAKE A NODE OUT")
    type_in(first, f"dlockctl service move vip {last.out('hostname')}")
    assert '"dlockctl drain"' in readme.type_in(first, f"dlockctl remove {last.out('hostname')}", status=1)
    type_in(last, leave, answer="y\n")
    last.reboot()
    assert not last.out("systemctl list-units --plain --no-legend --state=active,activating,failed 'dlock-*' vip.service")
    for invite, voters in ((section("dlock-cluster", "TWO HOSTS AND A WITNESS"), 3), (section("dlock-cluster", "HOSTS THAT ONLY USE LOCKS"), 2),
                           (section("dlock-operations", "ADD A HOST"), 3)):
        said = type_in(last, join_line(type_in(first, *invite)))
        wait_for_voters(first, None, voters)
        node = re.search(r"(\S+) has joined", said)[1]
        type_in(first, remove.replace("follower-2", node), answer="y\n")
        # A witness serves no clients, so the command cannot learn there that the node was removed.
        readme.type_in(last, leave, status=int("--witness" in invite[0]), answer="y\n")
        wait_for_voters(first, None, 2)
    assert all(words in said for words in ("the jobs ", "the services ")), f"join must name what leave has disabled: {said}"
    for name in ("app", "vip", "redis-server", "postgresql"):
        wait_until(lambda name=name: len(story.hosts_that_run(name)) == 1 and not last.is_active(name), f"{name} on a host that stays")
    story.on_each_host(readme.PURGE)
    # Only the files that the reader has written stay.
    remains = [{path.rpartition("/")[2] for path in each} for each in story.lab.each(remains_of_dlock)]
    assert remains == [{"syslog", "app", "dns"}, {"dns"}, {"dns"}], remains
    assert all(host.out("curl -sk https://localhost/") == "shop" for host in story.hosts)


PAGES = (follow_readme, follow_cluster, follow_jobs, follow_alarms, follow_locks, follow_python, follow_rules, follow_services, follow_addresses,
         follow_remote, follow_operations, follow_reboot, follow_recovery, follow_restore)
# Other tests run the examples under these headings.
LEFT_OUT = {
    "THREE HOSTS": "its lines are those of the README",
    "TURN THE DEFAULT OFF": "test_default_mail.py runs it on a host without another alarm",
    "SET UP A NEW HOST": "test_export.py runs it for a reinstalled host",
    "UPGRADES IN TURN": "test_upgrade_in_turn.py runs it with an archive of its own",
    "A JOB BESIDE A SERVICE": "job/test_with_service.py runs it through faults",
    "FOLLOW A SERVICE": "job/test_with_service.py runs it with a replica",
    "AN ADDRESS FOR A REPLICATED DATABASE": "service/test_patroni.py runs it with patroni",
    "WORK ON IT": "test_service_pause.py runs it through faults",
    "RESTORE POSTGRESQL": "test_postgresql_work.py runs it, and counts the rows",
    "UPGRADE POSTGRESQL": "test_postgresql_work.py runs it, and counts the rows",
    "CONTAINERS": "Docker needs hosts that boot in another way",
    "LUKS, LVM OR DRBD": "these devices need a host with its own kernel",
    "SHRINK A DATABASE": "its host has to be drained",
    "Undo a recovery": "it is only for a cluster that nobody has used",
}


@layer.needs("story")
def test_no_page_breaks_what_earlier_pages_have_set_up(labs):
    story = Story(lived_in.boot(labs, "web1", "web2", "web3"))
    prepare(story)
    with shared_disk(story.lab):
        for follow in PAGES:
            follow(story)
            story.check_all(follow.__name__)
            print(f"      {time.strftime('%T')} {follow.__name__}: {len(story.checks)} checks pass", flush=True)
        uninstall(story)


test_no_page_breaks_what_earlier_pages_have_set_up.takes_long = True


def test_the_story_has_each_heading_with_examples(_):
    source = pathlib.Path(__file__).read_text(encoding="utf-8")
    missing = {example.heading for name in names() for example in examples(name, HOSTS) if f'section("{name}", "{example.heading}")' not in source}
    assert missing == set(LEFT_OUT), missing


@layer.needs("readme")
def test_the_purge_removes_whichever_packages_a_host_has(labs):
    (host,) = labs.boot("web1").hosts
    everything = [deb for deb in debs()[0].parent.glob("*.deb") if "dbgsym" not in deb.name]
    for packages in (debs(names=re.findall(r"\./([\w-]+)_", INSTALL_ON_OTHERS)), everything):
        host.install_debs(packages)
        assert remains_of_dlock(host)
        type_in(host, readme.PURGE)
        assert not (remains := remains_of_dlock(host)), remains
