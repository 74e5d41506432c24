"""Hosts of 1.1.0 to 1.8.0 are upgraded under load. No job, service or key restarts, runs twice or is lost."""
import contextlib
import time

import applications
import layer
import test_jobs as jobs
from dlock import AT, BUILD, FOLLOWER_2, NODES, PATIENCE, ask, debs, preempt, wait_for_voters
from lab import Host, wait_until
from pace import paced
from services import REDIS, WITH_WEB, add, find_unlocked_code, listed, service_hosts, settle, wait_for_no_problem
from test_failover import VANISHED_S
from test_remote import ON_MEMBER
from test_service_disk import BOOKS, SANDBOX, books, move_past
from test_upgrade import contended, upgrade_without_a_question, version
from watcher import Watcher

ADDRESS = "10.77.0.100"
WITH_REDIS = (*WITH_WEB, "dlock-redis")
LONG_JOB = "sh -c 'note long begins; until [ -e /run/end ]; do sleep 1; done; note long ends'"
# Asks for a new key five times a second, as the other hosts do, until its input ends. Prints the keys that it got.
RACE = """
import os, redis, select, sys, time
gateway, losses = redis.Redis("127.0.0.1", 7479), 0
gateway.ping()
print("begun", flush=True)
while not select.select([sys.stdin], [], [], -time.time() % 0.2)[0]:
    key = round(time.time() * 5)
    try:
        if gateway.set(key, os.uname().nodename, nx=True, ex=3600):
            print(key)
    except redis.ConnectionError:
        losses += 1
assert losses <= 1, f"the gateway restarts once, but {losses} connections were lost"
"""


def wait_for_runs(hosts, kinds):
    now = time.time()
    wait_until(lambda: all(any(when > now for when, _ in jobs.notes(hosts, kind)) for kind in kinds),
               f"the next run of {kinds}", 3 * jobs.DAY_S)


def upgrade_under_load(hosts, host, names, more_load):
    node = NODES[hosts.index(host)]
    with contended(hosts, f"contended-{host.name}/") as recorder, more_load(), \
            paced(host, AT[node], what=f"upgrade of {host.name}, a client there") as client:
        upgrade_without_a_question(host, node, debs(names=names))
        goal = recorder.counts["yes"] + 1000
        wait_until(lambda: recorder.counts["yes"] > goal, "the cluster to go on", PATIENCE)
    assert client.longest < VANISHED_S


def expect_each_minute_once_and_no_alarm(hosts, kinds):
    for kind in kinds:
        minutes = [jobs.day_of(when) for when, _ in jobs.notes(hosts, kind)]
        assert minutes == list(range(minutes[0], minutes[-1] + 1)), (kind, minutes)
    messages = jobs.notes(hosts, "alarm") + jobs.notes(hosts, "mail")
    assert not messages, messages
    wait_for_no_problem(hosts)


def upgrade_in_use(hosts, names, kinds, more_load=contextlib.nullcontext, service_options=""):
    """The caller has started LONG_JOB as "report". kinds: the notes of the jobs that run each minute."""
    a, b, c = hosts

    def holders():
        tokens = [ask(c, "check", "--consistent", lock)[1]["token"] for lock in ("held", "report")]
        units = [a.unit(unit, "InvocationID") for unit in (REDIS.name, f"dlock-address@{REDIS.name}")]
        return [*tokens, *units, a.unit(REDIS.name, "MainPID"), listed(a, REDIS)["token"]]

    a.lab.each(jobs.write_crontab)
    add(hosts, REDIS, f"--address {ADDRESS} {service_options}")
    preempt(b, "held", client="holder")
    wait_for_runs(hosts, kinds)
    before = holders()
    assert all(before), before
    with Watcher(hosts, REDIS) as watcher:
        watcher.compares = False
        # Each version leads the other one, and each mix of versions has a due time.
        for host in (b, a, c):
            upgrade_under_load(hosts, host, names, more_load)
            wait_for_runs(hosts, kinds)
            assert holders() == before and not watcher.starts, (host.name, before, holders(), watcher.starts)
    assert a.out("dlockctl members").count(version(a)) == 3 and f" {ADDRESS}/" in a.out("ip address")

    b.run("touch /run/end")
    wait_until(lambda: [run["result"] for run in ask(c, "jobs", "report")[1]["runs"]] == ["ok"], "one good report")
    assert [text for _, text in jobs.notes(hosts, "long")] == ["begins", "ends"]
    expect_each_minute_once_and_no_alarm(hosts, kinds)
    # A pause needs feature level 6.
    c.run("dlockctl job add tidy @daily -- /bin/true && dlockctl job run tidy && dlockctl job pause tidy")


