"""--standby: a host runs a job only if the other hosts do not ask for it."""
import time

from days import RAN, Days
from job_hosts import Site
from job_runs import journal_of
from kinds import needs_root, takes_long
from nodes import PATIENCE, wait_until
from runs import Run


def add_job(site):
    """Returns the usual host, and the standby."""
    *_, standby, usual = site.hosts
    usual.add(at="@hourly", command=("hostname",))
    standby.add("--standby", at="@hourly", command=("hostname",))
    return usual, standby


def fire_standby_first(site, when, usual, standby):
    """The timers of two hosts can be a second apart. Returns what the commands print."""
    site.go_to(when)
    early = standby.fire()
    time.sleep(1)
    return "".join(start.communicate(timeout=PATIENCE)[0] for start in (usual.fire(), early))


@needs_root
def test_a_standby_leaves_the_due_time_to_the_other_host():
    with Site(2) as site:
        usual, standby = add_job(site)
        assert fire_standby_first(site, "01-01 13:00", usual, standby) == "web2\n"
        assert site.names() == ["web1", "web2"] and site.problems() == []
        assert standby.job("run", "backup")[0] == 0 and standby.read("output") == "web1\n"


@takes_long
def test_a_failure_costs_the_usual_host_one_turn_and_three_keep_it_back():
    def hosts_at(*hours):
        return "".join(fire_standby_first(site, f"01-01 {hour}:00", usual, standby) for hour in hours).split()

    with Site(2) as site:
        standby, usual = site.hosts
        works = ("sh", "-c", "hostname; printenv DLOCK_CONFIG_DIR | xargs -I@ test ! -e @/broken")
        assert "standby" not in usual.add(at="@hourly", command=works)[1]
        assert "only if the others are down, drained or failing" in standby.add("--standby", at="@hourly", command=works)[1]
        (usual.config / "broken").touch()
        assert hosts_at(13) == ["web2"]
        (usual.config / "broken").unlink()
        assert hosts_at(14, 15) == ["web1", "web2"] and site.problems() == []
        (usual.config / "broken").touch()
        assert hosts_at(*range(16, 23)) == 3 * ["web2", "web1"] + ["web1"] and site.problems() == ["job-host-failing"]
        (usual.config / "broken").unlink()
        assert usual.job("run", "backup")[0] == 0 and hosts_at(23) == ["web2"] and site.problems() == []


@takes_long
def test_a_standby_runs_none_of_20_due_times_until_the_other_host_is_down():
    with Site(3) as site:
        usual, standby = add_job(site)
        for hour in range(20):
            assert fire_standby_first(site, f"01-02 {hour:02}:00", usual, standby) == "web3\n", hour
        site.hosts.remove(usual)
        for hour in range(20):
            site.go_to(f"01-03 {hour:02}:00")
            usual.node.kill()
            assert standby.fire().communicate(timeout=PATIENCE)[0].splitlines()[-1] == "web2", hour
        site.hosts.append(usual)
        assert fire_standby_first(site, "01-03 20:00", usual, standby) == "web3\n"


@takes_long
def test_a_standby_takes_the_job_from_a_drained_host():
    with Site(2) as site:
        usual, standby = add_job(site)
        assert usual.ctl("drain")[0] == 0
        assert fire_standby_first(site, "01-01 13:00", standby, usual) == "web1\n"


@takes_long
def test_a_standby_keeps_its_delay_with_try_and_after_a_long_run():
    with Days() as days:
        begin = time.monotonic()
        assert days.start("--standby", "--try") == RAN and time.monotonic() - begin >= 3
        days.go_to("01-02 02:30")
        hangs = ("sh", "-c", f"until test -e {days.directory}/end; do sleep 0.05; done")
        with days.in_background("--ttl", "24h", at="30 2,3 * * *", command=hangs) as long_run:
            wait_until(lambda: days.job()["result"] == "runs", "the long run")
            days.go_to("01-02 03:30")
            journal = journal_of(days, "journal")
            with journal["stderr"], Run(days, "--at", "30 2,3 * * *", "--standby", "backup", "echo", "ran",
                                        **days.host() | journal) as standby:
                wait_until(lambda: "trying again" in (days.directory / "journal").read_text(), "the standby waits")
                (days.directory / "end").touch()
                ended = time.monotonic()
                assert standby.finish()[:2] == RAN[:2] and time.monotonic() - ended >= 3
            assert long_run.finish()[0] == 0
