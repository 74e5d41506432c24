"""dlockctl job apply with systemd, beside Debian's cron and exim4."""
import collections
import json
import re
import sys
import time

import layer
from dlock import ROOT, one_host, three_hosts
from lab import wait_until
from test_crontab import OF_SYSTEMD_OR_DLOCK, differing, jobs
from test_failures import take_mail
from test_jobs import inside

sys.path.append(str(ROOT / "tests"))
from guides import section

WORK = '#!/bin/sh\necho "$(($(date +%s) / 60)) $1" >>/var/tmp/work\n'
CRONTAB = "# The shop\n* * * * * root work kept\n* * * * * root work edited old\n* * * * * root work renamed\n* * * * * root work deleted\n"


def apply(host, text, *options, check=True):
    return host.run(["dlockctl", "job", "apply", *options, "-"], stdin=text, check=check, bound=300)


def problems(host):
    return [each["text"] for each in json.loads(host.out("dlockctl --json status --problems", check=False))["problems"]]


class Minutes:
    """Each piece of work must be done once in each minute, from its first to its last."""

    def __init__(self, hosts):
        self.hosts, self.expected = hosts, collections.Counter()

    def done(self):
        return collections.Counter(line for host in self.hosts for line in inside(host, "/var/tmp/work").read_text().splitlines())

    def pass_one(self, names):
        """Returns early in the next minute, when its work has ended."""
        minute = int(time.time() // 60) + 1
        self.expected.update(f"{minute} {name}" for name in names.split())
        wait_until(lambda: self.done() >= self.expected, f"{names} in minute {minute}", 120)
        wait_until(lambda: not any(host.ok("pgrep -x 'dlockctl|CRON'") for host in self.hosts), "all starts to end")
        assert self.done() == self.expected


@layer.needs("mail")
def test_minutely_jobs_move_from_cron_and_change_host_by_host(labs):
    _, hosts = three_hosts(labs)
    a, b, c = hosts
    for host in hosts:
        host.write("/usr/local/bin/work", WORK, 0o755)
        host.write("/var/tmp/work", "")
    minutes = Minutes(hosts)
    a.write("/etc/cron.d/site", f"PATH=/usr/local/bin:/usr/bin\n{CRONTAB}")
    wait_until(lambda: time.time() % 60 < 45, "a minute in which cron can start")
    a.run("systemctl start cron")
    minutes.pass_one("kept edited renamed deleted")

    first = a.out("dlockctl job export --from /etc/cron.d/site") + "\n"
    assert "in /etc/cron.d/site, line 3; first delete" in apply(a, first, check=False).stderr
    a.run("mv /etc/cron.d/site /root/")
    apply(a, first)
    for host in b, c:
        apply(host, a.out("dlockctl job export --share '*'"))
    minutes.pass_one("kept edited renamed deleted")

    second = first.replace("edited old", "edited new").replace("work-kept: ", "first: * * * * * root work inserted\nwork-kept: ")
    assert apply(b, second).stdout == "first: added\nwork-edited-old: changed\n"
    assert problems(c) == ["The hosts of work-edited-old differ: '* * * * *' with an older command on a, c; '* * * * *' on b"]
    minutes.pass_one("inserted kept edited renamed deleted")

    for host in a, c:
        apply(host, second)
    third = second.replace("work-renamed: ", "other: ")
    a.run(re.search("First: (.*)", apply(a, third, "--remove", check=False).stderr)[1])
    assert apply(a, third, "--remove").stdout == "work-renamed: removed, but is still on b, c\nother: added\n"
    fourth = third.replace("work-deleted: ", "# ")
    apply(a, fourth, "--remove")
    minutes.pass_one("inserted kept edited renamed deleted")

    for host in b, c:
        apply(host, third, "--remove")
        apply(host, fourth, "--remove")
    minutes.pass_one("inserted kept edited renamed")
    assert problems(a) == [] and jobs(a).keys() == {"first", "work-kept", "work-edited-old", "other"}


test_minutely_jobs_move_from_cron_and_change_host_by_host.takes_long = True

# As a shell, it notes all that it gets. The last word of its line names the file.
RECORD = """#!/bin/dash
{ printf 'argument=%s\\n' "$*" "$#" | cat -n; echo "input=$(cat)"; echo "id=$(id)"; env; } >"/out/${2##* }"
"""
LINES = r"""
* * * * * root env >/out/default
SHELL=/usr/local/bin/record
* * * * * daemon a\%b a\\b a\\\%b a\b \\\\ "$A" 'b' `c` # plain
A = 'tr0ub\ador $HOME "x" #1'
B=two  words # and no comment
C="it's"
D=a\\b\%c%d`e`\
E=""
F=ä=é;€
  G	=	$A:~/bin
LOGNAME=other
* * * * *	daemon	variables
A=replaced
HOME=/var/my files
PATH=/opt/shop:/usr/bin:/bin
TZ=Asia/Tokyo
* * * * * root home
"""


def take_records(host):
    wait_until(lambda: sum("SHELL=" in file.read_text() for file in inside(host, "/out").iterdir()) == 4, "the four lines", 120)
    found = {file.name: dict(line.split("=", 1) for line in file.read_text().splitlines()) for file in inside(host, "/out").iterdir()}
    host.run("systemctl stop cron; rm -f /etc/cron.d/lines /out/*")
    return found


@layer.needs("mail")
def test_the_shell_gets_from_a_file_what_it_gets_from_cron(labs):
    host = one_host(labs)
    host.write("/usr/local/bin/record", RECORD, 0o755)
    host.write("/etc/cron.d/lines", LINES)
    named = host.out("mkdir -m 1777 /out '/var/my files'; echo A=host >>/etc/environment; echo LANG=C.UTF-8 >/etc/default/locale; "
                     "systemctl start cron; dlockctl job export --from /etc/cron.d/lines")
    of_cron = take_records(host)
    apply(host, named.replace("* * * * *", "@yearly"))
    for name in jobs(host):
        host.run(f"dlockctl job run {name}")
    of_dlock = take_records(host)
    for name, variables in of_cron.items():
        others = {key for key in differing(variables, of_dlock[name]) if not OF_SYSTEMD_OR_DLOCK.match(key)}
        assert others - {"USER"} == ({"PATH"} if name != "home" else set()), (name, variables, of_dlock[name])
    assert "tr0ub" not in host.out("systemctl show 'dlock-job-*'; grep -rs tr0ub /etc /run/systemd", user="nobody", check=False)

    host.write("/etc/default/dlock-job-home", "A=own\n")
    assert "A=own\n" in host.out("dlockctl job run home && cat /out/home") + "\n"
    host.run("apt-get purge -y dlockctl", bound=300)
    assert host.out("find /etc -name 'dlock-job-*'") == "/etc/default/dlock-job-home"


test_the_shell_gets_from_a_file_what_it_gets_from_cron.takes_long = True


@layer.needs("mail")
def test_the_file_of_the_guide_and_what_happens_to_its_jobs(labs):
    host = one_host(labs)
    host.write("/usr/local/sbin/backup.sh", "#!/bin/sh\nwhile [ -e /run/slow ]; do sleep 0.1; done\necho \"$1\" >/run/ran\n", 0o755)
    assert host.out(["sh", "-ec", "cd\n" + section("dlock-jobs-reference", "PLAIN FILES")[0]]) == "dump: added\nindex: added"
    assert host.out("cd; systemctl stop dlock-job-index.timer; dlockctl job apply site.jobs") == "index: changed"
    assert host.is_active("dlock-job-index.timer") and host.unit("dlock-job-index.timer", "UnitFileState") == "enabled"

    host.run("touch /run/slow; systemd-run --unit by-hand dlockctl job run dump")
    wait_until(lambda: jobs(host)["dump"]["result"] == "runs", "the run to begin")
    said = host.out("cd; sed -i 's/$(date.*/new/' site.jobs; for each in 1 2 3; do dlockctl job apply site.jobs & done; wait; rm /run/slow")
    wait_until(lambda: not host.is_active("by-hand"), "the run to end")
    assert said == "dump: changed" and re.fullmatch(r"[\d-]+\n", host.read("/run/ran"))
    assert host.out("dlockctl job run dump >/dev/null && cat /run/ran") == "new"

    apply(host, "MAILTO=ann\nMAILFROM=shop@example.org\ndump: @yearly daemon echo rows; echo no space >&2; exit 3\n", "--remove")
    host.write("/etc/systemd/system/dlock-job-dump.service.d/file.conf", "[Service]\nStandardOutput=append:/run/rows\nStandardError=journal\n")
    host.run("useradd -m ann; systemctl daemon-reload; ! dlockctl job run dump")
    wait_until(lambda: not host.is_active("dlock-job-dump"), "the unit to end")
    (mail,) = take_mail([host])
    assert mail["From"] == "shop@example.org" and sorted(mail.get_content().split("\n"))[-2:] == ["no space", "rows"], mail
    journal = host.out("journalctl --sync; journalctl -o cat -u dlock-job-dump")
    assert host.read("/run/rows") == "rows\n" and "no space" in journal and "dump failed with status 3" in journal, journal

    host.write("/usr/local/bin/certbot", '#!/bin/sh\necho "$*" >>/run/renewed\n', 0o755)
    host.write("/etc/systemd/system/certbot.service", "[Service]\nType=oneshot\nExecStart=certbot -q renew\n")
    host.write("/etc/systemd/system/certbot.timer", "[Timer]\nOnCalendar=00,12:00\n")
    assert "dlockctl run --at 'SCHEDULE' certbot --" in host.run("systemctl daemon-reload; ! dlockctl service add certbot.timer").stderr
    host.write("/etc/systemd/system/certbot.service.d/override.conf", *section("dlock-jobs-reference", "Keep your timer"))
    assert host.out("systemctl daemon-reload; systemctl start certbot; systemctl start certbot; cat /run/renewed") == "-q renew"


test_the_file_of_the_guide_and_what_happens_to_its_jobs.takes_long = True

# An SMTP server that greets after 10 seconds, and keeps the mail.
SLOW_SERVER = r"""#!/bin/sh
sleep 10
printf '220 slow\r\n'
while read -r line; do
        case $line in
        DATA*) printf '354 go on\r\n'; sed -u '/^\.\r$/q' >/run/mail ;;
        QUIT*) exec printf '221 bye\r\n' ;;
        esac
        printf '250 ok\r\n'
done
"""


@layer.needs("msmtp")
def test_the_mail_of_a_job_reaches_a_server_that_greets_late(labs):
    host = one_host(labs)
    host.write("/usr/local/bin/slow", SLOW_SERVER, 0o755)
    host.write("/etc/msmtprc", "account default\nhost 127.0.0.1\nport 2525\nfrom host@example.org\nsyslog off\n")
    host.run("systemd-run systemd-socket-activate --accept --inetd -l 127.0.0.1:2525 slow")
    wait_until(lambda: host.ok("grep -q ':09DD ' /proc/net/tcp"), "the server to listen")
    apply(host, "MAILTO=ops@example.org\nMAILFROM=shop@example.org\ndump: @yearly root printf 'Gr\\366sse'; false\n")
    host.run("! dlockctl job run dump")
    wait_until(lambda: not host.is_active("dlock-job-dump"), "the unit to end")
    assert "From: shop@example.org" in host.read("/run/mail") and "Gr\\xf6sse" in host.read("/run/mail")


test_the_mail_of_a_job_reaches_a_server_that_greets_late.takes_long = True


def test_a_file_applies_faster_than_job_add_and_in_linear_time(labs):
    host = one_host(labs)

    def seconds(name, count, command):
        """The timers fire at once, so it waits until their starts have ended."""
        begin = time.monotonic()
        host.run(f"for job in $(seq -f {name}%g {count}); do {command}", bound=900)
        took = time.monotonic() - begin
        wait_until(lambda: not host.ok("pgrep -x dlockctl"), "the first starts to end", 300)
        host.run("cd /etc/systemd/system; systemctl stop 'dlock-job-*'; rm dlock-job-* timers.target.wants/dlock-job-*; systemctl daemon-reload")
        return took

    from_file = 'echo "$job: @yearly root true"; done | dlockctl job apply -'
    added, few, many = seconds("a", 40, "dlockctl job add $job @yearly true; done"), seconds("b", 40, from_file), seconds("c", 400, from_file)
    print(f"40 jobs by job add: {added:.2f} s, by job apply: {few:.2f} s; 400 by job apply: {many:.2f} s")
    assert added >= 5 * few and many <= 12 * few, (added, few, many)


test_a_file_applies_faster_than_job_add_and_in_linear_time.takes_long = True
test_a_file_applies_faster_than_job_add_and_in_linear_time.runs_alone = True
