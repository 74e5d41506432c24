"""An ordinary application: application.py WAY NAME STOP_SECONDS [busy]

It holds the lock NAME for its whole life. After SIGTERM or SIGHUP it works for STOP_SECONDS more, and then releases the lock.
A busy one also acquires and releases a second lock all the time. TTL in the environment has the seconds of its leases.
Its file in /var/lib/applications gets the lines "held", "stopping" and "released", or else the error that has ended it.
CONTENDED may name a lock that it shares with other applications. The file NAME.turns then gets the begin and end of each hold.
"""
import json
import os
import signal
import subprocess
import sys
import time

TTL_S = int(os.environ["TTL"])
CONTENDED = os.environ.get("CONTENDED")


def patiently(ask, errors):
    """A gateway may restart, and a cluster may elect a leader. Applications repeat their request then."""
    end = time.monotonic() + TTL_S
    while True:
        try:
            return ask()
        except errors:
            if time.monotonic() > end:
                raise
            time.sleep(0.2)


# Each way acquires the lock, and returns two functions. One renews it and one releases it. Both fail if it is lost.


def lock_by_python(name):
    import dlock
    held = dlock.lock(name, ttl=TTL_S, wait=TTL_S).acquire()
    return held.check, held.release


def lock_by_redis(name, timeout=TTL_S):
    import redis
    lock = redis.from_url("unix:///run/dlock-redis/redis.sock").lock(name, timeout=timeout, blocking_timeout=TTL_S)
    errors = (redis.ConnectionError, redis.ResponseError)

    def renew():
        assert patiently(lock.reacquire if timeout else lock.owned, errors)

    assert patiently(lock.acquire, errors)
    return renew, lock.release


def lock_by_http(name):
    import http.client

    deletes = 0

    def ask(method, query):
        nonlocal deletes
        deletes += method == "DELETE"
        connection = http.client.HTTPConnection("127.0.0.1", 7480, timeout=TTL_S)
        connection.request(method, f"/v1/locks/{name}?{query}", None if method == "DELETE" else "{}", {"Content-Type": "application/json"})
        answer = connection.getresponse()
        body = answer.read()
        connection.close()
        if answer.status == 503:
            raise ConnectionError(body)
        # A DELETE whose answer was lost may have released the lock.
        assert answer.status < 300 or (answer.status == 404 and deletes > 1), body
        return body

    query = f"holder={os.urandom(8).hex()}&ttl_ms={TTL_S * 1000}"
    if name == CONTENDED:
        query += f"&wait_ms={TTL_S * 1000}"
    token = json.loads(patiently(lambda: ask("PUT", query), OSError))["token"]
    return (lambda: patiently(lambda: ask("POST", f"token={token}"), OSError),
            lambda: patiently(lambda: ask("DELETE", f"token={token}"), OSError))


def lock_plainly(name):
    def run(verb):
        return subprocess.run(["dlockctl", "--timeout", f"{TTL_S}s", verb, name], stdout=subprocess.DEVNULL, check=False).returncode

    def change(verb):
        status = run(verb)
        # systemd's signal also ends this child, which may have done its work. So begin again with a free lock.
        # systemd goes on until it finds no new process, so the next child may get the signal too.
        while status < 0:
            status = run("unlock")
            if status in (0, 1):
                status = run("lock") if verb == "lock" else 0
        assert status == 0, f"{verb} has ended with {status}"

    change("lock")
    return lambda: None, lambda: change("unlock")


def lock_for_process(name):
    """dlockctl releases the lock after the end of this process."""
    subprocess.run(["dlockctl", "lock", "--ttl", f"{TTL_S}s", "--hold-for", str(os.getpid()), name], check=True)
    return lambda: None, lambda: None


def lock_by_parent(_):
    """dlockctl holds the lock, and stops this process if that is lost."""
    return lambda: None, lambda: None


WAYS = {"python": lock_by_python, "redis": lock_by_redis, "endless": lambda name: lock_by_redis(name, timeout=None),
        "http": lock_by_http, "plain": lock_plainly, "script": lock_for_process, "run": lock_by_parent}


def note(name, line):
    with open(f"/var/lib/applications/{name}", "a", encoding="utf-8") as file:
        print(line, file=file)


def take_turn(way, name):
    _, release = WAYS[way](CONTENDED)
    begin = time.time()
    time.sleep(0.1)
    note(f"{name}.turns", f"{begin} {time.time()}")
    release()


def work(way, name, stop_s, busy=""):
    ends = []

    def begin_to_stop(*_):
        ends.append(time.monotonic() + float(stop_s))
        if len(ends) == 1:
            note(name, "stopping")

    signal.signal(signal.SIGTERM, begin_to_stop)
    signal.signal(signal.SIGHUP, begin_to_stop)
    renew, release = WAYS[way](name)
    note(name, "held")
    while not ends or time.monotonic() < ends[0]:
        if busy:
            _, release_second = WAYS[way](f"{name}.second")
            release_second()
        if CONTENDED:
            take_turn(way, name)
        time.sleep(0.3 if busy else 1)
        renew()
    release()
    note(name, "released")


if __name__ == "__main__":
    try:
        work(*sys.argv[1:])
    except Exception as error:
        note(sys.argv[2], repr(error))
        raise
