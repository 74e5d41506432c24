"""What dlock-web refuses before it asks the cluster: by size, by address, by who asks, and by which page sent the request."""
import contextlib
import json
import os
import socket
import subprocess
import tempfile

import wire
from asking import pipelined
from exchanges import NOBODY, begin, kind, on_its_own_host, status_of
from kinds import needs_root
from memory import is_sanitized, most_mib, own_mib
from nodes import PATIENCE, ROOT, Cluster, wait_until
from serving import PROGRAM, Web, connections_to, hold_all
from stand_in import hash_of
from users import acting_as


def test_unknown_addresses_and_methods_are_problems():
    with Cluster(followers=0) as cluster, Web(cluster) as web:
        assert kind(web.ask("GET", "/nothing")) == (404, "no-path")
        assert kind(web.ask("GET", "/v1/locks/")) == (404, "no-path")
        answer = web.ask("DELETE", "/health")
        assert kind(answer) == (405, "method") and answer.headers["Allow"] == "GET, HEAD, OPTIONS"
        options = web.ask("OPTIONS", "/v1/locks/a")
        assert (options.status, options.headers["Allow"], options.body) == (204, "GET, HEAD, PUT, POST, DELETE, OPTIONS", b"")
        assert kind(web.ask("OPTIONS", "/nothing")) == (404, "no-path")
        assert kind(web.ask("OPTIONS", "/v1/locks/a", headers={"Origin": "http://evil.example"})) == (403, "other-site")
        # A target can name the server, whose name then counts instead of the header.
        for target, status in ((f"http://{web.host}:{web.port}/health", 200), ("HTTP://localhost", 200), ("https://localhost/health", 200),
                               ("http://localhost?x=1", 200),
                               ("http://evil.example/health", 403), ("ftp://localhost/", 400), ("localhost/health", 400)):
            assert status_of(web, f"GET {target}") == status, target
        for path in ("/%00", "/%ff", "/v1/locks/a%0ab", "/v1/locks/%zz", "/v1/locks/%4", "/v1/locks?search=%00", "/?" + "&".join("abcdefghijklmnopqrst")):
            assert kind(web.ask("GET", path)) == (400, "bad-address"), path
        assert web.ask("HEAD", "/health").status == 200
        assert kind(web.ask("POST", "/health")) == (405, "method")
        assert (status_of(web, "OPTIONS *"), status_of(web, "GET *")) == (204, 404)
        with socket.create_connection((web.host, web.port), timeout=PATIENCE) as connection:
            connection.sendall(b"HEAD /v1/events HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")
            head, _, body = connection.makefile("rb").read().partition(b"\r\n\r\n")
        assert b"text/event-stream" in head and body == b"", (head, body)
        assert web.get("/v1/openapi.json")["openapi"] == "3.1.0"


def test_bodies_that_are_large_or_not_json_are_refused():
    with Cluster(followers=0) as cluster, Web(cluster) as web:
        assert kind(web.ask("PUT", "/v1/locks/a", b"{}", {"Content-Type": "text/plain"})) == (415, "not-json")
        assert kind(web.ask("POST", "/v1/locks/a", b"")) == (415, "not-json")
        for body in (b"{", b"[]", b"1", b"{} {}", b'{"ttl_ms": 1000} x', b'{"note": "\xff"}', b'{"a":' * 100, b'{"ttl_ms": 5000}\0'):
            assert kind(web.ask("PUT", "/v1/locks/a", body)) == (400, "bad-json"), body
        # These are refused by their headers.
        assert status_of(web, "PUT /v1/locks/a", "Content-Length: 100000") == 413
        assert status_of(web, "PUT /v1/locks/a", "Content-Length: x") in (400, 413)
        assert status_of(web, "GET /health", "X-Long: " + "x" * 100_000) in (400, 413, 431)
        assert status_of(web, "GET /" + "x" * 100_000) in (400, 414, 431)
        assert web.get("/health")["healthy"]


def test_a_body_may_come_in_chunks():
    """As OpenTofu sends even an empty one."""
    with Cluster(followers=0) as cluster, Web(cluster) as web:
        def send(*chunks):
            with contextlib.closing(web.connect()) as connection:
                connection.request("PUT", "/v1/locks/a", iter(chunks), {"Content-Type": "application/json"}, encode_chunked=True)
                return connection.getresponse().status

        assert [send(), send(b'{"no', b'te": 1}'), send(b'{"holder": ', b'"b"}')] == [201, 400, 409]
        assert [send(*count * [b' ' * 4096]) for count in (5, 1000)] == [413, 413]


