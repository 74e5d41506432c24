"""Nodes that know each other by host names, and a name server that stops answering."""
import contextlib
import os
import socket
import struct
import threading

import wire
from kinds import needs_root
from nodes import Cluster, wait_until

# The address of the test's name server. Its port is fixed, so each run of the tests has an address of its own.
SERVER = f"127.77.{os.getpid() // 250 % 250}.{os.getpid() % 250 + 1}"


class NameServer(threading.Thread):
    """Every name is 127.0.0.1, until it is silent."""

    def __init__(self):
        super().__init__(daemon=True)
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.bind((SERVER, 53))
        self.silent, self.unanswered = False, 0

    def run(self):
        with contextlib.suppress(OSError):
            while True:
                question, client = self.socket.recvfrom(512)
                if self.silent:
                    self.unanswered += 1
                    continue
                end = question.index(b"\0", 12) + 5
                asks_for_ipv4 = question[end - 4 : end - 2] == b"\0\1"
                answer = b"\xc0\x0c" + struct.pack(">HHIH", 1, 1, 0, 4) + socket.inet_aton("127.0.0.1") if asks_for_ipv4 else b""
                self.socket.sendto(question[:2] + b"\x81\x80\0\1" + struct.pack(">HHH", bool(answer), 0, 0) + question[12:end] + answer, client)

    def close(self):
        self.silent = True
        self.socket.close()


def use_names(cluster):
    """Each node is told to the others by its name, and asks the test's name server, in a mount namespace of its own."""
    resolv = cluster.directory / "resolv.conf"
    resolv.write_text(f"nameserver {SERVER}\noptions timeout:30 attempts:3\n")
    for node in cluster.nodes:
        node.prefix = ["unshare", "--mount", "sh", "-c", f'mount --bind {resolv} /etc/resolv.conf && exec "$@"', "sh"]
        node.listen = "allow_insecure = yes\n"
        join = [] if node is cluster.leader else [f"leader.dlock.test:{cluster.leader.peer_port}"]
        node.configure(join, f"[peer]\nadvertise = {node.name}.dlock.test:{node.peer_port}\n")


@needs_root
def test_a_majority_goes_on_when_a_node_and_the_name_server_are_dead():
    server, cluster = NameServer(), Cluster()
    server.start()
    use_names(cluster)
    try:
        with cluster:
            leader, victim, other = cluster.nodes
            server.silent = True
            victim.kill()
            with leader.client("alice") as here, other.client("bob") as there:
                for number in range(3):
                    asked = server.unanswered
                    wait_until(lambda asked=asked, number=number: server.unanswered > asked or number > 0, "somebody asks for the address of the dead node")
                    for client, who in ((here, "here"), (there, "there")):
                        assert client.preempt(f"{who}/{number}").outcome == wire.YES
            # Nobody dials a node that was stopped: it has to find the other one itself.
            other.stop()
            other.start()
            wait_until(other.is_ready, lambda: f"it is back after a stop\n{other.log()}\n{leader.log()}")
            # It finds nobody by name itself, but they know where it was.
            victim.start()
            wait_until(victim.is_ready, lambda: f"it is back\n{victim.log()}\n{leader.log()}")
    finally:
        server.close()
