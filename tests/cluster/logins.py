"""An sshd on loopback for each node, and an ssh that reaches only these. It needs root."""
import contextlib
import os
import pathlib
import shutil
import signal
import socket
import subprocess

from nodes import DLOCKCTL, PATIENCE, Port, wait_until

# Each sshd has its own /run and its own users. The nodes know the same names for these numbers.
ENTER = ('mount -t tmpfs tmpfs /run && mkdir /run/sshd /run/dlock && ln -s "$1" /run/dlock/leader.sock && '
         'mount --bind "$2" /etc/passwd && exec /usr/sbin/sshd -D -e -f "$3"')
USERS = "root:*:0:0::/:/bin/sh\ndaemon:*:1:1::/:/bin/sh\nbin:*:2:2::/:/bin/sh\nsys:*:3:3::/:/usr/sbin/nologin\nsshd:*:65534:65534::/:/bin/false\n"
SERVER = """ListenAddress 127.0.0.1:{port}
HostKey {home}/host
AuthorizedKeysFile {home}/authorized
PidFile none
StrictModes no
AcceptEnv DLOCK_*
SetEnv PATH={home}/remote:/usr/bin:/bin
"""
CLIENT = """Host *
    HostName 127.0.0.1
    User daemon
    IdentityFile {home}/key
    IdentitiesOnly yes
    HostKeyAlias member
    UserKnownHostsFile {home}/known
    GlobalKnownHostsFile /dev/null
    KexAlgorithms curve25519-sha256
"""
RESTRICTED = 'restrict,command="dlockctl relay"'


def below(pid):
    """The process and its descendants, also the children of its other threads."""
    pids = [pid]
    for parent in pids:
        with contextlib.suppress(OSError):
            for file in pathlib.Path(f"/proc/{parent}/task").glob("*/children"):
                pids += map(int, file.read_text().split())
    return pids


def name_of(pid):
    with contextlib.suppress(OSError):
        return pathlib.Path(f"/proc/{pid}/comm").read_text().strip()
    return None


def named(name, ancestor):
    return [pid for pid in below(ancestor) if name_of(pid) == name]


def have_ended(pids):
    def state(pid):
        with contextlib.suppress(OSError):
            return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2][0]
        return "Z"
    return all(state(pid) == "Z" for pid in pids)


def send(pids, number):
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


class Logins:
    """Use as a context manager. addresses: one for each node. variables: for a client that uses all of them.
    settings: more lines for each sshd_config."""

    def __init__(self, cluster, settings=""):
        self.cluster, self.home, self.settings = cluster, cluster.directory / "ssh", settings
        self.ports, self.servers = [Port() for _ in cluster.nodes], []
        self.addresses = [f"ssh://daemon@web{number}:{port.number}" for number, port in enumerate(self.ports)]
        self.variables = {"PATH": f"{self.home}/local:{os.environ['PATH']}", "DLOCK_SERVER": ",".join(self.addresses)}
        for directory in ("local", "remote"):
            (self.home / directory).mkdir(parents=True)
        cluster.directory.chmod(0o755)
        shutil.copy(DLOCKCTL, self.home / "remote")
        for name in ("host", "key", "other"):
            subprocess.run(["ssh-keygen", "-q", "-N", "", "-t", "ed25519", "-f", self.home / name], check=True)
        (self.home / "passwd").write_text(USERS)
        self.authorize()
        self.trust()
        self.configure()

    def authorize(self, options=RESTRICTED, key="key"):
        (self.home / "authorized").write_text(f"{options} {(self.home / f'{key}.pub').read_text()}")

    def trust(self, key="host"):
        (self.home / "known").write_text(f"member {(self.home / f'{key}.pub').read_text()}" if key else "")

    def configure(self, *settings, before=""):
        """settings: lines of the user's ~/.ssh/config. before: a shell line that runs at each start of ssh."""
        (self.home / "config").write_text("".join(f"{line}\n" for line in settings) + CLIENT.format(home=self.home))
        (self.home / "starts").write_text("")
        ssh = self.home / "local/ssh"
        ssh.write_text(f'#!/bin/sh\necho "$*" >>{self.home}/starts\n{before}\nexec /usr/bin/ssh -F {self.home}/config "$@"\n')
        ssh.chmod(0o755)

    def starts(self):
        """The arguments of each ssh since configure()."""
        return (self.home / "starts").read_text().splitlines()

    def sessions(self, number):
        """The processes that an sshd has started."""
        return below(self.servers[number].pid)[1:]

    def relays(self):
        """Those that run. A killed relay stays a zombie until its sshd notices."""
        return [pid for server in self.servers for pid in named("dlockctl", server.pid) if not have_ended([pid])]

    def __enter__(self):
        for node, port in zip(self.cluster.nodes, self.ports):
            settings = self.home / f"{node.name}.conf"
            settings.write_text(SERVER.format(port=port.number, home=self.home) + self.settings)
            with open(self.home / "log", "ab") as log:
                self.servers.append(subprocess.Popen(
                    ["unshare", "--mount", "sh", "-c", ENTER, "-", node.address, self.home / "passwd", settings],
                    stdin=subprocess.DEVNULL, stdout=log, stderr=log))
        for port in self.ports:
            wait_until(lambda port=port: self.listens(port), (self.home / "log").read_text)
        return self

    @staticmethod
    def listens(port):
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port.number)) == 0

    def __exit__(self, *_):
        for server in self.servers:
            if server.poll() is None:
                send(below(server.pid), signal.SIGKILL)
            server.wait(PATIENCE)
