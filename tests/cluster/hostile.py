"""Clients that burden a node on purpose."""
import collections
import contextlib
import math
import os
import pathlib
import socket
import ssl
import threading
import time

import wire


def fill_a_page(node):
    with node.client("alice") as alice:
        handles = [os.urandom(16) for _ in range(1000)]
        alice.socket.sendall(b"".join(
            wire.frame(wire.PREEMPT, tag, wire.request_body(wire.PREEMPT, 60000, f"{tag:03}/{'x' * 200}", handle, 1))
            for tag, handle in enumerate(handles)))
        for _ in handles:
            assert alice.receive()[2][0] == wire.YES


def memory_mib(node):
    status = pathlib.Path(f"/proc/{node.process.pid}/status").read_text()
    return int(status.split("VmRSS:")[1].split()[0]) / 1024


def client_hello():
    """How a handshake of TLS begins."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    written = ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        context.wrap_bio(ssl.MemoryBIO(), written).do_handshake()
    return written.read()


class Flood(threading.Thread):
    """Begins one handshake after the other, each from another address, and never goes on. Some send one byte at a time."""

    def __init__(self, address, per_second=math.inf):
        super().__init__(daemon=True)
        host, port = address.split(":")
        self.pause = 1 / per_second
        self.address, self.hello, self.count, self.done = (host, int(port)), client_hello(), 0, False
        self.open = collections.deque()

    def run(self):
        begin = time.monotonic()
        while not self.done:
            time.sleep(max(0, begin + self.count * self.pause - time.monotonic()))
            self.open.append(socket.socket())
            self.open[-1].setblocking(False)
            self.open[-1].bind((f"127.9.{self.count // 250 % 250}.{1 + self.count % 250}", 0))
            with contextlib.suppress(BlockingIOError, ConnectionError):
                self.open[-1].connect(self.address)
            if len(self.open) > 20:
                with contextlib.suppress(OSError):
                    self.open[-20].send(self.hello if self.count % 4 else self.hello[:1])
            if len(self.open) > 400:
                self.open.popleft().close()
            self.count += 1

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.done = True
        self.join()
        for connection in self.open:
            connection.close()
