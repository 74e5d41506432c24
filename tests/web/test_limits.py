"""The section LIMITS of dlock-web(8): each limit answers with a status, and waiters leave room for holders."""
import contextlib
import itertools
import json
import pathlib
import resource
import socket
import subprocess
import sys

from asking import wait_for_queue
from exchanges import NOBODY, begin, info, kind
from hosts import distant_hosts
from kinds import takes_long
from nodes import PATIENCE, STEADY, Cluster, for_seconds, go_on, missed_if, ms, open_files, pause, wait_until
from serving import Web
from users import acting_as

WAIT = {"wait_ms": 3_600_000}
# These descriptors are enough for 106 connections and 77 waits.
SMALL = ["prlimit", "--nofile=298"]


def allow_descriptors():
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)


def check_waits(cluster, web, stack, count, fields):
    token = web.take("db", ttl_ms=ms(600), **fields("first"))
    waiters = [begin(stack, web, "PUT", "/v1/locks/db", WAIT | fields(f"job-{number}")) for number in range(count)]
    wait_for_queue(cluster, "db", count)
    refused = web.acquire("db", **WAIT, **fields("one-more"))
    assert kind(refused) == (503, "busy") and (refused.headers["Connection"], refused.headers["Retry-After"]) == ("close", "1")
    assert "Too many requests wait for locks" in web.log()
    assert kind(web.acquire("db", **fields("try"))) == (409, "held")
    assert web.take("free", **fields("try")) and web.take("also-free", **WAIT, **fields("try"))
    assert web.ask("POST", "/v1/locks/db", {"token": token}).status == 200
    return token, waiters


def test_waiters_leave_room_for_renewals_releases_and_tries():
    with Cluster(followers=0) as cluster, Web(cluster, prefix=SMALL) as web, contextlib.ExitStack() as stack:
        token, _ = check_waits(cluster, web, stack, 77, lambda holder: {"holder": holder})
        assert web.acquire("db", holder="first", **WAIT).status == 200
        assert web.release("db", token).status == 204
        wait_for_queue(cluster, "db", 76)


@for_seconds
def test_holders_share_a_connection_and_their_waits_outlast_their_leases(seconds):
    with Cluster(followers=0) as cluster, Web(cluster) as web, contextlib.ExitStack() as stack:
        token = web.take("db", ttl_ms=ms(600), holder="first")
        web.get("/v1/locks/db")
        before = len(open_files(cluster.leader.process.pid))
        waiter = begin(stack, web, "PUT", "/v1/locks/db", WAIT | {"holder": "second", "ttl_ms": 1000 * seconds})
        wait_for_queue(cluster, "db", 1)
        for number in range(20):
            web.take(f"own-{number}", holder=f"job-{number}")
        assert len(open_files(cluster.leader.process.pid)) < before + 10
        # This lease begins after that of the waiter, which ends first unless it is renewed.
        web.take("clock", ttl_ms=1000 * seconds)
        web.take("clock", **WAIT)
        assert web.release("db", token).status == 204
        answer = json.load(waiter.getresponse())
        with missed_if(lambda: answer.get("status") == 503):
            assert (answer.get("owner") or "").endswith("-second"), answer


@takes_long
def test_a_user_has_1000_waits_and_leaves_more_to_others():
    allow_descriptors()
    for fields in (lambda holder: {"holder": holder}, lambda _: {}):
        with Cluster(followers=0, settings=STEADY) as cluster, Web(cluster) as web, contextlib.ExitStack() as stack:
            token, _ = check_waits(cluster, web, stack, 1000, fields)
            with acting_as(NOBODY):
                begin(stack, web, "PUT", "/v1/locks/db", WAIT)
            wait_for_queue(cluster, "db", 1001)
            assert web.release("db", token).status == 204
            wait_for_queue(cluster, "db", 1000)


@takes_long
def test_a_flood_of_reads_keeps_no_other_user_from_renewing_or_releasing():
    allow_descriptors()
    with Cluster(followers=0, settings=STEADY) as cluster, Web(cluster) as web, contextlib.ExitStack() as stack:
        kept, freed = (web.take(lock, ttl_ms=ms(600)) for lock in ("kept", "freed"))
        assert web.ask("LOCK", "/terraform/shop", info()).status == 200
        pause(cluster.nodes)
        with acting_as(NOBODY):
            for _ in range(1100):
                begin(stack, web, "GET", "/v1/locks")
        web.wait_until_read()
        asked = [begin(stack, web, "POST", "/v1/locks/kept", {"token": kept}), begin(stack, web, "DELETE", f"/v1/locks/freed?token={freed}"),
                 begin(stack, web, "UNLOCK", "/terraform/shop", info())]
        web.wait_until_read()
        go_on(cluster.nodes)
        statuses = [each.getresponse().status for each in asked]
        assert statuses == [200, 204, 200], statuses


