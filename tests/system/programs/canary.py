"""Runs on a booted host, and takes a lock in three ways every few seconds. Each success touches /run/canary/WAY."""
import contextlib
import http.client
import json
import os
import pathlib
import socket
import subprocess
import threading
import time

PAUSE_S, TIMEOUT_S = 2, 4
NAME = f"canary/{os.uname().nodename}"


def connect(path):
    connection = socket.socket(socket.AF_UNIX)
    connection.settimeout(TIMEOUT_S)
    connection.connect(path)
    return connection


def by_dlockctl():
    command = ["dlockctl", f"--timeout={TIMEOUT_S}s", "run", "--try", f"{NAME}/{time.monotonic_ns()}", "true"]
    return subprocess.run(command, stderr=subprocess.DEVNULL, timeout=2 * TIMEOUT_S, check=False).returncode == 0


def by_http():
    with connect("/run/dlock-web/http.sock") as connection:
        web = http.client.HTTPConnection("localhost")
        web.sock, path = connection, f"/v1/locks/{NAME}/{time.monotonic_ns()}"
        web.request("PUT", path, json.dumps({"ttl_ms": 10000}), {"Content-Type": "application/json"})
        web.request("DELETE", f"{path}?token={json.load(web.getresponse())['token']}")
        return web.getresponse().status < 300


def by_redis():
    def ask(*words):
        connection.sendall(f"*{len(words)}\r\n{''.join(f'${len(word)}{end}{word}{end}' for word in words)}".encode())
        return connection.recv(4096)

    key, end = f"{NAME}/{time.monotonic_ns()}", "\r\n"
    with connect("/run/dlock-redis/redis.sock") as connection:
        return ask("SET", key, "me", "NX", "PX", "10000") == b"+OK\r\n" and ask("DEL", key) == b":1\r\n"


def repeat(way, work):
    while True:
        with contextlib.suppress(OSError, KeyError, ValueError, http.client.HTTPException, subprocess.TimeoutExpired):
            if work():
                pathlib.Path("/run/canary", way).touch()
        time.sleep(PAUSE_S)


if __name__ == "__main__":
    for arguments in (("dlockctl", by_dlockctl), ("http", by_http), ("redis", by_redis)):
        threading.Thread(target=repeat, args=arguments).start()
