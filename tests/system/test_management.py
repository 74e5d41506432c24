"""The play of dlock-cluster(7) keeps a rule, a job, a service and an alarm. Then real programs run as jobs."""
import json
import re

import layer
from lab import wait_until
from test_ansible import COMMAND, play, prepare
from test_reboot import come_back, install, require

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
    for value, warns, found in ((r"a\b", True, "ab"), (r"'a\b'", False, r"a\b")):
        host.write("/etc/default/dlock-job-secret", f"SECRET={value}\n", 0o600)
        assert ("single quotes" in host.run(add).stderr) == warns
        assert host.out("dlockctl job run secret >/dev/null && cat /root/secret") == found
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
