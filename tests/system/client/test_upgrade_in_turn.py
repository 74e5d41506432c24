"""The script upgrade-in-turn of dlock-reboot(7), with Debian's unattended-upgrades. Each host has an archive of its own."""
import json
import pathlib
import subprocess
import tempfile

from base import LAB, SUITE
from dlock import PACKAGES, PATIENCE, debs, three_hosts
from lab import wait_until
from services import add, settle
from test_guides import section
from test_reboot import come_back, is_down, is_free, turns
from watcher import Service

ARCHIVE = "/var/lib/updates"
SOURCE = f"deb [trusted=yes] copy:{ARCHIVE} ./\n"
SET_UP, GO_ON = section("dlock-reboot", "UPGRADES IN TURN")
WELL = "exec sleep infinity"
UNIT = "[Service]\nExecStart=/usr/bin/shop\n[Install]\nWantedBy=multi-user.target\n"
RESTART = "systemctl daemon-reload; systemctl enable shop; systemctl restart shop"
INDEX = f"""cd {ARCHIVE}
for deb in *.deb; do
        dpkg-deb -f $deb
        printf 'Filename: ./%s\\nSize: %s\\nSHA256: %s\\n\\n' $deb $(stat -c %s $deb) $(sha256sum <$deb | cut -c -64)
done >Packages
printf 'Origin: Debian\\nLabel: Debian-Security\\nSuite: stable-security\\nCodename: {SUITE}-security\\nSHA256:\\n %s %s Packages\\n' \\
        $(sha256sum <Packages | cut -c -64) $(stat -c %s Packages) >Release
sync --file-system /
"""


def build(tree):
    deb = tree.with_suffix(".deb")
    subprocess.run(["dpkg-deb", "--root-owner-group", "-Znone", "-b", tree, deb], check=True, stdout=subprocess.DEVNULL)
    return deb


def publish(hosts, packages):
    """They replace all others in the archive, as security updates of Debian."""
    for host in hosts:
        host.run(f"rm -rf {ARCHIVE}")
        for deb in packages:
            host.push(deb, f"{ARCHIVE}/{deb.name}")
        host.run(["sh", "-ec", INDEX])


def make_package(directory, package, version, files):
    control = f"Package: {package}\nVersion: {version}\nArchitecture: all\nMaintainer: lab <lab@localhost>\nDescription: a test\n"
    tree = pathlib.Path(directory) / f"{package}_{version}"
    for name, text in {"DEBIAN/control": control, **files}.items():
        (tree / name).parent.mkdir(parents=True, exist_ok=True)
        (tree / name).write_text(text)
        (tree / name).chmod(0o755 if text.startswith("#!") else 0o644)
    return build(tree)


def publish_shop(hosts, version, program=WELL, postinst=RESTART, mailer=1):
    """Each version of the package "mailer" changes its file in /etc."""
    shop = {"DEBIAN/postinst": f"#!/bin/sh -e\n{postinst}\n", "usr/bin/shop": f"#!/bin/sh\n{program}\n",
            "usr/lib/systemd/system/shop.service": UNIT}
    settings = {"DEBIAN/conffiles": "/etc/mailer.conf\n", "etc/mailer.conf": f"version = {mailer}\n"}
    with tempfile.TemporaryDirectory() as directory:
        publish(hosts, [make_package(directory, "shop", version, shop), make_package(directory, "mailer", mailer, settings)])


def publish_newer_dlock(hosts):
    with tempfile.TemporaryDirectory() as directory:
        packages = []
        for deb in debs(names=[*PACKAGES, "dlock-reboot"]):
            name, version, _ = deb.name.split("_")
            tree = pathlib.Path(directory) / name
            subprocess.run(["dpkg-deb", "-R", deb, tree], check=True)
            control = tree / "DEBIAN/control"
            text = control.read_text().replace(f"Version: {version}", f"Version: {version}+1")
            control.write_text(text.replace(f"(= {version})", f"(= {version}+1)"))
            packages.append(build(tree))
        publish(hosts, packages)


