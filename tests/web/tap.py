"""A relay between dlock-web and its node. It notes each request, and lets a test act just before or after one."""
import contextlib
import selectors
import socket
import struct
import subprocess
import threading

import wire

NAMES = {wire.PREEMPT: "preempt", wire.RELEASE: "release", wire.CHECK: "check", wire.SHOW: "show", wire.RENEW: "renew",
         wire.CLOSE: "close", wire.CANCEL: "cancel", wire.KEEP: "keep"}


def read_frame(connection):
    """Returns the kind, the tag and the body."""
    head = connection.recv(13, socket.MSG_WAITALL)
    if len(head) < 13:
        raise ConnectionError
    size, kind, tag = struct.unpack("<IBQ", head)
    return kind, tag, connection.recv(size - 9, socket.MSG_WAITALL) if size > 9 else b""


class Tap:
    """Use as a context manager. user: the node takes dlock-web for this user."""

    def __init__(self, cluster, node, user=None):
        self.node, self.user = node, user
        cluster.directory.chmod(0o755)
        self.address = str(cluster.directory / "tap.sock")
        self.requests = []
        # By the name of a request, and used once. After an action of the second kind, the answer is lost.
        self.before, self.instead_of_answer = {}, {}
        # A node that lags. It answers each plain read that its client allows it to answer.
        self.lagging = None

    def __enter__(self):
        self.listener = socket.create_server(self.address, family=socket.AF_UNIX)
        threading.Thread(target=self.accept, daemon=True).start()
        return self

    def __exit__(self, *_):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()

    def take_rounds(self):
        """The requests since the last call that have cost a round among the voters."""
        requests, self.requests = self.requests, []
        return [name for name in requests if not name.startswith("local ")]

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.serve, args=self.listener.accept()[:1], daemon=True).start()

    def serve(self, client):
        with client, socket.socket(socket.AF_UNIX) as node, selectors.DefaultSelector() as both, contextlib.suppress(OSError):
            # The kernel names the user of the process that connects.
            subprocess.run(["true"], user=self.user, preexec_fn=lambda: node.connect(self.node.address), check=True)
            both.register(client, selectors.EVENT_READ)
            both.register(node, selectors.EVENT_READ)
            names = {}
            while True:
                source = both.select()[0][0].fileobj
                kind, tag, body = read_frame(source)
                if source is client:
                    names[tag] = self.pass_request(client, node, kind, tag, body)
                elif action := self.instead_of_answer.pop(names.get(tag), None):
                    action()
                    return
                else:
                    client.sendall(wire.frame(kind, tag, body))

    def pass_request(self, client, node, kind, tag, body):
        name = NAMES.get(kind)
        is_local = kind in (wire.CHECK, wire.SHOW) and not body[12]
        if name:
            self.requests.append(f"local {name}" if is_local else name)
        self.before.pop(name, lambda: None)()
        if is_local and self.lagging:
            with self.lagging.client("reader") as reader:
                if reader.check("any").index >= struct.unpack_from("<Q", body, 4)[0]:
                    reader.send(kind, body)
                    answer, _, text = reader.receive()
                    client.sendall(wire.frame(answer, tag, text))
                    return name
        node.sendall(wire.frame(kind, tag, body))
        return name
