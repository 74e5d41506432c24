"""Alarms on booted hosts, with Debian's mailers and a webhook of the test's own: dlock-alarms(7)."""
import contextlib
import ctypes
import json
import os
import re
import socket
import socketserver
import subprocess
import sys
import threading
import time
import urllib.request

import layer
from dlock import PACKAGES, ROOT, debs, one_host, set_ini, three_hosts
from lab import wait_until
from services import holds_for, refused, within
from test_jobs import inside
from test_reboot import come_back, require
from test_timers import all_connected

sys.path += [str(ROOT / "tests"), str(ROOT / "tests/cluster"), str(ROOT / "tests/web")]
from browser import Browser
from guides import section
from headline import headline, problems_in_metrics
from receivers import parse_mail, relay, serving, webhook

# The test's own address on the bridge of the hosts.
HERE = "10.77.0.254"
SECRET = "/hooks/K7Q4M2XPRD"
TICK_S = 10
TIMER = f"[Timer]\nOnBootSec={TICK_S}s\nOnUnitActiveSec={TICK_S}s\nAccuracySec=100ms\n"
(ADD_MAIL,) = section("dlock-alarms", "MAIL")
LIST_PROBLEMS = section("dlock-troubleshooting", "BEGIN HERE")[0]
CLONE_NEWNET = 0x40000000


def join_bridge():
    # Otherwise the bridge takes the hardware address of a host's port, and gets another one when that host is off.
    subprocess.run(["ip", "link", "set", "br0", "address", "02:00:00:00:00:fe"], check=True)
    subprocess.run(["ip", "address", "replace", f"{HERE}/24", "dev", "br0"], check=True)


def make_root_an_alias(host):
    host.run("useradd -m ann && chmod 700 /home/ann && sed -i /^root:/d /etc/aliases && echo 'root: ann' >>/etc/aliases")


def mailbox(host):
    box = inside(host, "/var/mail/ann")
    data = box.read_bytes() if box.exists() else b""
    return [parse_mail(each) for each in re.split(rb"^From .*\n", data, flags=re.M)[1:] if b"\n\n" in each]


def is_about_event(line):
    """A move or a restart is no problem. service/test_events.py checks these lines."""
    return re.match(r"The service \S+ (has moved from|was restarted on|was moved or restarted) ", line)


def is_running(host):
    return host.out("systemctl is-system-running || systemctl --failed") == "running"


# --- mailers ---------------------------------------------------------------------------------------------------------


def check_mailer(host, mails):
    """A test message and a real one arrive within ten seconds. mails() are those of root's alias."""
    for count, command in enumerate((ADD_MAIL, "dlockctl run --every 1d '\u00e4 Bcc: eve' false; systemctl start dlock-alarm"), 1):
        begin = time.monotonic()
        host.run(command)
        wait_until(lambda count=count: len(mails()) == count, "the mail", 60)
        within("from the command to the mail", time.monotonic() - begin, 10)
    assert [mail["Subject"] for mail in mails()] == ["dlock: Test of the alarm on a",
                                                     "dlock: \u00e4 Bcc: eve failed on a: status 1"], mails()
    assert host.is_active("dlock-alarm.timer") and is_running(host)


@layer.needs("mail")
def test_mail_arrives_with_exim4(labs):
    host = one_host(labs)
    make_root_an_alias(host)
    check_mailer(host, lambda: mailbox(host))
    said = host.out(section("dlock-jobs", "ALARMS")[0])
    assert len(mailbox(host)) == 2, said
    host.run(said.partition("To send a test message: ")[2])
    assert len(mailbox(host)) == 3 and host.out("exim4 -bpc") == "0"
    # On a terminal, the command asks for the URL and does not show it.
    join_bridge()
    with webhook(HERE) as chat:
        typing = host.start(["script", "-qec", "dlockctl alarm add ntfy", "/dev/null"])
        assert typing.stdout.read(len("URL (not shown): ")) == "URL (not shown): "
        typing.stdin.write(f"{chat.url}{SECRET}\n")
        typing.stdin.flush()
        said = typing.stdout.read()
        assert typing.wait() == 0 and SECRET not in said, said
        # A new program also tells of the problem that is open.
        assert sorted(post.body.split()[0] for post in chat.posts) == ["Test", "\u00e4"], chat.posts


