"""O12 and O13: a wait that cannot end and a job that keeps failing are problems, with one message each."""
import json
import re
import shlex
import subprocess

from alarm_hosts import SEND, Alarms
from commands import tool
from days import own_clock
from kinds import needs_root, takes_long
from logins import Logins
from nodes import DLOCKCTL, STEADY, Cluster, wait_until
from runs import Run, environment_of


def listed(cluster, kind):
    problems = json.loads(tool(cluster, "--json", "--problems", server=cluster.leader.address)[1])["problems"]
    return [each for each in problems if each["kind"] == kind]


def name_hosts(cluster):
    """The nodes are on host0, host1 and so on. Their clocks skip a second for each byte of the returned file."""
    skipped = cluster.directory / "skipped"
    for number, node in enumerate(cluster.nodes):
        node.prefix = ["unshare", "--uts", "sh", "-c", 'hostname "$0" && exec "$@"', f"host{number}"]
        node.environment |= own_clock(0) | {"SKIPPED": str(skipped)}
    return skipped


def check_all_say(cluster, fate):
    for words, status in ((["show"], 0), (["check"], 0), (["lock"], 1), (["lock", "--wait=10ms"], 1)):
        code, *said = tool(cluster, *words, "shipment", server=cluster.leader.address)
        assert code == status and re.search(f"{fate}.*dlockctl break --token", "".join(said)), (words, said)
    said = tool(cluster, "run", "--try", "shipment", "true", server=cluster.leader.address)[2]
    assert re.search(fate, said), said


def lose_holder(cluster, skipped, step_s):
    """The last node's host dies with a lock. Returns when it has been away for five minutes."""
    def is_away():
        """A node that has no leader for 30 seconds forgets for how long it has missed a learner."""
        assert tool(cluster, "check", "--consistent", "shipment", server=cluster.leader.address)[0] == 0
        with open(skipped, "ab") as file:
            file.write(bytes(step_s))
        return "has been away" in tool(cluster, "show", "shipment", server=cluster.leader.address)[1]

    def names_hosts():
        members = tool(cluster, "--json", "members", server=cluster.leader.address)[1]
        return all(f'"host{number}"' in members for number in range(len(cluster.nodes)))

    wait_until(names_hosts, "each node has told the name of its host")
    assert tool(cluster, "--client", "dead", "lock", "shipment")[0] == 0
    assert "break" not in tool(cluster, "show", "shipment", server=cluster.leader.address)[1]
    cluster.nodes.pop().kill()
    wait_until(is_away, "show says that the host is away")


@needs_root
def test_a_lock_without_a_lease_whose_host_is_gone_is_pointed_out_and_stays_held():
    cluster = Cluster()
    skipped = name_hosts(cluster)
    with cluster:
        lose_holder(cluster, skipped, 150)
        check_all_say(cluster, r"host2 has been away for \d+ min")
        assert not listed(cluster, "lock-abandoned")
        with Run(cluster, "--wait", "shipment", "--", "true") as waiter:
            (problem,) = wait_until(lambda: listed(cluster, "lock-abandoned"), "the wait is a problem")
            assert problem["subject"] == "shipment" and "host2 has been away" in problem["text"], problem
            assert "stay held:\n  shipment\n" in tool(cluster, "remove", "follower-2")[1]
            alarms = Alarms(cluster, SEND)
            wait_until(lambda: "was removed" in listed(cluster, "lock-abandoned")[0]["text"], "the removal is known")
            check_all_say(cluster, "host2 was removed")
            (subject,) = alarms.subjects()
            assert subject.startswith("1 client waits for the lock shipment"), subject
            assert tool(cluster, *shlex.split(problem["command"])[1:])[0] == 0
            assert waiter.process.wait() == 0
        assert alarms.subjects() == ["Over: the lock shipment is no longer held by a host that is gone"]


@takes_long
def test_a_holder_behind_ssh_is_not_lost_with_its_member():
    """Y9: not even if its machine has the member's name."""
    cluster = Cluster()
    skipped = name_hosts(cluster)
    with cluster, Logins(cluster) as logins:
        for host in ("runner", "host2"):
            environment = environment_of(cluster) | logins.variables | {"DLOCK_SERVER": logins.addresses[2]}
            subprocess.run(["unshare", "--uts", "sh", "-c", 'hostname "$0" && exec "$@"', host, DLOCKCTL, "lock", "-q", host],
                           env=environment, check=True, stdout=subprocess.DEVNULL)
        lose_holder(cluster, skipped, 150)
        for host in ("runner", "host2"):
            for words in (["show"], ["check"], ["lock"]):
                assert "break" not in "".join(tool(cluster, *words, host, server=cluster.leader.address)[1:])


@takes_long
def test_the_host_of_a_node_without_a_vote_is_away_too():
    cluster = Cluster(followers=5)
    skipped = name_hosts(cluster)
    with cluster:
        members = map(json.loads, tool(cluster, "--json", "members")[1].splitlines())
        (learner,) = (each["name"] for each in members if each["role"] == "learner")
        cluster.nodes.sort(key=lambda node: node.name == learner)
        lose_holder(cluster, skipped, 20)


@needs_root
def test_a_job_that_fails_in_every_other_run_has_one_message_and_one_at_its_end():
    def run(*commands):
        """The subjects of the messages, with a look after each run."""
        subjects = []
        for command in commands:
            assert tool(cluster, "run", f"--once-for=run-{next(numbers)}", "sync", command)[0] == (command == "false")
            subjects += alarms.subjects()
        return subjects

    numbers = iter(range(100))
    with Cluster(followers=0, settings=STEADY) as cluster:
        alarms = Alarms(cluster, SEND)
        assert len(run(*["false", "true"] * 4, "false")) == 9
        assert run(*["true", "false"] * 7, "true") == []
        assert [each["text"] for each in listed(cluster, "job-unreliable")] == ["sync failed in 12 of its last 24 runs"]
        assert run(*["true"] * 9) == ["Over: sync is well again"]