@layer.needs("redis")
def test_hosts_of_1_1_keep_their_jobs_and_their_service(labs):
    lab, hosts = service_hosts(labs, REDIS, packages=debs(BUILD / "released-1.1.0/build", WITH_WEB))
    a, b, _ = hosts
    lab.each(jobs.set_up)
    report = b.start(f"dlockctl run --once-per 1h report -- {LONG_JOB}", bound=1800)
    upgrade_in_use(hosts, WITH_WEB, ["success"])
    assert report.wait(PATIENCE) == 0, report.stderr.read()
    a.run(f"dlockctl service move {REDIS.name}")
    assert settle(hosts, REDIS)[0] is not a


test_hosts_of_1_1_keep_their_jobs_and_their_service.takes_long = True


def redis(host, *words):
    return host.out(["redis-cli", "-p", "7479", *words])


@contextlib.contextmanager
def racing_for_keys(hosts, won):
    """Appends (key, host) to won. At the end, each of these keys belongs to the one host that was told so."""
    racers = {host: host.start(["python3", "-c", RACE], bound=1800) for host in hosts}
    for racer in racers.values():
        assert racer.stdout.readline() == "begun\n", racer.stderr.read()
    yield
    before = len(won)
    for host, racer in racers.items():
        keys, error = racer.communicate(timeout=PATIENCE)
        assert racer.returncode == 0, (host.name, error)
        won += [(key, host.name) for key in keys.split()]
    print(f"      Redis keys: {len(won)}", flush=True)
    assert len(dict(won)) == len(won) > before
    values = hosts[0].out("redis-cli -p 7479", stdin="".join(f"get {key}\n" for key, _ in won))
    assert values.splitlines() == [name for _, name in won]


def downgrade_and_follow_the_advice(host, old):
    def refusals():
        return [text for text in host.messages(FOLLOWER_2) if "install the newer dlockd again" in text]

    host.install_debs(old, "--allow-downgrades")
    said = wait_until(refusals, "the old node to refuse the database")
    assert "has schema version 4, but this dlockd supports only versions up to 3" in said[0], said
    assert not host.is_active(FOLLOWER_2)
    upgrade_without_a_question(host, FOLLOWER_2, debs(names=WITH_REDIS))


def upgrade_with_timers_and_keys(hosts):
    """Returns the time at which the key "hour" was set."""
    a, b, c = hosts
    a.lab.each(jobs.set_up)
    a.run("dlockctl allow --yes redis-key/ dlock-redis")
    for host in hosts:
        host.run("dlockctl job add minutely '* * * * *' -- /usr/local/bin/note timer ran")
        host.run(f"dlockctl job add report @yearly -- {LONG_JOB}")
    report = b.start("dlockctl job run report", bound=1800)
    assert redis(a, "set", "endless", "one", "nx") == redis(b, "set", "hour", "two", "nx", "ex", "3600") == "OK"
    begin, won = time.monotonic(), []
    upgrade_in_use(hosts, WITH_REDIS, ["success", "timer"], lambda: racing_for_keys(hosts, won))
    assert report.wait(PATIENCE) == 0, report.stderr.read()
    wait_until(lambda: len(ask(c, "jobs", "minutely")[1]["hosts"]) == 3, "the old timers to record their hosts")
    return begin


@layer.needs("redis")
def test_hosts_of_1_2_also_keep_their_redis_keys_and_cannot_go_back(labs):
    old = debs(BUILD / "released-1.2.0/build", WITH_REDIS)
    _, hosts = service_hosts(labs, REDIS, packages=old)
    a, _, c = hosts
    begin = upgrade_with_timers_and_keys(hosts)

    downgrade_and_follow_the_advice(c, old)
    assert (redis(c, "get", "endless"), redis(c, "ttl", "endless"), redis(c, "get", "hour")) == ("one", "-1", "two")
    # Time without a leader prolongs a key.
    assert -2 < int(redis(c, "ttl", "hour")) - (begin + 3600 - time.monotonic()) < VANISHED_S
    assert redis(c, "del", "hour") == "1" and redis(a, "set", "hour", "three", "nx") == "OK"
    settle(hosts, REDIS)
    a.run(f"dlockctl service move {REDIS.name} c")
    assert settle(hosts, REDIS)[0] is c


