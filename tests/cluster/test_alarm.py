"""dlockctl jobs --alarm: one message when jobs are late, and one when all is well again."""
import re
import shlex
import subprocess
import time

from commands import tool
from job_runs import DONE, HOST, jobs, make_late, running, skip_to
from kinds import needs_root
from nodes import DLOCKCTL, PATIENCE, STEADY, Cluster, wait_until
from runs import environment_of, run

SEND = 'printf "%s\\n%s\\n%s\\0" "$(id -u)" "$DLOCK_SUBJECT" "$DLOCK_TEXT" >>"$D/sent"'


class Alarms:
    """Hosts with an alarm.d each, whose programs write to one file."""

    def __init__(self, cluster, *programs):
        self.cluster, self.sent, self.hosts = cluster, cluster.directory / "sent", []
        cluster.directory.chmod(0o755)
        self.sent.touch()
        self.sent.chmod(0o666)
        for number, program in enumerate(programs):
            self.hosts.append(cluster.directory / f"host-{number}")
            for directory in (self.hosts[-1], self.hosts[-1] / "alarm.d"):
                directory.mkdir()
                directory.chmod(0o755)
            self.write(number, "mail", program)

    def write(self, host, name, program, mode=0o755):
        file = self.hosts[host] / "alarm.d" / name
        file.write_text(f"#!/bin/sh\n{program}\n")
        file.chmod(mode)

    def start(self, host):
        return subprocess.Popen([DLOCKCTL, "jobs", "--alarm"], text=True, stdin=subprocess.DEVNULL, stderr=subprocess.PIPE, cwd="/",
                                env=environment_of(self.cluster, DLOCK_CONFIG_DIR=str(self.hosts[host])))

    def look(self):
        """All hosts at once. Returns (subject, text) of the new messages."""
        for process in [self.start(host) for host in range(len(self.hosts))]:
            status, error = finish(process)
            assert status == 0, error
        return self.take()

    def take(self):
        messages = [message.split("\n", 2) for message in self.sent.read_text().split("\0")[:-1]]
        self.sent.write_text("")
        assert all(user != "0" for user, _, _ in messages), messages
        return [(subject, text) for _, subject, text in messages]


def finish(process):
    error = process.communicate(timeout=PATIENCE)[1]
    return process.returncode, error


@needs_root
def test_one_host_tells_each_late_job_once_and_then_that_all_is_well():
    with Cluster(followers=0, settings=STEADY) as cluster:
        alarms = Alarms(cluster, SEND, SEND, SEND)
        run(cluster, "--every", "1d", "punctual", "true")
        assert alarms.look() == []
        make_late(cluster, "backup")
        ((subject, text),) = alarms.look()
        assert re.fullmatch(r"backup is late: no success for \d+ s", subject), subject
        assert re.fullmatch(rf"backup: last success \w+ \d\d:\d\d on {re.escape(HOST)}\. No host has started it since\.\n"
                            r"Look: dlockctl jobs backup\. Not needed any more: dlockctl job remove backup", text), text
        assert alarms.look() == []
        make_late(cluster, "$(import)", command="false")
        ((subject, text),) = alarms.look()
        assert subject == "2 jobs are late: $(import), backup", subject
        assert re.match(r"\$\(import\): no success yet\. Last run .*: failed, status 1\.\nbackup: ", text), text
        # The other job is still late, which people know.
        tool(cluster, "reset-period", "$(import)")
        assert alarms.look() == []
        run(cluster, "--every", "1d", "backup", "true")
        # Nothing says that the job that was reset is well.
        assert alarms.look() == [("$(import) is no longer watched",
                                  "$(import) is no longer watched.\nNo other job is late.\nLook: dlockctl jobs")]
        assert alarms.look() == []
        make_late(cluster, "export")
        assert len(alarms.look()) == 1
        tool(cluster, "reset-period", "export")
        run(cluster, "--every", "1d", "export", "true")
        assert [subject for subject, _ in alarms.look()] == ["All jobs are well again"]
        assert alarms.look() == []
        # A word from the future does not silence later alarms.
        run(cluster, "--once-for", "9" * 18, "dlock/alarm/mail", "true")
        make_late(cluster, "report")
        assert len(alarms.look()) == 1


@needs_root
def test_50_late_jobs_are_one_message_and_the_next_host_sends_it_if_a_program_fails():
    with Cluster(followers=0, settings=STEADY) as cluster:
        alarms = Alarms(cluster, 'until [ -e "$D/fail" ]; do sleep 0.05; done; exit 7', SEND)
        names = [f"job-{number:02}" for number in range(50)]
        make_late(cluster, *names)
        first = alarms.start(0)
        wait_until(lambda: "dlock/alarm/mail" in jobs(cluster), "the first host runs its program")
        second = alarms.start(1)
        wait_until(lambda: '"waiting":1' in tool(cluster, "list", "--json")[1], "the second host stands by")
        (cluster.directory / "fail").touch()
        status, error = finish(first)
        assert status == 1 and "alarm.d/mail has not sent its message: status 7" in error, error
        assert finish(second)[0] == 0
        ((subject, text),) = alarms.take()
        assert subject == "50 jobs are late: job-49, job-48 and others", subject
        assert re.findall(r"^(job-\d+): ", text, re.M) == names[:-21:-1] and "\n30 more: " in text, text
        assert alarms.look() == []

        # Each program is told by itself. A file that its user cannot run is named, and a copy of an editor is not.
        for name, mode in (("chat=1", 0o755), ("secret", 0o700), ("mail~", 0o755), ("mail.dpkg-old", 0o755)):
            alarms.write(1, name, SEND, mode)
        status, error = finish(alarms.start(1))
        assert status == 0 and re.fullmatch(r"dlockctl: \S+/secret is left out: .*\n", error), error
        assert [each for each, _ in alarms.take()] == [subject]
        assert tool(cluster, "jobs", "--alarm", user=1000)[0] == 2


def type_advice(cluster, text, label):
    """Runs the command that the message advises after this label."""
    return tool(cluster, *shlex.split(re.search(rf"{label}: dlockctl (.*)", text)[1]))


@needs_root
def test_a_job_with_a_schedule_is_reported_when_it_fails_misses_a_night_or_hangs():
    nightly = ("--at", f"0 {(time.localtime().tm_hour + 22) % 24} * * *")
    with Cluster(followers=0, settings=STEADY) as cluster:
        alarms = Alarms(cluster, SEND)
        run(cluster, *nightly, "backup", "sh", "-c", "exit 3")
        ((subject, text),) = alarms.look()
        assert subject == f"backup failed on {HOST}: status 3", subject
        type_advice(cluster, text, "Run it now")
        assert alarms.look() == []
        assert run(cluster, *nightly, "backup", "echo", "done") == DONE
        assert [subject for subject, _ in alarms.look()] == ["All jobs are well again"]

        skip_to(cluster, 24)
        ((subject, text),) = alarms.look()
        assert re.fullmatch(r"backup is late: no run for \w+ \d\d:\d\d", subject), subject
        assert type_advice(cluster, text, "Not needed any more")[0] == 0
        assert [subject for subject, _ in alarms.look()] == ["backup is no longer watched"]
        assert alarms.look() == [] and "backup" not in jobs(cluster)

        with running(cluster, "--ttl", "10min", *nightly, name="report") as job:
            skip_to(cluster, 50)
            ((subject, text),) = alarms.look()
            assert subject == f"report still runs on {HOST}", subject
            assert type_advice(cluster, text, "Stop it")[0] == 0
            job.process.wait(PATIENCE)
        assert alarms.look() == [] and jobs(cluster)["report"]["late"]
