"""The wheel of `make wheel` on a Debian without libdlock and without a compiler. CI runs this for every suite."""
import pathlib

from dlock import BUILD, LEADER, debs

# This only ends a hang.
BOUND_S = 600
TAKE_LOCK = f"""
import dlock
with dlock.lock("backup", timeout={BOUND_S}) as held:
    assert dlock.check("backup").token == held.token
print(*{{line.split()[-1] for line in open("/proc/self/maps") if any(name in line for name in ("libdlock", "libinih", "libmd."))}})
"""


def test_the_wheel_needs_no_package_and_the_package_bundles_nothing(labs):
    (a,) = labs.boot("a").hosts
    (wheel,) = (BUILD / "wheel").glob("*.whl")
    # The host has no pip, and that of Debian 12 cannot install with a newer Python. But it can tell which wheels the host accepts.
    (pip,) = pathlib.Path("/usr/share/python-wheels").glob("pip-*.whl")
    for file in wheel, pip:
        a.push(file, f"/var/tmp/{file.name}")
    tags = a.out(f"PYTHONPATH=/var/tmp/{pip.name} python3 -c 'from pip._vendor.packaging.tags import sys_tags; print(*sys_tags())'")
    assert wheel.stem.split("-", 2)[2] in tags.split()
    a.run(f"python3 -m venv --without-pip /opt/app && python3 -m zipfile -e /var/tmp/{wheel.name} /opt/app/lib/*/site-packages", bound=BOUND_S)
    a.run("/opt/app/bin/python -c 'import dlock'")

    a.install_debs(debs(names=["dlock-server", "dlockctl"]))
    a.run(["systemctl", "start", LEADER], bound=BOUND_S)
    assert "libdlock" not in a.out("ldconfig -p") and not a.ok("command -v cc")
    bundled = a.out("ls /opt/app/lib/*/site-packages/dlock/libdlock.so.0")
    assert a.out(["/opt/app/bin/python", "-c", TAKE_LOCK], user="alice", bound=BOUND_S) == bundled

    a.install_debs(debs(names=["libdlock0", "python3-dlock"]))
    assert [file for file in a.out("dpkg -L python3-dlock").split() if "/dlock/" in file and not file.endswith((".py", "py.typed"))] == []
    assert a.out("dpkg -L libdlock0 | grep /libdlock.so.0") in a.out(["python3", "-c", TAKE_LOCK], bound=BOUND_S).split()
    assert a.out(["/opt/app/bin/python", "-c", TAKE_LOCK], bound=BOUND_S) == bundled
