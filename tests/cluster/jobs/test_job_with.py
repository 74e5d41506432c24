"""A job with --with follows its service. Files stand in for the hold unit and the supervisor, which need booted hosts."""
import contextlib
import fcntl
import json
import os
import pathlib
import signal
import struct
import subprocess
import threading
import time

from days import NIGHTLY, Days
from job_hosts import ENTER, Host, Site
from kinds import needs_root
from nodes import BUILD, DLOCKCTL, PATIENCE, wait_until
from runs import LOST, USAGE, Run, below, is_alive, one_line

AT_WORK, WANTS_CHECK = 0, 1
AGAIN = 199
HURRY = signal.SIGURG
WITH = ("--with", "db")
# It prints its process, and ends at SIGTERM with the status 0.
LASTS = ("sh", "-c", "trap 'exit 0' TERM; echo $$; while :; do sleep 0.05; done")
IS_DEAF = ("sh", "-c", "trap '' TERM; echo $$; while :; do sleep 0.05; done")
AS_UNIT = ("sh", "-c", 'DLOCK_JOB_UNIT=1 SYSTEMD_EXEC_PID=$$ exec "$@"', "-")


class ServiceHost(Host):
    """Its /run lasts, and has the files of the service db."""

    def __init__(self, days: Days, name: str, node) -> None:
        super().__init__(days, name, node)
        self.run_directory = days.directory / f"{name}.run"
        for part in ("dlock-hold", "dlock-check"):
            (self.run_directory / part).mkdir(parents=True)
        self.gate = self.run_directory / "dlock-hold/dlock-hold@db.gate"
        self.state = self.run_directory / "dlock-check/db.state"
        self.runs = self.run_directory / "dlock-check/db+runs"
        self.passes_checks = False

    def place(self) -> dict:
        place = super().place()
        enter = ENTER.replace("-t tmpfs none", f"--bind {self.run_directory}")
        return place | {"prefix": [enter if word == ENTER else word for word in place["prefix"]],
                        "DLOCK_CHECK_DIR": "/run/dlock-check"}

    def pass_check(self) -> None:
        now = time.monotonic_ns()
        with contextlib.suppress(FileNotFoundError):
            os.utime(self.runs, ns=(now, now))

    def take_service(self, passes_checks: bool = True) -> None:
        (self.run_directory / "new").touch(0o644)
        os.utime(self.run_directory / "new", ns=(time.monotonic_ns(),) * 2)
        (self.run_directory / "new").rename(self.runs)
        self.gate.touch()
        self.state.write_text("running\n")
        self.passes_checks = passes_checks

    def is_locked(self, byte: int) -> bool:
        with open(self.runs, "rb") as file:
            found = fcntl.fcntl(file, fcntl.F_GETLK, struct.pack("hhqqi", fcntl.F_WRLCK, 0, byte, 1, 0))
        return struct.unpack("hhqqi", found)[0] != fcntl.F_UNLCK

    def start(self, *options: str, command: tuple = ("echo", "ran"), as_unit: bool = False) -> Run:
        """As cron does."""
        place = self.place()
        if as_unit:
            place["prefix"] += AS_UNIT
        return Run(self.days, "--at", NIGHTLY, *options, "backup", "--", *command, **self.days.host(**place))

    def see_runs_off(self) -> subprocess.Popen:
        """As the stop of dlock-runs@db."""
        return subprocess.Popen([*self.place()["prefix"], BUILD / "dlock-disk", "db", "--runs"], stderr=subprocess.PIPE)


class ServiceSite(Site):
    def __init__(self, count: int) -> None:
        super().__init__(count)
        self.hosts = [ServiceHost(self, f"units{number}", node) for number, node in enumerate(self.nodes)]
        self.is_over = threading.Event()

    def __enter__(self) -> "ServiceSite":
        threading.Thread(target=self.supervise, daemon=True).start()
        return super().__enter__()

    def __exit__(self, *error) -> None:
        self.is_over.set()
        return super().__exit__(*error)

    def supervise(self) -> None:
        while not self.is_over.wait(0.02):
            for host in self.hosts:
                if host.passes_checks:
                    host.pass_check()

    def wait_for_hosts(self, count: int) -> None:
        wait_until(lambda: len((self.job() or {}).get("hosts", ())) == count, f"{count} hosts have started the job")

    def results(self) -> list[tuple[str, str]]:
        """The oldest run comes first."""
        self.wait_until_equal()
        return [(run["host"], run["result"]) for run in reversed(self.job()["runs"])]

    def problem(self, kind: str) -> dict:
        listed = json.loads(self.ctl("--json", "status", "--problems")[1])["problems"]
        (found,) = [each for each in listed if each["kind"] == kind]
        return found


def read_pid(start: Run) -> int:
    start.pids = [int(start.process.stdout.readline())]
    return start.pids[0]


def command_lines(start: Run) -> str:
    return "".join(pathlib.Path(f"/proc/{pid}/cmdline").read_text() for pid in below(start.process.pid))


