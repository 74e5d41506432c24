"""The commands of README.md, by the letter, as root on a terminal. tests/newcomer.sh runs those that call make."""
import re
import sys

import layer
from dlock import AT, NODES, ROOT, debs, wait_for_voters
from lab import wait_until
from test_guides import CODE, here

sys.path.append(str(ROOT / "tests"))
from guides import prints, readme

TEXT = (ROOT / "README.md").read_text(encoding="utf-8")
ONE_HOST, THREE_HOSTS = readme("One host with systemd"), readme("Three hosts")
TABLE = dict(re.findall(r"^\| (\w+) \| `([^`]*)` \|", TEXT, re.M))
PROMPT = re.compile(r"^\$ ((?:.*\\\n)*.*)\n((?:[^$].*\n)*)", re.M)
SOURCE = "/root/dlock"
# A program of the reader: it notes its runs.
PROGRAM = '#!/bin/sh\necho "$0" >>/var/log/runs\n'


def type_in(host, command, status=0):
    """What the terminal shows."""
    terminal = ["env", f"--chdir={SOURCE}", "SHELL=/bin/bash", "script", "-qec", command, "/dev/null"]
    done = host.run(terminal, check=False, bound=300)
    assert done.returncode == status, f"{command}: status {done.returncode}\n{done.stdout}{done.stderr}"
    return done.stdout.replace("\r", "")


def install(host):
    """The packages are where "make deb" leaves them. Returns the command that starts the nodes."""
    _, install_packages, start_nodes = ONE_HOST[0].splitlines()
    for deb in debs(names=["dlockctl", "dlock-server", "dlock-web"]):
        host.push(deb, f"{SOURCE}/build/deb/{deb.name}")
    type_in(host, install_packages)
    return start_nodes


def one_host(labs):
    (host,) = labs.boot("web1").hosts
    type_in(host, install(host))
    for node in NODES:
        wait_for_voters(host, AT[node], 3)
    return host


def wait_until_it_reads(host, command, expected):
    """A node can lag for a moment."""
    wait_until(lambda: prints(expected, host.run(command, check=False).stdout), f"{command} to print\n{expected}")


def runs(*hosts):
    return [line for host in hosts for line in host.run("cat /var/log/runs", check=False).stdout.split()]


def test_one_host(labs):
    host = one_host(labs)
    for command, expected in PROMPT.findall(ONE_HOST[1]):
        if " check " in command or "sqlite3" in command:
            wait_until_it_reads(host, command, expected)
        output = type_in(host, command, status=1 if "bob" in command else 0)
        assert prints(expected, output), f"{command}\n{output}\nis not\n{expected}"


@layer.needs("mail")
def test_what_you_get(labs):
    host = one_host(labs)
    for name in ("deploy.sh", "backup.sh"):
        host.write(f"{SOURCE}/{name}", PROGRAM, 0o755)
    host.write(f"{SOURCE}/app", "#!/bin/sh\ndlockctl observe --once --note primary\n", 0o755)
    host.write("/etc/systemd/system/myapp.service", "[Service]\nExecStart=sleep infinity\n")
    host.install_debs(debs(names=["libdlock0", "python3-dlock"]))
    commands = dict(TABLE)

    type_in(host, commands.pop("locks"))
    type_in(host, commands.pop("jobs"))
    type_in(host, "dlockctl job run backup")
    assert runs(host) == ["./deploy.sh", f"{SOURCE}/backup.sh"]
    type_in(host, commands.pop("services"))
    assert host.is_active("myapp.service") and host.ok("dlockctl check myapp")
    assert type_in(host, commands.pop("elections")) == "10.0.0.1\n"
    type_in(host, commands.pop("libraries"))
    assert " preempt " in host.out("dlockctl history db")
    type_in(host, commands.pop("alarms"))
    wait_until(lambda: host.ok("grep -r 'Test of the alarm on web1' /var/mail"), "the mail")
    type_in(host, commands.pop("monitoring"))
    for path, words in (("", "<title>"), ("metrics", "dlock_job_late"), ("v1/locks", '"myapp"')):
        assert words in host.out(f"wget -qO- http://127.0.0.1:7480/{path}")
    assert not commands, f"nobody runs {commands}"


def test_three_hosts(labs):
    """ten_minutes.py lets the timers start the same job."""
    lab = labs.boot("web1", "web2", "web3")
    first, *others = lab.hosts
    lab.each(install)
    create, join = here(THREE_HOSTS[0]).splitlines()
    (code,) = CODE.findall(printed := type_in(first, create))
    join = CODE.sub(code, join)
    assert join in printed
    for host in others:
        type_in(host, join)
    for host in lab.hosts:
        host.write("/usr/local/sbin/backup.sh", PROGRAM, 0o755)
        type_in(host, THREE_HOSTS[1])
    type_in(first, "dlockctl job run backup")
    lab.each(lambda host: host.run("systemctl start dlock-job-backup"))
    assert len(runs(*lab.hosts)) == 1
    ((command, table),) = PROMPT.findall(THREE_HOSTS[2])
    wait_until_it_reads(first, command, table.replace("12 min", "...").replace("tomorrow", "..."))


def test_it_has_no_other_commands(_):
    blocks = {heading: len(readme(heading)) for heading in re.findall(r"^## (.*)", TEXT, re.M) if readme(heading)}
    assert blocks == {"Run it, test it": 1, "One host with systemd": 2, "How it works": 1, "Three hosts": 3}, blocks