def set_up(labs):
    """Each host runs version 1 of the server "shop". The jobs are due only when a test starts them."""
    lab, hosts = three_hosts(labs, packages=debs(names=[*PACKAGES, "dlock-reboot"]))
    publish_shop(hosts, 1)

    def prepare(host):
        host.write("/etc/apt/sources.list", SOURCE)
        host.run(f"dpkg -i {LAB}/unattended-upgrades_*.deb {ARCHIVE}/shop_1.deb {ARCHIVE}/mailer_1.deb", bound=300)
        host.write(f"/etc/default/dlock-job-upgrade-{host.name}", "SOAK=2\n", 0o600)
        host.run(["sh", "-ec", SET_UP.replace("'0 4 * * *'", "'0 4 29 2 *' --ttl 1min") + "sync --file-system /"])
    lab.each(prepare)
    return hosts


def versions(hosts, package="shop"):
    return [host.out(["dpkg-query", "-W", "-f", "${Version}", package]) for host in hosts]


def start(host):
    return host.start(GO_ON, bound=900)


def succeeds(run):
    said = run.communicate(timeout=900)
    assert run.returncode == 0, said


def fails(host, *words):
    """The alarm would tell of it, and the journal has the reason."""
    cursor = host.out("journalctl -n 1 --show-cursor").rpartition("cursor: ")[2]
    assert not host.ok(GO_ON, bound=600)
    said = host.out(f"journalctl --sync; journalctl -o cat -u 'dlock-job-upgrade*' -u upgrade-in-turn --after-cursor '{cursor}'")
    assert all(each in said for each in words), said
    assert f"upgrade-{host.name}" in subjects_of_problems(host)


def subjects_of_problems(host):
    return [problem["subject"] for problem in json.loads(host.out("dlockctl --json status --problems", check=False))["problems"]]


def wait_in_queue(host):
    run = start(host)
    wait_until(lambda: host.name in [entry["host"] for entry in turns(host)["queue"]], f"{host.name} to wait for its turn", PATIENCE)
    return run


def test_a_bad_package_stops_at_the_first_host_and_all_go_on_after_its_repair(labs):
    hosts = a, b, c = set_up(labs)
    assert not a.ok("systemd-run --wait --unit older false")

    publish_shop(hosts, 2, program="exit 1")
    fails(a, "failed since the upgrade began: shop.service. No other host", "do not count: older.service")
    waiting = [wait_in_queue(b), wait_in_queue(c)]
    # The next night changes nothing.
    fails(a, "failed since the upgrade began: shop.service. No other host")

    publish_shop(hosts, 3, postinst="exit 1")
    fails(a, "unattended-upgrade has failed", "No other host")
    assert versions(hosts) == ["3", "1", "1"] and turns(a)["host"] == "a"

    # Those that wait install this version, although it is newer than their runs.
    publish_shop(hosts, 4)
    for run in (start(a), *waiting):
        succeeds(run)
    assert versions(hosts) == ["4"] * 3 and all(host.is_active("shop") for host in hosts)
    assert is_free(a) and not subjects_of_problems(a)


def test_a_host_that_cannot_upgrade_raises_the_alarm_and_stops_no_other(labs):
    hosts = a, b, _ = set_up(labs)
    publish_shop(hosts, 2)

    a.write("/etc/apt/sources.list", "deb [trusted=yes] http://127.0.0.1:9/debian ./\n")
    fails(a, "apt cannot update its lists", "the other hosts go on")
    a.write("/etc/apt/sources.list", SOURCE)

    a.run(f"mv {ARCHIVE}/shop_2.deb /root")
    fails(a, "failed to download", "the other hosts go on")
    a.run(f"mv /root/shop_2.deb {ARCHIVE}")

    a.write("/etc/dlock/reboot.d/disk", "#!/bin/sh\nexec mountpoint /srv\n", 0o755)
    fails(a, "A check in /etc/dlock/reboot.d fails", "the other hosts go on")
    a.run("rm /etc/dlock/reboot.d/disk")
    succeeds(start(b))
    assert versions(hosts) == ["1", "2", "1"]

    # A person keeps all hosts up. The script must neither use that hold nor release it.
    a.run("dlockctl lock reboot")
    run = wait_in_queue(a)
    assert "runs on this host already" in a.run("upgrade-in-turn", check=False).stderr
    a.run("dlockctl unlock reboot")
    succeeds(run)
    assert versions(hosts) == ["2", "2", "1"] and not subjects_of_problems(a)
    assert a.out("SOAK=1h upgrade-in-turn", bound=300).endswith("No package needed an upgrade.") and is_free(a)


