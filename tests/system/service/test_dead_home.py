"""While /home is on a dead file server, services still move, jobs run, and alarms are sent (ADD-ONS.md M19)."""
import layer
from dead_home import kill_file_server
from disk_hosts import APP, app_on, move
from dlock import one_host
from lab import wait_until
from services import settle

ADDRESS = "10.77.0.100"


@layer.needs("disks")
def test_a_service_with_a_disk_an_address_and_a_check_moves_without_home(labs):
    with app_on(labs, "ext4") as (hosts, _):
        for host in hosts:
            host.run(f"dlockctl service add app --address {ADDRESS}/24 --check true")
        settle(hosts, APP)
        hosts[0].lab.each(kill_file_server)

        # The third move needs a host that has lost the service, and whose hold has started again.
        for _ in hosts:
            holder, *_ = settle(hosts, APP)
            move(hosts, holder)
            heir, *standbys = settle(hosts, APP)
            assert ADDRESS in heir.out("ip -o address") and not any(ADDRESS in host.out("ip -o address") for host in standbys)

        holder.run("systemctl start dlock-hold-boot@app dlock-ended@app")
        wait_until(lambda: holder.ok("pgrep -x dlock-disk"), "the report of a freed disk to start", 20)


def test_a_job_runs_and_an_alarm_is_sent_without_home(labs):
    host = one_host(labs)
    host.write("/etc/dlock/alarm.d/syslog", '#!/bin/sh\nlogger -t told "$DLOCK_SUBJECT"\n', 0o755)
    host.run("dlockctl job add plain @yearly -- true")
    host.run("dlockctl job apply --table shop --user www-data -", stdin="A=b\nbill: @yearly true\n")
    kill_file_server(host)
    host.run("dlockctl job run plain && dlockctl job run shop::bill && dlockctl alarm test")
    wait_until(lambda: "Test of the alarm" in host.out("journalctl -t told"), "the message")
