"""L19: which starts of a job mail their output. tests/system/alarm/test_failures.py has systemd and exim4."""
import contextlib
import email.policy
import os
import pathlib
import shutil
import signal
import subprocess
import time

from commands import tool
from job_runs import HOST
from kinds import takes_long
from nodes import DLOCKCTL, PATIENCE, ROOT, Cluster
from runs import environment_of

RECORD = 'printf "%s\\n" "$(cat)" "$DLOCK_SUBJECT" "$(cat <&3)" >>"${0%/*}/sent"'


class Host:
    """dlockctl and job-mail are installed in a directory, beside a stand-in for alarm-mail."""

    def __init__(self, cluster, mailer=RECORD):
        self.cluster, self.program, self.helpers = cluster, cluster.directory / "bin/dlockctl", cluster.directory / "libexec/dlock"
        self.program.parent.mkdir()
        self.helpers.mkdir(parents=True)
        shutil.copy(DLOCKCTL, self.program)
        shutil.copy(ROOT / "src/dlockctl/run/job-mail", self.helpers)
        (self.helpers / "alarm-mail").write_text(f"#!/bin/sh\n{mailer}\n")
        (self.helpers / "alarm-mail").chmod(0o755)

    def start(self, name, line, *options, errors=subprocess.STDOUT, **variables):
        """As systemd does it."""
        variables = {"DLOCK_JOB_UNIT": "1", "MAILTO": "ann"} | variables
        environment = {name: value for name, value in environment_of(self.cluster, **variables).items() if value is not None}
        return subprocess.Popen(["sh", "-c", 'SYSTEMD_EXEC_PID=$$ exec "$@"', "sh", self.program, "run", "--at=@yearly", *options, name, "sh", "-c", line],
                                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=errors, env=environment)

    def run(self, *words, **variables):
        """The status, the journal, and the lines of the mail."""
        return self.finish(self.start(*words, **variables))

    def finish(self, process):
        journal, sent = process.communicate(timeout=PATIENCE)[0], self.helpers / "sent"
        mail = sent.read_text().splitlines() if sent.exists() else []
        sent.unlink(missing_ok=True)
        return process.returncode, journal, mail


def test_only_the_host_of_a_run_mails_its_output():
    with Cluster(followers=0) as cluster:
        host = Host(cluster)
        status, journal, (to, subject, *lines) = host.run("backup", "seq 99; echo no space >&2; exit 119")
        assert (status, to, subject) == (119, "ann", f"backup failed on {os.uname().nodename} with status 119")
        printed = journal.decode().splitlines()
        printed.remove("dlockctl: backup failed with status 119")
        assert lines == [*map(str, range(1, 100)), "no space"] and printed == [*map(str, range(1, 100)), "no space"]
        assert host.run("backup", "false")[::2] == (0, [])
        assert host.run("unwanted", "false", MAILTO="")[::2] == host.run("cron", "false", DLOCK_JOB_UNIT=None)[::2] == (1, [])
        assert tool(cluster, "lock", "held")[0] == 0 and host.run("held", "false", "--try")[::2] == (119, [])
        assert host.run("binary", r"printf 'a\0b\377c\033[31md\302\233\r\n\303\244\re'; false")[2][2:] == ["ab\\xffcd", "\u00e4", "e"]
        mixed = b"Gr\xf6\xdfe \xe2\x82\xac \xe2\x82 \xed\xa0\x80 \xc0\xaf \xf0\x9f\x94\x92 \xf4\x90\x80\x80"
        assert host.run("mixed", b"echo '%s'; false" % mixed, PERL_UNICODE="")[2][2:] == [mixed.decode(errors="backslashreplace")]

        stopped = host.start("stopped", "echo begun; exec sleep 600")
        assert stopped.stdout.readline() == b"begun\n"
        stopped.terminate()
        status, _, mail = host.finish(stopped)
        assert status == 128 + signal.SIGTERM and mail[2:] == ["begun"], mail
        broken = host.start("broken", "echo begun; exec sleep 600")
        assert broken.stdout.readline() == b"begun\n" and tool(cluster, "break", "--now", "--reason=test", "broken")[0] == 0
        assert "lost" in host.finish(broken)[2][-1]
        (host.helpers / "job-mail").unlink()
        assert b"no output is mailed\nran\n" in host.run("alone", "echo ran")[1]


def test_a_successful_run_mails_only_if_it_has_printed_something():
    with Cluster(followers=0) as cluster:
        host = Host(cluster)
        assert host.run("report", "echo 3 disks are full") == (0, b"3 disks are full\n", ["ann", f"output of report on {HOST}", "3 disks are full"])
        assert host.run("report", "echo again")[::2] == (0, []), "a skip prints a line, but is no run"
        assert host.run("warning", "echo careful >&2")[2][2:] == ["careful"]
        assert host.run("silent", "true") == (0, b"", [])
        assert host.run("failed", "false")[2][2:] == ["The run has printed nothing."]
        for number, variables in enumerate([{"MAILTO": ""}, {"MAILTO": " "}, {"MAILTO": None}, {"DLOCK_JOB_UNIT": None}]):
            assert host.run(f"off{number}", "echo done", **variables) == (0, b"done\n", []), variables
        assert host.run("unasked", "false", MAILTO=None)[::2] == (1, [])
        assert host.run("away", "true", "--try", DLOCK_SERVER="/nowhere")[::2] == (223, [])
        assert host.run("forged", r"printf '\n=always forged'")[2][1:] == [f"output of forged on {HOST}", "", "=always forged"]


