"""Proxies between a client and dlock-web. Relay speaks HTTP, and Tunnel passes bytes on."""
import contextlib
import ctypes
import http.server
import json
import select
import socket
import struct
import threading
import time
from typing import NamedTuple

SO_ATTACH_FILTER = 26
DROP_ALL = ctypes.create_string_buffer(struct.pack("HBBI", 0x06, 0, 0, 0))  # one instruction of BPF: return 0


class Seen(NamedTuple):
    method: str
    path: str
    authorization: str | None
    body: bytes
    at: float


class Handler(http.server.BaseHTTPRequestHandler):
    def relay(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.seen.append(Seen(self.command, self.path, self.headers["Authorization"], body, time.monotonic()))
        if self.server.answer:
            self.answer_in_chunks(*self.server.answer)
            return
        with contextlib.closing(self.server.web.connect()) as connection:
            connection.request(self.command, self.path.removeprefix("/dlock"), body, {"Content-Type": self.headers["Content-Type"]})
            answer = connection.getresponse()
            content = answer.read()
        if self.server.passes_answer(self.command):
            with contextlib.suppress(OSError):
                self.send_response(answer.status)
                self.send_header("Connection", "close")
                self.end_headers()
                self.wfile.write(content)

    def answer_in_chunks(self, status, headers, fields):
        content = json.dumps(fields, indent=1).encode()
        self.protocol_version = "HTTP/1.1"
        with contextlib.suppress(OSError):
            self.send_response(status)
            for name, value in (headers | {"Transfer-Encoding": "chunked", "Connection": "close"}).items():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(b"".join(b"%x\r\n%s\r\n" % (len(chunk), chunk) for chunk in (content[:1], content[1:], b"")))

    do_GET = do_PUT = do_POST = do_DELETE = relay

    def log_message(self, *_):
        pass


class Relay(http.server.ThreadingHTTPServer):
    """It notes each request, and ends with the stack.

    passes_answer gets the method. It may take its time, and returns False to lose the answer.
    If "answer" has a status, headers and fields, it gives that to each request, and does not ask dlock-web.
    """

    def __init__(self, stack, web, passes_answer=lambda _: True, answer=None):
        super().__init__(("127.0.0.1", 0), Handler)
        self.answer = answer
        self.web, self.passes_answer, self.port, self.seen = web, passes_answer, self.server_port, []
        threading.Thread(target=self.serve_forever, daemon=True).start()
        stack.callback(self.server_close)
        stack.callback(self.shutdown)

    def methods(self):
        return [each.method for each in self.seen]


class Tunnel:
    """It ends with the stack. With a context of ssl, its clients speak TLS. It delays the first request of each connection.

    If a test sets forgets_at to a method, the next such request is lost, and calls forget().
    """

    def __init__(self, stack, web, tls=None, delay_s=0):
        self.listener = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
        self.web, self.tls, self.delay_s, self.port = web, tls, delay_s, self.listener.getsockname()[1]
        self.pairs, self.forgotten, self.forgets_at = [], [], None
        threading.Thread(target=self.accept, daemon=True).start()
        stack.callback(self.listener.shutdown, socket.SHUT_RDWR)

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.serve, args=(self.listener.accept()[0],), daemon=True).start()

    def serve(self, near):
        with contextlib.suppress(OSError):
            near = self.tls.wrap_socket(near, server_side=True) if self.tls else near
            with socket.create_connection((self.web.host, self.web.port)) as far:
                self.pairs.append((near, far))
                time.sleep(self.delay_s)
                while data := (source := select.select([near, far], [], [])[0][0]).recv(65536):
                    if self.forgets_at and data.startswith(self.forgets_at.encode()):
                        self.forgets_at = None
                        self.forget()
                        break
                    (far if source is near else near).sendall(data)
        if near not in self.forgotten:
            near.close()

    def forget(self):
        """The open connections drop all packets from now on, as after a power cut, or behind a firewall. New ones work."""
        for near, far in list(self.pairs):
            self.forgotten.append(near)
            with contextlib.suppress(OSError):
                near.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, struct.pack("HP", 1, ctypes.addressof(DROP_ALL)))
                far.shutdown(socket.SHUT_RDWR)
