"""Backups of Debian's PostgreSQL follow the database through faults, set up as the guides say. One is due each minute."""
import json
import time

import layer
from dlock import BUILD, debs, one_host, three_hosts, wait_for_voters
from lab import wait_until
from replicated import HEADING, PRIMARY, replicated_hosts, switch_over, wait_for_copy
from services import CLUSTER, POSTGRES, WITH_WEB, listed, problems, service_hosts, wait_for_problem, wait_for_state
from shared_disk import DISK, cut_power, shared_disk
from test_guides import here, section, type_in

MOUNT = "/var/lib/postgresql"
DUMPS = "/var/backups/postgresql"
# A run that ignores SIGTERM, has no file on the disk, and notes each moment at which the disk is gone.
WITNESS = f"""#!/bin/sh
cd /
trap '' TERM
echo $$ >/run/witness.pid
while :; do mountpoint -q {MOUNT} || date >>/run/disk-was-gone; sleep 0.02; done
"""


def sql(host, statement: str) -> str:
    return host.out(["psql", "-XAtqc", statement], user="postgres")


def each_minute(example: str) -> str:
    return here(example).replace("@daily", "'* * * * *'")


def runs(host, job: str = "dump") -> list[dict]:
    """The newest comes first."""
    return json.loads(host.run(f"dlockctl --json jobs {job}", check=False).stdout or "{}").get("runs", [])


def find_holder(hosts, service=POSTGRES):
    def found():
        entry = listed(hosts[0], service)
        is_settled = entry.get("state") == "running" and len(entry["next"]) >= len(hosts) - 1
        return is_settled and next(host for host in hosts if host.name == entry["host"])
    return wait_until(found, f"{service.name} to run, and the other hosts to wait", 240)


