"""Debian's PostgreSQL on a shared disk, set up as dlock-services(7) says, on standbys and on the holder."""
import re
import time

import layer
from dlock import ROOT, wait_for_voters
from lab import wait_until
from layer import POSTGRESQL
from services import (
    CLUSTER,
    POSTGRES,
    UNITS,
    apt_upgrade,
    forgive,
    holds_for,
    is_calm,
    listed,
    moved,
    play,
    problems,
    service_hosts,
    settle,
    started,
    stopped,
    wait_for_state,
    within,
)
from shared_disk import FSCK, FSCK_CGROUP, MMP_FSCK_S, MMP_S, cut_power, shared_disk
from test_guides import here, section, type_in
from watcher import Watcher, is_mounted, runs, serves, uses

PG = POSTGRES._replace(mount="/var/lib/postgresql", parts=(FSCK_CGROUP,))
MOUNT, ADDRESS = "var-lib-postgresql.mount", "10.77.0.100"
SETTINGS = f"/etc/postgresql/{POSTGRESQL}/main/postgresql.conf"
PACKAGES = ("postgresql", "postgresql-common", f"postgresql-{POSTGRESQL}")
# The supervisor starts a stopped service after 5 s.
LONGER_THAN_A_RESTART_S = 8
RECOVERY_S = 45


def sql(host, statement):
    return host.out(["psql", "-XAtqc", statement], user="postgres")


def settle_with_data(hosts, **options):
    """As settle(). The holder has each row that was committed, answers at the address, and commits one more row."""
    order = settle(hosts, PG, **options)
    rows = int(sql(order[0], "INSERT INTO rows DEFAULT VALUES; SELECT count(*) FROM rows"))
    assert rows == settle_with_data.rows + 1, f"{order[0].name} has {rows} rows"
    settle_with_data.rows = rows
    order[-1].run(["pg_isready", "-h", ADDRESS])
    assert is_mounted(order[0], PG) and not any(uses(host, PG) for host in order[1:])
    return order


def timed(host, command):
    begin = time.time()
    return host.run(command, check=False, bound=30), time.time() - begin


def follow_the_recipe(hosts):
    """It moves the data of the first host. Until then, every host runs a server of its own."""
    copy, add = section("dlock-services", "POSTGRESQL ON A SHARED DISK")
    wait_until(lambda: all(serves(host, PG) for host in hosts), "a server on each host")
    sql(hosts[0], "CREATE TABLE rows (id serial)")
    settle_with_data.rows = 0
    type_in(hosts[0], copy)
    for host in hosts:
        said = type_in(host, here(add))
        assert all(unit in said for unit in ("postgresql@.service", MOUNT, FSCK)), said
        assert [each for each in hosts if is_mounted(each, PG)] in ([], [hosts[0]])
        host.run("sync")
    assert settle_with_data(hosts) == list(hosts)
    assert [bool(host.messages(FSCK)) for host in hosts] == [True, False, False]


# --- on a standby ----------------------------------------------------------------------------------------------------


def a_standby_skips_each_start(_, hosts):
    standby = settle(hosts, PG)[1]
    for command in ("systemctl start postgresql", "systemctl restart postgresql", f"systemctl start {CLUSTER}",
                    f"systemctl restart {CLUSTER}", f"systemctl start {MOUNT}"):
        done, took = timed(standby, command)
        assert done.returncode == 0 and not uses(standby, PG), done
        within(command, took, 1)
    done, took = timed(standby, "systemctl reload postgresql")
    assert done.returncode == 1 and "not active, cannot reload" in done.stderr, done
    # The user postgres would start it past systemd, but finds no data.
    for user in (None, "postgres"):
        assert not standby.ok(f"pg_ctlcluster {POSTGRESQL} main start", user=user) and not serves(standby, PG)


def a_standby_boots_without_the_disk(_, hosts):
    standby = settle(hosts, PG)[1]
    standby.reboot()
    begin, end = (int(standby.out(f"systemctl show --value -p {name}TimestampMonotonic"))
                  for name in ("Userspace", "Finish"))
    within("the boot", (end - begin) / 1e6, 5)
    settle(hosts, PG)
    wait_until(lambda: is_calm(standby), "no job to remain")
    assert not uses(standby, PG) and not standby.messages(FSCK)


