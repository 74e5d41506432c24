"""Jobs, alarms and rules under a program that repeats each command on each host. The tests type what dlock advises."""
import json
import re
import shlex
import shutil
import subprocess

from days import NIGHTLY, Days
from job_hosts import Host, Site
from kinds import needs_root, takes_long
from nodes import DLOCKCTL, PATIENCE, wait_until


def changed(host, line):
    """(status, "changed") of a command. Its dry run must foretell both."""
    command, verb, rest = line.split(" ", 2)
    results = []
    for dry in ("--print", ""):
        status, out, error = host.ctl(*shlex.split(f"--json {command} {dry} {verb} {rest}"))
        assert out, (line, dry, status, error)
        results.append((status, json.loads(out)["changed"]))
    assert results[0] == results[1], (line, results)
    return results[0]


def mount(host, source, target):
    """From now on, the host has this file or directory in that place."""
    place = host.place
    bind = ["sh", "-c", 'mkdir -p /run/dlock-reboot && mount --bind "$0" "$1" && shift && exec "$@"', source, target]
    host.place = lambda: (found := place()) | {"prefix": [*found["prefix"], *bind]}


ADD, REMOVE = f"job add backup '{NIGHTLY}' -- false", "job remove backup"


@needs_root
def test_a_job_stays_monitored_until_its_last_host_removes_it():
    with Site(3) as site:
        web1, web2, web3 = site.hosts
        assert changed(web3, REMOVE) == (1, False)
        assert [changed(host, ADD) for host in (web1, web2, web1)] == [(0, True), (0, True), (0, False)]
        before = site.leader.status()["log_last"]
        assert changed(web2, ADD) == changed(web3, REMOVE) == (0, False) and site.leader.status()["log_last"] == before
        assert web1.job("run", "backup")[0] == 1
        assert [changed(web1, REMOVE) for _ in range(2)] == [(0, True), (0, False)]
        assert site.names() == ["web2"] and len(site.job()["runs"]) == 1 and site.message().startswith("backup failed")
        assert web1.follow(web1.job("remove", "backup")[1], "If a host is gone")[0] == 0
        site.wait_until_equal()
        assert not site.job()

        # It keeps its runs even if the old hosts come first.
        assert changed(web3, ADD) == (0, True) and len(site.job()["runs"]) == 1
        web1.add()
        for removal in [host.shell(f"dlockctl {REMOVE}") for host in (web1, web3)]:
            said = removal.communicate(timeout=PATIENCE)[0]
            assert removal.returncode == 0, said
        site.wait_until_equal()
        assert not site.job()


@needs_root
def test_only_a_change_of_a_rule_counts():
    with Days() as days:
        host = Host(days)
        lines = ["allow backup root"] * 2 + ["allow backup 'root daemon'"] + ["allow --remove backup"] * 2
        assert [changed(host, line) for line in lines] == [(0, True), (0, False), (0, True), (0, True), (1, False)]


@needs_root
def test_a_repeated_alarm_add_sends_nothing_once_its_test_has_succeeded():
    with Site(1) as site:
        host, prefix, sent = site.hosts[0], site.directory / "usr", site.directory / "sent"
        (prefix / "libexec/dlock").mkdir(parents=True)
        (prefix / "bin").mkdir()
        shutil.copy(DLOCKCTL, prefix / "bin")
        program = prefix / "libexec/dlock/alarm-mail"
        program.write_text(f"#!/bin/sh\ncat >>{sent}\n")
        program.chmod(0o755)

        def results(*lines):
            done = [host.type(f"DLOCKCTL={DLOCKCTL} {prefix}/bin/dlockctl --json alarm {line} 2>/dev/null") for line in lines]
            return [(status, json.loads(out)["changed"]) for status, out in done]

        assert results("add --print mail", "add mail", "add mail") == [(0, True), (1, True), (1, False)]
        sent.touch()
        sent.chmod(0o666)
        assert results("add mail", "add mail", "add --print mail", "add mail ann") == [(0, False)] * 3 + [(0, True)]
        assert sent.read_text() == "root\nann\n"
        assert results("remove --print mail", "remove mail", "remove mail") == [(0, True), (0, True), (1, False)]


