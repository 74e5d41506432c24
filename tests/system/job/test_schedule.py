"""Jobs with a schedule on booted hosts, with real timers, real cron and real exim4."""
import email
import json
import re
import sys
import time

import layer
from dlock import ROOT, debs, one_host, three_hosts
from lab import wait_until
from test_jobs import NOTE, NOTES, inside
from test_timers import all_connected

sys.path.append(str(ROOT / "tests"))
from guides import other_ways, section

INTERVAL_S = 120
SCHEDULE = "'*/2 * * * *' --late-after 40s"
# Files in /var/tmp say what the next run of the job $1 does.
WORK = """#!/bin/sh
if [ -e "/var/tmp/hang-$1" ]; then
        touch "/var/tmp/hangs-$1"
        exec sleep infinity
fi
[ ! -e "/var/tmp/fail-$1" ] || exit 3
/usr/local/bin/note "$1" "$DLOCK_TOKEN"
echo "run $DLOCK_TOKEN"
"""
ADD = f"dlockctl job add backup {SCHEDULE} -- /usr/local/bin/work backup"
REPORT = "/usr/local/bin/work report | mail -E -s report root"
LINE = f"dlockctl run --at {SCHEDULE} report -- bash -o pipefail -c '{REPORT}'"
JOBS = ("backup", "report")


def set_up(host):
    host.write("/usr/local/bin/note", NOTE, 0o755)
    host.write("/usr/local/bin/work", WORK, 0o755)
    host.write(NOTES, "")
    host.write("/etc/systemd/system/dlock-alarm.timer.d/short.conf",
               "[Timer]\nOnBootSec=1s\nOnUnitActiveSec=6s\nAccuracySec=100ms\n")
    (commands,) = section("dlock-jobs", "ALARMS")
    host.run(["sh", "-ec", f"systemctl daemon-reload\n{commands}\nsystemctl enable --now cron\nsync"], bound=300)


def add_jobs(host):
    assert "no alarm" not in host.run(ADD).stderr
    host.write("/etc/cron.d/report", f"*/2 * * * * root {LINE}\n")
    host.run("sync", bound=300)