def a_restart_of_a_waiting_hold_returns(_, hosts):
    standby = settle(hosts, PG)[1]
    done, took = timed(standby, f"systemctl restart {PG.hold}")
    assert done.returncode == 1 and "canceled" in done.stderr, done
    within("the restart", took, 2)
    assert settle(hosts, PG)[2] is standby
    wait_until(lambda: is_calm(standby), "no job and no failed unit")


def apt_leaves_it_where_it_is(watcher, hosts):
    holder, standby, _ = settle(hosts, PG)
    token, begin = listed(holder, PG)["token"], time.time()
    apt_upgrade(standby, *PACKAGES)
    assert not started(watcher, PG, begin)
    wait_until(lambda: is_calm(standby), "no job and no failed unit")
    apt_upgrade(holder, *PACKAGES)
    assert settle_with_data(hosts)[0] is holder and listed(holder, PG)["token"] == token


# --- on the holder ---------------------------------------------------------------------------------------------------


def back_in_place(hosts, what, command):
    holder = forgive(hosts, PG)[0]
    token, begin = listed(holder, PG)["token"], time.time()
    holder.run(command)
    stopped(holder, PG)
    wait_until(lambda: serves(holder, PG), "it to be back")
    within(f"back after {what}", time.time() - begin, 7)
    assert settle_with_data(hosts)[0] is holder and listed(holder, PG)["token"] == token


def a_stop_or_a_crash_is_mended_in_place(_, hosts):
    back_in_place(hosts, "a stop", "systemctl stop postgresql")
    back_in_place(hosts, "a stop of the instance", f"pg_ctlcluster {POSTGRESQL} main stop")
    back_in_place(hosts, "a stop of the mount", f"systemctl stop {MOUNT}")
    back_in_place(hosts, "a crash", f"systemctl kill --signal=KILL {CLUSTER}")


def recover_slowly(hosts, victim):
    """Kills a process of the server. A pause of the recovery stands in for a long log."""
    holder = forgive(hosts, PG)[0]
    token = listed(holder, PG)["token"]
    sql(holder, "DROP TABLE IF EXISTS bulk; CREATE TABLE bulk AS SELECT generate_series(1, 500000)")
    holder.run("systemd-run -q --collect --uid=postgres psql -c 'SELECT pg_sleep(600)'")
    pid = wait_until(lambda: holder.out(victim, check=False), "the process")
    begin = time.time()
    recovery = holder.out(f"kill -KILL {pid}; until pkill -e -STOP -u postgres -f ': startup'; do sleep 0.02; done")
    recovery = re.search(r"pid (\d+)", recovery)[1]
    holds_for(RECOVERY_S, lambda: time.sleep(1) or holder.unit(CLUSTER, "ActiveState") in ("activating", "active"), "the recovery goes on")
    holder.run(["kill", "-CONT", recovery])
    wait_until(lambda: holder.ok("pg_isready"), "it to be back")
    within("back after the kill", time.time() - begin, RECOVERY_S + 30)
    assert settle_with_data(hosts)[0] is holder and listed(holder, PG)["token"] == token
    assert sql(holder, "SELECT count(*) FROM bulk") == "500000"


def it_recovers_from_a_killed_backend(_, hosts):
    recover_slowly(hosts, "pgrep -u postgres -f 'local. SELECT'")


def it_recovers_from_a_killed_postmaster(_, hosts):
    recover_slowly(hosts, f"systemctl show --value -p MainPID {CLUSTER}")


def it_recovers_from_a_full_disk(_, hosts):
    """PostgreSQL ends when it cannot write its log. It may start again, or not, so a person makes room wherever the disk is."""
    holder, ballast = forgive(hosts, PG)[0], f"{PG.mount}/ballast"
    server = holder.unit(CLUSTER, "MainPID")
    holder.run(f"fallocate -l 1G {ballast}; cat /dev/zero >>{ballast}", check=False)
    write = ["psql", "-XAtq", "-c", "SELECT pg_logical_emit_message(true, 'any', 'text')", "-c", "SELECT pg_switch_wal()"]
    wait_until(lambda: "No space left" in holder.run(write, user="postgres", check=False).stderr, "the log to be full")
    wait_until(lambda: holder.unit(CLUSTER, "MainPID") != server, "the server to end")
    wait_until(lambda: any(each["subject"] == PG.name and not each["may_heal"] for each in problems(holder)), "a lasting problem", 300)
    print(f"      {[each['text'] for each in problems(holder)]}", flush=True)
    wait_until(lambda: any(host.ok(["rm", ballast]) for host in hosts), "a host that has the disk", 180)
    begin = time.time()
    wait_until(lambda: time.sleep(1) or holder.ok(["pg_isready", "-h", ADDRESS]), "it to be back", 300)
    print(f"      back {time.time() - begin:.0f} s after the repair", flush=True)
    wait_for_state(holder, PG, "running")
    forgive(hosts, PG)
    settle_with_data(hosts)


