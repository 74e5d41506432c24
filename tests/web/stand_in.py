"""A server that answers as dlock-web does, from a state that a test sets: for what is hard to do to a real cluster.

    python3 tests/web/stand_in.py PAGE    serves build/obj/web/page.html at http://127.0.0.1:7480/ with an invented cluster, to work on the page
"""
import base64
import contextlib
import hashlib
import http.server
import itertools
import json
import pathlib
import queue
import re
import sys
import threading
import time
import urllib.parse

LOOKED_AT = 20000  # locks that one answer looks at


def hash_of(page, element):
    """As the content security policy names it."""
    content = re.search(f"<{element}[^>]*>(.*?)</{element}>".encode(), page, re.S).group(1)
    return f"'sha256-{base64.b64encode(hashlib.sha256(content).digest()).decode()}'"


def node(name, role="voter", **more):
    return {"name": name, "id": sum(name.encode()), "role": role, "state": "connected", "behind": 0, "host": name, "address": f"{name}:7402", "witness": False,
            "preferred": False, "level": 3, "guest": False, "link": "encrypted", **more}


def explained(row):
    """With the fields that dlock-web adds for the page."""
    number = row["user"].partition("@")[0]
    by = {"name": "root"} if number == "uid:0" else {"name": number, "id": f"{number}@{row['host']}"}
    return {"by": by, "of_service": False, "owner_generated": True} | row


def hold(lock, token=1, held_ms=60000, **more):
    row = {"lock": lock, "owner": f"client-{token}", "token": token, "held_ms": held_ms, "since_wall_ms": round(time.time() * 1000) - held_ms,
           "session": token, "ttl_ms": 30000, "lock_delay_ms": None, "expires_ms": 25000, "lease": True, "fixed": False, "broken": False,
           "user": "uid:0@web1.1a2b3c4d",
           "host": "web1", "host_verified": True, "unit": None, "pid": 4711, "note": None, "waiting": 0, "slots": 1, "holders": 1}
    return explained(row | more)


def waiter(number, waiting_ms=30000, **more):
    row = {"owner": f"waiter-{number}", "waiter": number, "waiting_ms": waiting_ms, "since_wall_ms": round(time.time() * 1000) - waiting_ms,
           "session": number, "ttl_ms": 30000, "slots": 1, "user": "uid:1000", "host": "web2", "host_verified": True,
           "unit": None, "pid": 4712, "note": None}
    return explained(row | more)


def job(name, results, minutes=1, late=False, hours_ago=5):
    """results: a word for each daily run, the newest first."""
    now = round(time.time() * 1000)
    runs = [{"token": 900 - day, "host": f"web{(len(name) + day) % 3 + 1}", "since_wall_ms": now - (hours_ago + 24 * day) * 3600000,
             "took_ms": None if result == "lost" else minutes * (60000 + day * 7 % 5 * 1500) * (3 if result == "runs" else 1),
             "result": result, "status": {"ok": 0, "failed": 1}.get(result)} for day, result in enumerate(results.split())]
    succeeded = next((run["since_wall_ms"] + run["took_ms"] for run in runs if run["result"] == "ok"), None)
    return {"job": name, **runs[0], "unit": None, "late": late, "expect_ms": 86400000, "succeeded_wall_ms": succeeded,
            "failing": runs[0]["result"] not in ("ok", "runs"), "usual_ms": minutes * 60000, "output": "terminal",
            "runs": [{**run, "user": "uid:0"} for run in runs]}


def with_words(job):
    """Texts of the usual length. The tests with real nodes look at the true ones."""
    runs = [{"started": "2026-11-02 02:30:00", "host": run["host"], "took": "12 min", "took_ms": run["took_ms"], "kind": run["result"],
             "result": run["result"] + (", status 1" if run["status"] else "")} | ({"by": run["by"]} if "by" in run else {}) for run in job["runs"]]
    for run in runs:
        run["result"] += f", by {run['by']['name']}" if "by" in run else ""
    mark = "failed" if job["failing"] else "late" if job["late"] else "good"
    advice = {"title": "Repeat", "before": "", "command": "dlockctl reset-period NAME", "after": ", then start it on any host"}
    return job | {"words": runs[0] | {"schedule": "every day", "next": "-", "hosts": "-", "started": "yesterday 02:30", "host": job["host"],
                                      "mark": mark, "timer_hosts": None, "runs": runs, "lines": [advice]}}


