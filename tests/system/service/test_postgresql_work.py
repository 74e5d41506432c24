"""The recipes of dlock-services(7) for a restore and an upgrade of Debian's PostgreSQL."""
import layer
from base import LAB
from lab import wait_until
from layer import POSTGRESQL
from services import holds_for, listed, refused, service_hosts, wait_for_no_problem, wait_for_problem
from shared_disk import DISK, shared_disk
from test_guides import section, type_in
from test_postgresql import LONGER_THAN_A_RESTART_S, PG, follow_the_recipe, sql
from watcher import is_mounted

# Debian 13 has no later version. There the upgrade renames the cluster instead, which replaces its unit too.
NEW_UNIT, UPGRADE = {"15": ("postgresql@17-main.service", "pg_upgradecluster 15 main"),
                     "17": ("postgresql@17-next.service", "pg_upgradecluster -v 17 --rename next 17 main")}[POSTGRESQL]


def recipe(heading):
    return [text.replace("pg_upgradecluster 15 main", UPGRADE).replace("/15/", f"/{POSTGRESQL}/") for text in section("dlock-services", heading)]


def upgrade_packages(host):
    """That part of the upgrade to Debian 13 which PostgreSQL needs."""
    if POSTGRESQL == "15":
        options = "-y -o Dpkg::Options::=--force-confold -o Dpkg::Options::=--force-unsafe-io"
        host.run(f"DEBIAN_FRONTEND=noninteractive apt-get install {options} {LAB}/trixie/*.deb && sync", bound=900)
        assert host.out("ls /etc/postgresql") == "15"


def add_row(host):
    return int(sql(host, "INSERT INTO rows DEFAULT VALUES; SELECT count(*) FROM rows"))


def restore(holder):
    backup, go_back = recipe("RESTORE POSTGRESQL")
    rows, token = add_row(holder), listed(holder, PG)["token"]
    type_in(holder, backup, bound=300)
    sql(holder, "DROP TABLE rows")
    # A large backup takes longer than dlock would leave the service stopped.
    *work, resume = go_back.strip().splitlines()
    type_in(holder, "\n".join(work), bound=300)
    holds_for(LONGER_THAN_A_RESTART_S, lambda: is_mounted(holder, PG) and not holder.is_active("postgresql"), "it stays stopped, with its disk")
    assert f"runs on {holder.name}" in type_in(holder, resume, bound=300)
    assert add_row(holder) == rows + 1 and listed(holder, PG)["token"] == token


def upgrade(holder, standbys):
    prepare, pause, convert, copy = recipe("UPGRADE POSTGRESQL")
    rows = add_row(holder)
    for host in holder, *standbys:
        type_in(host, prepare)
    type_in(holder, pause)
    upgrade_packages(holder)
    holder.reboot()
    wait_until(lambda: listed(holder, PG).get("host") == holder.name and holder.is_active(PG.hold), "the holder to return", 180)
    assert not any(is_mounted(host, PG) for host in standbys)
    type_in(holder, convert, bound=600)
    assert holder.is_active(NEW_UNIT) and add_row(holder) == rows + 1

    for host in standbys:
        wait_for_problem(holder, "service-setup", f"{NEW_UNIT} on {host.name}")
        refused(holder, f"dlockctl service move postgresql {host.name}", 1, f"lacks {NEW_UNIT}")
    for host in standbys:
        upgrade_packages(host)
        host.run("base64 -d >/root/postgresql.tar", stdin=holder.out("base64 /root/postgresql.tar"))
        type_in(host, copy)
    wait_for_no_problem([holder, *standbys])
    holder.run(f"dlockctl service move postgresql {standbys[0].name}", bound=300)
    assert standbys[0].is_active(NEW_UNIT) and add_row(standbys[0]) == rows + 2


@layer.needs("next-postgresql")
def test_postgresql_is_restored_and_upgraded_without_a_lost_row(labs):
    lab, hosts = service_hosts(labs, PG)
    with shared_disk(lab):
        follow_the_recipe(hosts)
        restore(hosts[0])
        upgrade(hosts[0], hosts[1:])
        hosts[0].run("dlockctl service stop postgresql", bound=180)

        hosts[1].run(f"mount {DISK} /mnt", bound=120)
        wait_for_problem(hosts[0], "service-not-stopped", "mnt.mount is mounted")
        for host in hosts[:2]:
            refused(host, "dlockctl service start postgresql", 1, "systemctl stop mnt.mount")
        hosts[1].run("umount /mnt")


test_postgresql_is_restored_and_upgraded_without_a_lost_row.takes_long = True
