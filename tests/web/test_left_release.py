"""A complete release is carried out, however its client ends the connection (Z16)."""
import contextlib
import json
import socket
import struct
import threading

from asking import tokens_of
from exchanges import info
from nodes import PATIENCE, Cluster, go_on, ms, pause, wait_until
from serving import JSON, Web
from tap import Tap


def close_half(connection):
    connection.sock.shutdown(socket.SHUT_WR)


def close(connection):
    connection.close()


def reset(connection):
    connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    connection.close()


def acquire_each_kind(web):
    """Yields a lock, the request that releases it, and the status of that."""
    yield "db", ("DELETE", f"/v1/locks/db?token={web.take('db', holder='ann', ttl_ms=ms(600))}"), 204
    yield "files", ("DELETE", f"/v1/locks/pair?all=1&token={web.take('pair', also=['files'], ttl_ms=ms(600))}"), 204
    assert web.ask("LOCK", "/terraform/shop", info()).status == 200
    yield "terraform/shop", ("UNLOCK", "/terraform/shop", json.dumps(info()), JSON), 200


def wait_until_free(cluster, lock, case):
    wait_until(lambda: tokens_of(cluster, lock) == [], f"{lock} is released: {case}")


def test_a_release_outlives_its_connection():
    # If a new TCP connection is closed before it is accepted, the kernel no longer names its user.
    cases = [(end, local, is_new) for end in (close_half, close, reset) for local in (True, False) for is_new in (True, False)
             if local or not is_new or end is close_half]
    with Cluster(followers=0) as cluster, Web(cluster) as web:
        for end, local, is_new in cases:
            for lock, request, status in acquire_each_kind(web):
                with contextlib.closing(web.connect(local)) as connection:
                    if not is_new:
                        connection.request("GET", "/v1/locks")
                        connection.getresponse().read()
                        web.get("/v1/locks")  # by now, dlock-web waits for the next request
                    pause([web])
                    connection.request(*request)
                    end(connection)
                    go_on([web])
                    assert end is not close_half or connection.getresponse().status == status
                wait_until_free(cluster, lock, (end.__name__, local, is_new))


def test_half_a_release_is_not_carried_out():
    with Cluster(followers=0) as cluster:
        with Web(cluster) as web:
            token = web.take("db", ttl_ms=ms(600))
            for rest in "", "Content-Type: application/json\r\nContent-Length: 2\r\n\r\n{":
                with contextlib.closing(web.connect(local=True)) as connection:
                    connection.send(f"DELETE /v1/locks/db?token={token} HTTP/1.1\r\nHost: localhost\r\n{rest}".encode())
            web.get("/v1/locks", local=True)
        assert tokens_of(cluster, "db") == [token]


def test_a_release_outlives_the_stop_of_dlock_web():
    with Cluster(followers=0) as cluster, Web(cluster) as first, Tap(cluster, cluster.leader) as tap:
        for lock, request, _ in acquire_each_kind(first):
            web, answered = Web(cluster), threading.Event()
            web.environment["DLOCK_SERVER"] = tap.address
            tap.before["show"] = lambda web=web, answered=answered: (web.process.terminate(), answered.wait(PATIENCE))
            with web, contextlib.closing(web.connect()) as connection:
                connection.request(*request)
                assert connection.getresponse().status == 503
                answered.set()
            assert tokens_of(cluster, lock) == []
