"""A writer that enters the queue of the lock x at a chosen moment of another client's conversation with its node."""
import contextlib
import select
import socket
import threading

from nodes import PATIENCE, wait_until
from waiters import queue_of, started


class LateWriter(contextlib.ExitStack):
    """Relays one connection from `address` to the node. It passes so many writes of the client, and the next only when the writer waits."""

    def __init__(self, cluster, writes):
        super().__init__()
        self.cluster, self.writes_left, self.writer = cluster, writes, None
        self.address = str(cluster.directory / f"late-{writes}.sock")
        self.listener = self.enter_context(socket.create_server(self.address, family=socket.AF_UNIX))
        self.thread = threading.Thread(target=self.relay, daemon=True)
        self.thread.start()

    def relay(self):
        with self.listener.accept()[0] as client, socket.socket(socket.AF_UNIX) as node, contextlib.suppress(ConnectionError):
            node.connect(self.cluster.leader.address)
            while data := (sender := select.select([client, node], [], [])[0][0]).recv(65536):
                if sender is client:
                    self.count_write()
                (node if sender is client else client).sendall(data)

    def count_write(self):
        if self.writes_left == 0:
            self.writer = self.enter_context(started(self.cluster, "run", "--wait", "x", "true"))
            wait_until(lambda: queue_of(self.cluster) or self.writer.poll() is not None, "the writer waits")
        self.writes_left -= 1

    def assert_writer_ends(self):
        self.thread.join(PATIENCE)
        assert self.writer is None or self.writer.wait(PATIENCE) == 0
