"""Hosts on which dlockctl sets up nodes: each has its own address, name, /run, settings and state, and systemctl.py."""
import json
import os
import pathlib
import select
import shutil
import subprocess
import sys
import tempfile

from network import Network, address
from nodes import DLOCKCTL, DLOCKD, NETWORK, PATIENCE, remove_scratch, wait_until

HERE = pathlib.Path(__file__).resolve().parent
ENTER = 'mount --bind "$1" /run && echo "$2" >/proc/sys/kernel/hostname && shift 2 && exec "$@"'


class Machine:
    def __init__(self, site, number):
        self.site, self.number, self.name = site, number, f"host{number}"
        self.top = site.directory / self.name
        self.config, self.state, self.run_directory = self.top / "etc/dlock", self.top / "state", self.top / "run"
        self.install()

    def install(self):
        for directory in (self.config, self.state, self.run_directory / "dlock"):
            directory.mkdir(parents=True)

    def command(self, *words):
        environment = {
            "DLOCK_CONFIG_DIR": self.config, "DLOCK_STATE_DIR": self.state, "XDG_STATE_HOME": self.top / "home",
            "DLOCK_DLOCKD": DLOCKD.resolve(), "DLOCK_SYSTEMCTL": self.site.directory / "systemctl",
            "DLOCK_SERVER": "local",
        }
        return [*self.site.network.prefix(self.number), "unshare", "--mount", "--uts", "sh", "-c", ENTER, "-",
                self.run_directory, self.name, "env", *(f"{key}={value}" for key, value in environment.items()), *words]

    def tool(self, *words, check=True):
        done = subprocess.run(self.command(DLOCKCTL, *words), stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              timeout=2 * PATIENCE, check=False)
        assert not check or done.returncode == 0, f"{words}: {done.returncode}\n{done.stdout}{done.stderr}{self.logs()}"
        return done

    def at_terminal(self, answer, *words, expected=0):
        """All that dlockctl prints to a person who gives this answer, after the question has appeared."""
        screen = b""
        keyboard, terminal = os.openpty()
        command = self.command(DLOCKCTL, *words)
        with subprocess.Popen(command, stdin=terminal, stdout=terminal, stderr=terminal) as process:
            os.close(terminal)
            while b"[y/N] " not in screen and select.select([keyboard], [], [], 2 * PATIENCE)[0]:
                screen += os.read(keyboard, 4096)
            os.write(keyboard, f"{answer}\n".encode())
            status = process.wait(2 * PATIENCE)
        assert b"[y/N] " in screen, screen.decode()
        try:
            while piece := os.read(keyboard, 4096):
                screen += piece
        except OSError:  # the end of a terminal
            pass
        os.close(keyboard)
        assert status == expected, screen.decode()
        return screen.decode()

    def dlockd(self, *words, code):
        command = self.command(DLOCKD, "--config-dir", self.config, "--state-dir", self.state, *words)
        subprocess.run(command, input=code, text=True, stdout=subprocess.DEVNULL, timeout=2 * PATIENCE, check=True)

    def systemctl(self, *words):
        subprocess.run(self.command(self.site.directory / "systemctl", *words), timeout=2 * PATIENCE, check=True)

    def running(self):
        return sorted(path.stem for path in self.run_directory.glob("*.pid"))

    def enabled(self):
        return sorted(path.stem for path in self.top.glob("etc/systemd/system/*.wants/*"))

    def directories(self):
        """Without the times in their names."""
        return sorted(path.name.partition("-join-")[0] for path in self.state.iterdir() if path.name != "joining")

    def logs(self):
        return "".join(f"--- {path.name}\n{path.read_text()[-1500:]}" for path in self.run_directory.glob("*.log"))

    def cut_power(self):
        self.systemctl("kill", *self.running())

    def reinstall(self):
        self.cut_power()
        shutil.rmtree(self.top)
        self.install()

    def members(self):
        """{name: all about it}"""
        lines = self.tool("--json", "members", check=False).stdout.splitlines()
        return {member["name"]: member for member in map(json.loads, lines) if "name" in member}

    def wait_for_voters(self, *names):
        """These vote and are connected, and no others vote."""
        def voters():
            return {name: member["state"] == "connected" for name, member in self.members().items()
                    if member["role"] != "learner"}
        wait_until(lambda: voters() == dict.fromkeys(names, True),
                   lambda: f"{names} vote, not {voters()}\n{self.logs()}")

    def wait_for_host_names(self, count):
        """A node announces the name of its host only after it has joined. Until then, messages show its address."""
        wait_until(lambda: sum(bool(member["host_name"]) for member in self.members().values()) == count, self.members)

    def wait_for_leader(self):
        wait_until(lambda: any((member["role"], member["state"]) == ("leader", "connected")
                               for member in self.members().values()), "a node leads")

    def lead(self, is_trial=False, more=""):
        """Starts the first node of a cluster."""
        peers = "127.0.0.1" if is_trial else address(self.number)
        (self.config / "leader.ini").write_text(f"[listen]\npeers = {peers}:7402\n[cluster]\nbootstrap = now\n{more}")
        self.systemctl("enable", "--now", "dlock-leader")
        self.wait_for_voters("leader")

    def invite(self, *options):
        """The words of the command for the new host."""
        return "join", address(self.number), self.tool("invite", "--quiet", *options).stdout.strip()


def make_cluster(first, *others):
    first.lead()
    for host in others:
        host.tool(*first.invite())
    for host in (first, *others):
        host.wait_for_host_names(1 + len(others))


def open_trial(host):
    """A test cluster whose leader listens for other hosts."""
    host.lead()
    (host.config / "follower.ini").write_text(f"[cluster]\njoin = {address(host.number)}:7402\n")
    host.systemctl("enable", "--now", "dlock-follower@1", "dlock-follower@2")
    host.wait_for_voters("leader", "follower-1", "follower-2")


def copy_disk(source, target):
    for part in ("etc", "state"):
        shutil.copytree(source.top / part, target.top / part, dirs_exist_ok=True)


def clone(original: Machine, *copies: Machine, corrects_address: bool = False) -> None:
    original.cut_power()
    for copy in copies:
        copy_disk(original, copy)
        for file in copy.state.glob("*/origin"):  # a clone of a disk keeps the creation times of its files
            file.unlink()
        if corrects_address:
            settings = copy.config / "leader.ini"
            settings.write_text(settings.read_text().replace(f"peers = {address(original.number)}", f"peers = {address(copy.number)}"))
        else:  # systemd would bind the foreign address
            subprocess.run(copy.command("sh", "-c", "echo 1 >/proc/sys/net/ipv4/ip_nonlocal_bind"), check=True)
    for host in (original, *copies):
        host.systemctl("boot")
    original.wait_for_leader()


class Machines:
    """A context manager that gives the hosts 1 to count."""

    def __init__(self, count):
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix="dlock-machines-"))
        self.directory.chmod(0o755)         # for the user of the nodes, if there is one
        (self.directory / "systemctl").write_text(f'#!/bin/sh\nexec {sys.executable} -IS "{HERE}/systemctl.py" "$@"\n')
        (self.directory / "systemctl").chmod(0o755)
        self.network = Network(NETWORK, range(1, count + 1))
        self.hosts = [Machine(self, number) for number in range(1, count + 1)]

    def __enter__(self):
        return self.hosts

    def __exit__(self, kind, *_):
        for host in self.hosts:
            host.cut_power()
        self.network.close()
        remove_scratch(self.directory, has_failed=kind is not None)
