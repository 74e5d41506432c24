"""The play of dlock-cluster(7) keeps a rule, a job, a service and an alarm. Then real programs run as jobs."""
import json
import re
import struct
import sys
import time

import layer
from dlock import ROOT, three_hosts
from lab import wait_until
from test_alarms import HERE, join_bridge
from test_ansible import COMMAND, play, prepare
from test_jobs import inside
from test_reboot import come_back, install, require
from test_timers import all_connected

sys.path.append(str(ROOT / "tests"))
from guides import section
from receivers import webhook

SENDMAIL = "#!/bin/sh\ngrep ^Subject: >>/var/mail/sent\n"
SERVICE = "[Service]\nExecStart=sleep infinity\n[Install]\nWantedBy=multi-user.target\n"
STATE = ("find /etc/systemd/system /etc/dlock/alarm* -type f,l -printf '%p %T@\\n' | sort; "
         "systemctl show -p InvocationID 'dlock-*.timer' 'dlock-check@*' 'dlock-hold@*' nginx | sort")


def equip(host):
    host.write("/usr/sbin/sendmail", SENDMAIL, 0o755)
    host.write("/usr/local/sbin/backup.sh", "#!/bin/sh\n", 0o755)
    host.write("/etc/systemd/system/nginx.service", SERVICE)
    host.run("install -D -m 666 /dev/null /var/mail/sent")


def run_play(first, options="", **groups):
    """The number of changed tasks for each host."""
    text = "".join(f"[{name}]\n" + "".join(f"{host.address}\n" for host in hosts) for name, hosts in groups.items())
    first.run("cat >~/groups.ini", user="alice", stdin=text)
    said, changed, failed = play(first, f"{COMMAND} -i groups.ini {options}")
    assert not any(failed), re.findall(r"^(?:fatal|failed): .*?^\}", said, re.M | re.S)
    return changed


def mails(lab):
    lab.each(lambda host: host.run("systemctl start dlock-alarm"))
    return "".join(host.read("/var/mail/sent") for host in lab.hosts).splitlines()


def job(host, name="backup"):
    return json.loads(host.out(f"dlockctl --json jobs {name}"))


def play_four_times(lab):
    a, b, c = lab.hosts
    groups = {"backup": [a], "web": [a, b], "alarms": [a, b, c]}
    assert run_play(a, **groups) == [3, 2, 2]
    a.run("dlockctl job run backup")
    tests, before = mails(lab), lab.each(lambda host: host.out(STATE))
    assert tests == [f"Subject: dlock: Test of the alarm on {name}" for name in "abc"], tests
    assert run_play(a, **groups) == [0, 0, 0]
    groups["backup"] = [b, c]
    assert run_play(a, "--check", **groups) == [1, 1, 1]
    assert lab.each(lambda host: host.out(STATE)) == before
    assert run_play(a, **groups) == [1, 1, 1]
    moved = job(a)
    assert [each["host"] for each in moved["hosts"]] == ["b", "c"] and len(moved["runs"]) == 1, moved
    assert mails(lab) == tests


def change_and_remove(host):
    for line in ("service add nginx --check true", "service remove nginx", "alarm add mail ann", "alarm remove mail"):
        said = [host.out(f"dlockctl --json {line} {dry}", check=False, bound=180) for dry in ("--print", "") * 2]
        assert [json.loads(each)["changed"] for each in said] == [True, True, False, False], (line, said)
    # A repetition does not hide that the test message has failed.
    host.write("/usr/sbin/sendmail", "#!/bin/sh\nexit 75\n", 0o755)
    assert not host.ok("dlockctl alarm add mail") and not host.ok("dlockctl alarm add mail")
    host.write("/usr/sbin/sendmail", SENDMAIL, 0o755)
    assert "sent a test message" in host.out("dlockctl alarm add mail")


