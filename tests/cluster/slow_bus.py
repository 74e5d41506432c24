"""Stands in for the system bus and systemd behind it. A test sets the properties of units, and the time of each answer.

The format is that of the D-Bus Specification. system/service/test_slow_host.py slows the real bus down.
"""
import contextlib
import re
import socket
import struct
import threading
import time

METHOD_RETURN, REPLY_SERIAL, SIGNATURE = 2, 5, 8
# The header field that names the method: its code, its type and its length stand before the name.
METHOD = re.compile(rb"\x03\x01s\x00.\x00\x00\x00(\w+)", re.S)
ORDERS = "StartUnit", "StopUnit", "RestartUnit", "ResetFailedUnit"


def aligned(data, size):
    return data + bytes(-len(data) % size)


def text(value):
    return struct.pack("<I", len(value.encode())) + value.encode() + b"\0"


def texts_in(body):
    """The strings that follow each other in these bytes."""
    found = []
    while body:
        (size,) = struct.unpack_from("<I", body)
        found.append(body[4:4 + size].decode())
        body = body[len(aligned(body[:5 + size], 4)):]
    return found


def reply(serial, signature, body):
    fields = struct.pack("<B3sIB3sB", REPLY_SERIAL, b"\1u", serial, SIGNATURE, b"\1g", len(signature)) + signature + b"\0"
    return struct.pack("<cBBBIII", b"l", METHOD_RETURN, 1, 1, len(body), serial, len(fields)) + aligned(fields, 8) + body


class SlowBus:
    def __init__(self, path):
        self.address = f"unix:path={path}"
        # {(unit, property): text}, with one line for each item of a list.
        self.properties, self.delay_s = {}, 0
        # Each (method, unit) that was ordered. obey() is called with the same, and may change the properties.
        self.orders, self.obey = [], lambda *_: None
        self.is_awake = threading.Event()
        self.is_awake.set()
        self.listener = socket.create_server(str(path), family=socket.AF_UNIX)
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self):
        while True:
            threading.Thread(target=self._serve, args=self.listener.accept()[:1], daemon=True).start()

    def _serve(self, client):
        with client, client.makefile("rb") as stream, contextlib.suppress(OSError):
            for answer in b"DATA", b"OK " + 32 * b"1", b"AGREE_UNIX_FD":
                stream.readline()
                client.sendall(answer + b"\r\n")
            # This is the line BEGIN.
            stream.readline()
            while head := stream.read(16):
                body_size, serial, fields_size = struct.unpack("<4xIII", head)
                answer = self._answer(stream.read(-(-fields_size // 8) * 8), stream.read(body_size))
                time.sleep(self.delay_s)
                self.is_awake.wait()
                client.sendall(reply(serial, *answer))

    def _answer(self, fields, body):
        method = METHOD.search(fields)[1].decode()
        if method == "Hello":
            return b"s", text(":1.1")
        if method == "Get":
            unit = re.sub("_(..)", lambda escape: chr(int(escape[1], 16)), re.search(rb"/unit/(\w+)", fields)[1].decode())
            return b"v", b"\1s\0\0" + text(self.properties.get((unit, texts_in(body)[1]), ""))
        if method == "ListUnitsByNames":
            return self._list(texts_in(body[4:]))
        if method == "ListUnitsByPatterns":
            suffix = body.rpartition(b"*")[2].rstrip(b"\0").decode()
            return self._list(sorted({unit for unit, _ in self.properties.copy() if unit.endswith(suffix)}))
        if method in ORDERS:
            self.obey(method, texts_in(body)[0])
            self.orders.append((method, texts_in(body)[0]))
        return b"", b""

    def _list(self, units):
        rows = b""
        for unit in units:
            rows = aligned(rows, 8)
            for field in unit, "", "loaded", self.properties.get((unit, "ActiveState"), "inactive"), "", "", "/", None, "", "/":
                # None is the id of the unit's job.
                rows = aligned(rows, 4) + (bytes(4) if field is None else text(field))
        return b"a(ssssssouso)", struct.pack("<I4x", len(rows)) + rows