test_hosts_of_1_2_also_keep_their_redis_keys_and_cannot_go_back.takes_long = True


def upgrade_with_a_disk(labs, release, holding=lambda _: contextlib.nullcontext()):
    with books(labs, "-O mmp", fsck=0, packages=debs(BUILD / release / "build", WITH_REDIS)) as (hosts, _):
        a, _, c = hosts

        def invocations():
            return [a.unit(unit, "InvocationID") for unit in ("books", "srv-books.mount")]

        a.lab.each(lambda host: host.run(f"systemctl -q enable --now {REDIS.name}"))
        before = invocations()
        with Watcher(hosts, BOOKS) as watcher:
            watcher.compares = False
            with holding(hosts):
                upgrade_with_timers_and_keys(hosts)
            assert invocations() == before and not watcher.starts
            assert (redis(c, "get", "endless"), redis(c, "get", "hour")) == ("one", "two")
            move_past(hosts, SANDBOX, 1)


@layer.needs("redis")
def test_hosts_of_1_3_also_keep_their_service_on_a_shared_disk(labs):
    upgrade_with_a_disk(labs, "released-1.3.0")


test_hosts_of_1_3_also_keep_their_service_on_a_shared_disk.takes_long = True


@contextlib.contextmanager
def holding_through_ssh(hosts):
    """Alice on the last host reaches the other two through ssh. Her command runs all the time, under one token."""
    *members, runner = hosts
    key = runner.out("ssh-keygen -q -N '' -t ed25519 -f ~/.ssh/id_ed25519 && cat ~/.ssh/id_ed25519.pub", user="alice")
    for host in members:
        host.run(f"set -e; systemctl start ssh; KEY='{key}'\n{ON_MEMBER}")
    holder = runner.start("ssh-keyscan a b >~/.ssh/known_hosts 2>/dev/null; exec dlockctl --server ssh://ci@a,ssh://ci@b "
                          "run --ttl 10s ci/deploy -- sh -c 'echo $DLOCK_TOKEN; exec cat'", user="alice", bound=1800)
    token = holder.stdout.readline()
    assert token, holder.stderr.read()
    yield
    last_token = ask(runner, "check", "--consistent", "ci/deploy")[1]["token"]
    end = (*holder.communicate(timeout=PATIENCE), holder.returncode)
    assert (f"{last_token}\n", *end) == (token, "", "", 0), (end, runner.out("dlockctl history ci/deploy"))


@layer.needs("redis")
def test_hosts_of_1_4_also_keep_a_holder_behind_ssh(labs):
    upgrade_with_a_disk(labs, "released-1.4.0", holding_through_ssh)


test_hosts_of_1_4_also_keep_a_holder_behind_ssh.takes_long = True


def runs_installed_program(host, unit):
    return not host.out(f"readlink /proc/{host.unit(unit, 'MainPID')}/exe").endswith("(deleted)")


@contextlib.contextmanager
def expecting_the_repairs(hosts):
    """No command follows the upgrade. So the packages alone must repair the services that run, and the jobs that exist."""
    a = hosts[0]
    a.run("echo MAILTO=root >/etc/default/dlock-job-broken && dlockctl job add broken @yearly -- 'echo no space; exit 3'")
    assert find_unlocked_code(a, BOOKS.hold)
    yield
    for service in BOOKS, REDIS:
        unlocked = find_unlocked_code(a, service.hold) + find_unlocked_code(a, service.supervisor)
        assert not unlocked, unlocked
        assert all(runs_installed_program(host, unit) for host in hosts for unit in (service.hold, service.supervisor))
    for host in hosts:
        assert "OnUnitInactiveUSec=1h 1min" in host.unit("dlock-job-minutely.timer", "TimersMonotonic")
    assert "failed, status 3" in a.run("dlockctl job run broken", check=False).stdout
    ((_, mail),) = wait_until(lambda: jobs.notes(hosts, "mail"), "the mail of the job")
    assert "no space" in mail, mail
    a.run("dlockctl job remove broken")


