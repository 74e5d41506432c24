"""Hosts of 1.1.0 to 1.9.0 are upgraded under load, and the last go back. No job, service or key restarts, runs twice or is lost."""
import contextlib
import pathlib
import re
import time

import applications
import layer
import test_jobs as jobs
from base import LAB
from dlock import AT, BUILD, FOLLOWER_2, NODES, PATIENCE, ROOT, ask, debs, preempt, wait_for_voters
from lab import Host, wait_until
from pace import paced
from services import REDIS, REDIS_PACKAGES, WITH_WEB, add, find_unlocked_code, is_calm, listed, service_hosts, settle, wait_for_no_problem, write_units
from test_failover import VANISHED_S, is_led
from test_remote import ON_MEMBER
from test_service_disk import BOOKS, SANDBOX, books, move_past
from test_upgrade import contended, upgrade_without_a_question, version
from watcher import Service, Watcher

ADDRESS = "10.77.0.100"
WITH_REDIS = (*WITH_WEB, "dlock-redis")
CLERK = Service("clerk")
TABLE = ["bill", "index"]
# The id of systemd's message "Failed with result".
UNIT_FAILED = "d9b373ed55a64feb8242e02dbe79a49c"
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


@contextlib.contextmanager
def under_load(hosts, host, change, more_load=contextlib.nullcontext):
    """For a change of the host's packages. Yields its node."""
    node = NODES[hosts.index(host)]
    with contended(hosts, f"{change}-{host.name}/") as recorder, more_load(), \
            paced(host, AT[node], what=f"{change} of {host.name}, a client there") as client:
        yield node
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


def holders(hosts, running, services=(REDIS,)):
    """What a change of packages must keep: the owners and tokens of the locks, and the processes of the services."""
    found = {}
    for lock in "held", "report", *(each.name for each in running):
        answer = ask(hosts[-1], "check", "--consistent", lock)[1]
        found[lock] = [answer["owner"], answer["token"]]
    for service in services:
        host = settle(hosts, service)[0]
        units = [service.name, f"dlock-address@{service.name}"] if service is REDIS else [service.name]
        found[service.name] = [host.name, listed(host, service)["token"], int(host.unit(service.name, "MainPID")),
                               *(host.unit(unit, "InvocationID") for unit in units)]
    assert all(map(all, found.values())), found
    return found


def end_the_report(hosts, count):
    """It runs on the second host. count: its runs so far, with this one."""
    hosts[1].run("touch /run/end")
    wait_until(lambda: [run["result"] for run in ask(hosts[2], "jobs", "report")[1]["runs"]] == ["ok"] * count, "a good report")
    assert [text for _, text in jobs.notes(hosts, "long")] == ["begins", "ends"] * count


def upgrade_in_use(hosts, names, kinds, more_load=contextlib.nullcontext, service_options="", running=()):
    """The caller has started LONG_JOB as "report". kinds: the notes of the jobs that run each minute. running: applications."""
    a, b, c = hosts
    a.lab.each(jobs.write_crontab)
    add(hosts, REDIS, f"--address {ADDRESS} {service_options}")
    preempt(b, "held", client="holder")
    wait_for_runs(hosts, kinds)
    before = holders(hosts, running)
    with Watcher(hosts, REDIS) as watcher:
        watcher.compares = False
        # Each version leads the other one, and each mix of versions has a due time.
        for host in (b, a, c):
            with under_load(hosts, host, "upgrade", more_load) as node:
                upgrade_without_a_question(host, node, debs(names=names))
            wait_for_runs(hosts, kinds)
            after = holders(hosts, running)
            assert after == before and not watcher.starts, (host.name, before, after, watcher.starts)
    assert a.out("dlockctl members").count(version(a)) == 3 and f" {ADDRESS}/" in a.out("ip address")

    end_the_report(hosts, 1)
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


def start_applications(host: Host, ways: tuple[str, ...]) -> list[applications.Application]:
    """Each holds a lock of its own, and takes turns at the lock "till" with those of all hosts. It needs two seconds to stop."""
    return applications.start([applications.make(host, way, stop_s=2) for way in ways], "-E CONTENDED=till")


def wait_for_turns(running: list[applications.Application]) -> None:
    now = time.time()
    applications.assert_holding(running, running[0].host)
    wait_until(lambda: all(any(begin > now for begin, _ in each.turns()) for each in running), "each application to get the contended lock")


