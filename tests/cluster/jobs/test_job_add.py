"""dlockctl job on hosts without systemd: each has its own directory of units, and a systemctl that notes its calls."""
import json

from days import NIGHTLY, Days
from job_hosts import Host
from kinds import needs_root
from runs import NOT_FOUND, NOT_RUN, one_line

UNITS = ["dlock-job-backup,command", "dlock-job-backup.service", "dlock-job-backup.timer"]


@needs_root
def test_add_writes_the_units_runs_nothing_past_and_watches_the_job():
    with Days() as days:
        host = Host(days)
        out, error = host.add()
        assert host.files() == UNITS and all(host.read(name) in out for name in UNITS), out
        assert all(f"-01-0{day} 02:30 " in out for day in (2, 3, 4)) and "-01-05" not in out, out
        summary, times, warning = error.splitlines()
        assert "with a lease of 5 min, a run survives a silence of 3 min 48 s" in times
        assert "was added. It runs as root in /root, on " in summary and summary.endswith("/echo ran"), error
        assert "no alarm is set up" in warning, error
        assert host.read("calls") == "daemon-reload\nstart dlock-job-backup.timer\n"
        assert (host.units / "timers.target.wants/dlock-job-backup.timer").is_symlink()
        assert days.job()["runs"] == [] and days.night("01-01 12:30") == 0
        days.go_to("01-02 03:31")
        assert days.is_late()
        # An unchanged schedule moves nothing, so the alarm stays and the night is caught up.
        Host(days, "web2").add(at=" 30  02 * * * ")
        assert days.is_late() and days.night("01-02 03:32") == 1
        host.add(at="0 1 * * *")
        assert "OnCalendar=*:" in host.read(UNITS[2])
        assert days.job()["next_wall_ms"] == 1000 * days.moment("01-03 01:00")


@needs_root
def test_the_timer_has_the_minutes_in_utc():
    with Days("Asia/Kolkata") as days:
        host = Host(days)
        host.add(at="5,45 2 * * *")
        assert "\nOnCalendar=*:15,35 UTC\n" in host.read(UNITS[2])
        # When Paris skips 02:30, the job is due at 03:00.
        for schedule, minutes in (("CRON_TZ=Asia/Kathmandu @daily", "15"), (f"CRON_TZ=Europe/Paris {NIGHTLY}", "00,30")):
            host.add(at=schedule)
            assert f"\nOnCalendar=*:{minutes} UTC\n" in host.read(UNITS[2]) and days.job()["schedule"] == schedule


@needs_root
def test_add_refuses_before_it_changes_anything():
    with Days() as days:
        host, script, private = Host(days), days.directory / "script", days.directory / "private"
        for file, text in ((script, "#!/bin/sh\r\n"), (private, "#!/bin/sh\n")):
            file.write_text(text)
            file.chmod(0o700)
        for words, expected, reason in ((("/no/such/script",), NOT_FOUND, "No such file"),
                                        ((script,), NOT_FOUND, "its interpreter /bin/sh?"),
                                        (("--user", "nobody", private), NOT_RUN, "by the user nobody"),
                                        (("--user", "no-such-user", "true"), 2, "invalid --user")):
            status, out, error = host.job("add", "backup", NIGHTLY, *words)
            assert (status, out) == (expected, "") and one_line(error) and reason in error, (status, out, error)
        days.leader.stop()
        assert host.job("add", "--timeout", "100ms", "backup", NIGHTLY, "true")[0] == 4
        days.leader.bring_up()
        assert host.files() == [] and not days.job()


@needs_root
def test_run_repeats_the_job_now_and_the_next_night_still_runs():
    with Days() as days:
        host, status_file = Host(days), days.directory / "status"
        host.add(command=("sh", "-c", f"xargs test 0 = <{status_file}"))
        status_file.write_text("1")
        status, out, _ = host.job("run", "backup")
        assert status == 1 and out.startswith("backup: failed, status 123, on ") and days.is_late(), (status, out)
        status_file.write_text("0")
        status, out, _ = host.job("--json", "run", "backup")
        assert (status, json.loads(out)["result"]) == (0, "ok") and not days.is_late(), (status, out)
        assert days.night("01-01 12:30") == 0 and days.night("01-02 02:30") == 1


@needs_root
def test_run_says_so_if_the_command_is_gone():
    with Days() as days:
        host, script = Host(days), days.directory / "script"
        script.touch(0o755)
        host.add(command=(script,))
        script.unlink()
        status, _, error = host.job("run", "backup")
        assert status == 1 and "did not run" in error and "to see why: journalctl -u dlock-job-backup.service" in error, error


@needs_root
def test_remove_ends_the_alarm_a_remaining_host_revives_the_job_and_add_begins_afresh():
    with Days() as days:
        first, second = Host(days), Host(days, "web2")
        first.add()
        second.add()
        days.go_to("01-02 04:00")
        assert days.is_late()
        assert first.job("remove", "backup")[0] == 0
        assert first.files() == [] and "disable --now" in first.read("calls") and not days.job() and not days.is_late()
        assert second.job("run", "backup")[0] == 0 and days.job()["result"] == "ok"
        days.go_to("01-03 04:00")
        assert second.job("remove", "backup")[0] == 0
        first.add()
        assert not days.is_late() and days.night("01-03 04:30") == 0 and days.night("01-04 02:30") == 1
        assert days.ctl("run", "--every", "1d", "other", "true")[0] == 0
        assert first.job("remove", "other")[0] == 0 and not days.job("other")


@needs_root
def test_add_says_what_changed_and_warns_of_a_pipe():
    with Days() as days:
        host = Host(days)
        assert [json.loads(host.add("--json")[0])["changed"] for _ in range(2)] == [True, False]
        assert "is unchanged" in host.add()[1]
        error = host.add(command=("env", "PASSWORD=x", "true"))[1]
        assert "was changed" in error and host.files() == UNITS, error
        for line, warns in (("echo rows | gzip >db.gz", True), ("'echo rows | gzip >db.gz'", False)):
            screen = host.type(f'script -qec "dlockctl job add backup @daily -- {line}" /dev/null')[1]
            assert ("your shell has taken" in screen) == warns and "echo rows" in screen, screen
            assert "[Unit]" not in screen, screen
        assert "your shell" in host.type('script -qec "dlockctl job add backup @daily -- true >>log 2>&1" /dev/null')[1]


@needs_root
def test_the_line_that_add_advises_for_a_slip_runs():
    with Days() as days:
        host = Host(days)
        (host.config / "x.sh").touch(0o755)
        for slip in ("-- timeout 3h ./x.sh", "-- './x.sh --full'", "-- A=b printenv A", "-- root true",
                     "--timeout 30min -- 'true | true'", "-- test '\\%' = %"):
            said = host.type(f"dlockctl job add backup @daily {slip}")[1]
            status, said = host.follow(said, "(?:expected|did you mean)")
            assert status == 0 and "warning" not in said and host.job("run", "backup")[0] == 0, (slip, said)
