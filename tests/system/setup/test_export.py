"""A host of three is reinstalled, and gets its work back by one export, as dlock-operations(7) says."""
import re
import sys

import layer
from dlock import ROOT, install, wait_for_voters
from lab import Host, wait_until
from services import settle, wait_for_no_problem, write_units
from shared_disk import DISK, shared_disk
from watcher import Service, is_mounted

sys.path.append(str(ROOT / "tests"))
from guides import section

APP = Service("app", mount="/srv/app")
APP_UNIT = f"[Unit]\nRequiresMountsFor={APP.mount}\n[Service]\nExecStart=sleep infinity\n"
ADDRESS = "10.77.0.100"
CHECK = """test "$(echo '100%')" = 100% &&\n\ttest -e /srv/app/data\n"""
TABLE = "WORD=it's $HOME\nbill: @yearly echo \"$WORD\" >/var/tmp/bill\n"
WRITE, RUN = section("dlock-operations", "SET UP A NEW HOST")


def give_files(host: Host) -> None:
    """What no export carries."""
    write_units([host], app=APP_UNIT)
    host.write("/etc/fstab", f"{DISK} {APP.mount} ext4 noauto,nofail 0 0\n")
    host.write("/usr/sbin/sendmail", "#!/bin/sh\ncat\n", 0o755)


def set_up_by_hand(host: Host) -> None:
    give_files(host)
    host.run(["dlockctl", "service", "add", "app", "--address", ADDRESS, "--check", CHECK, "--grace", "5min", "--ttl", "20s"], bound=180)
    host.run("dlockctl job apply --table shop --user www-data -", stdin=TABLE)
    host.run('dlockctl job add "upgrade-$(hostname)" @yearly -- true && dlockctl alarm add mail ops@example.org', bound=180)


def find_join(said: str) -> str:
    return re.search("dlockctl join .*", said)[0]


@layer.needs("disks")
def test_one_export_sets_up_a_reinstalled_host(labs) -> None:
    lab = labs.boot("a", "b", "c", "new")
    a, b, c, new = lab.hosts
    lab.each(install)
    join = find_join(a.out(f"dlockctl create {a.address}", bound=120))
    for host in b, c:
        host.run(join, bound=120)
    wait_for_voters(a, None, 3)

    with shared_disk(lab):
        a.run(f"mkfs.ext4 -q {DISK} && mount {DISK} /mnt && echo rows >/mnt/data && umount /mnt")
        for host in a, b, c:
            set_up_by_hand(host)
        settle([a, b, c], APP)

        # The fourth host has only the packages. It takes the name and the address of the third.
        c.power_cut()
        new.run(f"hostname c && ip address add {c.address}/24 dev host0 && ip address del {new.address}/24 dev host0")
        new.name = "c"
        said = new.run(find_join(a.out("dlockctl invite follower-2")), bound=300).stderr
        assert "upgrade-a (only on a)" in said and '"dlockctl export"' in said, said

        notes = a.run(f"cd /root; {WRITE}").stderr
        assert all(words in notes for words in ("srv-app.mount", "app.service stays behind", "upgrade-a stays here", "user www-data")), notes
        script = a.read("/root/set-up.sh")
        assert RUN.startswith("ssh web3 sh <set-up.sh")
        failed = new.run("sh", stdin=script, check=False, bound=300)
        assert failed.returncode != 0 and "Stopped at the service app" in failed.stderr and not new.ok("ls /etc/systemd/system/dlock-job-*"), failed

        give_files(new)
        assert "shop::bill: added" in new.out("sh", stdin=script, bound=300)
        assert "mail is unchanged" in new.out("sh", stdin=script, bound=300)
        options = [host.out("dlockctl service status app").partition("was added on this host with:")[2].partition("\n")[0] for host in (a, new)]
        assert options[0] == options[1] and ADDRESS in options[0] and "100%" in options[0], options
        assert "100%" not in new.out("dlockctl service status app; dlockctl --json service status app", user="www-data")
        assert new.read("/etc/dlock/alarm-to/mail") == "ops@example.org\n" and new.is_active("dlock-alarm.timer")
        assert not new.ok("ls /etc/systemd/system/dlock-job-upgrade*")
        new.run("dlockctl job run shop::bill", bound=120)
        assert new.read("/var/tmp/bill") == "it's $HOME\n"

        settle([a, b, new], APP)
        a.run("dlockctl service move app c", bound=180)
        assert new.read(f"{APP.mount}/data") == "rows\n" and f" {ADDRESS}/" in new.out("ip -o address")
        wait_until(lambda: not is_mounted(a, APP), "the old holder to be without the disk")
        new.run('dlockctl job add "upgrade-$(hostname)" @yearly -- true')
        wait_for_no_problem([a, b, new])
        a.run("dlockctl service stop app", bound=180)