def run_real_programs(host):
    # The connections of the play may still be open, and the job must leave its own behind.
    host.run("dlockctl job add ping @yearly --user alice -- "
             "env ANSIBLE_SSH_CONTROL_PATH_DIR=/tmp/ping ansible -i 10.77.0.2, all -m ping")
    assert ": ok, on a" in host.out("dlockctl job run ping", bound=300)
    wait_until(lambda: re.search(r"left behind.*: ssh \(PID", host.out("journalctl -u dlock-job-ping")), "the line")

    add = "dlockctl job add secret @yearly -- 'printenv SECRET >/root/secret'"
    for value, is_refused in ((r"a\b", True), (r"'a\b'", False)):
        host.write("/etc/default/dlock-job-secret", f"SECRET={value}\n", 0o600)
        assert ("single quotes" in host.run(add).stderr) == is_refused
        assert host.out("dlockctl job run secret >/dev/null; cat /root/secret", check=False) == ("" if is_refused else r"a\b")
    host.write("/etc/environment", "PATH=$PATH:/opt/bin\n")
    assert "/etc/environment, line 1" in host.run(add).stderr and "sent a test" in host.out("dlockctl alarm test")
    host.write("/etc/environment", "")


def reboot_during_a_run(host):
    install(host)
    host.write("/etc/dlock/reboot.ini", "[reboot]\npatience = 1s\n")
    host.run("dlockctl job add long @yearly --user alice -- sleep 3600 && dlockctl reset-period long && "
             "systemctl start dlock-job-long")
    wait_until(lambda: job(host, "long")["result"] == "runs", "the run")
    require(host)
    come_back(host)
    wait_until(lambda: "(SIGTERM), ended by a reboot" in host.out("dlockctl jobs long", check=False), "the result")


@layer.needs("ansible")
def test_only_real_changes_count_and_a_moved_job_keeps_its_runs(labs):
    lab = labs.boot("a", "b", "c")
    a, b, c = lab.hosts
    prepare(lab)
    lab.each(equip)
    play_four_times(lab)
    change_and_remove(b)
    run_real_programs(a)
    reboot_during_a_run(c)


test_only_real_changes_count_and_a_moved_job_keeps_its_runs.takes_long = True


class Admin:
    """Reads the alarms in a chat, and types on one host what they advise."""

    def __init__(self, host, chat):
        self.host, self.chat = host, chat
        host.run("dlockctl alarm add webhook", stdin=f"{chat.url}/hook\n")

    def message(self):
        """Of one look of the alarm; "": none."""
        self.chat.posts.clear()
        self.host.run("systemctl start dlock-alarm", bound=180)
        return "".join(json.loads(post.body)["text"] for post in self.chat.posts)

    def follow(self, text, label):
        return self.host.out(re.search(f"{label}: (dlockctl .*)", text)[1], bound=180)

    def add_and_run(self, name, line, options=""):
        """Returns what job add says."""
        said = self.host.run(["dlockctl", "job", "add", name, "@yearly", *options.split(), "--", line]).stderr
        assert f"{name}: ok" in self.host.out(f"dlockctl job run {name}", bound=300)
        return said

    def back_up_with_agents(self):
        self.host.write("/etc/default/dlock-job-vault", "PASSPHRASE='a\\b'\n", 0o600)
        self.add_and_run("vault", "duplicity /etc/default file:///var/backups/vault && "
                                  "gpg --batch --passphrase a -c -o /root/out.gpg /etc/hostname")
        wait_until(lambda: re.search("left behind.*gpg-agent", self.host.out("journalctl -u dlock-job-vault")), "the line")
        assert self.message() == "" and not self.host.ok("pgrep gpg-agent")
        self.host.run("PASSPHRASE='a\\b' duplicity verify file:///var/backups/vault /etc/default", bound=300)

    def leave_a_helper(self):
        line = "setsid -f sleep 600"
        self.add_and_run("helper", line)
        text = self.message()
        assert text.startswith("helper left processes behind on a, and they were killed: sleep."), text
        self.add_and_run("helper", line, re.search(r"give the job (--[\w-]+)", self.follow(text, "Next step"))[1])
        assert self.message().startswith("Over: helper")

    def copy_a_redirection_of_bash(self):
        line, done = "/usr/local/bin/slow &> /dev/null", inside(self.host, "/root/done")
        advice = re.search("write (>FILE 2>&1)", self.add_and_run("slow", line))[1]
        assert "Work may have been cut off" in self.message() and not done.exists()
        assert "warning" not in self.add_and_run("slow", line.replace("&> /dev/null", advice.replace("FILE", "/dev/null")))
        assert done.exists() and self.message().startswith("Over: slow")

    def copy_commands_with_an_at_sign(self):
        self.host.write("/opt/bin/connect", '#!/bin/sh\n[ "$SITE" = office ] && [ -e /root/repaired ]\n', 0o755)
        self.host.write("/etc/default/dlock-job-openvpnx40office", "PATH=/opt/bin:/usr/bin\n")
        self.host.run("dlockctl job add openvpn@office @yearly -- connect")
        add = "dlockctl job add openvpn@office @yearly {} -- SITE=office connect"
        self.follow(self.host.run(add.format("--until-success --late-after 2h --ttl 1min"), check=False).stderr, "expected")
        assert "--ttl 60s --late-after 7200s --until-success" in self.host.out("cat /etc/systemd/system/dlock-job-openvpn*")
        # With --until-success, the alarm would wait for the grace.
        self.follow(self.host.run(add.format(""), check=False).stderr, "expected")
        assert not self.host.ok("dlockctl job run openvpn@office")
        shown = self.follow(self.message(), "Next step")
        self.host.run("touch /root/repaired")
        assert ": ok, on a" in self.follow(shown, "Repeat") and self.message().startswith("Over: openvpn@office is well")