@needs_root
def test_starts_wait_for_the_service_and_only_its_host_runs_the_job() -> None:
    with ServiceSite(2) as site:
        one, two = site.hosts
        # A supervisor that hangs has left its last state.
        one.take_service()
        one.gate.unlink()
        with one.start(*WITH, command=("echo", "secret")) as standby, two.start("--with", "db.service") as holder:
            site.wait_for_hosts(2)
            assert site.job()["with"] == "db" and site.results() == []
            assert "secret" not in command_lines(standby) and "backup" in command_lines(standby)
            two.take_service()
            assert holder.finish() == (0, "ran\n", "") and standby.finish() == (0, "", "")
        assert site.results() == [("web2", "ok")]


@needs_root
def test_a_run_begins_only_after_a_new_check() -> None:
    with ServiceSite(2) as site:
        old, new = site.hosts
        old.take_service(passes_checks=False)
        with old.start(*WITH) as on_replica:
            wait_until(lambda: on_replica.process.poll() is not None or old.is_locked(WANTS_CHECK), "it asks for a check")
            old.state.write_text("failing\n")
            new.take_service()
            with new.start(*WITH) as on_primary:
                assert on_primary.finish()[:2] == (0, "ran\n") and on_replica.finish() == (0, "", "")
        assert site.results() == [("web2", "ok")]


@needs_root
def test_a_run_outlasts_a_restart_and_is_stopped_when_the_service_leaves() -> None:
    with ServiceSite(2) as site:
        one, two = site.hosts
        one.take_service()
        with one.start(*WITH, "--until-success", command=LASTS) as first:
            pid = read_pid(first)
            wait_until(lambda: "trap" in pathlib.Path(f"/proc/{first.process.pid}/cmdline").read_text(), "ps shows it")
            one.state.write_text("starting\n")
            with two.start(*WITH, "--until-success") as second:
                site.wait_for_hosts(2)
                assert is_alive(pid) and one.is_locked(AT_WORK)
                one.gate.unlink()
                two.take_service()
                # The next try does not pause, or it would come after a minute.
                assert second.finish(45)[:2] == (0, "ran\n")
            first.finish()
        assert site.results() == [("web1", "stopped"), ("web2", "ok")]


@needs_root
def test_the_disk_waits_for_a_run_that_ignores_sigterm_or_whose_dlockctl_hangs() -> None:
    with ServiceSite(1) as site:
        (host,) = site.hosts
        for hangs in (False, True):
            host.take_service()
            with host.start(*WITH, command=IS_DEAF) as start:
                pid = read_pid(start)
                if hangs:
                    os.kill(start.guardian(), signal.SIGSTOP)
                with host.see_runs_off() as unit:
                    assert unit.wait(PATIENCE) == 0 and not is_alive(pid)
                assert start.finish()[0] == LOST
            assert site.results()[-1] == ("web1", "stopped")
            site.ctl("reset-period", "backup")


@needs_root
def test_no_user_keeps_the_disk_mounted_when_the_lease_ends() -> None:
    with ServiceSite(1) as site:
        (host,) = site.hosts
        host.take_service(passes_checks=False)
        with open(host.runs, "rb") as file:
            # The kernel names no process for this kind of lock, so nobody can be killed.
            fcntl.fcntl(file, fcntl.F_OFD_SETLK, struct.pack("hhqqi", fcntl.F_RDLCK, 0, AT_WORK, 1, 0))
            with host.see_runs_off() as unit:
                wait_until(lambda: not host.runs.exists(), "the stop has begun")
                unit.send_signal(HURRY)
                error = unit.communicate(timeout=PATIENCE)[1]
        assert unit.returncode == 0 and b"the lease of db ends" in error, error


@needs_root
def test_the_host_of_the_service_makes_all_three_tries() -> None:
    with ServiceSite(1) as site:
        (host,) = site.hosts
        host.take_service()
        # A command that SIGTERM has ended is repeated without a pause. It prints the name of the process above its guardian.
        with host.start(*WITH, "--until-success", command=("sh", "-c", "cat /proc/$(ps -o ppid= $PPID | xargs)/comm; exit 143")) as start:
            assert start.finish()[:2] == (143, "dlockctl\n" * 3)
        site.go_to("01-02 02:30")
        with host.start(*WITH, "--until-success", command=("false",), as_unit=True) as start:
            assert start.finish()[0] == AGAIN


@needs_root
def test_a_unit_starts_again_when_the_service_arrives_but_not_for_the_status_of_its_command() -> None:
    with ServiceSite(1) as site:
        (host,) = site.hosts
        with host.start(*WITH, as_unit=True) as start:
            site.wait_for_hosts(1)
            host.take_service()
            assert start.finish()[:2] == (AGAIN, "")
        with host.start(*WITH, command=("sh", "-c", f"exit {AGAIN}"), as_unit=True) as start:
            assert start.finish()[0] == 1


@needs_root
def test_a_unit_that_waits_starts_again_when_its_job_is_changed() -> None:
    with ServiceSite(1) as site:
        (host,) = site.hosts
        host.add(*WITH)
        site.go_to("01-02 02:30")
        with host.start(*WITH, as_unit=True) as start:
            # The start may not have looked at the unit yet, so that changes again and again.
            wait_until(lambda: host.path("dlock-job-backup.service").touch() or start.process.poll() is not None, "its end")
            assert start.finish()[:2] == (AGAIN, "")


