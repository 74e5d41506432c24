"""What job add and the guide say about a run that fails, compared with what happens."""
from days import Days
from job_hosts import Site
from kinds import needs_root
from stand_in_holds import ask_as_hold

from guides import text_of


@needs_root
def test_add_promises_a_take_over_only_with_until_success_and_warns_of_a_service():
    with Site(1) as site:
        (host,) = site.hosts
        said = host.add()[1]
        assert "if its host fails, nobody repeats it" in said and "take over" not in said and "same lock" not in said, said
        assert "another can take over within" in host.add("--until-success")[1]
        ask_as_hold(site.leader, "holder", "backup", "dlock-hold@backup.service")
        assert "the service backup has the same lock" in host.add()[1]