def test_pages_of_other_sites_cannot_use_the_browser_of_a_user():
    with Cluster(followers=0) as cluster, Web(cluster, "[web]\nhosts = locks.example.org, other\n") as web:
        own = f"127.0.0.1:{web.port}"
        for host in (own, f"localhost:{web.port}", "localhost", "[::1]:7480", "Locks.Example.org:80", "other", socket.gethostname()):
            assert web.ask("GET", "/health", headers={"Host": host}).status == 200, host
        for host in ("evil.example", f"evil.example:{web.port}", "127.0.0.1.evil.example", "localhost.evil.example", "x.locks.example.org"):
            assert kind(web.ask("GET", "/health", headers={"Host": host})) == (403, "other-site"), host
        for headers in ({"Origin": "http://evil.example"}, {"Origin": "null"}, {"Origin": "http://127.0.0.1:1"}, {"Sec-Fetch-Site": "cross-site"},
                        {"Sec-Fetch-Site": "same-site"}, {"Sec-Fetch-Site": "cross-site", "Sec-Fetch-Mode": "no-cors"}):
            assert kind(web.ask("PUT", "/v1/locks/a", {}, headers)) == (403, "other-site"), headers
            assert kind(web.ask("GET", "/v1/locks", headers=headers)) == (403, "other-site"), headers
        assert kind(web.ask("PUT", "/v1/locks/a", {}, {"Sec-Fetch-Site": "cross-site", "Sec-Fetch-Mode": "navigate"})) == (403, "other-site")
        assert not web.get("/v1/locks/a")["held"]
        # No browser uses a Unix socket.
        assert web.ask("GET", "/health", headers={"Host": "dlock"}, local=True).status == 200
        # A link leads here, and a page of ours may do all.
        assert web.ask("GET", "/health", headers={"Sec-Fetch-Site": "cross-site", "Sec-Fetch-Mode": "navigate"}).status == 200
        assert web.ask("PUT", "/v1/locks/a", {}, {"Origin": f"http://{own}", "Sec-Fetch-Site": "same-origin"}).status == 201
        answer = web.ask("GET", "/v1/locks")
        assert answer.headers["X-Content-Type-Options"] == "nosniff" and "frame-ancestors 'none'" in answer.headers["Content-Security-Policy"]
        assert "Access-Control-Allow-Origin" not in answer.headers


def test_policy_of_the_dashboard_names_its_style_and_its_script():
    with Cluster(followers=0) as cluster, Web(cluster) as web:
        answer = web.ask("GET", "/")
        for element in "style", "script":
            assert f"{element}-src {hash_of(answer.body, element)};" in answer.headers["Content-Security-Policy"]


def test_answers_that_nobody_reads_take_little_memory():
    path = "/v1/locks?limit=1000"
    with Cluster(followers=0) as cluster, Web(cluster) as web, contextlib.ExitStack() as stack:
        hold_all(cluster, [f"{number:04}" + '"' * 250 for number in range(1000)])
        size = len(web.ask("GET", path).body)
        connections = [begin(stack, web, "GET", path) for _ in range(20)]
        statuses = [int(connection.sock.recv(12, socket.MSG_PEEK).split()[1]) for connection in connections]
        assert set(statuses) == {200, 503} and size * statuses.count(200) <= 8 * 2**20, (size, statuses)
        kept = [unread for unread, _ in connections_to(web.port)]
        assert len(kept) >= 10 and max(kept) <= 2**18, kept
        # A short answer needs no place, and who reads gets all of a long one.
        assert web.get("/health")["healthy"]
        assert kind(web.ask("GET", path)) == (503, "busy")
        first = connections[statuses.index(200)].getresponse()
        assert len(first.read()) >= size - 1000
        wait_until(lambda: web.ask("GET", path).status == 200, "the place of that answer")


def test_many_looks_at_a_lock_with_many_holders_take_little_memory():
    lock = "x" * 255
    with Cluster(followers=0) as cluster, Web(cluster) as web, contextlib.ExitStack() as stack:
        with cluster.leader.client("holder") as client:
            takes = [wire.request_body(wire.PREEMPT, int(1000 * PATIENCE), lock, os.urandom(16), 1, slots=1001) for _ in range(1001)]
            assert all(answer.outcome == wire.YES for answer in pipelined(client, [(wire.PREEMPT, body) for body in takes]))
        connections = [begin(stack, web, "GET", f"/v1/locks/{lock}") for _ in range(120)]
        answers = [json.loads(connection.getresponse().read()) for connection in connections]
        details = {answer.get("detail") for answer in answers}
        assert len(answers[0]["holders"]) == 1000
        assert details <= {None, "Clients have not read earlier answers. Read them, and send the request again."}, details
        assert is_sanitized(web) or most_mib(web) < 64, most_mib(web)


@needs_root
def test_events_that_nobody_reads_take_little_memory():
    with Cluster(followers=0) as cluster, Web(cluster) as web, contextlib.ExitStack() as stack:
        for user in range(NOBODY, NOBODY - 4, -1):
            with acting_as(user):
                for _ in range(30):
                    assert begin(stack, web, "GET", "/v1/events").getresponse().status == 200
        before = own_mib(web)
        hold_all(cluster, [f"{number:04}" + '"' * 250 for number in range(700)])
        assert web.take("last") and web.get("/health")["healthy"]
        assert is_sanitized(web) or own_mib(web) < before + 24, (before, own_mib(web))


