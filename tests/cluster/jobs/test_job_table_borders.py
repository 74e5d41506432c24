"""Work moves into a named table and out of it, a table is retired, and a backup is restored."""
import json

from days import Days
from job_hosts import Host, Site
from job_tables import deploy, deployed, hanging_run, jobs_of, problems_of, restore_site, slow_job, work_of
from kinds import needs_root
from rescues import backup

OLD, NEW = (f"bill: @hourly root echo release-{number}\n" for number in (1, 2))


@needs_root
def test_name_user_and_schedule_make_the_same_work_in_both_directions() -> None:
    with Site(2) as site:
        web1, web2 = site.hosts
        deployed(web2, OLD, table=None)
        for other in NEW.replace("@hourly", "@daily"), NEW.replace("root", "daemon"):
            assert "warning: bill has another command than shop::bill" in deployed(web1, other, "--print")
        for host in site.hosts:
            status, _, error = deploy(host, NEW.replace("@hourly", "0 * * * *"))
            assert status == 2 and "both would run" in error, error
        assert web1.follow(error, "First")[0] == 0
        assert web2.follow(deployed(web1, NEW), "type on each host")[0] == 0

        for host in site.hosts:
            status, _, error = deploy(host, OLD, table=None)
            assert status == 2 and "the table shop seems to do the work of bill" in error, error
        assert web2.follow(error, "First")[0] == 0
        deployed(web2, OLD, table=None)
        site.go_to("01-01 13:00")
        assert work_of(web1, web2) == ["release-1"]


@needs_root
def test_namesakes_that_a_person_runs_side_by_side_can_both_be_edited() -> None:
    with Days() as days:
        host = Host(days)
        deployed(host, NEW)
        assert "warning: shop::bill may do the work of bill" in deployed(host, OLD, table=None)
        deployed(host, NEW.replace("release", "table"))
        deployed(host, OLD.replace("release", "plain"), table=None)
        assert host.job("pause", "bill")[0] == host.job("resume", "bill")[0] == 0
        days.go_to("01-01 13:00")
        assert work_of(host) == ["plain-1", "table-2"]


@needs_root
def test_no_command_runs_the_work_of_a_table_a_second_time() -> None:
    with Site(1) as site:
        (host,) = site.hosts
        plain = slow_job(site, "other-name")
        deployed(host, slow_job(site, "slow") + "sync: @daily root sleep 0\n")
        for status, _, error in deploy(host, plain, table=None), host.job("add", "nap", "@daily", "sleep", "0"):
            assert status == 2 and "both would run" in error, error
        assert list(jobs_of(host)) == ["shop::slow", "shop::sync"]

        site.go_to("01-01 13:00")
        with hanging_run(site, host, "shop::slow"):
            host.job("pause", "shop::slow")
            assert "shop::slow still runs on web1" in deploy(host, plain, table=None)[2]
        site.shift -= 300
        assert "has already run for" in deploy(host, plain, table=None)[2]
        site.shift += 300
        deployed(host, plain, table=None)

        for name in "shop::slow", "other-name":
            status, _, error = host.job("resume", name)
            assert status == 1 and jobs_of(host)[name] and host.follow(error, "First")[0] == 0, error
            deployed(host, f"EDITED={name}\n{plain}", table=None)
            assert host.job("resume", name)[0] == 0


NIGHT = "tidy: 0 4 * * * root sleep 0\n"
NOON = "tidy-noon: 0 12 * * * root sleep 0\n"


def pause_and_resume(host: Host, *names: str) -> None:
    for name in names:
        assert host.job("pause", name)[0] == 0
        status, _, error = host.job("resume", name)
        assert status == 0 and "warning" not in error, error


