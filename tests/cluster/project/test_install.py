"""What make prints, what it needs, and what "make install" does. Booted hosts show that the commands it names are enough: system/setup/test_install.py."""
import os
import subprocess
import sys
import tempfile

from builds import make
from kinds import needs_root, takes_long
from nodes import PATIENCE, ROOT

COMMANDS = ("ldconfig", "systemd-sysusers", "systemd-tmpfiles", "systemctl", "journalctl")


def test_make_shows_one_short_line_for_each_file_and_with_v_the_commands():
    with tempfile.TemporaryDirectory() as scratch:
        words = f"BUILD={scratch}", f"{scratch}/obj/base/name.o"
        assert "  CC  src/base/name.c\n" in make(*words, "V=")
        shown = make(*words, "V=1", "--always-make")
        assert " -c src/base/name.c -o " in shown and "  CC  " not in shown, shown


def files(directory):
    return sorted(os.path.relpath(os.path.join(top, name), directory) for top, _, names in os.walk(directory) for name in names)


@needs_root
def test_make_install_prepares_a_running_system_and_else_says_how():
    with tempfile.TemporaryDirectory() as scratch:
        # Into a directory, for another host.
        said = make("install", f"DESTDIR={scratch}/one", "prefix=/usr/local")
        last = said.splitlines()[-1]
        assert last.startswith("install: now run as root on the host: ldconfig && systemd-sysusers /usr/local/lib/sysusers.d/dlock.conf "), said
        assert all(command in last for command in COMMANDS), said
        installed = files(f"{scratch}/one")
        assert {"usr/local/sbin/dlockd", "usr/local/share/man/man5/dlock.ini.5", "etc/dlock/leader.ini",
                f"usr/local/lib/python3.{sys.version_info.minor}/dist-packages/dlock/py.typed"} <= set(installed), installed
        assert all(file.startswith(("usr/local/", "etc/")) for file in installed), installed
        with open(f"{scratch}/one/usr/local/lib/systemd/system/dlock-leader.service", encoding="utf-8") as unit:
            assert "\nExecStart=/usr/local/sbin/dlockd leader\n" in unit.read()

        # PREFIX= is prefix=, and settings stay.
        with open(f"{scratch}/one/etc/dlock/leader.ini", "w", encoding="utf-8") as settings:
            settings.write("; mine\n")
        make("install", f"DESTDIR={scratch}/one", "PREFIX=/usr/local")
        assert files(f"{scratch}/one") == installed
        with open(f"{scratch}/one/etc/dlock/leader.ini", encoding="utf-8") as settings:
            assert settings.read() == "; mine\n"
        make("uninstall", f"DESTDIR={scratch}/one", "PREFIX=/usr/local")
        assert files(f"{scratch}/one") == ["etc/dlock/leader.ini"]

        # Into the running system: one that systemd booted, by its directory in /run. The commands are ours.
        os.mkdir(f"{scratch}/bin")
        for command in COMMANDS:
            with open(f"{scratch}/bin/{command}", "w", encoding="utf-8") as program:
                program.write(f'#!/bin/sh\necho "{command} $*" >>{scratch}/calls\n')
            os.chmod(f"{scratch}/bin/{command}", 0o755)
        places = [f"{name}={scratch}/two/{name}" for name in ("prefix", "sysconfdir", "unitdir", "generatordir")]
        said = make("install", "DESTDIR=", *places, PATH=f"{scratch}/bin:{os.environ['PATH']}",
                    shell='exec unshare --mount sh -ec \'mount -t tmpfs tmpfs /run; mkdir -p /run/systemd/system; exec make "$@"\' sh "$@"')
        assert "now run" not in said, said
        with open(f"{scratch}/calls", encoding="utf-8") as calls:
            assert [call.split()[0] for call in calls] == list(COMMANDS), said


def shell(directory, script, **variables):
    """What it prints. The make that started the tests has no say in this one."""
    environment = {name: value for name, value in os.environ.items() if name != "BUILD" and not name.startswith(("MAKE", "MFLAGS"))}
    done = subprocess.run(["sh", "-ec", script], cwd=directory, env={**environment, **variables}, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, timeout=60 * PATIENCE, check=False)
    assert done.returncode == 0, done.stdout[-3000:]
    return done.stdout


@takes_long
def test_a_shallow_clone_by_url_and_an_archive_build_programs_and_packages_that_work():
    with tempfile.TemporaryDirectory() as scratch:
        shell(ROOT, f"git clone -q --depth 1 file://{ROOT} {scratch}/clone; mkdir {scratch}/archive; git archive HEAD | tar -x -C {scratch}/archive")
        assert shell(f"{scratch}/clone", "make -j2 run CFLAGS=-O0").endswith(" as expected.\n")
        # Each package has its programs in a place of its own, and the show of "make run" wants them in one.
        unpacked = "for deb in build/deb/*.deb; do dpkg-deb -x $deb unpacked; done; mkdir show; mv unpacked/usr/sbin/dlockd unpacked/usr/bin/dlockctl show"
        assert shell(f"{scratch}/archive", f"make deb; {unpacked}; BUILD=show tests/run.sh", DEB_BUILD_OPTIONS="nocheck noopt").endswith(" as expected.\n")