@layer.needs("servers")
def test_mail_arrives_with_postfix(labs):
    host = one_host(labs)
    make_root_an_alias(host)
    host.run("newaliases && postconf -e 'mydestination = $myorigin, $myhostname, localhost' && systemctl start postfix",
             bound=300)
    check_mailer(host, lambda: mailbox(host))


@layer.needs("msmtp")
def test_mail_arrives_with_msmtp_and_the_commands_of_the_manual_work(labs):
    host = one_host(labs)
    join_bridge()
    with relay(HERE) as mailer, webhook(HERE) as chat:
        host.write("/etc/aliases", "root: ann@example.org\n")
        host.write("/etc/msmtprc", f"account default\nhost {HERE}\nport {mailer.server_address[1]}\n"
                                   "from dlock@example.org\naliases /etc/aliases\n", 0o644)
        check_mailer(host, lambda: [mail for recipients, mail in mailer.mails if recipients == ["ann@example.org"]])
        host.run("dlockctl job remove '\u00e4 Bcc: eve' && systemctl start dlock-alarm")
        set_up_chats(host, chat)
        set_up_own_program(host)
    assert "no connection" in refused_test(host, "dlockctl alarm test webhook")
    host.run("dlockctl alarm remove mail && apt-get -y purge dlockctl", bound=300)
    assert host.out("find /etc/dlock/alarm* /var/lib/dlock-alarm ! -type d; true") == "/etc/dlock/alarm.d/syslog"


def refused_test(host, command):
    done = host.run(command, check=False)
    assert done.returncode == 1 and "was not sent" in done.stdout and "dlockctl alarm test" in done.stderr, done
    assert is_running(host)
    return done.stdout


def set_up_chats(host, chat):
    (add,), (test_and_remove,) = section("dlock-alarms", "CHAT AND PHONE"), section("dlock-alarms", "TEST OR REMOVE AN ALARM")
    assert SECRET not in refused(host, f"dlockctl alarm add webhook {chat.url}{SECRET}", 2, "is a secret")
    refused(host, "echo 'file:///etc/passwd' | dlockctl alarm add webhook", 2, "invalid URL")
    refused(host, "dlockctl alarm add mail -- -bd", 2, "invalid address")
    refused(host, "dlockctl alarm test", 2, "only root", user="alice")
    said = host.out(f"cd /root; echo {chat.url}{SECRET} | tee url.txt >ntfy-url.txt; set -e\n{add}\nrm *url.txt")
    assert said.count("sent a test message: the webhook answered with status 200") == 2, said
    assert [(post.path, post.type.split(";")[0]) for post in chat.posts] == [(SECRET, "application/json"), (SECRET, "text/plain")]
    for _ in range(7):
        assert json.loads(host.out("dlockctl --json alarm test ntfy"))["sent"]
    assert host.out(["sh", "-ec", test_and_remove]).count("sent a test message") == 3 and len(chat.posts) == 11
    chat.status = 404
    assert "status 404" in refused_test(host, "dlockctl alarm test")
    assert host.out(f"grep -rl {SECRET} /etc /var/lib /usr/libexec") == "/etc/dlock/alarm-to/webhook"
    assert not any(host.ok("cat /etc/dlock/alarm-to/webhook", user=user) for user in ("alice", "dlock-watch"))
    assert SECRET not in host.out("journalctl --sync; journalctl -o export")


def set_up_own_program(host):
    program, commands = section("dlock-alarms", "YOUR OWN PROGRAM")
    host.write("/etc/dlock/alarm.d/syslog", program)
    assert "may not read and run" in refused_test(host, "dlockctl alarm test syslog")
    host.run(["sh", "-ec", commands])
    wait_until(lambda: "Test of the alarm on a" in host.out("journalctl -t dlock-alarm"), "the line in the journal")
    host.write("/etc/dlock/alarm.d/ntfy", "#!/bin/sh\necho $(id -un) $(cut -d: -f3 /proc/self/cgroup | grep -m1 -o 'dlock-alarm.*')\n", 0o755)
    assert "dlock-watch dlock-alarm.service" in host.out("dlockctl alarm test ntfy")
    refused(host, "echo http://localhost/ | dlockctl alarm add ntfy", 1, "is your own program")
    host.run("rm /etc/dlock/alarm.d/ntfy")