def problem(kind, subject, text, command="dlockctl members", may_heal=False):
    return {"kind": kind, "subject": subject, "text": text, "command": command, "may_heal": may_heal,
            "since_wall_ms": round(time.time() * 1000) - 5 * 3600000}


class Many:
    """So many locks, which are made when somebody sees them. Nobody waits for them."""

    def __init__(self, count):
        self.count = count

    def __len__(self):
        return self.count

    def __getitem__(self, places):
        return [hold(name_of(number), number + 1) for number in range(*places.indices(self.count))]

    def find(self, start, search, limit, waiting):
        places = range(start, min(start + LOOKED_AT, self.count))
        found = [] if waiting else list(itertools.islice((place for place in places if search in name_of(place)), limit))
        return [self[place : place + 1][0] for place in found], found[-1] + 1 if len(found) == limit else places.stop


def name_of(number):
    return f"job/{number:07}"


def find(locks, start, search, limit, waiting):
    """(the rows with this text, where the next answer begins)"""
    found = []
    for place, row in enumerate(locks[start:], start + 1):
        texts = (row[key] or "" for key in ("lock", "owner", "user", "host", "unit", "note"))
        if any(search in text.lower() for text in texts) and (row["waiting"] or not waiting):
            found.append(row)
        if len(found) == limit:
            return found, place
    return found, len(locks)


class Server(http.server.ThreadingHTTPServer):
    def handle_error(self, request, client_address):
        """A browser leaves when it likes."""
        if not isinstance(sys.exc_info()[1], OSError):
            super().handle_error(request, client_address)


