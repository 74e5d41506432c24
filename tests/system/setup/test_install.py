"""Hosts without our packages, after "make install"."""
import os
import shutil
import subprocess
import tempfile

from dlock import AT, BUILD, FOLLOWER_1, LEADER, ROOT, is_led, owner, preempt, set_ini, wait_for_voters
from lab import wait_until
from test_guides import invite
from test_package import assert_nothing_left, inventory


def make_install(tree):
    """Installs into a directory, and returns what make prints. All tests share one build folder, so they take turns."""
    command = ["flock", BUILD, "make", "install", f"DESTDIR={tree}", "PREFIX=/usr/local"]
    return subprocess.run(command, cwd=ROOT, env={**os.environ, "MAKEFLAGS": ""},
                          stdin=subprocess.DEVNULL, capture_output=True, text=True, check=True).stdout


def test_the_commands_that_make_install_names_prepare_a_host(labs):
    (a,) = labs.boot("a").hosts
    with tempfile.TemporaryDirectory() as tree:
        said = make_install(tree)
        # Directories of the host stay as they are, /lib among them, which is a link.
        archive = subprocess.run(["tar", "-C", tree, "-c", "--owner=0", "--group=0", "."], capture_output=True, check=True).stdout
    a.run("tar -C / -x --keep-directory-symlink --no-overwrite-dir", stdin=archive)
    _, commands = said.split("install: now run as root on the host: ")
    a.run(commands.splitlines()[0])
    a.run(["systemctl", "enable", "--now", LEADER])
    wait_until(lambda: is_led(a), "the node to lead")
    assert a.out("dlockctl run backup -- echo working") == "working"


def bring_tree(host, archive):
    """The built tree, and a make, in the place of a host that has a compiler and the other tools."""
    host.run("mkdir /var/tmp/dlock && tar -C /var/tmp/dlock -x", stdin=archive)
    host.push(shutil.which("make"), "/var/tmp/make")
    host.run("chmod 755 /var/tmp/make")


def test_make_install_does_what_the_packages_do_and_make_uninstall_removes_it(labs):
    lab = labs.boot("a", "b")
    a, b = lab.hosts
    before = inventory(a)
    with tempfile.TemporaryDirectory() as scratch:
        make_install(scratch)  # builds what it needs
    build = os.path.relpath(BUILD, ROOT)
    parts = [f"{build}/{name}" for name in os.listdir(BUILD) if name in ("obj", "lib", "man", "install") or name.startswith(("dlock", "libdlock"))]
    parts += ["Makefile", "README.md", "packaging", "src", "include", "etc", "systemd"]
    archive = subprocess.run(["tar", "-C", ROOT, "-c", "--exclude=obj/tests", "--owner=0", "--group=0", *parts], capture_output=True, check=True).stdout
    lab.each(lambda host: bring_tree(host, archive))
    make = f"cd /var/tmp/dlock && MAKE=/var/tmp/make /var/tmp/make BUILD={build} PREFIX=/usr/local LOWDOWN=lowdown"
    lab.each(lambda host: host.run(f"{make} install", bound=300))

    # A cluster of two hosts.
    set_ini(a, "leader.ini", listen__peers=f"{a.address}:7402")
    a.run(f"systemctl daemon-reload && systemctl enable --now {LEADER}")
    wait_until(lambda: is_led(a), "the node to lead")
    b.run(invite(a, "dlockctl invite"))
    wait_for_voters(b, AT[FOLLOWER_1], 2)
    token = preempt(a, "kept", client="owner")
    assert token and owner(b, "kept") == "owner"
    assert b.out("dlockctl run backup -- echo working") == "working"

    # The other programs.
    a.run("systemctl enable --now dlock-web.socket dlock-hold@app")
    assert a.ok("wget -qO- http://127.0.0.1:7480/health") and a.ok("dlockctl check app")
    assert a.out(["python3", "-c", "import dlock; print(dlock.lock('python').acquire().lock)"]) == "python"
    assert a.ok("dlock-reboot --help") and " dlock: " in a.out("journalctl --list-catalog")
    for file in ("man/man7/dlock-jobs.7", "bash-completion/completions/dlockctl", "zsh/site-functions/_dlockctl"):
        assert a.ok(f"test -s /usr/local/share/{file}"), file
    assert a.ok("test -s /etc/fish/completions/dlockctl.fish")

    assert ": ok, on a" in a.out("dlockctl job add nightly @daily -- true && dlockctl job run nightly")

    said = a.out(f"{make} uninstall", bound=300).splitlines()
    assert "dlock-job" not in a.out("systemctl list-units --all; ls -R /etc/systemd")
    assert not a.ok("pidof dlockd dlock-web dlockctl") and a.ok("test -s /etc/dlock/leader.ini && test -s /var/lib/dlock/leader/dlock.db")
    assert said[-2].startswith("uninstall: databases and changed settings stay."), said
    a.run(said[-1])
    files, accounts = before
    directories = set(a.out("find /usr/local /etc/fish -type d").splitlines())
    assert_nothing_left(a, (files | directories, accounts))