def test_a_package_with_an_edited_file_is_told_and_stops_no_other_host(labs):
    hosts = a, b, _ = set_up(labs)
    a.run("echo 'relay = mail' >>/etc/mailer.conf")
    kept = "kept back, because their files in /etc were edited: mailer."
    publish_shop(hosts, 2, mailer=2)
    fails(a, kept, "This host is healthy")
    assert is_free(a)
    succeeds(start(b))
    assert versions(hosts) == ["2", "2", "1"] and versions(hosts, "mailer") == ["1", "2", "1"]

    # With nothing else to install, unattended-upgrade exits with 0.
    fails(a, kept, "No package needed an upgrade")
    assert is_free(a)

    # The kept package hides no bad one.
    publish_shop(hosts, 3, postinst="exit 1", mailer=2)
    fails(a, "No other host")
    assert turns(a)["host"] == "a"

    publish_shop(hosts, 4, mailer=2)
    a.run("apt-mark hold mailer")
    succeeds(start(a))
    a.run("apt-mark unhold mailer && apt-get install mailer", stdin="N\n")
    succeeds(start(a))
    assert versions([a], "mailer") == ["2"] and is_free(a) and not subjects_of_problems(a)


def test_a_host_that_loses_its_power_in_dpkg_keeps_its_turn_and_dlock_is_upgraded_too(labs):
    hosts = a, b, c = set_up(labs)
    c.run("touch /run/hang")
    publish_shop(hosts, 2, postinst=f"[ ! -e /run/hang ] || {{ sync --file-system /; touch /run/hangs; sleep 600; }}; {RESTART}")
    lost = start(c)
    wait_until(lambda: c.ok("test -e /run/hangs"), "dpkg to be at work", 300)
    c.power_cut()
    lost.communicate()
    waiting = wait_in_queue(a)
    c.boot()
    wait_until(lambda: "upgrade-c" in subjects_of_problems(a), "the lost run to be a problem", 420)
    assert turns(a)["host"] == "c" and versions([a]) == ["1"] and c.out("dpkg --audit")
    succeeds(start(c))
    succeeds(waiting)
    assert c.out("dpkg --audit") == "" and versions(hosts) == ["2", "1", "2"]

    # Each node restarts while its host has the turn, and while the others wait in the queue.
    publish_newer_dlock(hosts)
    for run in [start(host) for host in hosts]:
        succeeds(run)
    assert all(version.endswith("+1") for package in ("dlock-server", "dlockctl") for version in versions(hosts, package))
    wait_until(lambda: is_free(a) and not subjects_of_problems(b), "the end of all turns and problems", PATIENCE)


test_a_host_that_loses_its_power_in_dpkg_keeps_its_turn_and_dlock_is_upgraded_too.takes_long = True


def test_a_service_that_leaves_its_upgraded_host_stops_upgrades_and_reboots(labs):
    hosts = a, b, _ = set_up(labs)
    shop = Service("shop")
    add(hosts, shop, "--check 'grep -q sleep /usr/bin/shop'")

    # The server runs on, so only its check tells. The wait after the upgrade lasts until the service has left.
    a.write("/usr/local/bin/sleep", '#!/bin/sh\n[ "$1" = 2 ] || exec /bin/sleep "$@"\nwhile systemctl -q is-active shop; do /bin/sleep 1; done\n', 0o755)
    publish_shop(hosts, 2, program="exec tail -f /dev/null", postinst="true")
    fails(a, "have become unhealthy on this host: shop. No other host")
    a.run("rm /usr/local/bin/sleep")
    b.run("dlock-reboot now")
    wait_until(lambda: [entry["host"] for entry in turns(a)["queue"]] == ["b"], "b to wait for its reboot", PATIENCE)

    publish_shop(hosts, 3, postinst="true")
    fails(a, "have become unhealthy on this host: shop. No other host")
    assert not is_down(b)
    a.run("dlockctl service move shop a")
    assert settle(hosts, shop)[0] is a
    wait_until(lambda: a.ok("test ! -e /run/dlock-check/shop"), "the service to run for a minute", 300)
    succeeds(start(a))
    come_back(b)
    wait_until(lambda: is_free(a), "the end of b's turn", PATIENCE)


test_a_service_that_leaves_its_upgraded_host_stops_upgrades_and_reboots.takes_long = True
