"""worker.py PORT THREADS: a service whose threads all want one lock over HTTP, until standard input ends.

It prints each section, and a line for each fault. It repeats a request that gets no answer, or that meets a stop.
"""
import http.client
import json
import sys
import threading
import time
import uuid


def ask(method, path, fields=None):
    """(status, fields of the answer, whether the request was repeated)"""
    is_repeated = False
    while True:
        connection = http.client.HTTPConnection("127.0.0.1", int(sys.argv[1]), timeout=600)
        try:
            connection.request(method, f"/v1/locks/{path}", fields and json.dumps(fields), {"Content-Type": "application/json"})
            response = connection.getresponse()
            answer = json.loads(response.read() or "{}")
            if answer.get("type") != "urn:dlock:problem:stopping":
                return response.status, answer, is_repeated
        except (OSError, http.client.HTTPException):
            pass
        finally:
            connection.close()
        is_repeated = True
        time.sleep(0.1)


def tell(*words):
    sys.stdout.write(" ".join(map(str, words)) + "\n")
    sys.stdout.flush()


def hold(lock, wait_ms, work):
    status, held, _ = ask("PUT", lock, {"holder": str(uuid.uuid4()), "wait_ms": wait_ms, "ttl_ms": 20000})
    if status not in (200, 201):
        tell("not-acquired", lock, held)
        return
    work(held["token"])
    status, answer, is_repeated = ask("DELETE", f"{lock}?token={held['token']}")
    if status != 204 and not (status == 404 and is_repeated):
        tell("not-released", lock, answer)


def section(token):
    begin = time.monotonic_ns()
    hold(f"order/{uuid.uuid4()}", 0, lambda _: None)
    status, answer, _ = ask("POST", "import", {"token": token})
    tell(*("section", begin, time.monotonic_ns()) if status == 200 else ("not-renewed", answer))


def repeat():
    while True:
        hold("import", 500000, section)


for _ in range(int(sys.argv[2])):
    threading.Thread(target=repeat, daemon=True).start()
sys.stdin.read()