# --- each kind of problem --------------------------------------------------------------------------------------------


def tunnel(host):
    """As ssh -L: a port of the test leads to the dashboard of the host."""
    def copy(source, sink):
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                sink.sendall(data)
            sink.shutdown(socket.SHUT_WR)

    class Handler(socketserver.BaseRequestHandler):
        def handle(self):
            with open(f"/proc/{host.leader}/ns/net", "rb") as network:
                assert ctypes.CDLL(None).setns(network.fileno(), CLONE_NEWNET) == 0
            with socket.create_connection(("127.0.0.1", 7480)) as inner:
                threading.Thread(target=copy, args=(self.request, inner), daemon=True).start()
                copy(inner, self.request)

    server = socketserver.ThreadingTCPServer(("127.0.0.1", 0), Handler)
    server.daemon_threads, server.url = True, f"http://127.0.0.1:{server.server_address[1]}/"
    return serving(server)


def steady(text):
    """Without the durations, which grow from one look to the next."""
    return re.sub(r"\b\d+ (s|min)\b", "TIME", text)


class Story:
    """Host a stays up, and people look there. Each step causes a problem, and repairs it."""

    def __init__(self, lab, chat, browser, url):
        self.lab, self.hosts, self.chat, self.browser, self.url = lab, lab.hosts, chat, browser, url
        self.a, self.b, self.c = lab.hosts
        self.mails, self.told, self.seen = {}, [], len(chat.posts)

    # --- looking ---

    def on_all(self, command):
        for host in self.hosts:
            if host.is_up():
                host.run(command)

    def read_mail(self):
        """The subjects, in the order in which the test has seen them. A power cut may lose mails."""
        for mail in (mail for host in self.hosts if host.is_up() for mail in mailbox(host)):
            self.mails.setdefault(mail["Message-Id"], steady(mail["Subject"].removeprefix("dlock: ")))
        return [subject for subject in self.mails.values() if not subject.startswith("Test of") and not is_about_event(subject)]

    def posts(self):
        texts = [json.loads(post.body)["text"] for post in self.chat.posts[self.seen:]]
        return [text for text in texts if not is_about_event(steady(text))]

    def expect(self, pattern, count=1, bound=180):
        """The next messages have this subject, by mail and in the chat. Returns their texts."""
        total = len(self.told) + count
        wait_until(lambda: min(len(self.posts()), len(self.read_mail())) >= total, f"the message {pattern}", bound)
        texts = self.posts()[len(self.told):]
        subjects = [steady(text.partition("\n")[0]) for text in texts]
        print(*(f"      {time.strftime('%T')} {subject}" for subject in subjects), sep="\n", flush=True)
        for each in (subjects, self.read_mail()[len(self.told):]):
            assert len(each) == count and all(re.fullmatch(pattern, subject) for subject in each), (pattern, each)
        self.told += subjects
        return texts

    def compare(self, *kinds):
        """The command line, the metric and the page show problems of these kinds. Returns them."""
        def on_command_line():
            done = self.a.run("dlockctl --json status --problems", check=False)
            problems = json.loads(done.stdout)["problems"]
            assert done.returncode == bool(problems), done
            return [problems] if tuple(each["kind"] for each in problems) == kinds else None

        def in_metrics():
            with urllib.request.urlopen(f"{self.url}metrics", timeout=60) as answer:
                return problems_in_metrics(answer.read().decode()) == [(each["kind"], each["subject"]) for each in problems]

        def on_page():
            shown = headline(self.browser)
            text, tab = steady(shown["text"]), shown["tab"]
            return all(steady(each["text"]) in text and each["command"] in text for each in problems) and \
                tab.startswith("\u2713") == (not problems and not json.loads(self.a.out("dlockctl --json status"))["missing"]) and \
                self.browser.run("document.querySelectorAll('#problems li').length") == len(problems)

        (problems,) = wait_until(on_command_line, f"the command line to list {kinds}")
        wait_until(in_metrics, f"the metrics to have {problems}", 60)
        wait_until(on_page, f"the page to show {problems}", 60)
        return problems

    def begins(self, kind, pattern, **more):
        """All four agree. Returns the command that the message advises."""
        (text,) = self.expect(pattern, **more)
        (problem,) = self.compare(kind)
        assert steady(f"New: {problem['text']}\n") in steady(text), (problem, text)
        assert f"Next step: {problem['command']}\n" in text, (problem, text)
        listed = self.a.run(LIST_PROBLEMS, check=False)
        assert listed.returncode == 1 and steady(listed.stdout).startswith(steady(problem["text"])), listed
        return problem["command"]

    def ends(self, subject):
        (text,) = self.expect(f"Over: {subject}")
        assert "No problem is left." in text, text
        self.compare()

    # --- the steps ---

    def a_host_dies_during_a_job_and_stays_away(self):
        self.c.run("touch /run/hang && systemd-run dlockctl run --ttl 30s --every 1d import /usr/local/bin/work")
        wait_until(lambda: " runs" in self.a.run("dlockctl jobs import", check=False).stdout, "the run")
        self.c.run("sync", bound=300)
        self.c.power_cut()
        self.cut_at = time.monotonic()
        self.begins("job-lost", "import was lost on c.*")
        self.b.run("dlockctl reset-period import && dlockctl run --wait --every 1d import true")
        self.ends("import is well again")

    def a_job_fails_while_the_webhook_is_down(self):
        self.chat.status = 503
        self.a.run("touch /run/fail; dlockctl job add backup @yearly -- /usr/local/bin/work; ! dlockctl job run backup")
        wait_until(lambda: self.chat.refused and time.time() > self.chat.refused[0].time + 60, "a minute of refusals", 180)
        assert is_running(self.a) and is_running(self.b)
        self.chat.status, up_at = 200, time.time()
        self.begins("job-failed", "backup failed on a: status 3")
        within("from the return of the webhook to its message", self.chat.posts[-1].time - up_at, TICK_S + 5)
        self.a.run("rm /run/fail && dlockctl job run backup")
        self.ends("backup is well again")

    def the_voter_has_been_away_for_five_minutes(self):
        self.begins("voter-away", "The voter follower-2 on c has been away for TIME", bound=420)
        assert time.monotonic() - self.cut_at >= 300
        self.c.boot()
        self.ends("follower-2 on c is connected again")

    def a_job_is_late(self):
        self.b.run("dlockctl run --every 2s certificates true")
        self.begins("job-late", "certificates is late: no success for TIME")
        self.c.run("dlockctl run --every 1d certificates true")
        self.ends("certificates is well again")

    def a_job_misses_its_time(self):
        due = time.gmtime(time.time() + 80)
        self.a.run(f"dlockctl job add report '{due.tm_min} {due.tm_hour} * * *' --late-after 1s -- true && "
                   "systemctl disable --now dlock-job-report.timer")
        self.a.run(self.begins("job-missed", r"report is late: no run for \w+ \d\d:\d\d\. If its timers are disabled, .* on a"))
        self.ends("report is well again")

    def a_service_runs_nowhere(self):
        self.on_all("dlockctl service add app --check 'test ! -e /var/lib/sick'")
        self.compare()
        self.on_all("systemctl stop dlock-alarm.timer dlock-alarm.service")
        self.on_all("systemctl stop dlock-hold@app")
        self.on_all("systemctl start dlock-alarm.timer")
        self.a.run(self.begins("service-nowhere", "The service app runs nowhere: no host asks for it"))
        self.ends("service app runs again")

    def a_service_is_unhealthy(self):
        """It fails, stops and starts in turn, so its sentence changes. It stays one problem."""
        self.a.run("touch /var/lib/sick")
        self.expect("The service app (is unhealthy|runs nowhere): .*")
        wait_until(lambda: 'dlock_problem{kind="service-' in self.a.out("wget -qO- http://127.0.0.1:7480/metrics"), "the metric")
        wait_until(lambda: "The service app " in self.browser.text("#verdict"), "the page")
        assert "The service app " in self.a.run("dlockctl status --problems", check=False).stdout
        self.a.run("rm /var/lib/sick")
        self.ends("service app runs again")

    def a_host_does_not_come_back_healthy(self):
        self.b.install_debs(debs(names=["dlock-reboot"]))
        set_ini(self.b, "reboot.ini", reboot__patience="30s")
        self.b.write("/etc/dlock/reboot.d/disk", "#!/bin/sh\ntest -e /run/disk\n", 0o755)
        self.b.run("touch /run/disk && sync")
        require(self.b)
        come_back(self.b)
        self.begins("reboots-stopped", "Reboots are stopped: b began its reboot TIME ago, .*")
        self.b.run("touch /run/disk")
        self.ends("reboots are no longer stopped")

    def lose_majority(self, left):
        texts = self.expect("No majority: .*", len(left))
        assert sorted(re.search(r"Sent by (\w+)", text)[1] for text in texts) == [host.name for host in left], texts
        (problem,) = self.compare("no-majority")
        assert any(text.startswith(problem["text"]) for text in texts), (problem, texts)
        holds_for(2 * TICK_S, lambda: len(self.posts()) == len(self.told), "one message for the outage")
        assert all(map(is_running, left))

    def two_hosts_are_off(self):
        # While the last host removes it, the service has no holder for a moment.
        self.on_all("systemctl stop dlock-alarm.timer dlock-alarm.service")
        self.on_all("dlockctl service remove app && sync")
        self.on_all("systemctl start dlock-alarm.timer")
        self.b.power_cut()
        self.c.power_cut()
        self.lose_majority([self.a])
        self.b.launch()
        self.c.launch()
        self.b.wait_booted()
        self.c.wait_booted()
        self.expect("Over: the cluster has a majority again")
        self.compare()

    def all_hosts_are_cut_off(self):
        wait_until(lambda: all_connected(self.hosts), "all nodes to be back")
        for host in self.hosts:
            self.lab.cut(host)
        self.lose_majority(self.hosts)
        self.lab.heal()
        self.expect("Over: the cluster has a majority again", 3)
        self.compare()


