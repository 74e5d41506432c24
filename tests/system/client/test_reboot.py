"""dlock-reboot: the hosts of a cluster reboot one at a time."""
import hashlib
import json
import pathlib
import subprocess
import tempfile

from base import LAB, SUITE
from dlock import AT, LEADER, PATIENCE, debs, three_hosts, wait_for_voters
from dlock import install as install_dlock
from lab import wait_until
from test_guides import create, section, type_in

CHECK = "/etc/dlock/reboot.d/disk"


def install(host):
    host.install_debs(debs(names=["dlock-reboot"]))
    host.run("sync")


def require(host):
    host.write("/run/reboot-required.pkgs", "linux-image-amd64\n")
    host.write("/run/reboot-required", "*** System restart required ***\n")


def is_down(host):
    return host.nspawn.poll() is not None


def come_back(host):
    """What the firmware of a machine does after its reboot."""
    wait_until(lambda: is_down(host), f"{host.name} to reboot", PATIENCE)
    host._wait_off()
    host.boot()


def turns(host):
    return json.loads(host.run("dlockctl --json --timeout 30s show reboot", check=False).stdout)


def is_free(host):
    return turns(host)["owner"] is None


def status_of(host):
    return host.unit("dlock-reboot.service", "StatusText")


def test_hosts_reboot_one_at_a_time_and_wait_for_one_that_does_not_come_back_healthy(labs):
    _, (a, b, c) = three_hosts(labs)
    for host in (a, b, c):
        install(host)
        assert host.is_active("dlock-reboot.path") and host.ok("test -d /etc/dlock/reboot.d")
    (check,) = section("dlock-reboot", "WHEN A HOST IS HEALTHY")
    c.write(CHECK, check, 0o755)
    c.run("mount -t tmpfs none /srv && sync")

    # c reboots, and its disk is missing afterwards.
    require(c)
    come_back(c)
    show = wait_until(lambda: next((show for show in [turns(a)] if show["queue"]), None), "c to say why it is not healthy", PATIENCE)
    assert show["host"] == "c" and show["note"] == "reboot for linux-image-amd64", show
    assert show["queue"][0]["host"] == "c" and "the check disk exited with" in show["queue"][0]["note"], show
    assert "/srv" not in show["queue"][0]["note"] and "/srv is not a mountpoint" in c.out(show["queue"][0]["note"].split('"')[1])

    # The others wait, until an operator goes on without it.
    require(a)
    require(b)
    wait_until(lambda: {entry["host"] for entry in turns(a)["queue"]} >= {"a", "b"}, "a and b to wait", PATIENCE)
    assert not is_down(a) and not is_down(b)

    # c keeps its turn when it loses its power.
    c.power_cut()
    c.boot()
    wait_until(lambda: any(entry["host"] == "c" for entry in turns(a)["queue"]), "c to say again why it is not healthy", PATIENCE)
    assert not is_down(a) and not is_down(b)
    (take_away,) = section("dlock-reboot", "WHEN A HOST DOES NOT COME BACK")
    a.run(take_away)
    wait_until(lambda: is_down(a) or is_down(b), "the next host to reboot", PATIENCE)
    first, second = (a, b) if is_down(a) else (b, a)
    assert not is_down(second)
    come_back(first)
    come_back(second)
    wait_until(lambda: is_free(a), "the end of all turns", PATIENCE)
    for host in (a, b, c):
        assert host.ok("test ! -e /run/reboot-required")


def test_a_host_whose_loss_would_cost_the_majority_does_not_reboot(labs):
    _, (a, b, c) = three_hosts(labs)
    install(a)
    backup = a.start("exec systemd-inhibit --what=shutdown --mode=block sh -c 'echo begun; read line'")
    assert backup.stdout.readline() == "begun\n"
    (now,) = section("dlock-reboot", "DESCRIPTION")[:1]
    assert "when it is its turn" in a.out(now)
    wait_until(lambda: "inhibits the shutdown" in status_of(a), "a to wait for its backup", PATIENCE)
    c.power_cut()
    backup.communicate("\n")
    wait_until(lambda: "has no majority: 1 of 3 voting nodes are left" in status_of(a), "a to say why it waits", PATIENCE)
    assert is_free(b) and not is_down(a)
    c.boot()
    come_back(a)
    wait_for_voters(a, AT[LEADER], 3)
    wait_until(lambda: is_free(b), "the turn to end", PATIENCE)
    assert a.is_active(LEADER)


def package(directory, version):
    """It asks for a reboot as Debian's kernels do."""
    tree = directory / version / "DEBIAN"
    tree.mkdir(parents=True)
    names = f"Package: linux-image-lab\nVersion: {version}\nArchitecture: all\n"
    (tree / "control").write_text(f"{names}Maintainer: lab <lab@localhost>\nDescription: asks for a reboot\n")
    (tree / "postinst").write_text(f"#!/bin/sh\nexec run-parts --exit-on-error --arg={version} --arg=/boot/vmlinuz /etc/kernel/postinst.d\n")
    (tree / "postinst").chmod(0o755)
    deb = directory / f"linux-image-lab_{version}_all.deb"
    subprocess.run(["dpkg-deb", "--root-owner-group", "-b", tree.parent, deb], check=True, stdout=subprocess.DEVNULL)
    return deb


