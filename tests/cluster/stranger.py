"""Speaks the protocol between nodes with any key, in TLS or without: what a node must not believe."""
import contextlib
import hashlib
import os
import socket
import ssl
import struct
import subprocess
import threading
import uuid

import wire
from hosts import on_host
from network import address
from nodes import PATIENCE

HELLO, WELCOME, REFUSAL, _, NODE, _, RUN, READY, VOUCHER = range(1, 10)
ENTER, ENTER_REPLY = 12, 13
INVITED = 8
# Above the last entry of any log here: as if the entry of this member were still on its way.
UNKNOWN_NODE = 1 << 40
# The answers to a request to join.
UNKNOWN_CODE, USED, REVOKED, COPY = 7, 8, 10, 11
# What a member says to a node before it ends the link for good (src/peer/hub.h).
OUTDATED = "the refused node's program is older than what the cluster uses by now: upgrade dlock-server on its host"
GONE = "not a member any more: empty its state directory to let it join as a new one"
DIGITS = "0123456789ABCDEFGHJKMNPQRSTVWXYZ"


def openssl(*words):
    return subprocess.run(["openssl", *map(str, words)], stdin=subprocess.DEVNULL, capture_output=True, check=True).stdout


class Key:
    """A new key, or that of a file, and what TLS needs to use it."""

    def __init__(self, directory, file=None):
        self.file, self.certificate = file or directory / f"{uuid.uuid4()}.key", directory / f"{uuid.uuid4()}.crt"
        if not file:
            openssl("genpkey", "-algorithm", "ed25519", "-out", self.file)
        openssl("req", "-x509", "-key", self.file, "-subj", "/CN=stranger", "-out", self.certificate)
        self.digest = hashlib.sha256(openssl("pkey", "-in", self.file, "-pubout", "-outform", "DER")).digest()

    def context(self, side):
        context = ssl.SSLContext(side)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        context.load_cert_chain(self.certificate, self.file)
        return context


def identity_of(node):
    """(cluster, node, incarnation)"""
    cluster, number, incarnation = node.sql("SELECT cluster, node, incarnation FROM meta")[0]
    return uuid.UUID(cluster).bytes, number, uuid.UUID(incarnation).bytes


def secret_of(code):
    """What a code has beside the beginning of a key."""
    number = 0
    for digit in code.replace("-", "")[:32]:
        number = number * 32 + DIGITS.index(digit)
    return number.to_bytes(20, "big")[10:]


def peer_frame(kind, body):
    return struct.pack("<IB", 1 + len(body), kind) + body


def hello(kind, identity, name, protocol=2, level=99):
    """By default, it is that of a program which knows all that this cluster may use."""
    cluster, number, incarnation = identity
    body = struct.pack("<IHH", 0x506B6C64, 1, protocol) + cluster + struct.pack("<Q", number) + incarnation
    return peer_frame(kind, body + struct.pack("<QH", 0, level) + wire.text8(name) + struct.pack("<H", 0))


class Link:
    """To a node. key: None without TLS."""

    def __init__(self, address, key=None):
        self.socket = wire.connect(address)
        if key:
            self.socket = key.context(ssl.PROTOCOL_TLS_CLIENT).wrap_socket(self.socket)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.socket.close()

    def receive(self):
        """(type, body) of the next frame."""
        size, = struct.unpack("<I", self.take(4))
        data = self.take(size)
        return data[0], data[1:]

    def take(self, size):
        data = b""
        while len(data) < size:
            piece = self.socket.recv(size - len(data))
            if not piece:
                raise wire.Closed
            data += piece
        return data

    def greet(self, identity, name="stranger"):
        """None: welcome; else why not."""
        self.socket.sendall(hello(HELLO, identity, name))
        kind, answer = self.receive()
        if kind == VOUCHER:
            kind, answer = self.receive()
        assert kind in (WELCOME, REFUSAL), kind
        return answer[1:].decode() if kind == REFUSAL else None

    def meet(self, identity, name):
        """Goes on as the member that it says to be."""
        assert self.greet(identity, name) is None
        self.socket.sendall(peer_frame(RUN, os.urandom(16) + struct.pack("<H", 0)))
        while self.receive()[0] != READY:
            pass
        self.socket.sendall(peer_frame(READY, b""))

    def refuse(self, reason):
        """Returns when the node has read it."""
        self.socket.sendall(peer_frame(REFUSAL, wire.text8(reason)))
        with contextlib.suppress(OSError):
            while self.socket.recv(65536):
                pass

    @staticmethod
    def request(key, secret=None, name="stranger", incarnation=None):
        body = bytes([ENTER]) + (incarnation or os.urandom(16)) + wire.text8("" if secret else name) + bytes([INVITED if secret else 0]) + struct.pack("<H", 0)
        return peer_frame(NODE, body + key.digest + (secret or b"") + bytes(32))

    def ask(self, *request):
        """Asks to be let in, after the greeting: the answer."""
        self.socket.sendall(self.request(*request))
        kind, answer = self.receive()
        assert (kind, answer[0]) == (NODE, ENTER_REPLY), (kind, answer[:1])
        return answer[1]

    def enter(self, key, secret=None, name="stranger", incarnation=None):
        incarnation = incarnation or os.urandom(16)
        assert self.greet((bytes(16), 0, incarnation)) is None
        return self.ask(key, secret, name, incarnation)


def greet(address, identity, key, name):
    """What the node there answers to this hello."""
    with Link(address, key) as link:
        return link.greet(identity, name)


def enter(address, key, secret=None, **more):
    """What the node there answers to a request to join."""
    with Link(address, key) as link:
        return link.enter(key, secret, **more)


class Impostor(threading.Thread):
    """Listens on a host at the port of its node. With a key it speaks TLS, else it gives this answer in plain. Keeps what it hears."""

    def __init__(self, network, number, key=None, answer=b""):
        super().__init__(daemon=True)
        self.server = on_host(network, number, lambda: socket.create_server((address(number), 7402)))
        self.context = key and key.context(ssl.PROTOCOL_TLS_SERVER)
        self.answer, self.met, self.heard, self.done = answer, 0, b"", False

    def run(self):
        while not self.done:
            with contextlib.suppress(OSError):      # ssl.SSLError is one, too
                self.converse(self.server.accept()[0])

    def converse(self, connection):
        connection.settimeout(PATIENCE)
        self.met += 1
        with connection:
            if self.context:
                connection = self.context.wrap_socket(connection, server_side=True)
            connection.sendall(self.answer)
            while data := connection.recv(4096):
                self.heard += data

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.done = True
        self.server.shutdown(socket.SHUT_RDWR)
        self.server.close()
        self.join()
