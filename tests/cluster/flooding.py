"""Clients that ask much: their requests, and a process that sends them without waiting for answers."""
import contextlib
import multiprocessing
import os
import select
import struct
import time

import wire
from nodes import PATIENCE, wait_until

QUEUE, INVITES, METRICS = 21, 26, 28
NOBODY = 65534
DEADLINE = struct.pack("<I", 60000)
BATCH = 20


def preempt(name, **more):
    return wire.frame(wire.PREEMPT, 1, wire.request_body(wire.PREEMPT, 60000, name, os.urandom(16), 1, **more))


def check(name="x", min_index=0):
    return wire.frame(wire.CHECK, 1, wire.request_body(wire.CHECK, 3600000, name, min_index=min_index))


def watch(name, tag=1):
    return wire.frame(wire.WATCH, tag, wire.watch_body(name, deadline_ms=3600000))


STATUS = wire.frame(wire.STATUS, 1, DEADLINE)
COUNTS = wire.frame(METRICS, 1, DEADLINE)
# A node takes the request behind one of these pages when it has written the page.
LIST = wire.frame(wire.LIST, 1, DEADLINE + struct.pack("<Q", 0) + b"\0\0" + struct.pack("<QH", 0, 1000))
HISTORY = wire.frame(wire.HISTORY, 1, DEADLINE + b"\0" + struct.pack("<QH", 0, 1000))

# Each makes a request from a name that is new.
KINDS = {
    "locks": preempt,
    "leases": lambda name: preempt(name, ttl_ms=20000 - int(time.monotonic() * 1000) % 19000),  # they end together
    "one-lock": lambda _: preempt("flood"),
    "checks": check,
    "lists": lambda _: LIST,
    "history": lambda name: wire.frame(wire.HISTORY, 1, DEADLINE + wire.text8(name) + struct.pack("<QH", 0, 1)),
    "watches": lambda _: wire.frame(wire.WATCH, 1, wire.watch_body("", deadline_ms=1)),
    "status": lambda _: STATUS,
    "metrics": lambda _: COUNTS,
    "connections": None,  # it connects and closes, as fast as it can
}


def count_in(answer, name):
    """One number of the answer to COUNTS."""
    kind, _, body = answer
    assert kind == wire.PIECE, kind
    return int(body.split(b"\n" + name.encode() + b"{")[1].split(b"\n")[0].split()[-1])


def count_of(connection, name):
    connection.socket.sendall(COUNTS)
    return count_in(connection.receive(), name)


@contextlib.contextmanager
def user(uid):
    """Connections that are made inside belong to this user."""
    os.seteuid(uid)
    try:
        yield
    finally:
        os.seteuid(0)


@contextlib.contextmanager
def crowd(address, count, uid=None):
    with contextlib.ExitStack() as stack:
        with contextlib.nullcontext() if uid is None else user(uid):
            connections = [stack.enter_context(wire.Connection(address, f"crowd-{uid}")) for _ in range(count)]
        yield connections


class Flood:
    """Another process, of the user nobody if this one is root. It sends on 64 connections, and reads the answers."""

    def __init__(self, addresses, kind, per_second, seconds=10 * PATIENCE):
        self.sent = multiprocessing.RawValue("Q")
        self.process = multiprocessing.Process(target=self.run, args=(addresses, KINDS[kind], per_second, seconds))

    def __enter__(self):
        self.process.start()
        wait_until(lambda: self.sent.value, "the flood begins")
        return self

    def __exit__(self, kind, *_):
        lasted = self.process.is_alive()
        self.process.kill()
        self.process.join()
        assert lasted or kind, "the flood has ended early"

    def run(self, addresses, make, per_second, seconds):
        if os.geteuid() == 0:
            os.setuid(NOBODY)
        if make:
            self.ask(addresses, make, per_second, seconds)
        else:
            self.connect(addresses, seconds)

    def connect(self, addresses, seconds):
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            wire.connect(addresses[self.sent.value % len(addresses)], None).close()
            self.sent.value += 1

    def ask(self, addresses, make, per_second, seconds):
        sockets = [wire.Connection(addresses[at % len(addresses)], f"{os.getpid()}-{at}").socket for at in range(64)]
        unsent, begin = dict.fromkeys(sockets, b""), time.monotonic()
        while (elapsed := time.monotonic() - begin) < seconds:
            readable, writable, _ = select.select(sockets, sockets, [], 0.1)
            for each in readable:
                assert each.recv(1 << 20), "the node has closed a connection"
            if self.sent.value > per_second * elapsed:
                time.sleep(0.002)  # the rate, not a wait
                continue
            for each in writable:
                if not unsent[each]:
                    unsent[each] = b"".join(make(f"flood/{os.getpid()}/{self.sent.value + at}") for at in range(BATCH))
                    self.sent.value += BATCH
                unsent[each] = unsent[each][each.send(unsent[each]):]
