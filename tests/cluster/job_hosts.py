"""Hosts of a job without systemd: each has its own directory of units, and a systemctl that notes its calls."""
import json
import os
import re
import subprocess

from days import NIGHTLY, Days
from nodes import DLOCKCTL, PATIENCE, wait_until

ENTER = ('mount --bind "$0" /etc/systemd/system && mount -t tmpfs none /run && mkdir -p /run/systemd/system && '
         'exec "$@"')
# A start runs the service to its end. A shell reads these command lines as systemd does.
SYSTEMCTL = """#!/bin/sh
shift
cd /etc/systemd/system
case $1 in
show) case "$*" in *.timer*) echo active ;; *) echo inactive ;; esac; exit ;;
start) [ "$2" != dlock-alarm.service ] || exec "$DLOCKCTL" jobs --alarm
        eval "$(sed -n 's/^EnvironmentFile=\\(.*,command-.*\\)/. \\1/p' "$2" 2>/dev/null)"
        call=$(sed -n 's/[\\]x20/" "/g; s/[$]DLOCK_COMMAND$//; s/^ExecStart=-:\\?//p' "$2")
        sh -c "$call$DLOCK_COMMAND" >>output 2>&1 ;;
esac
echo "$*" >>calls
"""


class Host:
    def __init__(self, days, name="web1", node=None):
        self.days, self.units = days, days.directory / name
        self.node, self.zone, self.config = node, None, days.directory / f"{name}.config"
        self.units.mkdir()
        (self.config / "alarm.d").mkdir(parents=True)
        self.systemctl = days.directory / "systemctl"
        self.systemctl.write_text(SYSTEMCTL)
        self.systemctl.chmod(0o755)

    def place(self):
        """The arguments for Days.host."""
        named = ["nsenter", "--uts", "-t", str(self.node.process.pid)] if self.node else []
        return {"prefix": [*named, "unshare", "--mount", "sh", "-c", ENTER, self.units], "zone": self.zone,
                "DLOCK_SYSTEMCTL": str(self.systemctl), "DLOCK_CONFIG_DIR": str(self.config),
                "DLOCK_SERVER": (self.node or self.days.leader).address}

    def ctl(self, *words):
        return self.days.ctl(*words, **self.place())

    def job(self, *words):
        return self.ctl("job", *words)

    def shell(self, line):
        host = self.days.host(**self.place())
        environment = host["environment"] | {"PATH": f"{DLOCKCTL.parent}:{os.environ['PATH']}", "SHELL": "/bin/sh"}
        return subprocess.Popen([*host["program"][:-1], "sh", "-c", line], env=environment, text=True, cwd=self.config,
                                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def type(self, line):
        """(status, output)"""
        with self.shell(line) as process:
            output = process.communicate(timeout=2 * PATIENCE)[0]
        return process.returncode, output

    def follow(self, text, before):
        """Types the command that follows these words."""
        return self.type(re.search(f"{before}: (dlockctl .*)", text)[1])

    def start_line(self, job="backup"):
        """What the service starts, as a line for a shell."""
        service = self.read(f"dlock-job-{job}.service")
        call = re.search("^ExecStart=-:?(.*)", service, re.MULTILINE)[1].replace("\\x20", '" "')
        if file := re.search("^EnvironmentFile=/etc/systemd/system/(.*,command-.*)", service, re.MULTILINE):
            value = self.read(file[1]).partition('\nDLOCK_COMMAND="')[2].removesuffix('"\n')
            return call.replace("$DLOCK_COMMAND", re.sub(r"\\(.)", r"\1", value))
        return call

    def fire(self):
        """Starts what the timer starts."""
        return self.shell(self.start_line())

    def add(self, *options, at=NIGHTLY, command=("echo", "ran")):
        status, out, error = self.job("add", "backup", at, *options, "--", *command)
        assert status == 0, (status, out, error)
        return out, error

    def files(self):
        """The name of a command's file is cut before its hashes."""
        return sorted(re.sub("(,command)-.*", r"\1", file.name) for file in self.units.glob("dlock-*"))

    def path(self, name):
        """Takes a name from files()."""
        return next(self.units.glob(f"{name}-*")) if name.endswith(",command") else self.units / name

    def read(self, name):
        return self.path(name).read_text()


class Site(Days):
    """The hosts web1, web2 and so on, each with a node. The alarm of web1 prints its messages."""

    def __init__(self, count):
        super().__init__("Etc/UTC")
        self.directory.chmod(0o755)
        for number in range(1, count):
            self.add(number)
        self.hosts = [Host(self, f"web{number}", node) for number, node in enumerate(self.nodes, 1)]
        for host in self.hosts:
            host.node.prefix = ["unshare", "--uts", "sh", "-c", 'hostname "$0" && exec "$@"', host.units.name]
        self.write_alarm("say", 'printf "%s\\n" "$DLOCK_SUBJECT" "$DLOCK_TEXT"')

    def write_alarm(self, name, line):
        program = self.hosts[0].config / "alarm.d" / name
        program.write_text(f"#!/bin/sh\n{line}\n")
        for path in (program, program.parent, program.parents[1]):
            path.chmod(0o755)

    def set_clock(self, moment):
        super().set_clock(moment)
        for node in self.followers:
            node.environment |= self.clock(self.shift)

    def go_to(self, when):
        self.kill()
        self.set_clock(self.moment(when))
        for node in self.nodes:
            node.start()
        for host in self.hosts:
            wait_until(lambda host=host: host.ctl("check", "--consistent", "none")[0] == 1, "a leader")

    def fire(self, when, *hosts):
        """The timers of these hosts, or of all, fire at once. Returns what the commands print."""
        self.go_to(when)
        output = "".join(each.communicate(timeout=PATIENCE)[0] for each in [host.fire() for host in hosts or self.hosts])
        self.wait_until_equal()
        return [line for line in output.splitlines() if not line.startswith("dlockctl: ")]

    def ctl(self, *words, **host):
        """No command reads from a node that is behind."""
        result = super().ctl(*words, **host)
        if words[0] not in ("check", "remove", "jobs"):
            self.wait_until_equal()
        return result

    def message(self):
        """Of one tick of the alarm; "": none."""
        return self.hosts[0].ctl("jobs", "--alarm")[1]

    def problems(self):
        return [each["kind"] for each in json.loads(self.ctl("--json", "status", "--problems")[1])["problems"]]

    def names(self):
        return [host["host"] for host in self.job()["hosts"]]