@needs_root
def test_the_command_sees_a_directory_that_has_come_with_the_service() -> None:
    with ServiceSite(1) as site:
        (host,) = site.hosts
        data = site.directory / "data"
        data.mkdir()
        with host.shell(f"cd {data} && dlockctl run --at @daily --with db backup -- ls") as start:
            site.wait_for_hosts(1)
            data.rename(site.directory / "covered")
            data.mkdir()
            (data / "rows").touch()
            host.take_service()
            assert start.communicate(timeout=PATIENCE)[0] == "rows\n"


@needs_root
def test_a_job_whose_service_runs_nowhere_names_it_before_its_first_run() -> None:
    with ServiceSite(1) as site:
        (host,) = site.hosts
        assert "this host has no service db" in host.add(*WITH)[1]
        site.go_to("01-02 04:00")
        problem = site.problem("job-missed")
        assert "It needs db to run" in problem["text"] and "timer" not in problem["text"], problem
        assert f"Schedule: {NIGHTLY} --with db" in host.ctl("jobs", "backup")[1]
        status, _, error = host.job("run", "backup")
        assert status == 1 and "needs db, which does not run" in error and not site.job()["repeats"], error
        host.take_service()
        assert host.job("run", "backup")[0] == 0 and site.problems() == []


@needs_root
def test_a_host_that_lacks_the_option_takes_no_run_and_is_a_problem() -> None:
    with ServiceSite(2) as site:
        one, two = site.hosts
        one.add(*WITH)
        assert "on web2" in two.add()[1].partition("without --with")[2]
        text = site.problem("job-hosts-differ")["text"]
        assert f"'{NIGHTLY}' --with db on web1; '{NIGHTLY}' without --with on web2" in text, text
        site.go_to("01-02 02:30")
        with two.start("--try") as start:
            assert start.finish()[:2] == (0, "") and site.results() == []
        two.take_service()
        with two.start() as start:
            assert start.finish()[:2] == (0, "ran\n") and site.problem("job-hosts-differ")
        two.gate.unlink()
        one.add()
        site.go_to("01-03 02:30")
        with two.start("--try") as start:
            assert start.finish()[:2] == (0, "ran\n") and site.problems() == []


@needs_root
def test_a_new_host_of_the_service_starts_only_a_job_with_a_run_to_repeat() -> None:
    def starts_job(service: str) -> bool:
        (two.units / "calls").write_text("")
        assert two.job("retry", "--", service)[0] == 0
        return "start dlock-job-backup.service" in two.read("calls")

    with ServiceSite(2) as site:
        one, two = site.hosts
        one.add(*WITH, "--until-success")
        two.add("--until-success")
        assert not starts_job("db")
        site.go_to("01-02 02:30")
        one.take_service()
        with one.start(*WITH, "--until-success", "--try", command=LASTS) as first:
            read_pid(first)
            one.gate.unlink()
            first.finish()
        assert site.results() == [("web1", "stopped")]
        two.take_service()
        assert not starts_job("other") and starts_job("db")
        assert site.results() == [("web1", "stopped"), ("web2", "ok")] and not starts_job("db")


@needs_root
def test_job_run_says_who_repeats_a_failed_run() -> None:
    with ServiceSite(1) as site:
        (host,) = site.hosts
        host.add("--until-success", command=("false",))
        status, said, _ = host.job("run", "backup")
        assert status == 1 and "a timer repeats the run within the hour" in said, said
        host.add("--until-success")
        status, said, _ = host.job("run", "backup")
        assert status == 0 and "repeats" not in said, said


@needs_root
def test_a_table_and_an_export_have_the_option() -> None:
    with ServiceSite(2) as site:
        one, two = site.hosts
        apply = "dlockctl job apply --table shop --user root -"
        assert one.type(f"echo 'dump: @daily true' | {apply}")[0] == 0
        assert two.type(f"echo 'dump: @daily --with=db.service true' | {apply}")[0] == 0
        assert site.job("shop::dump")["with"] == "db" and "skipped on web1" in site.problem("job-hosts-differ")["text"]
        (site.directory / "export").write_text(exported := two.job("export")[1])
        assert "--with db true" in exported, exported
        assert one.job("apply", str(site.directory / "export"))[0] == 0
        assert site.problems() == []
        status, said = one.type(f"echo 'dump: @daily --with /bin/true true' | {apply}")
        assert status != 0 and "invalid --with /bin/true: expected the name of a service" in said, said


def test_a_wrong_use_is_refused_in_one_line() -> None:
    long_schedule = ",".join(map(str, range(40))) + " * * * *"
    for words, text in ((WITH, "expected --at"),
                        (("--at", "@daily", "--with", "a b"), "the name of a service"),
                        (("--at", long_schedule, "--with", "d" * 190), "too long")):
        done = subprocess.run([DLOCKCTL, "run", *words, "backup", "true"], capture_output=True, text=True, check=False)
        assert done.returncode == USAGE and one_line(done.stderr) and text in done.stderr, done