@needs_root
def test_one_command_runs_under_two_names_at_two_times() -> None:
    for first_table in "shop", None:
        with Days() as days:
            host = Host(days)
            files = [(NIGHT, "shop"), (NOON, None)]
            for text, table in files if first_table else reversed(files):
                assert "both" not in deployed(host, text, table=table)
            pause_and_resume(host, "shop::tidy", "tidy-noon")

            # Each may get a new time, but not that of the other.
            for text, table in (NIGHT.replace("0 4", "0 12"), "shop"), (NOON.replace("0 12", "0 4"), None):
                status, _, error = deploy(host, text, table=table)
                assert status == 2 and "both would run" in error and "another name" not in error, error
            for text, table in files:
                assert "both" not in deployed(host, text.replace(": 0", ": 30"), table=table)

            for hour in 13, 14:
                status, _, error = host.job("add", "tidy-later", f"0 {hour} * * *", "sleep", "0")
                assert status == 0, error
            pause_and_resume(host, "shop::tidy", "tidy-later")
            assert jobs_of(host) == {"shop::tidy": False, "tidy-noon": False, "tidy-later": False}


@needs_root
def test_a_refusal_of_namesakes_offers_another_name() -> None:
    namesake = NOON.replace("tidy-noon", "tidy")
    for first, second in ("shop", None), (None, "shop"):
        with Days() as days:
            host = Host(days)
            deployed(host, NIGHT, table=first)
            status, _, error = deploy(host, NIGHT, table=second)
            assert status == 2 and "another name" not in error, error
            status, _, error = deploy(host, namesake, table=second)
            assert status == 2 and "another name" in error, error
            deployed(host, NOON, table=second)


@needs_root
def test_namesakes_that_run_side_by_side_reach_another_host() -> None:
    with Site(2) as site:
        web1, web2 = site.hosts
        deployed(web1, NEW)
        deployed(web2, OLD, table=None)
        assert "so both run" in deployed(web2, NEW)


@needs_root
def test_a_rollback_to_a_job_that_is_still_paused_says_how_to_swap() -> None:
    with Days() as days:
        host = Host(days)
        deployed(host, OLD, table=None)
        host.job("pause", "bill")
        deployed(host, NEW)
        for hour, text, table in (13, OLD, None), (14, NEW, "shop"):
            assert host.type(deployed(host, text, table=table).partition("To swap them: ")[2])[0] == 0
            days.go_to(f"01-01 {hour}:00")
            assert work_of(host) == text.split()[-1:]


@needs_root
def test_a_deploy_warns_of_a_pair_whose_pause_a_restore_has_lost() -> None:
    with Site(1) as site:
        (host,) = site.hosts
        deployed(host, OLD)
        file = backup(site, "backup")
        host.job("pause", "shop::bill")
        deployed(host, OLD, table=None)
        restore_site(site, file)
        work_of(host)
        assert host.follow(deployed(host, OLD), "To stop it")[0] == 0
        site.go_to("01-01 13:00")
        assert work_of(host) == ["release-1"]


@needs_root
def test_the_last_job_of_a_table_is_said_to_go_on_elsewhere() -> None:
    with Site(2) as site:
        web1, web2 = site.hosts
        for host in site.hosts:
            deployed(host, OLD)
        said = deployed(web1, "")
        assert "shop::bill goes on running on web2, even after a boot" in said and web1.follow(said, "To stop it now")[0] == 0
        site.go_to("01-01 13:00")
        assert work_of(web2) == []


@needs_root
def test_a_job_that_has_changed_since_the_backup_is_a_problem() -> None:
    with Site(1) as site:
        (host,) = site.hosts
        deployed(host, OLD + "gone: @daily root true")
        file = backup(site, "backup")
        deployed(host, NEW)
        restore_site(site, file)
        assert work_of(host) == []
        (problem,) = json.loads(host.ctl("--json", "status", "--problems")[1])["problems"]
        assert "shop::bill" in problem["text"] and "apply its table again" in problem["text"], problem
        assert "runs nowhere" in host.ctl("jobs")[1]
        assert problem["command"] in host.ctl("jobs", "shop::bill")[1] and problem["command"] in host.job("run", "shop::gone")[2]

        assert host.type(problem["command"].replace("FILE", "shop.jobs"))[0] == 0
        site.go_to("01-01 13:00")
        assert work_of(host) == ["release-2"] and problems_of(host) == [] and list(jobs_of(host)) == ["shop::bill"]


@needs_root
def test_a_start_that_a_deploy_has_overtaken_records_no_old_command() -> None:
    with Days() as days:
        host = Host(days)
        deployed(host, OLD)
        start = host.start_line("shop::bill")
        deployed(host, NEW)
        assert host.type(start)[0] == 0 and problems_of(host) == []
