"""What job add and the guide say about a run that fails, compared with what happens."""
from days import Days
from guides import text_of
from job_hosts import Site
from kinds import needs_root
from stand_in_holds import ask_as_hold


@needs_root
def test_add_promises_a_take_over_only_with_until_success_and_warns_of_a_service():
    with Site(1) as site:
        (host,) = site.hosts
        said = host.add()[1]
        assert "if its host fails, nobody repeats it" in said and "take over" not in said and "same lock" not in said, said
        assert "another can take over within" in host.add("--until-success")[1]
        ask_as_hold(site.leader, "holder", "backup", "dlock-hold@backup.service")
        assert "the service backup has the same lock" in host.add()[1]


def test_a_frequent_job_is_late_an_hour_after_its_first_failure():
    assert "due within an hour | an hour after the first failure, unless a run has succeeded by then" in text_of("dlock-jobs")
    with Days() as days:
        def is_late_after(when, command):
            days.go_to(f"01-02 {when}")
            days.start(at="*/10 * * * *", command=(command,))
            return days.is_late()

        assert [is_late_after(when, "false") for when in ("12:00", "12:10", "12:59", "13:01")] == [False, False, False, True]
        assert not is_late_after("13:10", "true")
