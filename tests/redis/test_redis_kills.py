"""redis-py's Lock, Laravel and Redlock while leaders and gateways are killed."""
import collections
import contextlib
import itertools
import os
import random
import subprocess

from gateways import CLIENTS, DEBIAN_PYTHON, Gateway, allow_gateways, node_modules, two_gateways
from hosts import distant_hosts
from kinds import needs_more_packages, takes_long
from nodes import PATIENCE, STEADY, wait_until


def kill_leader(cluster):
    leader = wait_until(lambda: next((node for node in cluster.nodes if (node.status() or {}).get("role") == "leader"), None), "a leader")
    leader.kill()
    leader.bring_up()


def run_sections(count, between_kills):
    with two_gateways(settings="") as (cluster, *gateways):
        path, kills = cluster.directory / "sections", collections.Counter()
        command = [DEBIAN_PYTHON, CLIENTS / "sections.py", *(str(gateway.port) for gateway in gateways)]
        with open(path, "wb") as file, subprocess.Popen(command, stdin=subprocess.PIPE, stdout=file):
            for done in range(between_kills, count + 1, between_kills):
                wait_until(lambda done=done: path.read_bytes().count(b"section") >= done, f"{done} sections", 2 * PATIENCE)
                victim = "leaders" if kills["leaders"] <= kills["gateways"] else "gateways"
                kills[victim] += 1
                if victim == "leaders":
                    kill_leader(cluster)
                else:
                    random.choice(gateways).kill_and_start()
            wait_until(lambda: path.read_bytes().count(b"section") > count + 10, "sections after the last kill", 2 * PATIENCE)
        lines = [line.split() for line in path.read_text().split("\n")[:-1]]
    assert not [line for line in lines if line[0] == "lost"], "a lock was gone before its time"
    for kind in "section", "expires":
        holds = sorted(tuple(map(float, line[1:])) for line in lines if line[0] == kind)
        # A holder that outlives its time is not protected. On a busy machine, a few do.
        kept = [hold for hold in holds if hold[0] < hold[2]]
        for (_, end, promised), (begin, *_) in itertools.pairwise(kept):
            assert min(end, promised) <= begin, f"{kind}: a holder began {min(end, promised) - begin:.4f} s too early"
        late = sum(end > promised for _, end, promised in holds)
        print(f"      {kind}: {len(holds)} holds, {late} of them beyond their time; kills: {dict(kills)}")
        assert len(kept) > len(holds) / 2 and (kind == "expires" or late < len(holds) / 20)


@needs_more_packages
def test_200_sections():
    run_sections(200, 100)


@takes_long
def test_10000_sections():
    run_sections(10000, 200)


def run_application(command, between_kills, **environment):
    with two_gateways(settings="") as (cluster, *gateways), contextlib.ExitStack() as stack:
        path = cluster.directory / "sections"
        file = stack.enter_context(open(path, "ab"))
        workers = [stack.enter_context(subprocess.Popen([*command, str(gateway.port), str(number)], stdout=file, env=os.environ | environment))
                   for number, gateway in enumerate(gateways * 2)]
        for worker in workers:
            stack.callback(worker.kill)
        for kill in [lambda: kill_leader(cluster), gateways[0].kill_and_start, gateways[1].kill_and_start] * 3 + [lambda: None]:
            count = path.read_bytes().count(b"section") + between_kills
            wait_until(lambda count=count: path.read_bytes().count(b"section") >= count, "more sections", 2 * PATIENCE)
            kill()
        lines = [line.split() for line in path.read_text().split("\n")[:-1]]
        assert [worker.poll() for worker in workers] == [None] * 4
    assert {line[0] for line in lines} == {"section"}
    sections = sorted((int(begin), int(end)) for _, begin, end in lines if int(begin) < int(end))
    assert all(end <= begin for (_, end), (begin, _) in itertools.pairwise(sections))
    print(f"      {len(sections)} sections")


@takes_long
def test_an_application_with_laravel():
    run_application(["php", CLIENTS / "app.php"], 100)


@takes_long
def test_an_application_with_redlock():
    run_application(["node", CLIENTS / "app.cjs"], 30, NODE_PATH=str(node_modules()))


def wait_for_more_keys(gateway, number):
    """Until a worker of busy.cjs has taken more keys."""
    with contextlib.closing(gateway.client()) as client:
        assert client("DEL", f"alive/{number}") in (0, 1)
        wait_until(lambda: client("EXISTS", f"alive/{number}") == 1, "the worker takes keys")


@takes_long
def test_a_busy_service_with_a_distant_leader_while_gateways_restart():
    """Z9, Z10"""
    with distant_hosts(STEADY) as cluster, contextlib.ExitStack() as stack:
        allow_gateways(cluster)
        gateways = [stack.enter_context(Gateway(cluster, [node])) for node in cluster.followers]
        path, environment = cluster.directory / "sections", os.environ | {"NODE_PATH": str(node_modules())}
        file = stack.enter_context(open(path, "ab"))
        for number, gateway in enumerate(gateways):
            command = ["node", CLIENTS / "busy.cjs", str(gateway.port), str(number)]
            stack.callback(stack.enter_context(subprocess.Popen(command, stdout=file, env=environment)).kill)
        for done in range(1, 6):
            for _ in range(2):
                for number, gateway in enumerate(gateways):
                    wait_for_more_keys(gateway, number)
                    gateway.restart()
            wait_until(lambda done=done: path.read_bytes().count(b"\n") >= done, f"{done} sections")
        lines = [line.split() for line in path.read_text().split("\n")[:-1]]
    assert not (faults := [line for line in lines if line[0] != "section"]), faults
    sections = sorted((int(begin), int(end)) for _, begin, end in lines)
    assert all(end <= begin for (_, end), (begin, _) in itertools.pairwise(sections)), sections
