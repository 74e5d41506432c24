"""The memory of dlock-web stays level, although each reading makes words (src/base/phrase.h), and whatever clients send."""
import contextlib
import socket

from kinds import takes_long
from nodes import BUILD, PATIENCE, Cluster, wait_until
from runs import run
from serving import Web
from stand_in_holds import ask_as_hold, set_state

# Long names make long phrases, so that a few readings show a leak.
JOBS = [f"job{number}-" + "x" * 200 for number in range(6)]
SERVICES = [f"app{number}" + "x" * 100 for number in range(2)]
# Each path, and words that show that it has met the trouble.
PATHS = {"/v1/problems": b"SIGKILL", "/v1/jobs": b"SIGKILL", f"/v1/jobs/{JOBS[0]}": b"SIGKILL",
         "/v1/services": b"has failed to stop", "/metrics": b"job-failed", "/health": b"leader",
         f"/here/{SERVICES[0]}": b"is stopping", "/v1/nodes": b"may_fail"}
# An answer may be on its way. One lost phrase in each of 10,000 readings would take 320,000 bytes.
SLACK_BYTES = 8192
# Requests that reach no route. The first one uses up the memory that libmicrohttpd has for a connection.
BROKEN = ["GET /?" + "a&" * 5000 + " HTTP/1.1\r\nHost: localhost\r\n\r\n", "GET / HTTP/1.1\r\n" + "a: b\r\n" * 5000 + "\r\n",
          "GET / HTTP/1.1\r\nno colon\r\n\r\n", "GET / HTTP/7.0\r\n\r\n", "PUT /v1/locks/a HTTP/1.1\r\nContent-Length: 10000000\r\n\r\n"]


def make_trouble(cluster):
    for job in JOBS:
        assert run(cluster, "--at", "0 0 29 2 *", job, "sh", "-c", "kill -KILL $$")[0] in (137, -9)
    for service in SERVICES:
        ask_as_hold(cluster.leader, "holder", service, f"dlock-hold@{service}.service")
        set_state(cluster, "holder", service, "stopping; failed=app.service; outside=srv.mount")


def read_all(connection, times):
    for _ in range(times):
        for path, words in PATHS.items():
            connection.request("GET", path)
            body = connection.getresponse().read()
            assert words in body, (path, body)


def allocated_bytes(web):
    with socket.socket(socket.AF_UNIX) as heap:
        heap.connect(web.environment["HEAP_SOCKET"])
        return int(heap.recv(64))


def measured_web(cluster):
    web = Web(cluster)
    # The cache of malloc would count as allocated.
    web.environment |= {"LD_PRELOAD": str(BUILD / "tests/heap.so"), "HEAP_SOCKET": str(cluster.directory / "heap"),
                        "GLIBC_TUNABLES": "glibc.malloc.tcache_count=0", "ASAN_OPTIONS": "verify_asan_link_order=0"}
    return web


def check_level(readings):
    with Cluster(followers=0) as cluster:
        make_trouble(cluster)
        with measured_web(cluster) as web, contextlib.closing(web.connect(local=True)) as connection:
            read_all(connection, 10)
            before = allocated_bytes(web)
            read_all(connection, readings)
            grown = allocated_bytes(web) - before
        assert grown < SLACK_BYTES, f"dlock-web has grown by {grown} bytes"


def test_the_memory_of_dlock_web_stays_level_over_60_readings():
    check_level(60)


@takes_long
def test_the_memory_of_dlock_web_stays_level_over_10000_readings():
    check_level(10_000)


def send_broken_requests(web, times):
    for request in BROKEN * times:
        with socket.create_connection((web.host, web.port), timeout=PATIENCE) as connection:
            connection.sendall(request.encode())
            with contextlib.suppress(ConnectionResetError):
                connection.makefile("rb").read()


def test_broken_requests_leave_no_memory_behind():
    with Cluster(followers=0) as cluster, measured_web(cluster) as web:
        send_broken_requests(web, 1)
        before = allocated_bytes(web)
        send_broken_requests(web, 100)
        wait_until(lambda: allocated_bytes(web) - before < SLACK_BYTES, lambda: f"{allocated_bytes(web) - before} bytes are freed")
