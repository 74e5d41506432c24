"""Named tables on hosts that differ: in their plain jobs, their clocks or their files."""
import json

from days import Days
from job_hosts import Host, Site
from job_tables import deploy, deployed, problems_of, work_of
from kinds import needs_root

BILL = "bill: @hourly root echo bill\n"


@needs_root
def test_a_later_host_refuses_a_table_while_its_plain_job_does_that_work() -> None:
    with Site(2) as site:
        web1, web2 = site.hosts
        assert web2.job("add", "invoices", "@hourly", "echo", "bill")[0] == 0
        deployed(web1, BILL)  # only web2 knows the command of its job
        status, _, error = deploy(web2, BILL)
        assert status == 2 and web2.follow(error, "First")[0] == 0, error
        site.go_to("01-01 13:00")
        assert "is lost" not in deployed(web2, BILL)
        assert work_of(web1, web2) == ["bill"]


@needs_root
def test_a_move_into_a_table_repeats_no_run_if_a_clock_is_behind() -> None:
    with Days() as days:
        host = Host(days)
        deployed(host, BILL, table=None)
        days.go_to("01-01 13:00")
        assert work_of(host) == ["bill"]
        host.job("pause", "bill")
        days.shift -= 300
        deployed(host, BILL)
        days.shift += 300
        assert work_of(host) == []


@needs_root
def test_the_advice_about_an_outdated_host_is_safe_to_follow() -> None:
    with Site(2) as site:
        web1, web2 = site.hosts
        old, new = (f"kept: @daily true\n{name}: @daily echo {name}\n" for name in ("old", "new"))
        deployed(web2, old, "--user", "daemon")
        deployed(web1, new, "--user", "daemon")

        assert "--remove to remove that job on all hosts" in web2.type("dlockctl job export | dlockctl job apply -")[1]
        assert "--remove to remove that job\n" in web1.type("echo '#' | dlockctl job apply --table shop -")[1]
        status, _, error = web1.ctl("jobs", "shop::old")
        assert status == 1 and "was deleted from its table" in error, error

        (problem,) = json.loads(web1.ctl("--json", "status", "--problems")[1])["problems"]
        status, said = web2.type(problem["command"].replace("USER", "daemon").replace("FILE", f"- <<END\n{new}END"))
        assert status == 0 and problems_of(web1) == [], said

        deployed(web1, old, "--user", "daemon")
        assert problems_of(web1) and web1.job("forget", "shop::new", "web2")[0] == 0 and problems_of(web1) == []
