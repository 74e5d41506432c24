"""No command of root depends on the umask: hosts with 077 and with 022 get the same files."""
from dlock import PACKAGES, debs, wait_for_voters
from services import UNITS
from test_disaster import join_line

PLACES = "/etc/dlock /var/lib/dlock* /etc/systemd/system /run/dlock-reboot"
WORK = """
dlockctl service add app --address 10.77.0.99 --check true --prefer
dlockctl job add nightly '0 3 * * *' --user alice -- true
dlockctl drain || true
dlockctl undrain
"""


def modes(host):
    """Without the times in the names of retired directories."""
    return set(host.out(f"find {PLACES} -printf '%m %u %p\\n' 2>/dev/null | sed -E 's/-[0-9]{{8}}T[0-9]{{6}}Z//'").splitlines())


def live(lab, first, second, umask):
    """The first host is lost, and its backup is restored on a new one. It then joins, leaves, and creates a cluster."""
    def run(host, command):
        return host.run(f"set -e; umask {umask}\n{command}", bound=300).stdout

    first.write(f"{UNITS}/app.service", "[Service]\nExecStart=/bin/sleep infinity\n")
    run(first, f"dlockctl create {first.address}")
    run(first, WORK.replace("10.77.0.99", f"{first.address}9"))
    found = modes(first)
    run(first, "dlockctl service remove app; dlockctl backup --force /var/backups/dlock.db")
    first.pull("/var/backups/dlock.db", lab.directory / f"{umask}.db")
    second.push(lab.directory / f"{umask}.db", "/var/backups/dlock.db")
    run(first, "systemctl stop 'dlock-leader*'")
    run(first, join_line(run(second, f"dlockctl restore /var/backups/dlock.db {second.address} --yes --grants-after 0s")))
    wait_for_voters(first, None, 2)
    found |= modes(second)
    run(first, "dlockctl leave --yes")
    run(first, f"dlockctl create {first.address}")
    wait_for_voters(first, None, 1)
    first.run("dlockctl run job true", user="alice")
    return found | modes(first)


def test_restore_leave_and_create_with_a_strict_umask(labs):
    lab = labs.boot("a", "b", "c", "d")
    a, b, c, d = lab.hosts
    lab.each(lambda host: host.install_debs(debs(names=PACKAGES)))
    strict, usual = (dict(line.split(" ", 2)[::-2] for line in live(lab, *hosts))
                     for hosts in ((a, b, "077"), (c, d, "022")))
    differing = {path: (mode, usual[path]) for path, mode in strict.items() if usual.get(path, mode) != mode}
    assert len(strict) > 20 and not differing, differing
