"""sections.py PORT PORT: workers run critical sections under redis-py's Lock, until standard input ends.

A line for each section: when the lock was acquired, when the section ended, and until when the lock was promised.
A second lock is never released, so that it must expire. Its lines begin with "expires".
"""
import contextlib
import random
import sys
import threading
import time

import redis

TTL_S, WORKERS = 1.0, 6
CLIENTS = [redis.Redis("127.0.0.1", int(port)) for port in sys.argv[1:]]


def tell(*words):
    sys.stdout.write(" ".join(map(str, words)) + "\n")
    sys.stdout.flush()


def acquire(name, seconds):
    """(lock, promised until), or None. The promise counts from before the command."""
    lock, asked = random.choice(CLIENTS).lock(name, timeout=seconds), time.monotonic()
    with contextlib.suppress(redis.RedisError):
        if lock.acquire(blocking=False):
            return lock, asked + seconds
    time.sleep(random.uniform(0.002, 0.02))
    return None


def extend(lock, promised, seconds):
    """The new promise. It is never shorter."""
    lock.redis, asked = random.choice(CLIENTS), time.monotonic()
    try:
        lock.extend(seconds, replace_ttl=True)
        return asked + seconds
    except redis.exceptions.LockNotOwnedError:
        if time.monotonic() < promised:
            tell("lost", time.monotonic(), promised)
    except redis.RedisError:
        pass
    return promised


def work():
    while True:
        if held := acquire("section", TTL_S):
            (lock, promised), begin = held, time.monotonic()
            if random.random() < 0.2:
                promised = extend(lock, promised, TTL_S)
            time.sleep(0.001)
            tell("section", begin, time.monotonic(), promised)
            lock.redis = random.choice(CLIENTS)
            try:
                lock.release()
            except redis.exceptions.LockNotOwnedError:
                if time.monotonic() < promised:
                    tell("lost", time.monotonic(), promised)
            except redis.RedisError:
                pass


def let_expire():
    while True:
        if held := acquire("expires", 0.2):
            (lock, promised), begin = held, time.monotonic()
            # An extension close to the end races with it.
            time.sleep(max(0, promised - begin + random.uniform(-0.01, 0.005)))
            promised = extend(lock, promised, 0.1)
            tell("expires", begin, promised, promised)


for target in [work] * WORKERS + [let_expire] * 2:
    threading.Thread(target=target, daemon=True).start()
sys.stdin.read()