@needs_root
def test_one_user_leaves_streams_to_others():
    with Cluster(followers=0) as cluster, Web(cluster) as web, contextlib.ExitStack() as stack:
        for _ in range(32):
            assert begin(stack, web, "GET", "/v1/events").getresponse().status == 200
        assert kind(web.ask("GET", "/v1/events")) == (503, "busy")
        with acting_as(NOBODY):
            assert begin(stack, web, "GET", "/v1/events").getresponse().status == 200


@needs_root
def test_other_hosts_can_read_only_if_the_settings_say_so():
    with Cluster(followers=0) as cluster:
        for settings, status in (("", 403), ("[web]\nallow_remote = yes\n", 200)):
            with on_its_own_host(cluster, settings) as (web, elsewhere):
                assert elsewhere("GET", "/v1/locks") == status
                for method, path, body in (("PUT", "/v1/locks/a", {}), ("LOCK", "/terraform/a", {"ID": "x"})):
                    assert elsewhere(method, path, body) == 403
                assert not web.get("/v1/locks/a", local=True)["held"]


@needs_root
def test_users_cannot_touch_the_locks_of_others():
    with Cluster(followers=0) as cluster, Web(cluster) as web:
        cluster.directory.chmod(0o755)
        token = web.take("mine", holder="job")
        for local in (False, True):
            with acting_as(NOBODY):
                assert kind(web.ask("DELETE", f"/v1/locks/mine?token={token}", local=local)) == (403, "not-yours")
                assert kind(web.ask("POST", "/v1/locks/mine", {"token": token}, local=local)) == (403, "not-yours")
                assert kind(web.ask("PUT", "/v1/locks/mine", {"holder": "job"}, local=local)) == (409, "held")
                theirs = web.ask("PUT", f"/v1/locks/theirs-{local}", {"holder": "job"}, local=local)
                assert theirs.status == 201 and theirs.json()["owner"].endswith(f"-{NOBODY}-job")
            assert kind(web.release(f"theirs-{local}", theirs.json()["token"])) == (403, "not-yours")
        assert web.release("mine", token).status == 204


def test_settings_are_checked_as_those_of_nodes():
    def check(text):
        with tempfile.NamedTemporaryFile("w", encoding="utf-8") as file:
            file.write(text)
            file.flush()
            done = subprocess.run([PROGRAM, f"--config={file.name}", "--check-config"], capture_output=True, text=True, timeout=PATIENCE, check=False)
        return done.returncode, done.stdout, done.stderr

    shipped = (ROOT / "etc/web.ini").read_text(encoding="utf-8")
    status, out, error = check(shipped)
    assert (status, error) == (0, ""), error
    assert out.split() == "\n".join(line for line in shipped.splitlines() if not line.startswith(";")).split()
    assert check("")[1] == out
    assert check("[web]\nhosts = a.example, b\nallow_remote = yes\n[metrics]\nlocks = app/, db\n")[1].split("\n\n") == [
        "[web]\nallow_remote = yes\nhosts = a.example, b", "[metrics]\nlocks = app/, db\n"]
    for text, problem in (("[web]\nport = 1\n", "2: unknown key port in [web]: expected allow_remote or hosts"),
                          ("[http]\n", "1: unknown section [http]: expected [web] or [metrics]"),
                          ("[web]\nallow_remote = maybe\n", "2: allow_remote = maybe: expected yes, no or health"),
                          ("[web]\nhosts = a:80\n", "2: hosts = a:80: expected none, or up to 16 host names without ports, separated by commas"),
                          ("[metrics]\nlocks = " + "x" * 300 + "\n", "2: locks = xxxx")):
        status, _, error = check(text)
        assert status == 2 and problem in error, (text, error)


@needs_root
def test_without_systemd_it_listens_on_localhost():
    begin = """ip link set lo up
        echo $0 > /proc/sys/net/ipv6/conf/all/disable_ipv6
        mount -t tmpfs none /run
        mkdir /run/dlock-web
        mount --bind $1 /run/dlock-web
        shift
        exec "$@" """
    with Cluster(followers=0) as cluster:
        for lacks_ipv6 in ("0", "1"):
            web = Web(cluster, prefix=["unshare", "--net", "--mount", "sh", "-ec", begin, lacks_ipv6, str(cluster.directory)])
            web.command.pop()                    # --listen
            web.socket = cluster.directory / "http.sock"
            with web:
                for address, fails in (("127.0.0.1", False), ("[::1]", lacks_ipv6 == "1")):
                    command = ["nsenter", f"--target={web.process.pid}", "--net", "curl", "--silent", "--fail", f"http://{address}:7480/health"]
                    assert bool(subprocess.run(command, stdout=subprocess.DEVNULL, timeout=PATIENCE, check=False).returncode) == fails, address


def test_systemd_starts_it_at_the_first_connection():
    with Cluster(followers=0) as cluster:
        web = Web(cluster)
        web.command = ["systemd-socket-activate", "--fdname=clients", f"--listen=127.0.0.1:{web.port}", f"--listen={web.socket}", "-E", "DLOCK_SERVER",
                       "-E", "XDG_STATE_HOME", PROGRAM, f"--config={web.settings}"]
        with web:
            assert web.get("/health")["healthy"] and web.get("/health", local=True)["healthy"]
