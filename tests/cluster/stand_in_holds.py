"""Stands in for the units that hold the locks of services."""

import os
import struct
import subprocess

import wire
from nodes import BUILD


def ask_as_hold(node, client_id, lock, unit, ttl_ms=3600_000, slots=0):
    """Acquires the lock or joins its queue, as that unit."""
    holder = b"\1" + wire.text8("") * 2 + wire.text8(unit) + struct.pack("<I", 0)
    body = wire.request_body(wire.PREEMPT, wire.DEADLINE_MS, lock, os.urandom(16), 1, ttl_ms=ttl_ms, slots=slots, wait=True)
    with node.client(client_id) as client:
        client.ask(wire.PREEMPT, body[:-2] + struct.pack("<H", len(holder)) + holder, wire.RESULT)


def set_state(cluster, client_id, lock, state):
    """Of the holder of the lock."""
    with cluster.leader.client() as client:
        token = client.check(lock, consistent=True).token
    environment = {**os.environ, "DLOCK_CLIENT": client_id, "XDG_STATE_HOME": str(cluster.directory / "state")}
    command = [BUILD / "tests/with_state", cluster.leader.address, "state", lock, str(token), state]
    done = subprocess.run(command, env=environment, capture_output=True, text=True, check=True)
    assert done.stdout.startswith("yes "), done