def host_with_sendmail(cluster):
    """It has the real alarm-mail. Its sendmail records the arguments in one line, and then the mail."""
    sendmail = cluster.directory / "sendmail"
    sendmail.write_text(f'#!/bin/sh\n(IFS="|"; echo "$*"; cat) >{cluster.directory}/libexec/dlock/sent\n')
    sendmail.chmod(0o755)
    return Host(cluster, f'PATH={cluster.directory}:$PATH exec sh {ROOT}/src/dlockctl/alarm/alarm-mail "$@"')


def parse(sent):
    return email.message_from_string("\n".join(sent[1:]), policy=email.policy.default)


def test_a_mail_has_the_whole_output_or_says_how_much_it_lacks():
    with Cluster(followers=0) as cluster:
        host = host_with_sendmail(cluster)
        for size in 1_000_000, 1_000_001, 6_000_000:
            _, journal, sent = host.run(f"job{size}", f"seq 1000000 | head -c {size}")
            printed = journal[:size].decode()
            gap = f"\n[dlock has left out {size - 1_000_000} bytes here]\n" if size > 1_000_000 else ""
            assert journal[size:].startswith(b"sendmail has accepted"), journal[size:]
            assert parse(sent).get_content().strip() == (printed[:500_000] + gap + printed[-500_000:]).strip(), size
        sent = host.run("binary", r"head -c 3000000 /dev/zero | tr '\0' '\377'")[2]
        assert max(map(len, sent)) <= 998 and parse(sent).get_content().count("\\xff") == 1_000_000


def test_no_variable_and_no_output_adds_a_header_or_an_option():
    with Cluster(followers=0) as cluster:
        sent = host_with_sendmail(cluster).run("report", "echo Bcc: eve; echo .; echo end", MAILTO="ann, bob@example.org\n-oQ/tmp *",
                                               MAILFROM="shop\nBcc: eve", DLOCK_TEXT="other")[2]
        assert sent[0].endswith("|--|ann|bob@example.org|-oQ/tmp|*"), sent
        assert "Bcc" not in parse(sent) and parse(sent).get_content().split("\n") == ["Bcc: eve", ".", "end"], sent


def test_output_and_errors_stay_apart_if_they_lead_to_different_files():
    with Cluster(followers=0) as cluster, open(cluster.directory / "errors", "w+b") as errors:
        _, output, mail = Host(cluster, f"{RECORD}; echo accepted").run("backup", "echo rows; echo no space >&2; false", errors=errors)
        errors.seek(0)
        assert output == b"rows\n" and sorted(errors) == [b"accepted\n", b"dlockctl: backup failed with status 1\n", b"no space\n"]
        assert sorted(mail[2:]) == ["no space", "rows"], mail


def test_mailfrom_sets_the_sender():
    with Cluster(followers=0) as cluster:
        host = host_with_sendmail(cluster)
        assert host.run("none", "false")[2][:2] == ["-odi|-i|-F|dlock|--|ann", "To: ann"]
        for number, (given, header) in enumerate([("cron@example.org",) * 2, ("The shop\n <cron@example.org>", "The shop <cron@example.org>")]):
            assert host.run(f"job{number}", "false", MAILFROM=given)[2][:3] == [
                "-odi|-i|-F|dlock|-f|cron@example.org|--|ann", f"From: {header}", "To: ann"]


def test_the_journal_says_that_a_run_has_failed():
    with Cluster(followers=0) as cluster:
        host = Host(cluster)
        assert host.run("backup", "exit 3", MAILTO="")[:2] == (3, b"dlockctl: backup failed with status 3\n")
        assert b"failed" not in host.run("backup", "exit 3", MAILTO="")[1], "a skip is no failure"
        assert host.run("cron", "exit 3", DLOCK_JOB_UNIT=None)[:2] == (3, b""), "cron would mail this line"


@takes_long
def test_a_mailer_that_hangs_changes_no_result_and_keeps_no_lock():
    with Cluster(followers=0) as cluster:
        start = Host(cluster, "echo hangs; trap '' TERM; exec sleep 600").start("backup", "exit 3")
        assert b"hangs\n" in start.stdout
        begin = time.monotonic()
        assert tool(cluster, "check", "backup")[0] == 1 and "failed, status 3" in tool(cluster, "jobs")[1]
        assert b"was not mailed to ann" in start.communicate(timeout=2 * PATIENCE)[0] and start.returncode == 3
        assert time.monotonic() - begin < 31


@takes_long
def test_neither_a_signal_to_the_whole_unit_nor_an_open_output_keeps_the_mail_back():
    with Cluster(followers=0) as cluster:
        host = Host(cluster)
        start = host.start("backup", 'trap "echo signalled; exit 3" USR1; echo $$; while :; do sleep 0.05; done')
        command = int(start.stdout.readline())
        with open(f"/proc/{command}/fd/1", "wb"):
            tee = next(int(each.parent.name) for each in pathlib.Path("/proc").glob("[0-9]*/comm") if is_tee_of(each, cluster))
            os.killpg(os.getpgid(tee), signal.SIGUSR1)
            os.kill(command, signal.SIGUSR1)
            status, _, mail = host.finish(start)
        assert status == 3 and mail[2:] == [str(command), "signalled"], (status, mail)


def is_tee_of(comm, cluster):
    with contextlib.suppress(OSError):
        return comm.read_text() == "tee\n" and os.fsencode(cluster.directory) in comm.with_name("environ").read_bytes()
    return False