def publish(host, deb):
    """As a security update of Debian, in an archive on the host itself."""
    def entry(data):
        return hashlib.sha256(data).hexdigest(), len(data)
    digest, size = entry(deb.read_bytes())
    control = subprocess.run(["dpkg-deb", "-f", deb], check=True, capture_output=True, text=True).stdout
    packages = f"{control}Filename: ./{deb.name}\nSize: {size}\nSHA256: {digest}\n".encode()
    digest, size = entry(packages)
    release = f"Origin: Debian\nLabel: Debian-Security\nSuite: stable-security\nCodename: {SUITE}-security\nSHA256:\n {digest} {size} Packages\n"
    host.push(deb, f"/var/lib/updates/{deb.name}")
    host.write("/var/lib/updates/Packages", packages)
    host.write("/var/lib/updates/Release", release)
    host.write("/etc/apt/sources.list", "deb [trusted=yes] file:/var/lib/updates ./\n")
    host.run("apt-get -q update")


def test_unattended_upgrades_installs_a_kernel_and_the_hosts_reboot_one_at_a_time(labs):
    lab, hosts = three_hosts(labs)
    with tempfile.TemporaryDirectory() as directory:
        old, new = (package(pathlib.Path(directory), version) for version in ("1", "2"))

        def prepare(host):
            host.run(f"dpkg -i {LAB}/unattended-upgrades_*.deb", bound=300)
            # The owner wants reboots, and says so where unattended-upgrades explains it.
            host.run(r"""sed -i 's|^//\(Unattended-Upgrade::Automatic-Reboot\) "false"|\1 "true"|' /etc/apt/apt.conf.d/50unattended-upgrades""")
            assert host.ok("""grep -q '^Unattended-Upgrade::Automatic-Reboot "true"' /etc/apt/apt.conf.d/50unattended-upgrades""")
            host.install_debs([old])
            host.run("rm -f /run/reboot-required*")
            publish(host, new)
            install(host)
        lab.each(prepare)
    for host in hosts:
        host.run("sync && systemctl start --no-block apt-daily-upgrade.service")
    waiting = list(hosts)
    while waiting:
        host = wait_until(lambda: next(filter(is_down, waiting), None), "the next host to reboot", PATIENCE)
        assert [each.name for each in hosts if is_down(each)] == [host.name]
        come_back(host)
        waiting.remove(host)
        assert host.out("dpkg-query -W -f '${Version} ${db:Status-Status}' linux-image-lab") == "2 installed"
        log = host.read("/var/log/unattended-upgrades/unattended-upgrades.log")
        assert "All upgrades installed" in log and "rebooting" not in log, log
    wait_until(lambda: is_free(hosts[0]), "the end of all turns", PATIENCE)


def test_a_host_on_which_apt_has_failed_waits_for_its_repair_and_blocks_nobody(labs):
    _, (a, b, c) = three_hosts(labs)
    for host in (a, b):
        install(host)

    def problems() -> list[dict]:
        listed = json.loads(c.run("dlockctl --json status --problems", check=False).stdout)["problems"]
        return [problem for problem in listed if "linux-image-lab" in problem["text"]]

    a.write("/etc/dlock/reboot.ini", "[reboot]\npatience = 5s\n")
    a.write("/etc/kernel/postinst.d/initrd", "#!/bin/sh\ntouch /run/reboot-required\nhead -c 2M /dev/zero >/boot/initrd.img\n", 0o755)
    a.run("systemctl try-restart dlock-reboot && mount -t tmpfs -o size=1M none /boot")
    with tempfile.TemporaryDirectory() as directory:
        a.push(package(pathlib.Path(directory), "1"), "/var/tmp/kernel.deb")
    failed = a.run("apt-get -q -y install /var/tmp/kernel.deb 2>&1", check=False, bound=300)
    assert failed.returncode != 0 and "No space left" in failed.stdout, failed
    wait_until(lambda: is_down(a) or problems(), "the problem", PATIENCE)
    assert not is_down(a) and is_free(c)

    require(b)
    come_back(b)
    wait_until(lambda: is_free(c), "the end of b's turn", PATIENCE)
    (problem,) = wait_until(problems, "the problem to last", PATIENCE)
    assert problem["kind"] == "reboots-stopped" and not is_down(a), problem

    a.run(f"umount /boot; {problem['command']}", bound=300)
    come_back(a)
    assert a.out("dpkg --audit") == ""
    wait_until(lambda: is_free(c) and not problems(), "the end of the problem", PATIENCE)


def test_two_hosts_reboot_in_turns(labs):
    """Each of their nodes goes on alone meanwhile."""
    lab = labs.boot("a", "b")
    a, b = lab.hosts
    lab.each(install_dlock)
    type_in(b, create(a))
    wait_for_voters(a, AT[LEADER], 2)
    lab.each(install)
    require(a)
    require(b)
    first = wait_until(lambda: next(filter(is_down, (a, b)), None), "the first host to reboot", PATIENCE)
    second = b if first is a else a
    assert not is_down(second)
    come_back(first)
    come_back(second)
    wait_until(lambda: is_free(a), "the end of all turns", PATIENCE)
    wait_for_voters(a, AT[LEADER], 2)
