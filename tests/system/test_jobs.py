"""A job with --every on booted hosts: one crontab line on each, real cron, and the alarm. A day is a minute here."""
import concurrent.futures
import json
import pathlib
import re
import time

from base import LAB
from dlock import three_hosts
from lab import Host, wait_until
from test_timers import all_connected

DAY_S = 60
HOUR_S = DAY_S / 24
NOTES = "/var/lib/notes"
# Appends a line with the time, and syncs it.
NOTE = f"""#!/bin/sh
echo "$(date +%s.%N) $*" | dd of={NOTES} oflag=append conv=notrunc,fsync status=none
"""
# While /run/hold exists, it waits for the test to say how it ends.
JOB = """#!/bin/sh
if [ -e /run/hold ]; then
        touch /run/began
        until [ -s /run/status ]; do sleep 0.1; done
        status=$(cat /run/status)
        rm /run/began /run/status
        [ "$status" = 0 ] || exit "$status"
fi
[ ! -e /run/fail ] || exit 28
/usr/local/bin/note success "$DLOCK_TOKEN"
"""
PROGRAMS = {
    "/usr/local/bin/note": NOTE,
    "/usr/local/sbin/backup.sh": JOB,
    # Only cron uses it.
    "/usr/sbin/sendmail": '#!/bin/sh\n/usr/local/bin/note mail "$(sed "1,/^$/d" | tr "\\n" " ")"\n',
}


def inside(host, path):
    """A file of the host, without the cost of a command in it."""
    return pathlib.Path(f"/proc/{host.leader}/root{path}")


def notes(hosts, kind):
    """(time, text) of all hosts, in order."""
    lines = [line.split(" ", 2) for host in hosts for line in inside(host, NOTES).read_text().splitlines()]
    return sorted((float(when), text) for when, each, text in lines if each == kind)