def wait_for_second(second: int) -> int:
    """Only the clock brings a due time. Returns the next one."""
    time.sleep((second - time.time()) % 60)
    return (int(time.time()) // 60 + 1) * 60_000


def wait_for_dump(hosts, due_ms: int):
    """Returns the host that has made a dump for this due time or a later one."""
    def found():
        time.sleep(1)
        return [run for run in runs(hosts[0]) if run.get("due_wall_ms", 0) >= due_ms and run["result"] == "ok"]
    run = wait_until(found, "a dump", 240)[-1]
    (host,) = [host for host in hosts if host.name == run["host"]]
    assert "CREATE TABLE public.marker" in host.out(f"cat $(ls {DUMPS}/*.sql | tail -1)")
    print(f"      {host.name} has made the dump {(run['since_wall_ms'] - due_ms) / 1000:.1f} s after the due time", flush=True)
    return host


def check_history(host, may_miss: int = 0) -> None:
    """Each due time has one success. An outage of more than a minute gets one for all its due times."""
    history = runs(host)
    done = sorted(run["due_wall_ms"] for run in history if run["result"] == "ok")
    missed = sum(run["missed"] for run in history)
    assert len(set(done)) == len(done) and missed <= may_miss, history
    assert len(done) + missed == (done[-1] - done[0]) // 60_000 + 1, history


def others(hosts, host) -> list:
    return [each for each in hosts if each is not host]


def begin_witness(holder):
    holder.run("rm -f /run/witness.pid")
    waiting = holder.start("dlockctl job run witness")
    wait_until(lambda: holder.ok("test -s /run/witness.pid"), "the witness to run")
    return waiting


def check_witness(holder, waiting) -> None:
    waiting.communicate(timeout=120)
    assert runs(holder, "witness")[0]["result"] == "stopped", runs(holder, "witness")
    assert not holder.ok("kill -0 $(cat /run/witness.pid)") and not holder.ok("test -e /run/disk-was-gone")


def a_standby_hides_the_command_and_refuses_a_run(hosts) -> None:
    holder = find_holder(hosts)
    standby = others(hosts, holder)[0]
    refusal = standby.run("dlockctl job run dump", check=False)
    assert refusal.returncode == 1 and f"which is on {holder.name}" in refusal.stderr, refusal
    assert holder.out("dlockctl --complete job add --with '' 2>&1", check=False).startswith("postgresql")
    assert wait_for_dump(hosts, wait_for_second(59)) is holder


def a_move_around_the_due_time_gives_one_run_and_keeps_the_disk_for_the_last(hosts) -> None:
    holder = find_holder(hosts)
    waiting = begin_witness(holder)
    holder.run(f"systemctl restart {CLUSTER} && kill -0 $(cat /run/witness.pid)")
    due_ms = wait_for_second(57)
    moving = holder.start("dlockctl service move postgresql", bound=240)
    for host in hosts:
        wait_until(lambda host=host: host.ok("pgrep -f '^dlockctl run --at: dump waits'"), "a start that waits")
        assert not host.ok("pgrep -f 'pg_dum[p]'")
    moving.communicate(timeout=240)
    check_witness(holder, waiting)
    assert wait_for_dump(hosts, due_ms) is find_holder(hosts) is not holder


def a_drain_around_the_due_time_gives_one_run(hosts) -> None:
    holder = find_holder(hosts)
    due_ms = wait_for_second(57)
    holder.run("dlockctl drain && dlockctl undrain", bound=240)
    assert wait_for_dump(hosts, due_ms) is not holder


def a_reboot_around_the_due_time_gives_one_run(hosts) -> None:
    holder = find_holder(hosts)
    due_ms = wait_for_second(57)
    holder.reboot()
    assert wait_for_dump(others(hosts, holder), due_ms)


def a_stop_of_the_mount_waits_for_the_run(hosts) -> None:
    holder = find_holder(hosts)
    waiting = begin_witness(holder)
    holder.run("systemctl stop var-lib-postgresql.mount")
    check_witness(holder, waiting)
    wait_until(lambda: holder.is_active(CLUSTER, "dlock-runs@postgresql"), "the service to be back")


def a_cut_off_host_ends_the_run_before_it_unmounts(hosts) -> None:
    holder = find_holder(hosts)
    waiting = begin_witness(holder)
    holder.lab.cut(holder)
    wait_until(lambda: not holder.ok(f"mountpoint {MOUNT}"), "the unmount")
    assert not holder.ok("kill -0 $(cat /run/witness.pid)") and not holder.ok("test -e /run/disk-was-gone")
    holder.lab.heal()
    waiting.communicate(timeout=120)
    assert wait_for_dump(hosts, int(time.time()) // 60 * 60_000 + 60_000) is find_holder(hosts)


def a_power_cut_gives_one_run(hosts) -> None:
    holder = find_holder(hosts)
    wait_for_voters(holder, None, 3)
    holder.run("sync")
    check_history(holder)
    due_ms = wait_for_second(57)
    holder.lab.cut(holder)
    cut_power(holder, MOUNT)
    wait_for_dump(others(hosts, holder), due_ms)
    holder.lab.heal()
    holder.boot()


@layer.needs("servers")
def test_dumps_follow_postgresql_on_a_shared_disk(labs) -> None:
    lab, hosts = service_hosts(labs, POSTGRES)
    with shared_disk(lab):
        copy, add = section("dlock-services", "POSTGRESQL ON A SHARED DISK")
        wait_until(lambda: all(host.ok("pg_isready") for host in hosts), "a server on each host")
        sql(hosts[0], "CREATE TABLE marker ()")
        type_in(hosts[0], copy)
        for host in hosts:
            type_in(host, here(add), bound=240)
            host.write("/usr/local/sbin/witness", WITNESS, 0o755)
            host.run("dlockctl job add witness @yearly --with postgresql -- witness")
        for host in hosts:
            type_in(host, each_minute(*section("dlock-jobs", "A JOB BESIDE A SERVICE")) + "sync")
        for step in (a_standby_hides_the_command_and_refuses_a_run,
                     a_move_around_the_due_time_gives_one_run_and_keeps_the_disk_for_the_last,
                     a_drain_around_the_due_time_gives_one_run,
                     a_reboot_around_the_due_time_gives_one_run,
                     a_stop_of_the_mount_waits_for_the_run,
                     a_cut_off_host_ends_the_run_before_it_unmounts,
                     a_power_cut_gives_one_run):
            print(f"    {time.strftime('%T')} {step.__name__.replace('_', ' ')}", flush=True)
            step(hosts)
        # After the power cut, multi-mount protection keeps the database down for more than a minute.
        holder = find_holder(hosts)
        check_history(holder, may_miss=1)
        holder.run("dlockctl service stop postgresql")


test_dumps_follow_postgresql_on_a_shared_disk.takes_long = True


@layer.needs("patroni")
def test_dumps_follow_the_primary_of_a_replicated_postgresql(labs) -> None:
    one, two = pair = replicated_hosts(labs)
    for host in pair:
        type_in(host, here(*section("dlock-services", HEADING)), bound=240)
        type_in(host, each_minute(*section("dlock-jobs-reference", "FOLLOW A SERVICE")) + "sync", bound=240)

    # The switch-over comes just after a check. The next regular one would come long after the due time.
    one.write("/etc/systemd/system/dlock-check@primary.service.d/rare.conf", "[Service]\nEnvironment=EVERY=10min\n")
    one.run("systemctl daemon-reload && systemctl restart dlock-check@primary")
    assert find_holder(pair, PRIMARY) is one
    assert wait_for_dump(pair, wait_for_second(59)) is one
    switch_over(one, two)
    wait_for_copy(one, two)
    assert wait_for_dump(pair, wait_for_second(59)) is two
    assert runs(one)[0]["host"] == two.name and [run["result"] for run in runs(one)].count("failed") == 0
    one.run("rm /etc/systemd/system/dlock-check@primary.service.d/rare.conf && systemctl daemon-reload && "
            "systemctl restart dlock-check@primary")

    due_ms = wait_for_second(57)
    two.reboot()
    primary = wait_for_dump(pair, due_ms + 60_000)
    check_history(one, may_miss=1)

    # patroni has chosen whether the replica took over during that reboot.
    wait_for_copy(*others(pair, primary), primary)
    if primary is one:
        switch_over(one, two)
        wait_for_copy(one, two)
    due_ms = wait_for_second(57)
    two.power_cut()
    assert wait_for_dump([one], due_ms) is one

    # The target is down for 25 s. The third try comes after that, and before the next due time.
    due_ms = wait_for_second(57)
    one.run(f"chmod 500 {DUMPS} && systemd-run -q --on-active=28 --timer-property=AccuracySec=100ms chmod 700 {DUMPS}")
    wait_for_dump([one], due_ms)
    assert [run["result"] for run in runs(one) if run["due_wall_ms"] == due_ms] == ["ok", "failed", "failed"], runs(one)

    one.run("dlockctl job add late '* * * * *' --with primary --late-after 1s -- true && dlockctl service stop primary")
    assert "timer" not in wait_for_problem(one, "job-missed", "late is late", "It needs primary to run")["text"]
    one.run("dlockctl service start primary")
    wait_for_state(one, PRIMARY, "running")
    wait_until(lambda: not [each for each in problems(one) if each["subject"] == "late"], "a run to make up for it")
    assert "the job dump has --with primary" in one.run("dlockctl service remove primary").stderr


test_dumps_follow_the_primary_of_a_replicated_postgresql.takes_long = True


@layer.needs("servers")
def test_a_job_follows_a_service_that_1_11_has_set_up(labs) -> None:
    """The upgrade restarts nothing, so the running service must get all that the job needs."""
    lab, hosts = service_hosts(labs, packages=debs(BUILD / "released-1.11.0/build", WITH_WEB))
    app = POSTGRES._replace(name="app")
    with shared_disk(lab):
        hosts[0].run(f"mkfs.ext4 -q {DISK}")
        for host in hosts:
            host.write("/etc/fstab", f"{DISK} {MOUNT} ext4 noauto,nofail 0 0\n")
            host.write("/etc/systemd/system/app.service",
                       f"[Unit]\nRequiresMountsFor={MOUNT}\n[Service]\nExecStart=sleep infinity\n")
            host.write("/usr/local/sbin/witness", WITNESS, 0o755)
            host.run("systemctl daemon-reload && dlockctl service add app", bound=240)
        holder = find_holder(hosts, app)
        for host in hosts:
            host.install_debs(debs(names=WITH_WEB), "--reinstall --allow-downgrades")
            host.run("dlockctl job add witness @yearly --with app -- witness")
            host.run("dlockctl job add plain @yearly --with app --user www-data -- true")
        assert find_holder(hosts, app) is holder and "plain: ok" in holder.out("dlockctl job run plain")

        waiting = begin_witness(holder)
        holder.run("dlockctl service move app", bound=240)
        check_witness(holder, waiting)

        # Without --with, the hosts take turns. The target is down for 25 s.
        for host in hosts:
            host.run("dlockctl job add flaky '* * * * *' --until-success -- 'test $(date +%S) -ge 25'")
        due_ms = wait_for_second(59)
        tries = wait_until(lambda: time.sleep(1) or [run for run in runs(holder, "flaky")
                                                     if run["due_wall_ms"] == due_ms and run["result"] == "ok"], "a success")
        assert tries[0]["since_wall_ms"] < due_ms + 60_000
        holder.run("dlockctl service stop app")


test_a_job_follows_a_service_that_1_11_has_set_up.takes_long = True


def test_a_due_time_that_passes_during_a_late_run_gets_its_own_run(labs) -> None:
    """The start that has waited for the service is repeated by systemd, and not by the job's timer."""
    host = one_host(labs)
    host.write("/etc/systemd/system/app.service", "[Service]\nExecStart=sleep infinity\n")
    host.run("dlockctl service add app && dlockctl service stop app", bound=240)
    host.run("dlockctl job add dump '* * * * *' --with app -- 'touch /run/begun; until test -e /run/end; do sleep 1; done'")
    wait_until(lambda: host.ok("pgrep -f '^dlockctl run --at: dump waits' && journalctl -u dlock-job-dump | grep 'trying again'"),
               "a start that waits")
    host.run("dlockctl service start app", bound=240)
    wait_until(lambda: host.ok("test -e /run/begun"), "the late run")
    due_ms = wait_for_second(2) - 60_000
    host.run("touch /run/end")
    wait_until(lambda: any(run.get("due_wall_ms") == due_ms and run["result"] == "ok" for run in runs(host)),
               "a run for the due time that has passed")


test_a_due_time_that_passes_during_a_late_run_gets_its_own_run.takes_long = True


def test_the_new_host_of_a_service_repeats_an_extra_run(labs) -> None:
    """Only the holder has a start for "job run", and no timer of these jobs fires for half an hour."""
    def begin_run(holder, job):
        holder.run("touch /run/slow && rm -f /run/begun-*")
        waiting = holder.start(f"dlockctl job run {job} 2>&1")
        wait_until(lambda: holder.ok(f"test -e /run/begun-{job}"), "the run")
        holder.run("rm /run/slow")
        return waiting

    def wait_for_repeat(heirs, results):
        wait_until(lambda: [run["result"] for run in runs(heirs[0])] == results, "the new host to repeat the run", 120)
        assert runs(heirs[0])[0]["host"] in [host.name for host in heirs]

    _, hosts = three_hosts(labs)
    app = POSTGRES._replace(name="app")
    schedule = f"{(time.gmtime().tm_min + 30) % 60} 4 29 2 *"
    for host in hosts:
        host.write("/etc/systemd/system/app.service", "[Service]\nExecStart=sleep infinity\n")
        host.write("/etc/systemd/system/dlock-job-.timer.d/boot.conf", f"[Timer]\nOnBootSec=\nOnCalendar=*:{schedule.split()[0]} UTC\n")
        host.write("/usr/local/sbin/work", "#!/bin/sh\ntest -e /run/slow || exit 0\ntouch /run/begun-$1\nexec sleep infinity\n", 0o755)
        host.run("dlockctl service add app", bound=240)
        host.run(f"dlockctl job add dump '{schedule}' --with app --until-success -- work dump")
        host.run(f"dlockctl job add once '{schedule}' --with app -- work once && sync")

    first = find_holder(hosts, app)
    once, dump = begin_run(first, "once"), begin_run(first, "dump")
    first.run("dlockctl drain", bound=240)
    wait_for_repeat(others(hosts, first), ["ok", "stopped"])
    assert "the host of app repeats" in dump.communicate(timeout=120)[0]
    assert "repeats" not in once.communicate(timeout=120)[0]
    first.run("dlockctl undrain")

    second = find_holder(hosts, app)
    dump = begin_run(second, "dump")
    second.power_cut()
    dump.communicate()
    wait_for_repeat(others(hosts, second), ["ok", "lost", "ok", "stopped"])
    assert [run["result"] for run in runs(first, "once")] == ["stopped"]