class Story:
    """Each step begins before a due time. The job backup has timers, and the job report has lines for cron."""

    def __init__(self, lab):
        self.lab, self.hosts = lab, lab.hosts
        self.due, self.planned, self.watched = 0, [], JOBS
        self.mails, self.old, self.runs, self.repeats = {}, set(), {}, {name: [] for name in JOBS}

    # --- looking ---

    def up(self):
        return [host for host in self.hosts if host.is_up()]

    def job(self, name):
        done = self.up()[0].run(f"dlockctl --json jobs {name}", check=False)
        return json.loads(done.stdout) if done.returncode == 0 else {"runs": [], "late": None}

    def results(self, name, due):
        """Oldest first."""
        return [run["result"] for run in self.job(name)["runs"][::-1] if run["due_wall_ms"] == 1000 * due]

    def expect(self, **expected):
        for name, results in expected.items():
            wait_until(lambda name=name, results=results: re.fullmatch(results, " ".join(self.results(name, self.due))),
                       f"{name} to have the results {results}", 2 * INTERVAL_S)

    def read_mail(self):
        """A power cut may lose mails, so they are kept here."""
        for host in self.up():
            box = inside(host, "/var/mail/mail")
            for text in re.split(r"^From .*\n", box.read_text() if box.exists() else "", flags=re.M)[1:]:
                mail = email.message_from_string(text)
                self.mails[mail["Message-Id"]] = (mail["Subject"].removeprefix("dlock: "), mail.get_payload())
        return self.mails

    def wait_for_mail(self, subject):
        """Its text. Only mails since the beginning of the step count."""
        def texts():
            return [text for key, (each, text) in self.read_mail().items()
                    if key not in self.old and re.match(subject, each)]

        return wait_until(texts, f"the mail {subject}", 2 * INTERVAL_S)[-1]

    def wait_for_text(self, line):
        """The subject names only one of the changes."""
        wait_until(lambda: [key for key, (_, text) in self.read_mail().items()
                            if key not in self.old and re.search(line, text, re.M)], f"a mail with {line}", 2 * INTERVAL_S)

    # --- acting ---

    def mark(self, file):
        for host in self.hosts:
            inside(host, f"/var/tmp/{file}").touch()

    def unmark(self, file):
        for host in self.up():
            inside(host, f"/var/tmp/{file}").unlink(missing_ok=True)

    def next_due(self, step):
        """On a busy machine, a step may take so long that a calm due time follows it."""
        self.due = int((time.time() + 8) // INTERVAL_S + 1) * INTERVAL_S
        last = self.due - INTERVAL_S
        for name in self.watched if self.planned and last not in self.planned else ():
            wait_until(lambda name=name: self.results(name, last) == ["ok"], f"a calm run of {name}")
        self.planned.append(self.due)
        self.old = set(self.read_mail())
        print(f"      {time.strftime('%T', time.localtime(self.due))} {step}", flush=True)

    def fail(self, name):
        """The text of the alarm."""
        self.mark(f"fail-{name}")
        text = self.wait_for_mail(rf"{name} failed on \w+: status 3")
        self.unmark(f"fail-{name}")
        return text

    def hang(self, name):
        """The host of the run."""
        self.mark(f"hang-{name}")
        (host,) = wait_until(lambda: [host for host in self.hosts if inside(host, f"/var/tmp/hangs-{name}").exists()],
                             f"{name} to hang", 2 * INTERVAL_S)
        self.unmark(f"hang-{name}")
        self.unmark(f"hangs-{name}")
        return host

    def follow(self, text, label, host, check=True):
        """Types the command that follows the label."""
        (command,) = re.findall(rf"^ *{label}: (dlockctl .*)$", text, re.M)
        return host.run(command, check=check, bound=INTERVAL_S)

    def repeat(self, text, host, check=True):
        """The alarm leads to the job's runs, and those to the command that repeats it."""
        return self.follow(self.follow(text, "Next step", host).stdout, "Repeat", host, check)

    def repeat_report(self, text, host):
        said = self.repeat(text, host, check=False).stderr
        assert "type the command of its crontab line" in said, said
        host.run(LINE)
        self.repeats["report"].append(self.due)

    # --- the steps ---

    def a_success_is_repeated_and_a_host_reboots(self):
        self.expect(backup="ok", report="ok")
        assert "ok" in self.follow(self.hosts[1].out("dlockctl jobs backup"), "Repeat", self.hosts[1]).stdout
        self.repeats["backup"].append(self.due)
        self.expect(backup="ok ok")
        self.wait_for_mail("report")
        self.hosts[0].reboot()

    def the_timer_job_fails(self):
        text = self.fail("backup")
        shown = self.follow(text, "Next step", self.hosts[2]).stdout
        ((host, command),) = re.findall(r"^Output: on (\w+), (journalctl .*)$", shown, re.M)
        assert "dlock-job-backup" in next(each for each in self.hosts if each.name == host).out(command)
        assert all(host.out("systemctl is-system-running") == "running" for host in self.hosts)
        self.repeat(text, self.hosts[2])
        self.repeats["backup"].append(self.due)
        self.expect(backup="failed ok", report="ok")
        self.wait_for_mail("Over: backup is well again")

    def the_cron_job_fails(self):
        self.repeat_report(self.fail("report"), self.hosts[0])
        self.expect(backup="ok", report="failed ok")
        self.wait_for_mail("Over: report is well again")

    def a_host_reboots_during_the_cron_job(self):
        host = self.hang("report")
        self.expect(backup="ok")
        begin = time.monotonic()
        host.poweroff()
        print(f"      the shutdown took {time.monotonic() - begin:.1f} s", flush=True)
        assert time.monotonic() - begin < 45
        self.repeat_report(self.wait_for_mail(r"report (was lost|was stopped|failed)"), self.up()[0])
        self.expect(report="(lost|stopped|failed) ok")
        host.boot()

    def the_timer_job_hangs(self):
        self.hang("backup")
        self.expect(backup="runs", report="ok")
        assert "refused during a run" in self.hosts[0].run("dlockctl job run backup", check=False).stderr

    def the_hung_run_is_stopped_and_this_due_time_is_caught_up(self):
        self.follow(self.wait_for_mail("backup still runs on"), "Next step", self.hosts[1])
        self.expect(backup="ok", report="ok")

    def the_majority_is_lost_for_a_while(self):
        time.sleep(max(0, self.due - 5 - time.time()))
        for host in self.hosts:
            self.lab.cut(host)
        log = f"journalctl -t dlockctl -S @{self.due}"
        wait_until(lambda: all("trying again" in host.out(log) for host in self.hosts), "all hosts to wait",
                   2 * INTERVAL_S)
        self.lab.heal()
        self.expect(backup="ok", report="ok")
        self.wait_for_mail("report")

    def two_hosts_are_off_for_a_whole_due_time(self):
        self.mark("fail-backup")
        for host in self.hosts[1:]:
            host.run("sync", bound=300)
            host.power_cut()
        time.sleep(self.due + INTERVAL_S - 30 - time.time())

    def the_hosts_return_and_the_job_is_removed_after_a_failure(self):
        time.sleep(self.due + 2 - time.time())
        for host in self.hosts[1:]:
            host.launch()
        for host in self.hosts[1:]:
            host.wait_booted()
        self.expect(backup="failed", report="ok")
        assert all(self.job(name)["runs"][0]["missed"] == 1 for name in JOBS)
        assert " missed" in self.hosts[0].out("dlockctl jobs report")
        self.runs["backup"] = self.job("backup")["runs"]
        self.wait_for_text("^(New|Still): backup failed on")
        for host in self.hosts:
            host.run("dlockctl job remove backup")
        self.watched = ["report"]
        self.wait_for_text("^backup is no longer monitored")

    def only_the_cron_job_is_left(self):
        self.expect(report="ok")
        self.wait_for_mail("report")
        self.runs["report"] = self.job("report")["runs"]
        assert self.job("backup")["late"] is None
        assert not any("dlock-job" in host.out("systemctl list-units --all") for host in self.hosts)

    def judge(self):
        """Each due time has one run, and one more for each repeat. Each success of the report has sent its mail."""
        notes = [line.split() for host in self.hosts for line in inside(host, NOTES).read_text().splitlines()]
        for name, runs in self.runs.items():
            assert sorted(int(token) for _, job, token in notes if job == name) == \
                sorted(run["token"] for run in runs if run["result"] == "ok"), (notes, runs)
            missed, removed, last = self.planned[-3:]
            due_times = range(self.planned[0], 1 + (last if name == "report" else removed), INTERVAL_S)
            expected = [due for due in due_times if due != missed] + self.repeats[name]
            # On a busy machine, a due time may pass while the jobs are added.
            found = [due for run in runs if (due := run["due_wall_ms"] // 1000) >= self.planned[0]]
            assert sorted(found) == sorted(expected), (name, expected, runs)
        mails = list(self.read_mail().values())
        print(*(f"      mail: {subject}" for subject, _ in mails if subject != "report"), sep="\n")
        assert sorted(int(text.split()[1]) for subject, text in mails if subject == "report") == \
            sorted(int(token) for _, job, token in notes if job == "report"), mails
        assert all("could not be released" in text for subject, text in mails if subject.startswith("Cron")), mails


@layer.needs("mail")
def test_jobs_run_over_ten_due_times_of_faults_and_each_advice_works(labs):
    lab, hosts = three_hosts(labs)
    story = Story(lab)
    lab.each(set_up)
    wait_until(lambda: time.time() % INTERVAL_S < INTERVAL_S - 58, "a minute before a due time", 2 * INTERVAL_S)
    lab.each(add_jobs)
    for step in (story.a_success_is_repeated_and_a_host_reboots, story.the_timer_job_fails, story.the_cron_job_fails,
                 story.a_host_reboots_during_the_cron_job, story.the_timer_job_hangs,
                 story.the_hung_run_is_stopped_and_this_due_time_is_caught_up, story.the_majority_is_lost_for_a_while,
                 story.two_hosts_are_off_for_a_whole_due_time,
                 story.the_hosts_return_and_the_job_is_removed_after_a_failure, story.only_the_cron_job_is_left):
        if len(story.up()) == len(hosts):
            wait_until(lambda: all_connected(hosts), "all nodes to be back")
        story.next_due(step.__name__.replace("_", " "))
        step()
    story.judge()


test_jobs_run_over_ten_due_times_of_faults_and_each_advice_works.takes_long = True


def test_systemd_gives_the_command_its_words_and_its_user(labs):
    host = one_host(labs)
    words = ["", "a b", "100%", "%h", "$HOME", "${HOME}", ";", "\\", '"', "'",
             "line\nline\t", "\u00e4", "-x", "#", "\\n"]
    script = 'printf "%s\\0" "$(id -un)" "$PWD" "$@" >words'
    host.run("useradd -m ann")
    for name in ("backup", "db/it's 100%", "-x@y"):
        host.run(["dlockctl", "job", "add", "--user", "ann", "--", name, "@yearly", "--",
                  "sh", "-c", script, "-", *words])
        assert ": ok, on a" in host.out(["dlockctl", "job", "run", "--", name])
        assert host.read("/home/ann/words").split("\0")[:-1] == ["ann", "/home/ann", *words]
        host.run("rm /home/ann/words")
    verified = host.run("systemd-analyze verify --man=no /etc/systemd/system/dlock-job-*.*", check=False)
    assert verified.returncode == 0 and not verified.stdout + verified.stderr, verified.stdout + verified.stderr
    assert host.run("dlockctl job remove backup", check=False, user="ann").stderr.startswith("dlockctl: only root")
    # A second add replaces the first, also in the running timer.
    host.run("dlockctl job add backup '17 3 29 2 *' -- sh -c 'echo it fails; exit 3'")
    assert ":17:00" in host.unit("dlock-job-backup.timer", "NextElapseUSecRealtime")
    failed = host.run("dlockctl job run backup", check=False)
    assert failed.returncode == 1 and "failed, status 3" in failed.stdout, failed
    wait_until(lambda: "it fails" in host.out(failed.stdout.partition("Output there: ")[2]), "the output")
    host.run("for i in 1 2 3 4 5 6; do dlockctl job run backup; done 2>&1 | grep -c 'status 3' | grep -x 6")
    assert host.out("systemctl is-system-running") == "running"
    host.run(["dlockctl", "job", "remove", "db/it's 100%"])
    assert host.out("ls /etc/systemd/system/dlock-job-* | wc -l") == "6"


def test_without_dlockctl_no_timer_fails(labs):
    host = one_host(labs)
    host.run("dlockctl job add backup @yearly -- true")
    assert "dlock-job-backup.timer starts nothing" in host.out("apt-get -y remove dlockctl", bound=300)
    host.run("systemctl start dlock-job-backup.service")
    assert host.unit("dlock-job-backup.service", "ConditionResult") == "no"
    host.install_debs(debs(names=["dlockctl"]))
    assert host.is_active("dlock-job-backup.timer")
    host.run("apt-get -y purge dlockctl", bound=300)
    assert not host.out("find /etc/systemd /var/lib/systemd -name 'dlock-job-*'")
    assert "dlock-job" not in host.out("systemctl list-units --all")
    assert host.out("systemctl is-system-running") == "running"


@layer.needs("mail")
def test_the_examples_of_dlock_jobs(labs):
    host = one_host(labs)
    host.write("/usr/local/sbin/backup.sh", '#!/bin/sh\necho "$DLOCK_NAME $*" >>/var/log/runs\n', 0o755)
    for text in (*section("dlock-jobs", "ADD A JOB"), *section("dlock-jobs", "CHANGE, RUN OR REMOVE A JOB"),
                 *section("dlock-jobs-reference", "PREFER ONE HOST"), other_ways()[0],
                 *section("dlock-jobs-reference", "TWO SCHEDULES FOR ONE TASK")):
        host.run(["sh", "-ec", text])
    host.run("dlockctl job remove hourly && dlockctl job run import && dlockctl job run weekly")
    host.run("dlockctl job run cleanup")
    assert {"backup ", "cleanup --prune", "import ", "archive --full"} <= set(host.read("/var/log/runs").splitlines())
    (line,) = section("dlock-jobs-reference", "KEEP YOUR CRONTAB")
    host.write("/etc/cron.d/backup", line.replace("30 2 ", "* * "))
    host.run("systemctl start cron")
    wait_until(lambda: "in the mail from cron" in host.run("dlockctl jobs backup", check=False).stdout,
               "cron to run it", 180)
