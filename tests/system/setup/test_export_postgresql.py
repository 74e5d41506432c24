"""A reinstalled host gets PostgreSQL and a table by one export. Each step that is forgotten is named, and serves no wrong data."""
import re

import layer
from dlock import install, wait_for_voters
from lab import wait_until
from services import refused, wait_for_no_problem, wait_for_problem
from shared_disk import DISK, shared_disk
from test_export import find_join
from test_postgresql import MOUNT, follow_the_recipe, settle_with_data, sql

TABLE = "DB={}\nbill: @yearly echo $DB >/var/tmp/bill\n"
VARIABLES = "/etc/default/dlock-job-backup"


def deploy(hosts, value):
    for host in hosts:
        host.run("dlockctl job apply --table shop --user www-data -", stdin=TABLE.format(value), bound=120)


def copy_settings(source, target):
    packed = source.out("tar -C /etc -c postgresql | base64")
    target.run("rm -r /etc/postgresql && base64 -d | tar -C /etc -x && systemctl daemon-reload", stdin=packed)


@layer.needs("servers")
def test_a_reinstalled_host_serves_all_rows_or_none(labs):
    lab = labs.boot("a", "b", "c", "new")
    a, b, c, new = lab.hosts
    lab.each(install)
    lab.each(lambda host: host.run("systemctl -q enable --now postgresql", bound=120))
    lab.each(lambda host: host.write("/usr/sbin/sendmail", "#!/bin/sh\ncat\n", 0o755))
    join = find_join(a.out(f"dlockctl create {a.address}", bound=120))
    for host in b, c:
        host.run(join, bound=120)
    wait_for_voters(a, None, 3)

    with shared_disk(lab):
        follow_the_recipe([a, b, c])
        deploy([a, b, c], "one")
        for host in a, b, c:
            host.write(VARIABLES, "TARGET=s3:prod\n", 0o600)
            host.run("dlockctl job add backup @yearly -- true && dlockctl alarm add mail ops@example.org", bound=120)

        c.power_cut()
        new.run(f"hostname c && ip address add {c.address}/24 dev host0 && ip address del {new.address}/24 dev host0")
        new.name = "c"
        said = new.run(find_join(a.out("dlockctl invite follower-2")), bound=300).stderr
        assert "postgresql" in said and '"dlockctl export"' in said, said
        script = a.out("dlockctl export")

        assert f"lacks {MOUNT}" in new.run("sh", stdin=script, check=False, bound=300).stderr
        new.run(f"systemctl stop 'postgresql*' && echo '{DISK} /var/lib/postgresql ext4 noauto,nofail 0 2' >>/etc/fstab")
        copy_settings(a, new)
        assert VARIABLES in new.run("sh", stdin=script, check=False, bound=300).stderr
        new.run(f"touch {VARIABLES}")
        new.run("sh", stdin=script, bound=300)
        wait_for_problem(a, "job-hosts-differ", "backup is skipped on c", "TARGET")
        new.write(VARIABLES, a.read(VARIABLES), 0o600)
        wait_for_no_problem([a, b, new])

        deploy([a, b], "two")
        refused(new, "dlockctl job run shop::bill", 1, "has missed that")
        assert "Export again" in new.run("sh", stdin=script, check=False, bound=300).stderr
        new.run("sh", stdin=a.out("dlockctl export"), bound=300)
        new.run("dlockctl job run shop::bill", bound=120)
        assert new.read("/var/tmp/bill") == "two\n" and new.is_active("dlock-alarm.timer")

        a.run("dlockctl service move postgresql c", bound=300)
        assert settle_with_data([a, b, new])[0] is new

        # The old cluster stays on the disk, and the standbys know only that one.
        version = re.match(r"\d+", sql(new, "SHOW server_version"))[0]
        new.run("dlockctl service pause postgresql", bound=120)
        new.run(f"cd / && pg_upgradecluster -v {version} --rename next {version} main", bound=300)
        new.run("dlockctl service resume postgresql", bound=300)
        unit = f"postgresql@{version}-next.service"
        wait_for_problem(a, "service-setup", unit, "copy its settings")
        refused(new, "dlockctl service move postgresql a", 1, f"lacks {unit}")
        sql(new, "INSERT INTO rows DEFAULT VALUES")
        settle_with_data.rows += 1
        for host in a, b:
            copy_settings(new, host)
        wait_until(lambda: new.ok("dlockctl service move postgresql a", bound=300), "the repaired host to take it", 300)
        assert settle_with_data([a, b, new])[0] is a
        a.run("dlockctl service stop postgresql", bound=180)


test_a_reinstalled_host_serves_all_rows_or_none.takes_long = True
