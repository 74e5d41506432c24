"""A replicated PostgreSQL under Debian's patroni. The first host has only etcd, and the others have the database."""
import json

from lab import wait_until
from layer import POSTGRESQL
from services import POSTGRES, service_hosts

PATRONI = f"patroni@{POSTGRESQL}-main"
CONFIG = f"/etc/patroni/{POSTGRESQL}-main.yml"
PRIMARY = POSTGRES._replace(name="primary")
HEADING = "AN ADDRESS FOR A REPLICATED DATABASE"


def sql(host, statement: str, server: str = "/run/postgresql") -> str:
    """Returns "" after a failure."""
    return host.out(["env", "PGCONNECT_TIMEOUT=5", "psql", "-h", server, "-XAtqc", statement], user="postgres", check=False)


def start_patroni(host, etcd) -> None:
    host.write("/etc/patroni/dcs.yml", f"etcd3:\n  host: {etcd.address}:2379\n")
    host.run(f"pg_dropcluster {POSTGRESQL} main && "
             f"pg_createconfig_patroni --hostip={host.address} --network=10.77.0.0/24 {POSTGRESQL} main")
    host.run(["sed", "-Ei", "-e", r"s/^  listen: [0-9.]+:8008/  listen: 0.0.0.0:8008/", "-e", r"s/^#( +- host +all .*)md5/\1trust/",
              "-e", "s/ttl: 30/ttl: 20/; s/loop_wait: 10/loop_wait: 2/; s/retry_timeout: 10/retry_timeout: 8/", CONFIG])
    host.run(f"systemctl -q enable --now {PATRONI}")


def wait_for_copy(replica, primary) -> None:
    """The replica has all that the primary has, and patroni knows that."""
    position = sql(primary, "SELECT pg_current_wal_lsn()")
    wait_until(lambda: sql(replica, f"SELECT pg_is_in_recovery() AND pg_last_wal_replay_lsn() >= '{position}'") == "t",
               f"{replica.name} to catch up", 240)
    wait_until(lambda: {member["State"] for member in json.loads(replica.out(f"patronictl -c {CONFIG} list -f json"))}
               <= {"running", "streaming"}, "patroni to see both servers", 120)
    for host in replica, primary:
        host.run("sync --file-system /")


def replicated_hosts(labs) -> list:
    """Returns the primary and the replica. The database has the table "marker"."""
    _, (etcd, one, two) = service_hosts(labs)
    etcd.write("/etc/default/etcd", f"ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379\nETCD_ADVERTISE_CLIENT_URLS=http://{etcd.address}:2379\n")
    etcd.run("systemctl start etcd", bound=120)
    start_patroni(one, etcd)
    wait_until(lambda: one.ok("curl -fs localhost:8008/primary"), "the primary", 240)
    sql(one, "CREATE TABLE marker (text text)")
    start_patroni(two, etcd)
    wait_for_copy(two, one)
    return [one, two]


def switch_over(old, new) -> None:
    old.run(f"patronictl -c {CONFIG} failover --candidate {new.name} --force", bound=120)
    wait_until(lambda: new.ok("curl -fs localhost:8008/primary"), f"{new.name} to be the primary", 120)
