"""A proxy between a client and dlock-web. It notes each request, and lets a test act before the answer is passed on."""
import contextlib
import http.server
import threading
from typing import NamedTuple


class Seen(NamedTuple):
    method: str
    path: str
    authorization: str | None


class Handler(http.server.BaseHTTPRequestHandler):
    def relay(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.seen.append(Seen(self.command, self.path, self.headers["Authorization"]))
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

    do_PUT = do_POST = do_DELETE = relay

    def log_message(self, *_):
        pass


class Relay(http.server.ThreadingHTTPServer):
    """It ends with the stack. passes_answer gets the method. It may take its time, and returns False to lose the answer."""

    def __init__(self, stack, web, passes_answer=lambda _: True):
        super().__init__(("127.0.0.1", 0), Handler)
        self.web, self.passes_answer, self.port, self.seen = web, passes_answer, self.server_port, []
        threading.Thread(target=self.serve_forever, daemon=True).start()
        stack.callback(self.server_close)
        stack.callback(self.shutdown)

    def methods(self):
        return [each.method for each in self.seen]