@layer.needs("redis")
def test_hosts_of_1_5_get_the_repairs_for_their_running_services_and_their_jobs(labs):
    upgrade_with_a_disk(labs, "released-1.5.0", expecting_the_repairs)


test_hosts_of_1_5_get_the_repairs_for_their_running_services_and_their_jobs.takes_long = True


@layer.needs("redis")
def test_hosts_of_1_6_keep_ten_jobs_which_job_apply_then_adopts(labs):
    lab, hosts = service_hosts(labs, REDIS, packages=debs(BUILD / "released-1.6.0/build", WITH_WEB))
    a, b, c = hosts
    names = [f"task{number}" for number in range(9)]

    def tokens_of_runs():
        return {(name, run["token"]) for name in (*names, "report") for run in ask(c, "jobs", name)[1]["runs"]}

    lab.each(jobs.set_up)
    for host in hosts:
        for name in names:
            host.run(f"dlockctl job add {name} '* * * * *' -- /usr/local/bin/note {name} ran")
        host.run(f"dlockctl job add report @yearly -- {LONG_JOB}")
    report = b.start("dlockctl job run report", bound=1800)
    upgrade_in_use(hosts, WITH_WEB, ["success", *names])
    assert report.wait(PATIENCE) == 0, report.stderr.read()

    before, exported = tokens_of_runs(), a.out("dlockctl job export") + "\n"
    for host in hosts:
        host.write("/root/jobs", exported)
        said = host.out("dlockctl job apply /root/jobs")
        assert {line.partition(":")[0] for line in said.splitlines()} >= {*names, "report"} and "added" not in said, said
    wait_for_runs(hosts, names)
    assert before < tokens_of_runs()
    expect_each_minute_once_and_no_alarm(hosts, names)


test_hosts_of_1_6_keep_ten_jobs_which_job_apply_then_adopts.takes_long = True


def move_into_a_table(hosts: list[Host], names: list[str]) -> None:
    """As dlock-jobs(7) says. A paused job skips its due times, so the move begins just after one."""
    a = hosts[0]
    wait_for_runs(hosts, names)
    for name in names:
        a.run(f"dlockctl job pause {name}")
    wait_until(lambda: all(run["result"] == "ok" for name in names for run in ask(a, "jobs", name)[1]["runs"]), "the runs to end")
    for host in hosts:
        said = host.out("dlockctl job apply --table shop --remove /root/shop.jobs")
        assert all(f"shop::{name}: added" in said for name in names) and "is lost" not in said, said
    for host in hosts:
        for name in names:
            host.run(f"dlockctl job remove {name}")


@layer.needs("redis")
def test_hosts_of_1_7_keep_their_check_and_their_applied_file_which_then_moves_into_a_table(labs) -> None:
    lab, hosts = service_hosts(labs, REDIS, packages=debs(BUILD / "released-1.7.0/build", WITH_WEB))
    a, b, c = hosts
    applied = ["bill", "index"]
    kinds = ["success", "added", *applied]

    lab.each(jobs.set_up)
    for host in hosts:
        host.write("/root/shop.jobs", "WORD=kept\n" + "".join(f"{name}: * * * * * root /usr/local/bin/note {name} $WORD\n" for name in applied))
        host.run("dlockctl job apply /root/shop.jobs")
        host.run("dlockctl job add added '* * * * *' -- /usr/local/bin/note added ran")
        host.run(f"dlockctl job add report @yearly -- {LONG_JOB}")
    report = b.start("dlockctl job run report", bound=1800)
    upgrade_in_use(hosts, WITH_WEB, kinds, service_options="--check 'redis-cli incr checks'")
    assert report.wait(PATIENCE) == 0, report.stderr.read()
    checks, invocation = int(a.out("redis-cli get checks")), a.unit(REDIS.name, "InvocationID")
    for host in hosts:
        said = host.out("dlockctl job apply --remove /root/shop.jobs")
        assert not said, f"the same file changes something after the upgrade: {said}"

    move_into_a_table(hosts, applied)
    wait_for_runs(hosts, kinds)
    expect_each_minute_once_and_no_alarm(hosts, kinds)
    for name in applied:
        assert {text for _, text in jobs.notes(hosts, name)} == {"kept"}
        job = ask(c, "jobs", f"shop::{name}")[1]
        assert job["runs"] and len(job["hosts"]) == 3, job
        assert not any(host.is_active(f"dlock-job-{name}.timer") for host in hosts)
    assert int(a.out("redis-cli get checks")) > checks and a.unit(REDIS.name, "InvocationID") == invocation