def check_connections(web, count):
    def status_of_new():
        connection = begin(stack, web, "GET", "/v1/rules")
        response = connection.getresponse()
        response.read()
        return response.status

    with contextlib.ExitStack() as stack:
        token = web.take("db", ttl_ms=ms(600))
        assert [status_of_new() for _ in range(count + 1)] == [200] * count + [503]
        # Clients that send nothing keep nobody from a status.
        for _ in range(200):
            stack.enter_context(socket.create_connection((web.host, web.port)))
        for local in False, True:
            assert kind(web.ask("GET", "/v1/rules", local=local)) == (503, "busy")
        assert web.log().count("too many connections. See LIMITS") == 1
        assert web.ask("POST", "/v1/locks/db", {"token": token}).status == 200
        assert kind(web.acquire("db", **WAIT)) == (503, "busy")
        assert web.take("free") and web.release("db", token).status == 204
    wait_until(lambda: web.ask("GET", "/v1/rules").status == 200, "the places are given back")


def test_a_connection_above_the_limit_gets_a_status_and_can_still_change_locks():
    with Cluster(followers=0) as cluster, Web(cluster, prefix=SMALL) as web:
        check_connections(web, 106)


@takes_long
def test_a_user_has_1280_connections():
    allow_descriptors()
    with Cluster(followers=0) as cluster, Web(cluster) as web:
        check_connections(web, 1280)


def answer_to(web, request):
    """The status, and the problem if it is JSON. The client reads only after it has sent all."""
    with socket.create_connection((web.host, web.port), timeout=PATIENCE) as connection:
        connection.sendall(request.encode())
        head, _, body = connection.makefile("rb").read().partition(b"\r\n\r\n")
    assert head, (len(request), request[:40])
    return int(head.split()[1]), json.loads(body) if b"problem+json" in head else None


def test_a_request_of_any_size_gets_a_status():
    def get(target="", headers=""):
        return answer_to(web, f"GET /v1/rules{target} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n{headers}\r\n")[0]

    with Cluster(followers=0) as cluster, Web(cluster) as web:
        for size in (*range(1000, 30000, 1500), *range(30000, 33500, 50), 100_000, 10_000_000):
            wanted = {200} if size < 30000 else {200, 414, 431} - ({200} if size > 31000 else set())
            assert {get(target="?a=" + "x" * size), get(headers=f"X: {'x' * size}\r\n")} <= wanted, size
            assert get(headers=f"Cookie: a={'x' * size}\r\n") in (200, 431), size
        for count in (*range(20, 700, 7), 5000, 100_000):
            assert get(target="?" + "a&" * count) in (400, 414, 431), count
            assert get(headers="a: b\r\n" * count) in (200, 431), count
        status, problem = answer_to(web, "PUT /v1/locks/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 10000000\r\n\r\n" + " " * 10_000_000)
        assert (status, problem["type"]) == (413, "urn:dlock:problem:too-large")
        for words in "The address is too long", "The headers are too long", "body is too large", "address and headers", "too many values":
            assert web.log().count(words) == 1, web.log()


@takes_long
def test_a_busy_service_with_a_distant_leader_while_dlock_web_restarts():
    with distant_hosts(STEADY) as cluster, contextlib.ExitStack() as stack:
        webs, path = [Web(cluster) for _ in cluster.followers], cluster.directory / "sections"
        file = stack.enter_context(open(path, "ab"))
        for web, node in zip(webs, cluster.followers):
            web.environment["DLOCK_SERVER"] = node.address
            stack.enter_context(web)
            command = [sys.executable, pathlib.Path(__file__).with_name("worker.py"), str(web.port), "150"]
            stack.callback(stack.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=file)).kill)
        for web in [*webs * 5, None]:
            count = path.read_bytes().count(b"\n") + 30
            wait_until(lambda count=count: path.read_bytes().count(b"\n") >= count, "more sections", 2 * PATIENCE)
            if web:
                web.__exit__(None)
                web.__enter__()
        lines = [line.split() for line in path.read_text().split("\n")[:-1]]
    assert not [line for line in lines if line[0] != "section"]
    sections = sorted((int(begun), int(end)) for _, begun, end in lines)
    assert all(end <= begun for (_, end), (begun, _) in itertools.pairwise(sections))