def the_journal_says_how_to_keep_it_stopped(_, hosts):
    back_in_place(hosts, "a stop", "systemctl stop postgresql")
    holder = settle(hosts, PG)[0]
    token = listed(holder, PG)["token"]
    advice = [text for text in holder.messages(PG.supervisor) if "dlockctl service pause" in text][-1]
    holder.run(advice.split('"')[1])
    holder.run("systemctl stop postgresql")
    stopped(holder, PG)
    holds_for(LONGER_THAN_A_RESTART_S, lambda: not any(runs(host, PG) for host in hosts), "it stays stopped")
    holder.run("dlockctl service resume postgresql")
    assert settle_with_data(hosts)[0] is holder and listed(holder, PG)["token"] == token


def a_check_as_postgres_leaves_its_shared_memory_alone(_, hosts):
    holder = settle(hosts, PG)[0]
    memory = "ls /dev/shm | grep PostgreSQL && ipcs -m | grep postgres | cut -d' ' -f1,2"
    before = holder.out(memory)
    holder.write(f"{UNITS}/{PG.supervisor}.d/user.conf", "[Service]\nUser=postgres\n")
    holder.run("systemctl daemon-reload")
    holder.run(f"dlockctl service add postgresql --address {ADDRESS} --check 'psql -c \"SELECT 1\"'")
    holder.run(f"systemctl stop {PG.supervisor} && systemctl start {PG.supervisor}")
    assert settle_with_data(hosts)[0] is holder and holder.out(memory) == before


def a_bad_configuration_moves_it(watcher, hosts):
    holder = forgive(hosts, PG)[0]
    begin = time.time()
    holder.run(f"echo 'nonsense = 1' >>{SETTINGS}; systemctl restart {CLUSTER}", check=False)
    within("the move", moved(watcher, PG, begin, holder)[0] - begin, 20 + MMP_FSCK_S)
    settle_with_data(hosts, ill=[holder])
    wait_until(lambda: is_calm(holder), "the old host not to be degraded")
    # This host loses power in a later step.
    holder.run(f"sed -i /^nonsense/d {SETTINGS} && sync")
    forgive(hosts, PG)


def a_query_notices_what_pg_isready_misses(_, hosts):
    holder, standby, _ = settle(hosts, PG)
    guide = (ROOT / "packaging/man/dlock-services.7.md").read_text()
    role, check = re.search(r"Run `(.*?)` on the holder, and then repeat the `add` on each host with `(.*?)`", guide).groups()
    holder.run(role)
    holder.run(f"dlockctl service add postgresql --address {ADDRESS} {check}")
    sql(holder, 'ALTER ROLE "dlock-watch" NOLOGIN')
    wait_for_state(standby, PG, "failing")
    holder.run("pg_isready")
    holder.run(f"dlockctl service add postgresql --address {ADDRESS} --check pg_isready")
    forgive(hosts, PG)


def a_shell_in_the_home_of_postgres_is_ended(_, hosts):
    holder = settle(hosts, PG)[0]
    holder.run("systemd-run -q --collect --unit=visitor su - postgres -c 'exec sleep infinity'")
    wait_until(lambda: holder.ok("pgrep -u postgres -x sleep"), "the shell")
    assert " has it after " in holder.out("dlockctl drain", bound=180)
    assert not holder.ok("pgrep -u postgres -x sleep")
    holder.run("dlockctl undrain")
    assert settle_with_data(hosts)[0] is not holder


# --- faults ----------------------------------------------------------------------------------------------------------


def a_killed_hold_moves_it(watcher, hosts):
    holder = forgive(hosts, PG)[0]
    begin = time.time()
    holder.run(["kill", "-KILL", holder.unit(PG.hold, "MainPID")])
    within("the move", moved(watcher, PG, begin, holder)[0] - begin, 5 + MMP_FSCK_S)
    settle_with_data(hosts)