def reboot_in_turn(hosts: list[Host], order: list[Host], running: list[applications.Application], ways: tuple[str, ...],
                   kinds: list[str]) -> list[applications.Application]:
    """Reboots the hosts of the order. Returns the applications that it has started anew."""
    started = []
    for host in order:
        ending, staying = [each for each in running if each.host is host], [each for each in running if each.host is not host]
        # A shutdown would stop a run, and that is worth an alarm. So each reboot follows a due time.
        wait_for_runs(hosts, kinds)
        wait_until(lambda: not any(lock.startswith(("shop::", "backup", *kinds)) for lock in applications.held_locks(hosts[0])), "the runs to end")
        host.poweroff()
        applications.assert_nothing_held(ending, staying[0].host)
        settle([other for other in hosts if other is not host], REDIS)
        wait_for_turns(staying)
        host.boot()
        applications.assert_released(ending)
        wait_for_voters(host, None, 3)
        holder, *_ = settle(hosts, REDIS)
        assert [each for each in hosts if f" {ADDRESS}/" in each.out("ip address")] == [holder]
        fresh = start_applications(host, ways)
        running, started = staying + fresh, started + fresh
    return started


def apply_table(host: Host, names: list[str]) -> None:
    host.write("/root/shop.jobs", "WORD=kept\n" + "".join(f"{name}: * * * * * /usr/local/bin/note {name} $WORD\n" for name in names))
    host.run("dlockctl job apply --table shop --user bob --remove /root/shop.jobs")


def upgrade_with_a_table_and_applications(hosts: list[Host], names: tuple[str, ...], ways: tuple[str, ...]) -> list[applications.Application]:
    """Returns the applications, which still run."""
    lab = hosts[0].lab
    lab.each(jobs.set_up)
    lab.each(applications.install)
    for host in hosts:
        apply_table(host, TABLE)
        host.run(f"dlockctl job add report @yearly -- {LONG_JOB}")
    report = hosts[1].start("dlockctl job run report", bound=1800)
    running = [each for host in hosts for each in start_applications(host, ways)]
    upgrade_in_use(hosts, names, ["success", *TABLE], service_options="--check 'redis-cli ping'", running=running)
    assert report.wait(PATIENCE) == 0, report.stderr.read()
    wait_for_turns(running)
    return running


def stop_and_expect_nothing_left(hosts: list[Host], running: list[applications.Application], ended: list[applications.Application],
                                 kinds: list[str]) -> None:
    wait_for_turns(running)
    applications.stop(running)
    applications.assert_released(running)
    applications.assert_nothing_held(ended + running, hosts[0])
    applications.assert_turns_apart(ended + running)
    assert "till" not in applications.held_locks(hosts[0])
    assert {text for name in TABLE for _, text in jobs.notes(hosts, name)} == {"kept"}
    wait_until(lambda: all(host.unit("dlock-alarm.service", "ExecMainStartTimestampMonotonic") != "0" for host in hosts), "each alarm to look")
    expect_each_minute_once_and_no_alarm(hosts, kinds)


@layer.needs("redis")
def test_hosts_of_1_8_keep_their_table_and_their_applications_and_then_reboot_in_turn(labs) -> None:
    _, hosts = service_hosts(labs, REDIS, packages=debs(BUILD / "released-1.8.0/build", applications.PACKAGES))
    ways, kinds = ("http", "python"), ["success", *TABLE]
    old = upgrade_with_a_table_and_applications(hosts, applications.PACKAGES, ways)

    token = ask(hosts[2], "check", "held")[1]["token"]
    with Watcher(hosts, REDIS) as watcher:
        watcher.compares = False
        new = reboot_in_turn(hosts, hosts, old, ways, kinds)
        wait_for_runs(hosts, kinds)
    stop_and_expect_nothing_left(hosts, new, old, kinds)
    assert ask(hosts[2], "check", "held")[1]["token"] == token


test_hosts_of_1_8_keep_their_table_and_their_applications_and_then_reboot_in_turn.takes_long = True