def begin_the_spring_night(host):
    """Its clock will jump ahead by an hour soon, at a full minute. Returns that moment."""
    jump = int(time.time() + 30) // 60 * 60 + 60
    # tzfile(5), version 1: the counts, one transition, two offsets, and their names.
    zone = struct.pack(">4s16x6i iB iBB iBB", b"TZif", 0, 0, 0, 1, 2, 8, jump, 1, 0, 0, 0, 3600, 1, 4) + b"WIN\0SUM\0"
    host.run("rm /etc/localtime && cat >/etc/localtime && systemctl daemon-reload", stdin=zone)
    missing = time.strftime("%M %H * * *", time.gmtime(jump + 45 * 60))
    host.run(f"dlockctl job add night '{missing}' --late-after 30min -- true")
    return jump


def cut_a_nested_run(lab, host):
    host.write("/usr/local/sbin/backup.sh", "#!/bin/sh\ntouch /run/began\nuntil [ -e /run/end ]; do sleep 0.2; done\n", 0o755)
    (lines,) = section("dlock-jobs-reference", "TWO SCHEDULES FOR ONE TASK")
    host.run(["sh", "-ec", f"{lines}\ndlockctl job remove hourly"])
    host.run("dlockctl reset-period weekly && systemctl start dlock-job-weekly")
    wait_until(inside(host, "/run/began").exists, "the backup to begin")
    lab.cut(host)
    time.sleep(30)
    lab.heal()
    wait_until(lambda: all_connected(lab.hosts), "the host to be back")
    inside(host, "/run/end").touch()
    wait_until(lambda: job(host, "weekly")["result"] != "runs", "the end of the backup")
    assert [run["result"] for run in job(host, "weekly")["runs"]] == ["ok"], job(host, "weekly")


@layer.needs("duplicity")
def test_real_programs_raise_no_false_alarm_and_each_advice_works(labs):
    lab, (a, b, c) = three_hosts(labs)
    jump = begin_the_spring_night(c)
    for host in (a, c):
        host.write("/usr/local/bin/slow", "#!/bin/sh\nsleep 20\ntouch /root/done\n", 0o755)
    c.write("/etc/cron.d/slow", "* * * * * root /usr/local/bin/slow &> /dev/null\n")
    c.run("systemctl start cron")
    cut_a_nested_run(lab, b)
    join_bridge()
    with webhook(HERE) as chat:
        admin = Admin(a, chat)
        admin.back_up_with_agents()
        admin.leave_a_helper()
        admin.copy_a_redirection_of_bash()
        admin.copy_commands_with_an_at_sign()
        wait_until(inside(c, "/root/done").exists, "cron to finish the line that the job could not")
        wait_until(lambda: job(c, "night")["result"] == "ok", "the run at the jump of the clock")
        assert [run["due_wall_ms"] for run in job(c, "night")["runs"]] == [1000 * jump] and admin.message() == ""


test_real_programs_raise_no_false_alarm_and_each_advice_works.takes_long = True
