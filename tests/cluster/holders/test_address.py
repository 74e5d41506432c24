"""dlock-address on hosts that are network namespaces, with a neighbour on their bridge."""
import contextlib
import json
import signal
import socket
import subprocess
import sys
import time

from holds import Hold
from kinds import needs_root
from nodes import BUILD, PATIENCE, Cluster, for_seconds, missed_if, wait_until
from runs import environment_of

FLOATING = ("192.0.2.100", "2001:db8::100")


class Host:
    """A network namespace."""

    def __init__(self, stack, directory, number):
        self.stack, self.number, self.directory = stack, number, directory / f"host{number}"
        self.directory.mkdir()
        self.record = self.directory / "hold"
        keeper = stack.enter_context(subprocess.Popen(["unshare", "--net", "sh", "-c", "echo; exec cat"],
                                                      stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        assert keeper.stdout.readline()
        self.pid, self.prefix = keeper.pid, ["nsenter", f"--net=/proc/{keeper.pid}/ns/net"]
        self.mac = f"02:00:00:00:00:0{number}"

    def run(self, *words):
        return subprocess.run([*self.prefix, *words], capture_output=True, text=True, timeout=PATIENCE, check=False)

    def ip(self, line):
        done = self.run("ip", "-json", *line.split())
        assert done.returncode == 0, done.stderr
        return json.loads(done.stdout or "[]")

    def set_up(self):
        self.ip(f"link set lan address {self.mac} up")
        self.ip(f"address add 192.0.2.{self.number}/24 dev lan")
        self.ip(f"address add 2001:db8::{self.number}/64 dev lan nodad")

    def addresses(self):
        return {each["local"]: each for each in self.ip("address show dev lan")[0]["addr_info"]}

    def floating(self):
        return tuple(sorted(set(self.addresses()) & set(FLOATING)))

    def write_record(self, seconds):
        deadline_ms = int((time.clock_gettime(time.CLOCK_BOOTTIME) + seconds) * 1000)
        (self.directory / "new").write_text(f"my lock\nclient 7 {deadline_ms} 500 0\n")
        (self.directory / "new").rename(self.record)

    def keep(self):
        """Starts dlock-address, and returns when it has told systemd that the service can start."""
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
            path = self.directory / f"notify-{time.monotonic_ns()}"
            systemd.bind(str(path))
            systemd.settimeout(PATIENCE)
            process = self.stack.enter_context(subprocess.Popen(
                [*self.prefix, "env", f"NOTIFY_SOCKET={path}", BUILD / "dlock-address", self.record, *FLOATING]))
            self.stack.callback(process.kill)
            assert systemd.recv(100) == b"READY=1"
        return process


@contextlib.contextmanager
def network(cluster):
    """Gives two hosts and their neighbour."""
    with contextlib.ExitStack() as stack:
        *hosts, neighbour = (Host(stack, cluster.directory, number) for number in (1, 2, 3))
        neighbour.ip("link add lan type bridge")
        neighbour.set_up()
        for host in hosts:
            neighbour.ip(f"link add to{host.number} type veth peer name lan netns {host.pid}")
            neighbour.ip(f"link set to{host.number} master lan up")
            host.set_up()
        yield *hosts, neighbour


@needs_root
@for_seconds
def test_addresses_leave_a_host_that_hangs_before_the_next_host_has_the_lock(seconds):
    def hold_on(host):
        environment = {**environment_of(cluster), "RUNTIME_DIRECTORY": str(host.directory)}
        return Hold(cluster, "--ttl", f"{3 + seconds}s", "--lock-delay", "2s", "app", environment=environment)

    with Cluster(followers=0) as cluster, network(cluster) as (one, two, neighbour), hold_on(one) as first:
        assert "app: held" in first.line()
        keeper = one.keep()
        assert one.floating() == FLOATING
        for address in FLOATING:
            neighbour.ip(f"neighbour replace {address} dev lan lladdr {one.mac} nud stale")
        with hold_on(two) as second:
            for process in (first.process, keeper):
                process.send_signal(signal.SIGSTOP)
            wait_until(lambda: not one.floating(), "the kernel deletes the addresses", PATIENCE + seconds)
            with missed_if(lambda: first.process.poll() is not None):
                assert not two.record.exists(), "the next host had the lock first"
            assert "app: held" in second.line()
            two.keep()
            assert two.floating() == FLOATING
            # The neighbour sends nothing, so only announcements can tell it.
            wait_until(lambda: [neighbour.ip(f"neighbour show {address}")[0]["lladdr"] for address in FLOATING]
                       == [two.mac] * 2, "the neighbour knows the new host")


@needs_root
def test_addresses_follow_the_record_come_back_when_deleted_and_go_at_a_stop():
    def lifetimes():
        return [host.addresses()[address]["valid_life_time"] for address in FLOATING]

    with Cluster(followers=0) as cluster, network(cluster) as (host, _, _):
        host.write_record(1000)
        keeper = host.keep()
        four, six = (host.addresses()[address] for address in FLOATING)
        assert (four["prefixlen"], six["prefixlen"]) == (32, 128) and "tentative" not in six, (four, six)
        assert all(700 < seconds < 875 for seconds in lifetimes()), lifetimes()
        listens = f"import socket; socket.create_server(('{FLOATING[1]}', 80), family=socket.AF_INET6)"
        assert host.run(sys.executable, "-IS", "-c", listens).returncode == 0
        assert [host.ip(f"route get {to}")[0]["prefsrc"] for to in ("192.0.2.101", "2001:db8::101")] \
            == ["192.0.2.1", "2001:db8::1"], "outgoing connections use the host's own address"

        host.write_record(2000)
        wait_until(lambda: min(lifetimes()) > 1500, "a renewal extends them")
        host.write_record(500)
        wait_until(lambda: max(lifetimes()) < 438, "a lock that was broken shortens them")
        for address in (f"{FLOATING[0]}/32", f"{FLOATING[1]}/128"):
            host.ip(f"address delete {address} dev lan")
            wait_until(lambda: host.floating() == FLOATING, f"{address} is back")
        host.record.unlink()
        wait_until(lambda: not host.floating(), "they go with the record")
        host.write_record(1000)
        wait_until(lambda: host.floating() == FLOATING, "they come with the record")
        keeper.terminate()
        assert keeper.wait(PATIENCE) == 0 and not host.floating()

        host.keep().kill()
        assert host.run(BUILD / "dlock-address", "--delete", *FLOATING).returncode == 0 and not host.floating()


@needs_root
def test_an_address_that_cannot_move_is_refused_and_the_hosts_own_addresses_stay():
    with Cluster(followers=0) as cluster, network(cluster) as (host, _, _):
        host.write_record(1000)
        for reason, addresses in {
            "this host has it as an address of its own": ("192.0.2.1", "2001:db8::1"),
            "no interface of this host is in its network": ("192.0.3.1", "2001:db8:1::1", "198.51.100.1/24"),
            "expected a unicast address": ("0.0.0.0", "127.0.0.2", "224.0.0.1", "::", "::1", "fe80::1", "ff02::1"),
            "expected an IP address": ("", "web", "192.0.2", "192.0.2.9/33", "192.0.2.9/", "1" * 100),
        }.items():
            for address in addresses:
                done = host.run(BUILD / "dlock-address", host.record, address)
                assert done.returncode == 1 and f"{address}: {reason}" in done.stderr, done
        host.run(BUILD / "dlock-address", "--delete", "192.0.2.1", "2001:db8::1")
        assert {"192.0.2.1", "2001:db8::1"} <= set(host.addresses())
