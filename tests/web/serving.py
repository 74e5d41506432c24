"""A real dlock-web in front of a cluster, and requests to it. Each answer is compared with the OpenAPI file."""
import contextlib
import http.client
import json
import os
import signal
import socket
import subprocess
from typing import NamedTuple

import described
import wire
from asking import pipelined
from nodes import BUILD, PATIENCE, Port, wait_until

PROGRAM = BUILD / "dlock-web"
OPEN = ("01", "08")  # in /proc/net/tcp: ESTABLISHED, CLOSE_WAIT
JSON = {"Content-Type": "application/json"}


def hold_all(cluster, names):
    """Thousands of locks within a second. The nodes remember the last request of each handle, so there are few."""
    handles = [os.urandom(16) for _ in range(1000)]
    with cluster.leader.client("many") as client:
        frames = [(wire.PREEMPT, wire.request_body(wire.PREEMPT, int(1000 * PATIENCE), name, handles[number % 1000], number // 1000 + 1))
                  for number, name in enumerate(names)]
        assert all(answer.outcome == wire.YES for answer in pipelined(client, frames))


def connections_to(port):
    """Of each connection that a server with this port has open: how many bytes its client has not read, and how many the server."""
    with open("/proc/net/tcp", encoding="ascii") as file:
        rows = [line.split() for line in file.readlines()[1:]]
    queues = [queues for _, local, _, state, queues, *_ in rows if int(local.split(":")[1], 16) == port and state in OPEN]
    return [tuple(int(queue, 16) for queue in each.split(":")) for each in queues]


class Answer(NamedTuple):
    status: int
    headers: http.client.HTTPMessage
    body: bytes

    def json(self):
        return json.loads(self.body)


class LocalConnection(http.client.HTTPConnection):
    """Over a Unix socket."""

    def __init__(self, path, timeout):
        super().__init__("localhost", timeout=timeout)
        self.path = path

    def connect(self):
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.settimeout(self.timeout)
        self.sock.connect(str(self.path))


class Web:
    """Use as a context manager."""

    def __init__(self, cluster, settings="", prefix=(), listen=None):
        self.directory, self.port_of_ours = cluster.directory, Port()
        self.host, self.port, self.socket = "127.0.0.1", self.port_of_ours.number, cluster.directory / f"http-{self.port_of_ours.number}.sock"
        self.settings, self.log_path = self.directory / "web.ini", self.directory / "web.log"
        self.settings.write_text(settings, encoding="utf-8")
        addresses = listen or f"{self.socket}, 127.0.0.1:{self.port}"
        self.command = [*prefix, PROGRAM, f"--config={self.settings}", f"--listen={addresses}"]
        state = self.directory / "web-state"
        state.mkdir(exist_ok=True)
        self.environment = {**os.environ, "DLOCK_SERVER": ",".join(node.address for node in cluster.nodes), "XDG_STATE_HOME": str(state)}

    def __enter__(self):
        return self.start()

    def start(self):
        with open(self.log_path, "ab") as log:
            self.process = subprocess.Popen(self.command, env=self.environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        wait_until(self.answers, lambda: f"dlock-web answers\n{self.log()}")
        return self

    def __exit__(self, kind, *_):
        self.process.send_signal(signal.SIGTERM)
        status = self.process.wait(PATIENCE)
        assert kind or status == 0, f"dlock-web ended with {status}\n{self.log()}"

    def log(self):
        return self.log_path.read_text(errors="replace")

    def answers(self):
        assert self.process.poll() is None, f"dlock-web ended with {self.process.returncode}\n{self.log()}"
        with contextlib.suppress(OSError), contextlib.closing(self.connect(local=True, timeout=PATIENCE / 6)) as connection:
            connection.request("GET", "/v1/openapi.json")
            return connection.getresponse().status == 200

    def connect(self, local=False, timeout=2 * PATIENCE):
        return LocalConnection(self.socket, timeout) if local else http.client.HTTPConnection(self.host, self.port, timeout=timeout)

    def ask(self, method, path, body=None, headers=None, local=False):
        """body: an object for JSON, or bytes."""
        connection = self.connect(local)
        data = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
        try:
            connection.request(method, path, data, {**(JSON if data else {}), **(headers or {})})
            response = connection.getresponse()
            answer = Answer(response.status, response.headers, response.read())
        finally:
            connection.close()
        described.compare(method, path, answer.status, answer.headers, answer.body)
        return answer

    def wait_until_read(self):
        wait_until(lambda: all(unread == 0 for _, unread in connections_to(self.port)), "dlock-web reads the requests")

    def get(self, path, **more):
        """The JSON of a success."""
        answer = self.ask("GET", path, **more)
        assert answer.status == 200, (path, answer)
        return answer.json()

    def acquire(self, lock, **fields):
        return self.ask("PUT", f"/v1/locks/{lock}", fields)

    def take(self, lock, **fields):
        """The token."""
        answer = self.acquire(lock, **fields)
        assert answer.status == 201, answer
        return answer.json()["token"]

    def release(self, lock, token):
        return self.ask("DELETE", f"/v1/locks/{lock}?token={token}")


class Events:
    """The stream of /v1/events; use as a context manager."""

    def __init__(self, web, query="", last=None, path="/v1/events"):
        self.connection = web.connect()
        self.connection.request("GET", path + query, headers={"Last-Event-ID": last} if last else {})
        self.response = self.connection.getresponse()
        assert self.response.status == 200 and self.response.headers["Content-Type"] == "text/event-stream", self.response.status

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.connection.close()

    def next(self):
        """(kind, id, data) of the next event."""
        fields = {}
        while True:
            line = self.response.readline().decode()
            assert line, "the stream ended"
            if line == "\n" and fields:
                data = json.loads(fields["data"])
                described.compare_with("Skipped" if fields["event"] == "skipped" else "Change", data)
                return fields["event"], fields.get("id"), data
            name, colon, value = line.rstrip("\n").partition(": ")
            if colon:
                assert name not in fields, line
                fields[name] = value

    def next_change(self, lock):
        """The kind of the next change of this lock."""
        while True:
            event, _, data = self.next()
            if event == "change" and data["lock"] == lock:
                return data["kind"]