class StandIn:
    """A cluster as the page sees it. Use it as a context manager; stop() and start() make the server go and come back on the same port."""

    def __init__(self, page, port=0):
        self.page, self.port = page.read_bytes(), port
        self.policy = (f"default-src 'none'; script-src {hash_of(self.page, 'script')}; style-src {hash_of(self.page, 'style')}; connect-src 'self'; "
                       "img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'")
        self.nodes = [node("web1", "leader"), node("web2"), node("web3")]
        self.majority, self.no_grants, self.problem = True, None, None
        self.warnings, self.problems = [], []
        self.locks, self.queues = [], {}        # held locks by name; waiters of a lock
        self.rules, self.users = [], {}
        self.services = {"services": [], "drained": [], "incomplete": False}
        self.jobs = []
        self.times = {}                         # histograms: {name: {limit in seconds: count}}
        self.streams, self.asked, self.server = [], [], None

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.stop()

    @property
    def url(self):
        return f"http://127.0.0.1:{self.port}/"

    def start(self):
        self.server = Server(("127.0.0.1", self.port), self.handler())
        self.server.daemon_threads = True
        self.port = self.server.server_port
        threading.Thread(target=self.server.serve_forever, args=(0.05,), daemon=True).start()

    def stop(self):
        if self.server:
            self.server.shutdown()
            self.server.server_close()
            self.server = None
        for stream in list(self.streams):
            stream.put(None)

    def send(self, event, **data):
        """To every page that listens."""
        for stream in list(self.streams):
            stream.put((event, data))

    def change(self, kind, lock, token, **more):
        data = {"owner": f"client-{token}", "slots": 1, "session": token, "ttl_ms": 30000, "host": None, "host_verified": True,
                "owner_generated": True, "unit": None, "pid": None, "note": None, **more}
        self.send("change", kind=kind, lock=lock, token=token, index=token, wall_ms=round(time.time() * 1000), after=token, **data)

    # --- the paths ---

    def show_nodes(self, _):
        leader = next((each["name"] for each in self.nodes if each["role"] == "leader"), None)
        voters = [each for each in self.nodes if each["role"] != "learner"]
        connected = sum(each["state"] == "connected" for each in voters)
        return {"cluster": "5a0cd0a2-3f0e-4a6b-9a1e-2f6f7c3e8d10", "node": self.nodes[0]["name"], "role": "leader", "leader": leader, "leader_age_ms": 0,
                "majority": self.majority, "voters": 3, "voters_connected": 3, "warnings": self.warnings,
                "may_fail": 0 if self.warnings else max(0, connected - len(voters) // 2 - 1), "no_grants": self.no_grants, "term": 7, "commit": 12345,
                "locks": len(self.locks), "version": "1.0.0", "server": "/run/dlock/leader.sock", "nodes": self.nodes}

    def list_locks(self, query):
        wanted = int(query.get("after", 0)), query.get("search", "").lower(), int(query["limit"]), "waiting" in query
        rows, place = self.locks.find(*wanted) if isinstance(self.locks, Many) else find(self.locks, *wanted)
        return {"locks": rows, "next": str(place) if place < len(self.locks) else None, "index": 12345, "leader_age_ms": 0}

    def show_lock(self, name):
        holders = [row for row in self.locks[:LOOKED_AT] if row["lock"] == name]
        return {"lock": name, "held": bool(holders), "slots": holders[0]["slots"] if holders else None, "free_in_ms": None,
                "holders": [{key: row[key] for key in row if key not in ("lock", "waiting", "slots", "holders")} for row in holders],
                "queue": self.queues.get(name, []), "index": 12345, "leader_age_ms": 0}

    def list_jobs(self, query):
        late, limit = [each for each in self.jobs if each["late"]], int(query.get("limit", 1000))
        found = [each for each in (late if "late" in query else self.jobs) if each["job"] > query.get("after", "")]
        found = [each for each in found if each.get("paused") or "paused" not in query]
        found.sort(key=lambda each: each["job"])
        found = [each for each in found if each["job"] == query.get("name", each["job"])]
        return 200, {"jobs": [with_words(each) for each in found[:limit]], "utc_offset_min": time.localtime().tm_gmtoff // 60,
                     "next": found[limit - 1]["job"] if found[limit:] else None, "count": len(self.jobs), "late_count": len(late)}

    def metrics(self):
        lines = []
        for name, counts in self.times.items():
            sums = itertools.accumulate(counts.values())
            lines += [f"# TYPE {name} histogram", *(f'{name}_bucket{{node="leader",le="{limit}"}} {total}' for limit, total in zip(counts, sums))]
        return "\n".join([*lines, ""]).encode()

    def answer(self, path, query):
        if self.problem:
            return 503, {"type": "about:blank", "title": "Service Unavailable", "status": 503, "detail": self.problem}
        if path == "/v1/problems":
            listed = self.problems if self.majority else [problem("no-majority", "cluster", "No majority: web2 is away")]
            return 200, {"problems": listed[: int(query["limit"])], "count": len(listed)}
        if path == "/v1/user":
            return 200, {"name": self.users.get(query["id"])}
        if path == "/v1/rules":
            return 200, {"rules": self.rules}
        if path in ("/v1/services", "/v1/service-events"):
            return 200, self.services
        if path == "/v1/jobs":
            return self.list_jobs(query)
        if path == "/v1/unheld":
            return 200, {"locks": [], "count": 0, "incomplete": False}
        if path.startswith("/v1/locks/"):
            return 200, self.show_lock(urllib.parse.unquote(path.removeprefix("/v1/locks/")))
        handle = {"/v1/nodes": self.show_nodes, "/v1/locks": self.list_locks}.get(path)
        return (200, handle(query)) if handle else (404, {"status": 404, "title": "Not Found"})

    def handler(self):
        web = self

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def log_message(self, *_):
                pass

            def do_GET(self):
                url = urllib.parse.urlsplit(self.path)
                if web.server is None:
                    self.close_connection = True
                    return
                web.asked.append(self.path)
                if url.path == "/":
                    self.reply(200, "text/html; charset=utf-8", web.page, [("Content-Security-Policy", web.policy)])
                elif url.path == "/metrics":
                    self.reply(200, "text/plain; version=0.0.4", web.metrics())
                elif url.path == "/v1/events":
                    self.stream()
                else:
                    status, answer = web.answer(url.path, dict(urllib.parse.parse_qsl(url.query)))
                    self.reply(status, "application/json", json.dumps(answer).encode())

            def reply(self, status, kind, body, headers=()):
                self.send_response(status)
                for name, value in [("Content-Type", kind), ("Content-Length", len(body)), *headers]:
                    self.send_header(name, value)
                self.end_headers()
                self.wfile.write(body)

            def stream(self):
                events = queue.Queue()
                self.send_response(200)
                self.send_header("Content-Type", "text/event-stream")
                self.send_header("Connection", "close")
                self.end_headers()
                self.wfile.flush()
                web.streams.append(events)
                with contextlib.suppress(OSError):
                    while (item := events.get()) is not None:
                        self.wfile.write(f"event: {item[0]}\nid: {item[1].get('after', '')}\ndata: {json.dumps(item[1])}\n\n".encode())
                        self.wfile.flush()
                web.streams.remove(events)
                self.close_connection = True

        return Handler


def invent(web):
    """A cluster with a little of everything."""
    minute = 60000
    web.locks = sorted([
        hold("backup/database", 101, 3 * minute, note="nightly dump", unit="backup.service", waiting=2),
        hold("certificates", 87, 42000, host="web2", user="uid:998", unit="certbot.service"),
        hold("deploy/shop", 95, 11 * minute, host="build1", user="uid:1000", note="release 4.2.0, ticket 1830", waiting=1),
        hold("leader/scheduler", 12, 9 * 1440 * minute, host="web3", note="10.0.0.3:8080", unit="scheduler.service"),
        hold("reports/monthly", 99, 26 * minute, host="web2"),
        hold("search-index", 90, 5 * 60 * minute, host="web1", slots="shared", holders=2),
        hold("search-index", 91, 4 * 60 * minute, host="web3", slots="shared", holders=2),
        hold("terraform/production", 102, 75000, host="build1", user="uid:1001", note="apply by maria"),
    ], key=lambda row: row["lock"])
    web.queues = {"backup/database": [waiter(103, 95000, host="web3", note="weekly dump"), waiter(104, 20000)],
                   "deploy/shop": [waiter(105, 4 * minute, host="build2")]}
    limits = ["0.01", "0.1", "1", "5", "10", "30", "60", "300", "600", "1800", "3600", "10800", "21600", "43200", "86400", "604800", "+Inf"]
    web.times = {"dlock_hold_seconds": dict(zip(limits, [3, 10, 84, 220, 410, 530, 470, 390, 120, 60, 44, 20, 9, 4, 2, 1, 1])),
                  "dlock_wait_seconds": dict(zip(limits, [40, 110, 75, 60, 31, 22, 14, 9, 3, 1, 0, 0, 0, 0, 0, 0, 0]))}


def invent_jobs(web):
    """Each result, and one late job."""
    web.jobs = [job("backup/database", "ok " * 9 + "failed " + "ok " * 20, 12), job("certificates", "failed " * 2 + "ok " * 10, late=True),
                job("cleanup", "stopped ok ok", 3), job("import", "lost " + "ok " * 20, 40, hours_ago=24),
                job("report/weekly", "runs ok ok ok ok", 9, hours_ago=0)]
    web.problems = [problem("job-failed", "certificates", "certificates failed on web1: status 1", "dlockctl jobs certificates")]


def main():
    with StandIn(pathlib.Path(sys.argv[1]), 7480) as web:
        invent(web)
        invent_jobs(web)
        print(web.url, flush=True)
        token = 1000
        while True:
            token += 1
            web.change("granted", f"cron/{token % 7}", token, host=f"web{token % 3 + 1}")
            time.sleep(2)
            web.change("released", f"cron/{token % 7}", token)


if __name__ == "__main__":
    main()
