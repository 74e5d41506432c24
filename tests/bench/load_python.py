"""Threads of Python acquire and release a lock each: load_python.py dlock|ZooKeeper SERVER THREADS HELD SECONDS

Meanwhile the process holds HELD other locks. Prints the locks per second, and the processor time of one in us.
"""
import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor

# Renewals begin after a third of the default lease. A measurement must cover a whole round of them.
RENEWAL_SECONDS = 10


def connect(service, server):
    """Returns the class of locks."""
    if service == "dlock":
        import dlock
        dlock.use(server)
        return lambda name: dlock.lock(name, wait=True)
    from kazoo.client import KazooClient
    client = KazooClient(server, timeout=30)
    client.start()
    return lambda name: client.Lock(f"/{name}")


def count_locks(lock, end):
    count = 0
    while time.monotonic() < end:
        with lock:
            count += 1
    return count


def main():
    make_lock = connect(*sys.argv[1:3])
    threads, held, seconds = map(int, sys.argv[3:])
    # A load that has failed leaves its locks behind, so each load has its own names.
    others = [make_lock(f"held-{os.getpid()}-{number}") for number in range(held)]
    if held and sys.argv[1] == "dlock":
        seconds = max(seconds, RENEWAL_SECONDS + 1)
    with ThreadPoolExecutor(64) as pool:
        list(pool.map(lambda lock: lock.acquire(), others))
        end, before = time.monotonic() + seconds, time.process_time()
        count = sum(pool.map(lambda number: count_locks(make_lock(f"python-{os.getpid()}-{number}"), end), range(threads)))
        print(count / seconds, 1e6 * (time.process_time() - before) / count)
        list(pool.map(lambda lock: lock.release(), others))


if __name__ == "__main__":
    main()
