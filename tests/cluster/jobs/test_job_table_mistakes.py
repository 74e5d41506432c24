"""Named tables on hosts that differ: in their plain jobs, their clocks or their files."""
from days import Days
from job_hosts import Host, Site
from job_tables import deploy, deployed, work_of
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