def set_up(host, chat):
    make_root_an_alias(host)
    host.write("/usr/local/bin/work", "#!/bin/sh\n[ ! -e /run/hang ] || sleep infinity\n[ ! -e /run/fail ] || exit 3\n", 0o755)
    host.write("/etc/systemd/system/app.service", "[Service]\nExecStart=sleep infinity\n[Install]\nWantedBy=multi-user.target\n")
    host.write("/etc/systemd/system/dlock-alarm.timer.d/short.conf", TIMER)
    host.run("systemctl daemon-reload && systemctl -q enable --now dlock-web.socket")
    host.run(ADD_MAIL)
    host.run("dlockctl alarm add webhook", stdin=f"{chat.url}{SECRET}\n")
    host.run("sync", bound=300)


@layer.needs("mail")
def test_each_kind_of_problem_has_one_message_at_its_start_and_one_at_its_end(labs):
    lab, (a, _, _) = three_hosts(labs, packages=debs(names=(*PACKAGES, "dlock-web")))
    join_bridge()
    with webhook(HERE) as chat, tunnel(a) as web, Browser() as browser:
        lab.each(lambda host: set_up(host, chat))
        assert len(chat.posts) == 3 and all(len(mailbox(host)) == 1 for host in lab.hosts)
        browser.open(web.url)
        browser.wait_for("body", "follower-1")
        story = Story(lab, chat, browser, web.url)
        story.compare()
        for step in (story.a_host_dies_during_a_job_and_stays_away, story.a_job_fails_while_the_webhook_is_down,
                     story.the_voter_has_been_away_for_five_minutes, story.a_job_is_late, story.a_job_misses_its_time,
                     story.a_service_runs_nowhere, story.a_service_is_unhealthy, story.a_host_does_not_come_back_healthy,
                     story.two_hosts_are_off, story.all_hosts_are_cut_off):
            if any(word in step.__name__ for word in os.environ.get("ONLY", "").split(",")):
                print(f"    {time.strftime('%T')} {step.__name__.replace('_', ' ')}", flush=True)
                step()
        holds_for(2 * TICK_S, lambda: len(story.posts()) == len(story.read_mail()) == len(story.told), "no more messages")
        assert a.out("dlockctl --json list dlock/alarm/") == "" and all(map(is_running, lab.hosts))


test_each_kind_of_problem_has_one_message_at_its_start_and_one_at_its_end.takes_long = True