@needs_root
def test_add_reads_the_variables_as_systemd_does():
    with Site(1) as site:
        host, files = site.hosts[0], site.directory / "default"
        (files / "bin").mkdir(parents=True)
        (files / "bin/only-here").symlink_to("/bin/true")
        (files / "environment").write_text("# export A=1\nexport B=1\nPATH=$PATH:/opt/bin\nC=1#one\nD='a\\b'\n")
        (files / "dlock-job-backup").write_text(f'E=se\\cret\nF="se\\cret"\nG="se\\\\cret"\nH="se" cret\nPATH="{files}/bin"\n')
        mount(host, files, "/etc/default")
        mount(host, files / "environment", "/etc/environment")
        for command in ("only-here", "only-here --full"):
            error = host.add(command=[command])[1]
            assert re.findall(r"warning: /etc/(\S+), line (\d)", error) == \
                [("environment", line) for line in "34"] + [("default/dlock-job-backup", line) for line in "134"], error
            assert error.count("warning: ") == 5 and "cret" not in error, error

        (files / "environment").write_text("")
        (files / "dlock-job-backup").write_text("SHELL=/bin/bash\n")
        status, said = host.follow(host.add(command=["true && [[ a ]]"])[1], "did you mean")
        assert status == 0 and "warning" not in said and host.job("run", "backup")[0] == 0, said

        site.ctl("run", "--every", "1d", "other", "false")
        site.write_alarm("say", 'echo "$DLOCK_SUBJECT" | cat')
        assert "other failed" in host.type(f"PATH='$PATH:/opt/bin' {DLOCKCTL} jobs --alarm")[1]


@needs_root
def test_the_advised_line_keeps_all_options():
    with Days() as days:
        host, options = Host(days), "--ttl 40s --late-after 7200s --until-success --ignore-leftovers"
        refusal = host.job("add", "backup", NIGHTLY, *options.split(), "--", "WORD=done", "printenv", "WORD")[2]
        status, said = host.follow(refusal, "expected")
        assert status == 0 and options in host.read("dlock-job-backup.service"), said
        assert host.job("run", "backup")[0] == 0 and host.read("output") == "done\n"


def test_a_run_inside_a_job_has_the_lease_of_the_job():
    with Days() as days:
        for outer, inner, ttl_ms in (((), (), 300000), (("--ttl", "20s"), (), 20000), ((), ("--ttl", "1min"), 60000)):
            days.ctl("reset-period", "backup")
            out = days.start(*outer, command=(DLOCKCTL, "run", *inner, "archive", DLOCKCTL, "-j", "show", "archive"))[1]
            assert json.loads(out)["ttl_ms"] == ttl_ms, out


@needs_root
def test_the_timer_fires_when_a_missing_time_is_due():
    with Days("Europe/Berlin") as days:
        host = Host(days)
        day = next(day for day in range(25, 32) if days.moment(f"03-{day} 04:00") - days.moment(f"03-{day} 01:00") == 7200)
        days.go_to(f"03-{day} 01:00")
        host.add("--late-after", "30min", at="45 2 * * *")
        assert "OnCalendar=*:00,45 UTC" in host.read("dlock-job-backup.timer")
        days.go_to(f"03-{day} 03:00")
        assert host.fire().communicate(timeout=PATIENCE)[0] == "ran\n"
        days.go_to(f"03-{day} 03:35")
        assert not days.is_late()


@needs_root
def test_the_result_names_the_reboot_that_ended_a_run():
    with Site(1) as site:
        host, marks = site.hosts[0], site.directory / "marks"
        marks.mkdir()
        mount(host, marks, "/run/dlock-reboot")
        for reboots in (False, True):
            site.ctl("reset-period", "backup")
            with host.shell("exec dlockctl run --at @daily backup -- sh -c 'echo; exec sleep 600'") as run:
                run.stdout.readline()
                if reboots:
                    (marks / "granted").touch()
                run.terminate()
            assert site.job().get("rebooted", False) == reboots
        assert site.message().startswith("backup failed on web1: status 143 (SIGTERM), ended by a reboot\n")
        assert "patience in /etc/dlock/reboot.ini" in site.ctl("jobs", "backup")[1]


@takes_long
def test_agents_are_no_problem_and_other_programs_are_named_until_the_option_is_given():
    with Site(1) as site:
        host = site.hosts[0]
        (site.directory / "gpg").mkdir(0o700)
        agents = (f"echo data | env -u LD_PRELOAD gpg -q --homedir {site.directory}/gpg --batch --passphrase a -c "
                  ">/dev/null && ssh-agent >/dev/null")
        host.add(command=[agents])
        assert ": ok, on " in host.job("run", "backup")[1] and site.problems() == []
        wait_until(lambda: subprocess.run(["pgrep", "-f", f"{site.directory}/gpg"], check=False).returncode, "its end")
        line = f"{agents}; sleep 600 & sleep 600 & true"
        host.add(command=[line])
        host.job("run", "backup")
        text = site.message()
        assert text.startswith("backup left processes behind on web1, and they were killed: sleep. Work may have been cut")
        host.add(re.search(r"give the job (--[\w-]+)", host.follow(text, "Next step")[1])[1], command=[line])
        assert ": ok, on " in host.job("run", "backup")[1] and site.message().startswith("Over: ")