test_hosts_of_1_7_keep_their_check_and_their_applied_file_which_then_moves_into_a_table.takes_long = True


def start_applications(host: Host) -> list[applications.Application]:
    """Each holds a lock of its own, and takes turns at the lock "till" with those of all hosts. It needs two seconds to stop."""
    return applications.start([applications.make(host, way, stop_s=2) for way in ("http", "python")], "-E CONTENDED=till")


def wait_for_turns(running: list[applications.Application]) -> None:
    now = time.time()
    applications.assert_holding(running, running[0].host)
    wait_until(lambda: all(any(begin > now for begin, _ in each.turns()) for each in running), "each application to get the contended lock")


def reboot_in_turn(hosts: list[Host], running: list[applications.Application], kinds: list[str]) -> list[applications.Application]:
    """Returns the applications that run afterwards."""
    for host in hosts:
        ending, staying = [each for each in running if each.host is host], [each for each in running if each.host is not host]
        # A shutdown would stop a run, and that is worth an alarm. So each reboot follows a due time.
        wait_for_runs(hosts, kinds)
        wait_until(lambda: not any(lock.startswith(("shop::", "backup")) for lock in applications.held_locks(hosts[0])), "the runs to end")
        host.poweroff()
        applications.assert_nothing_held(ending, staying[0].host)
        settle([other for other in hosts if other is not host], REDIS)
        wait_for_turns(staying)
        host.boot()
        applications.assert_released(ending)
        wait_for_voters(host, None, 3)
        holder, *_ = settle(hosts, REDIS)
        assert [each for each in hosts if f" {ADDRESS}/" in each.out("ip address")] == [holder]
        running = staying + start_applications(host)
    return running


@layer.needs("redis")
def test_hosts_of_1_8_keep_their_table_and_their_applications_and_then_reboot_in_turn(labs) -> None:
    lab, hosts = service_hosts(labs, REDIS, packages=debs(BUILD / "released-1.8.0/build", applications.PACKAGES))
    a, b, c = hosts
    table = ["bill", "index"]
    kinds = ["success", *table]

    lab.each(jobs.set_up)
    lab.each(applications.install)
    for host in hosts:
        host.write("/root/shop.jobs", "WORD=kept\n" + "".join(f"{name}: * * * * * /usr/local/bin/note {name} $WORD\n" for name in table))
        host.run("dlockctl job apply --table shop --user bob --remove /root/shop.jobs")
        host.run(f"dlockctl job add report @yearly -- {LONG_JOB}")
    report = b.start("dlockctl job run report", bound=1800)
    old = [each for host in hosts for each in start_applications(host)]
    upgrade_in_use(hosts, applications.PACKAGES, kinds, service_options="--check 'redis-cli ping'")
    assert report.wait(PATIENCE) == 0, report.stderr.read()
    wait_for_turns(old)

    token = ask(c, "check", "held")[1]["token"]
    with Watcher(hosts, REDIS) as watcher:
        watcher.compares = False
        new = reboot_in_turn(hosts, old, kinds)
        wait_for_runs(hosts, kinds)
    wait_for_turns(new)
    applications.stop(new)
    applications.assert_released(new)
    applications.assert_nothing_held(old + new, a)
    applications.assert_turns_apart(old + new)
    assert "till" not in applications.held_locks(a) and ask(c, "check", "held")[1]["token"] == token
    assert {text for name in table for _, text in jobs.notes(hosts, name)} == {"kept"}
    assert all(host.unit("dlock-alarm.service", "ExecMainStartTimestampMonotonic") != "0" for host in hosts), "no alarm has looked"
    expect_each_minute_once_and_no_alarm(hosts, kinds)


test_hosts_of_1_8_keep_their_table_and_their_applications_and_then_reboot_in_turn.takes_long = True