def a_restart_of_the_holding_hold_moves_it(_, hosts):
    """systemd 252 does not pass this restart on to the group."""
    holder = settle(hosts, PG)[0]
    holder.run(["systemctl", "restart", PG.hold], check=False)
    assert settle_with_data(hosts)[2] is holder


def a_hung_hold_moves_it_without_a_supervisor(watcher, hosts):
    holder = settle(hosts, PG)[0]
    holder.run(["systemctl", "stop", PG.supervisor])
    wait_for_state(holder, PG, "not watched")
    begin = time.time()
    holder.run(["kill", "-STOP", holder.unit(PG.hold, "MainPID")])
    within("the stop", stopped(holder, PG) - begin, 10)
    within("the move", moved(watcher, PG, begin, holder)[0] - begin, 15 + MMP_FSCK_S)
    holder.run(["systemctl", "start", PG.supervisor])
    settle_with_data(hosts)


def a_network_cut_moves_it(watcher, hosts):
    holder = settle(hosts, PG)[0]
    begin = time.time()
    holder.lab.cut(holder)
    within("the stop", stopped(holder, PG) - begin, 10)
    within("the move", moved(watcher, PG, begin, holder)[0] - begin, 15 + MMP_FSCK_S)
    wait_until(lambda: holder.run("dlockctl --timeout 2s service", check=False).returncode == 3, "it not to know")
    holder.lab.heal()
    settle_with_data(hosts)


def a_power_cut_moves_it(watcher, hosts):
    holder = settle_with_data(hosts)[0]
    wait_for_voters(holder, None, 3)
    begin = time.time()
    holder.lab.cut(holder)
    cut_power(holder, PG.mount)
    start, heir = moved(watcher, PG, begin, holder)
    within("from the loss to the start", start - begin, 15 + MMP_S)
    assert any("recovering journal" in text for text in heir.messages(FSCK))
    holder.lab.heal()
    holder.boot()
    settle_with_data(hosts)


def a_shutdown_moves_it(watcher, hosts):
    holder = settle(hosts, PG)[0]
    begin = time.time()
    holder.reboot()
    within("the move", moved(watcher, PG, begin, holder)[0] - begin, 4 + MMP_FSCK_S)
    assert "ordering cycle" not in holder.out("journalctl -q -o cat")
    settle_with_data(hosts)


# --- the end ---------------------------------------------------------------------------------------------------------


def no_boot_mounts_the_disk_after_remove(_, hosts):
    one, two, three = settle(hosts, PG)
    # A standby, and then the holder.
    for host, others in ((three, [one, two]), (one, [two])):
        said = host.out("dlockctl service remove postgresql")
        assert "is stopped here. It is disabled now" in said and MOUNT in said and "/etc/fstab" in said, said
        host.reboot()
        assert settle_with_data(others)[0] is others[0]
        wait_until(lambda host=host: is_calm(host), "no job and no failed unit")
        assert not uses(host, PG)
    one.run(said.split('"')[1])
    assert one.unit("postgresql", "UnitFileState") == "enabled"


@layer.needs("servers")
def test_postgresql_on_a_shared_disk(labs):
    lab, hosts = service_hosts(labs, PG)
    with shared_disk(lab):
        follow_the_recipe(hosts)
        with Watcher(hosts, PG) as watcher:
            play(watcher, [
                a_standby_skips_each_start,
                a_standby_boots_without_the_disk,
                a_restart_of_a_waiting_hold_returns,
                apt_leaves_it_where_it_is,
                a_stop_or_a_crash_is_mended_in_place,
                it_recovers_from_a_killed_backend,
                it_recovers_from_a_killed_postmaster,
                it_recovers_from_a_full_disk,
                the_journal_says_how_to_keep_it_stopped,
                a_check_as_postgres_leaves_its_shared_memory_alone,
                a_bad_configuration_moves_it,
                a_query_notices_what_pg_isready_misses,
                a_shell_in_the_home_of_postgres_is_ended,
                a_killed_hold_moves_it,
                a_restart_of_the_holding_hold_moves_it,
                a_hung_hold_moves_it_without_a_supervisor,
                a_network_cut_moves_it,
                a_power_cut_moves_it,
                a_shutdown_moves_it,
                no_boot_mounts_the_disk_after_remove,
            ], hosts)
        next(host for host in hosts if uses(host, PG)).run("dlockctl service stop postgresql")


test_postgresql_on_a_shared_disk.takes_long = True
