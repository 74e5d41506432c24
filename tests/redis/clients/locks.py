"""locks.py PORT PORT: each library excludes, releases, expires and extends through two gateways. It runs in Debian's Python."""
import concurrent.futures
import contextlib
import os
import sys
import time

import redis
import tooz.coordination
from django.conf import settings
from django.core.cache import caches

PORTS = [int(port) for port in sys.argv[1:]]
PLAIN = [redis.Redis("127.0.0.1", port) for port in PORTS]
LONG_S = 600


def wait_until(event):
    end = time.monotonic() + float(os.environ["PATIENCE"])
    while not (value := event()):
        assert time.monotonic() < end
        time.sleep(0.02)
    return value


def check(acquire, release, extend, key):
    """acquire(gateway, seconds) returns a lock or None. extend(lock) makes its time longer than LONG_S."""
    lock = acquire(0, LONG_S)
    assert lock and not acquire(1, LONG_S) and not acquire(0, LONG_S)
    extend(lock)
    assert PLAIN[1].ttl(key) > LONG_S and not acquire(1, LONG_S)
    release(lock)
    begin = time.monotonic()
    expired = acquire(1, 1)
    assert expired
    lock = wait_until(lambda: acquire(0, LONG_S))
    assert time.monotonic() - begin >= 1
    return expired, lock


def check_lock(make, key):
    def acquire(gateway, seconds):
        lock = make(gateway, seconds)
        return lock if lock.acquire(blocking=False) else None
    expired, lock = check(acquire, lambda lock: lock.release(), lambda lock: lock.extend(LONG_S), key)
    for late in expired.reacquire, expired.release:
        with contextlib.suppress(redis.exceptions.LockNotOwnedError):
            late()
            sys.exit("a lock that has expired is still owned")
    assert lock.owned() and lock.extend(2 * LONG_S, replace_ttl=True) and lock.reacquire() and PLAIN[1].ttl(key) <= LONG_S
    lock.release()
    assert not expired.locked()


def redis_py():
    check_lock(lambda gateway, seconds: PLAIN[gateway].lock("py", timeout=seconds), "py")


def django_lock():
    check_lock(lambda gateway, seconds: caches[str(gateway)].lock("django", timeout=seconds), ":1:django")


def django_add():
    def acquire(gateway, seconds):
        return caches[str(gateway)].add("added", {"worker": gateway}, seconds)
    check(acquire, lambda _: caches["1"].delete("added"), lambda _: caches["1"].touch("added", 2 * LONG_S), ":1:added")
    assert caches["1"].get("added") == {"worker": 0}


def tooz_lock():
    members = []

    def acquire(gateway, seconds):
        member = tooz.coordination.get_coordinator(f"redis://127.0.0.1:{PORTS[gateway]}?lock_timeout={seconds}", b"member-%d" % len(members))
        members.append(member)
        member.start()
        lock = member.get_lock("tooz")
        return (member, lock) if lock.acquire(blocking=False) else None

    def extend(held):
        """The heartbeat restores the whole time, or adds it."""
        member, lock = held
        assert PLAIN[1].expire(lock.name, LONG_S // 2)
        member.heartbeat()
        assert PLAIN[1].ttl(lock.name) > LONG_S // 2 and lock.is_still_owner() and PLAIN[1].expire(lock.name, 2 * LONG_S)

    (_, expired), (member, lock) = check(acquire, lambda held: held[1].release(), extend, "b'_tooz'_tooz_lock")
    assert lock.is_still_owner() and not expired.is_still_owner()
    member.stop()
    assert not PLAIN[1].exists(lock.name)


settings.configure(CACHES={str(number): {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": f"redis://127.0.0.1:{port}"}
                           for number, port in enumerate(PORTS)})
LIBRARIES = {"redis-py": redis_py, "Django lock": django_lock, "Django add": django_add, "tooz": tooz_lock}
with concurrent.futures.ThreadPoolExecutor(len(LIBRARIES)) as pool:
    for name, _ in zip(LIBRARIES, pool.map(lambda library: library(), LIBRARIES.values())):
        print(name)