def go_back(host: Host, node: str, packages: list[pathlib.Path]) -> None:
    """With the command of dlock-operations(7). Its input is empty, so it fails if it asks a question."""
    page = (ROOT / "packaging/man/dlock-operations.7.md").read_text(encoding="utf-8")
    (command,) = re.findall(r"`(apt [^`]*--allow-downgrades[^`]*)`", page)
    settings = host.out("sha256sum /etc/dlock/*.ini")
    for package in packages:
        host.push(package, f"/var/tmp/previous/{package.name}")
    host.run(f"cd /var/tmp/previous && env -u DEBIAN_FRONTEND {command}", bound=300)
    assert host.out("sha256sum /etc/dlock/*.ini") == settings and not host.ok("ls /etc/dlock/*.dpkg-*")
    wait_until(lambda: is_led(host, node), f"{node} to be back", PATIENCE)
    status = ask(host, "status", server=AT[node])[1]
    installed = host.out(["dpkg-query", "-W", "-f", "${Version}\n", *(package.name.partition("_")[0] for package in packages)])
    assert {status["version"], *installed.split()} == {"1.9.0"}, (status, installed)
    assert runs_installed_program(host, "dlock-web")


def go_back_in_use(hosts: list[Host], packages: list[pathlib.Path], running: list[applications.Application], watcher: Watcher) -> None:
    """It waits for no due time, so one may come in the middle of an installation."""
    a, b, c = hosts
    report = b.start("dlockctl job run report", bound=1800)
    wait_until(lambda: len(jobs.notes(hosts, "long")) == 3, "the second report to begin")
    before, starts = holders(hosts, running, watcher.services), list(watcher.starts)
    # Each version leads the other one.
    for host in b, a, c:
        with under_load(hosts, host, "downgrade") as node:
            go_back(host, node, packages)
        wait_for_turns(running)
        after = holders(hosts, running, watcher.services)
        assert after == before and watcher.starts == starts, (host.name, before, after, watcher.starts)
    end_the_report(hosts, 2)
    assert report.wait(PATIENCE) == 0, report.stderr.read()


def expect_no_failed_unit(hosts: list[Host]) -> None:
    """The journal also has the units that have recovered, and those of earlier boots and shutdowns."""
    for host in hosts:
        wait_until(lambda host=host: is_calm(host), f"{host.name} to have no job and no failed unit")
        failures = host.out(f"journalctl --sync && journalctl -q MESSAGE_ID={UNIT_FAILED}")
        assert not failures, (host.name, failures)


@layer.needs("languages")
def test_hosts_of_1_9_keep_applications_in_three_languages_and_reboot_in_turn_and_go_back(labs) -> None:
    names, ways, kinds = (*WITH_WEB, "python3-dlock"), ("go", "java", "python"), ["success", *TABLE]
    previous = debs(BUILD / "released-1.9.0/build", names)
    lab, hosts = service_hosts(labs, packages=previous)
    redis_files = " ".join(f"{LAB}/{package}_*.deb" for package in REDIS_PACKAGES)
    lab.each(lambda host: host.run(f"dpkg -i {redis_files} && systemctl start {REDIS.name}", bound=300))
    applications.install_compiled(hosts)
    first = upgrade_with_a_table_and_applications(hosts, names, ways)
    token = ask(hosts[2], "check", "held")[1]["token"]

    # The new version writes the files of a service, of a job, and of one more job in the table.
    write_units(hosts, clerk="[Service]\nExecStart=/bin/sleep infinity\n[Install]\nWantedBy=multi-user.target\n")
    add(hosts, CLERK)
    for host in hosts:
        host.run("dlockctl job add added '* * * * *' -- /usr/local/bin/note added ran")
        apply_table(host, [*TABLE, "stock"])
    kinds += ["added", "stock"]

    with Watcher(hosts, REDIS, CLERK) as watcher:
        watcher.compares = False
        second = reboot_in_turn(hosts, hosts, first, ways, kinds)
        go_back_in_use(hosts, previous, second, watcher)
        # The old version now runs a due time, a shutdown, a take-over and a boot with those files.
        holder = settle(hosts, CLERK)[0]
        third = reboot_in_turn(hosts, [holder], second, ways, kinds)
        assert settle(hosts, CLERK)[0] is not holder
    assert holder.is_active("dlock-job-added.timer") and {text for _, text in jobs.notes(hosts, "stock")} == {"kept"}
    ended = first + [each for each in second if each.host is holder]
    stop_and_expect_nothing_left(hosts, [each for each in second + third if each not in ended], ended, kinds)
    assert hosts[0].out("dlockctl members").count("1.9.0") == 3 and ask(hosts[2], "check", "held")[1]["token"] == token
    expect_no_failed_unit(hosts)
    print(f"      due times: { {kind: len(jobs.notes(hosts, kind)) for kind in kinds} }", flush=True)


test_hosts_of_1_9_keep_applications_in_three_languages_and_reboot_in_turn_and_go_back.takes_long = True
