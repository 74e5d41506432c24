"""A small file system for a node, and entries that fill it."""
import concurrent.futures
import contextlib
import os
import shutil
import subprocess

import wire
from nodes import PATIENCE, wait_until


class Burst:
    """Pipelined preempts and releases of one client: the quickest way to many entries."""

    def __init__(self, node, name):
        self.connection = node.client(name, timeout=2 * PATIENCE)
        self.name, self.handles = name, [os.urandom(16) for _ in range(200)]
        self.seq, self.tokens = 0, [0] * 200

    def run(self, entries):
        """Returns how many were accepted; stops early when the node is gone."""
        done = 0
        while done < entries:
            self.seq += 1
            kind = wire.PREEMPT if self.seq % 2 else wire.RELEASE
            data = b"".join(
                wire.frame(kind, tag, wire.request_body(kind, int(1000 * PATIENCE), f"{self.name}/{tag}", handle, self.seq, token=token))
                for tag, (handle, token) in enumerate(zip(self.handles, self.tokens))
            )
            self.connection.socket.sendall(data)
            for _ in self.handles:
                answer, tag, body = self.connection.receive()
                assert answer == wire.RESULT
                result = wire.Result(wire.Reader(body))
                assert result.outcome == wire.YES, result
                self.tokens[tag] = result.token
            done += len(self.handles)
        return done


def write_entries(node, entries, writers=3):
    with concurrent.futures.ThreadPoolExecutor(writers) as pool:
        bursts = [Burst(node, f"writer-{os.urandom(4).hex()}") for _ in range(writers)]
        for done in [pool.submit(burst.run, entries // writers) for burst in bursts]:
            done.result(4 * PATIENCE)


def write_until_trimmed(node, index):
    """A node deletes old entries only while it adds new ones. A quick burst can end before much is deleted."""
    def is_trimmed_after_more():
        write_entries(node, 1200)
        return node.sql("SELECT min(idx) FROM log")[0][0] > index

    wait_until(is_trimmed_after_more, "the log is trimmed", 2 * PATIENCE)


@contextlib.contextmanager
def small_disk(cluster, size):
    """The leader has its data on a small file system while this lasts. Yields what gives that another size."""
    assert os.geteuid() == 0, "run as root: it mounts a small file system"
    leader, kept = cluster.leader, cluster.directory / "kept"
    leader.stop()
    shutil.copytree(leader.data, kept)
    subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size}", "tmpfs", leader.data], check=True)
    try:
        for file in kept.iterdir():
            shutil.copy(file, leader.data)
        leader.bring_up()
        yield lambda new_size: subprocess.run(["mount", "-o", f"remount,size={new_size}", leader.data], check=True)
        leader.stop()
    finally:
        leader.kill()
        subprocess.run(["umount", leader.data], check=True)
