"""Runs the alarm, and collects its messages."""
import subprocess

from nodes import DLOCKCTL, PATIENCE
from runs import environment_of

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

    def start(self, host, prefix=(), dlockctl=DLOCKCTL, **variables):
        return subprocess.Popen([*prefix, dlockctl, "jobs", "--alarm"], text=True, stdin=subprocess.DEVNULL, stderr=subprocess.PIPE, cwd="/",
                                env=environment_of(self.cluster, DLOCK_CONFIG_DIR=str(self.hosts[host]), **variables))

    def subjects(self, **variables):
        return [subject for subject, _ in self.look(**variables)]

    def look(self, **variables):
        """All hosts at once. Returns (subject, text) of the new messages."""
        for process in [self.start(host, **variables) for host in range(len(self.hosts))]:
            status, error = finish(process)
            assert status == 0, error
        return self.take()

    def take(self):
        messages = [message.split("\n", 2) for message in self.sent.read_text().split("\0")[:-1]]
        self.sent.write_text("")
        assert all(user != "0" for user, _, _ in messages), messages
        return [(subject, text) for _, subject, text in messages]


def finish(process, bound=2 * PATIENCE):
    error = process.communicate(timeout=bound)[1]
    return process.returncode, error
