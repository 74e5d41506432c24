"""Servers of a test's own that receive alarms: a webhook, and a relay for mail."""
import contextlib
import email
import email.policy
import http.server
import socketserver
import threading
import time
from typing import NamedTuple


class Post(NamedTuple):
    time: float
    path: str
    type: str
    body: str


def parse_mail(data):
    return email.message_from_bytes(data, policy=email.policy.default)


@contextlib.contextmanager
def serving(server):
    thread = threading.Thread(target=server.serve_forever, args=(0.05,))
    thread.start()
    try:
        yield server
    finally:
        server.shutdown()
        server.server_close()
        thread.join()


class WebhookHandler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body, status = self.rfile.read(int(self.headers["Content-Length"])).decode(), self.server.status
        post = Post(time.time(), self.path, self.headers["Content-Type"], body)
        (self.server.posts if status == 200 else self.server.refused).append(post)
        self.send_response(status)
        self.send_header("Location", self.path)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_):
        pass


def webhook(address="127.0.0.1"):
    """A context. The server answers with its status, and keeps each Post in posts or in refused."""
    server = http.server.ThreadingHTTPServer((address, 0), WebhookHandler)
    server.status, server.posts, server.refused = 200, [], []
    server.url = f"http://{address}:{server.server_address[1]}"
    return serving(server)


class RelayHandler(socketserver.StreamRequestHandler):
    """As much of SMTP (RFC 5321) as a client without extensions needs."""

    def handle(self):
        recipients = []
        self.wfile.write(b"220 relay\r\n")
        for line in self.rfile:
            if line.startswith(b"RCPT"):
                recipients.append(line.partition(b"<")[2].partition(b">")[0].decode())
            if line.startswith(b"DATA"):
                self.wfile.write(b"354 go on\r\n")
                self.server.mails.append((recipients, parse_mail(b"".join(iter(self.rfile.readline, b".\r\n")))))
            self.wfile.write(b"221 bye\r\n" if line.startswith(b"QUIT") else b"250 ok\r\n")


def relay(address):
    """A context. The server keeps (recipients, mail) in mails."""
    server = socketserver.ThreadingTCPServer((address, 0), RelayHandler)
    server.mails = []
    return serving(server)
