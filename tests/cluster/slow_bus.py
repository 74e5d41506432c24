"""Stands in for the system bus and systemd behind it. A test sets the properties of units, and the time of each answer.

The format is that of the D-Bus Specification. system/test_slow_host.py slows the real bus down.
"""
import contextlib
import re
import socket
import struct
import threading
import time

METHOD_RETURN, REPLY_SERIAL, SIGNATURE = 2, 5, 8


def text(value):
    return struct.pack("<I", len(value)) + value.encode() + b"\0"


def reply(serial, signature, body):
    fields = struct.pack("<B3sIB3sBc", REPLY_SERIAL, b"\1u", serial, SIGNATURE, b"\1g", 1, signature) + b"\0"
    return struct.pack("<cBBBIII", b"l", METHOD_RETURN, 1, 1, len(body), serial, len(fields)) + fields + b"\0" + body


class SlowBus:
    def __init__(self, path):
        self.address = f"unix:path={path}"
        self.properties, self.delay_s = {}, 0
        self.is_awake = threading.Event()
        self.is_awake.set()
        self.listener = socket.create_server(str(path), family=socket.AF_UNIX)
        threading.Thread(target=self._serve, daemon=True).start()

    def _serve(self):
        with self.listener, self.listener.accept()[0] as client, client.makefile("rb") as stream, contextlib.suppress(OSError):
            for answer in b"DATA", b"OK " + 32 * b"1", b"AGREE_UNIX_FD":
                stream.readline()
                client.sendall(answer + b"\r\n")
            assert stream.readline() == b"BEGIN\r\n"
            while head := stream.read(16):
                body_size, serial, fields_size = struct.unpack("<4xIII", head)
                answer = self._answer(stream.read(-(-fields_size // 8) * 8), stream.read(body_size))
                time.sleep(self.delay_s)
                self.is_awake.wait()
                client.sendall(reply(serial, *answer))

    def _answer(self, fields, body):
        if b"Hello" in fields:
            return b"s", text(":1.1")
        unit = re.sub("_(..)", lambda escape: chr(int(escape[1], 16)), re.search(rb"/unit/(\w+)", fields)[1].decode())
        return b"v", b"\1s\0\0" + text(self.properties.get((unit, body.split(b"\0")[-2].decode()), ""))