def day_of(moment):
    return int(moment // DAY_S)


def sleep_until(hour):
    """Of a day that begins when cron starts the job."""
    time.sleep((hour * HOUR_S - time.time()) % DAY_S)


def write_programs(host):
    for path, text in PROGRAMS.items():
        host.write(path, text, 0o755)
    host.write(NOTES, "", 0o666)


def set_up(host):
    """As dlock-jobs(7) says, with the times of this test."""
    host.run(f"dpkg -i {LAB}/adduser_*.deb && dpkg -i {LAB}/cron-daemon-common_*.deb && dpkg -i {LAB}/cron_*.deb", bound=300)
    write_programs(host)
    host.write("/etc/systemd/system/dlock-alarm.timer.d/short.conf", "[Timer]\nOnBootSec=1s\nOnUnitActiveSec=4s\nAccuracySec=100ms\n")
    host.run("systemctl daemon-reload && systemctl start dlock-alarm.timer")
    # The timer goes on although the host had no program when it first fired.
    wait_until(lambda: host.unit("dlock-alarm.service", "ConditionTimestampMonotonic") != "0", "the timer to fire")
    host.write("/etc/dlock/alarm.d/note", '#!/bin/sh\nnote alarm "$(id -un): $(echo "$DLOCK_TEXT" | tr "\\n" " ")"\n', 0o755)
    host.run("systemctl enable dlock-alarm.timer")
    wait_until(lambda: host.unit("dlock-alarm.service", "ExecMainStartTimestampMonotonic") != "0", "the alarm to look")
    host.run("sync")


def write_crontab(host):
    line = "dlockctl run --every 1min --until-success --ttl 12s backup -- /usr/local/sbin/backup.sh"
    host.write("/etc/cron.d/backup", f"* * * * * root {line}\n")
    host.run("sync")


class Days:
    """Each method is what happens on one day. It begins late on the day before, with all hosts up."""

    def __init__(self, lab):
        self.lab, self.hosts = lab, lab.hosts

    def prepare(self):
        wait_until(lambda: all_connected(self.hosts), "all nodes to be back")
        sleep_until(22)

    def wait_for(self, kind, text=""):
        before = notes(self.hosts, kind)
        wait_until(lambda: any(text in each[1] for each in notes(self.hosts, kind) if each not in before), f"{kind} {text}", 3 * DAY_S)

    def catch_run(self):
        """The host that runs the job. The command waits, and those of other hosts will not."""
        for host in self.hosts:
            inside(host, "/run/hold").touch()
        (runner,) = wait_until(lambda: [host for host in self.hosts if inside(host, "/run/began").exists()], "a run", 3 * DAY_S)
        for host in self.hosts:
            inside(host, "/run/hold").unlink()
        # The others have asked by then.
        time.sleep(HOUR_S)
        return runner

    def switch_off(self, hosts, how, hours):
        # Otherwise the kernel, which all hosts share, would close the connections of a dead host.
        for host in hosts:
            self.lab.cut(host)
        with concurrent.futures.ThreadPoolExecutor(len(hosts)) as pool:
            list(pool.map(how, hosts))
            self.lab.heal()
            time.sleep(hours * HOUR_S)
            for host in hosts:
                host.launch()
            list(pool.map(lambda host: host.wait_booted(may_be_degraded=True), hosts))

    def split(self):
        for host in self.hosts:
            self.lab.cut(host)

    def calm(self):
        self.wait_for("success")

    def the_first_host_fails(self):
        inside(self.catch_run(), "/run/status").write_text("3")

    def the_host_dies_during_the_run(self):
        self.switch_off([self.catch_run()], Host.kill, 8)

    def the_host_loses_power_during_the_run(self):
        self.switch_off([self.catch_run()], Host.power_cut, 2)

    def all_hosts_fail(self):
        for host in self.hosts:
            inside(host, "/run/fail").touch()
        self.wait_for("alarm", "status 28")
        for host in self.hosts:
            inside(host, "/run/fail").unlink()

    def no_majority_when_the_run_ends(self):
        runner = self.catch_run()
        self.split()
        inside(runner, "/run/status").write_text("0")
        time.sleep(10 * HOUR_S)
        self.lab.heal()

    def two_hosts_lose_power_after_the_run(self):
        self.calm()
        time.sleep(2 * HOUR_S)
        self.switch_off(self.hosts[:2], Host.power_cut, 5)

    def all_hosts_are_off_at_the_time_of_the_run(self):
        self.switch_off(self.hosts, Host.power_cut, 3)

    def no_majority_at_the_time_of_the_run(self):
        self.split()
        time.sleep(8 * HOUR_S)
        self.lab.heal()
        self.wait_for("alarm", "backup is late")


def judge(days, successes, alarms):
    """An alarm counts from the day on which it was sent until the one that ends it."""
    # Chance can give one host three faults in a row. That is a second problem, with its own alarm and end.
    of_one_host = "New: backup failed in its last 3 runs on |Over: backup has no failing host "
    alarms = [(when, re.sub(of_one_host, "", text)) for when, text in alarms]
    alarms = [(when, text) for when, text in alarms if re.search("(New|Over): backup ", text)]
    # A job that was only late is told again when its run turns out to be lost or failed. That is still one alarm.
    alarms = [(when, text) for (_, before), (when, text) in zip([(0, ""), *alarms], alarms)
              if not ("New: backup is late" in before and re.search("New: backup (was lost|failed) on ", text))]
    are_late = ["New: backup " in text for _, text in alarms]
    assert are_late == [number % 2 == 0 for number in range(len(alarms))], f"alarms and their ends do not alternate: {alarms}"
    for day in days:
        count = sum(day_of(when) == day for when, _ in successes)
        is_told = len([when for when, _ in alarms if day_of(when) <= day]) % 2 == 1
        assert count == 1 or (count == 0 and is_told), f"day {day - days[0] + 1} has {count} successes: {successes}, {alarms}"


def test_a_job_runs_once_a_day_for_ten_days_of_faults_or_people_are_told(labs):
    lab, hosts = three_hosts(labs)
    days = Days(lab)
    lab.each(set_up)
    sleep_until(4)
    lab.each(write_crontab)
    days.calm()
    wait_until(lambda: hosts[0].out("dlockctl jobs").endswith(" ok"), "the run to be listed")
    assert "in the mail from cron" in hosts[0].out("dlockctl jobs backup")
    for day in (days.the_first_host_fails, days.the_host_dies_during_the_run, days.all_hosts_fail,
                days.the_host_loses_power_during_the_run, days.no_majority_when_the_run_ends, days.two_hosts_lose_power_after_the_run,
                days.all_hosts_are_off_at_the_time_of_the_run, days.calm, days.no_majority_at_the_time_of_the_run):
        days.prepare()
        print(f"      {time.strftime('%T')} {day.__name__.replace('_', ' ')}", flush=True)
        day()
    hosts[0].write("/etc/cron.d/other", "* * * * * root echo cron can send mail\n")
    days.wait_for("alarm", "Over: backup is well again")
    mails = wait_until(lambda: notes(hosts, "mail"), "the mail of the other job")
    successes, alarms = notes(hosts, "success"), notes(hosts, "alarm")
    print(hosts[0].out("dlockctl jobs backup"), *(f"{time.ctime(when)} {text}" for when, text in sorted(alarms + mails)), sep="\n")
    assert {text.strip() for _, text in mails} == {"cron can send mail"}, mails
    judge(range(day_of(successes[0][0]), day_of(successes[-1][0]) + 1), successes, alarms)
    assert all(text.startswith("dlock-watch: ") for _, text in alarms), alarms
    runs = json.loads(hosts[0].out("dlockctl --json jobs --check backup"))["runs"]
    assert {run["token"] for run in runs if run["result"] == "ok"} == {int(token) for _, token in successes}, runs
    assert [run["result"] for run in runs].count("lost") == 2, runs


test_a_job_runs_once_a_day_for_ten_days_of_faults_or_people_are_told.takes_long = True


def test_a_migration_on_five_hosts_runs_once_and_the_others_go_on_after_its_end(labs):
    lab, (a, _, _) = three_hosts(labs, "d", "e")
    lab.each(write_programs)
    for host in lab.hosts:
        inside(host, "/run/hold").touch()
    line = "dlockctl run --once-for v4.2.0 migrate -- /usr/local/sbin/backup.sh && note started shop"
    # The last two hosts have no node.
    processes = [host.start(f"export DLOCK_SERVER=local,{a.address}:7401; {line}", bound=300) for host in lab.hosts]
    wait_until(lambda: re.search(r'"waiting":4\b', a.out("dlockctl --json list")), "four hosts to wait")
    (runner,) = wait_until(lambda: [host for host in lab.hosts if inside(host, "/run/began").exists()], "the migration")
    inside(runner, "/run/status").write_text("0")
    for host, process in zip(lab.hosts, processes):
        assert process.wait(120) == 0, (host.name, process.stderr.read())
        if host is not runner:
            wait_until(lambda host=host: f"migrate: {runner.name} did it for v4.2.0" in host.out("journalctl -o cat -t dlockctl"), "its line")
    ((ended, _),), started = notes(lab.hosts, "success"), notes(lab.hosts, "started")
    assert len(started) == 5 and started[0][0] > ended, (ended, started)
