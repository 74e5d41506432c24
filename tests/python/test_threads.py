"""Locks of Python in pools of threads, waits that are cancelled, and many holds."""
from commands import tool
from nodes import Cluster
from programs import Program, run_alone


def test_a_pool_enters_and_leaves_a_generator_in_any_thread():
    run_alone("""
        import contextlib, dlock, time
        from concurrent.futures import ThreadPoolExecutor
        lock = dlock.lock("a", wait=True)

        def statement():
            with lock as held:
                yield held

        def stack():
            with contextlib.ExitStack() as exits:
                yield exits.enter_context(lock)

        def calls():
            yield lock.acquire()
            lock.release()

        with ThreadPoolExecutor(1) as pool:
            for dependency in map(contextlib.contextmanager, (statement, stack, calls)):
                one, two = dependency(), dependency()
                first = pool.submit(one.__enter__).result()
                second = pool.submit(two.__enter__)
                while not second.done() and not dlock.check("a").waiting:
                    time.sleep(0.01)
                one.__exit__(None, None, None)
                assert first.lost and not second.result().lost
                two.__exit__(None, None, None)

            lock = dlock.lock("a", shared=True)
            one, two = statement(), statement()
            first, second = next(one), next(two)
            pool.submit(one.close).result()
            assert first.lost and not second.lost
    """)


def test_a_thread_of_a_pool_does_not_wait_inside_its_own_block():
    assert run_alone("""
        import contextlib, dlock
        from concurrent.futures import ThreadPoolExecutor
        lock = dlock.lock("a", wait=True)

        @contextlib.contextmanager
        def wrapped():
            with lock:
                yield

        def nested():
            with wrapped(), wrapped():
                pass

        @lock
        def recursive():
            recursive()

        with ThreadPoolExecutor(1) as pool:
            for work in (nested, recursive):
                print(pool.submit(work).exception())
    """) == ["a: this thread holds a, and would wait for itself"] * 2


def test_a_thread_waits_for_a_hold_that_an_older_daemon_releases():
    run_alone("""
        import dlock, queue, threading, time
        holds = queue.Queue()

        def work():
            held = holds.get()
            while not dlock.check("a").waiting:
                time.sleep(0.01)
            held.release()

        threading.Thread(target=work, daemon=True).start()
        holds.put(dlock.lock("a").acquire())
        dlock.lock("a", wait=True).acquire()
    """)


def test_a_signal_handler_cancels_the_waits_of_a_lock():
    assert run_alone("""
        import asyncio, dlock, signal, time
        from concurrent.futures import ThreadPoolExecutor
        lock = dlock.lock("a", wait=True)
        signal.signal(signal.SIGTERM, lambda *_: lock.cancel())
        held = lock.acquire()

        async def in_task():
            async with lock:
                pass

        def wait_for_queue(length):
            while dlock.check("a").waiting != length:
                time.sleep(0.01)

        ways = (lock.acquire, lock.__enter__, lock(print), lambda: asyncio.run(in_task()))
        with ThreadPoolExecutor(4) as pool:
            waits = list(map(pool.submit, ways))
            wait_for_queue(4)
            signal.raise_signal(signal.SIGTERM)
            for wait in [*waits, *map(pool.submit, ways)]:
                print(repr(wait.exception()))
        wait_for_queue(0)
        held.check()
        lock.release()
        assert not dlock.check("a", consistent=True)
        try:
            lock.release()
        except dlock.Lost as error:
            print(error)
    """) == ["Cancelled('a: cancelled')"] * 8 + ["a: this object holds nothing from acquire()"]


def test_the_release_of_a_lost_hold_leaves_the_next_one_of_its_thread():
    with Cluster(followers=0) as cluster, Program(cluster, """
        import dlock
        lock = dlock.lock("a", wait=True)
        first = lock.acquire()
        print("held")
        first.wait()
        second = lock.acquire()
        try:
            lock.release()
        except dlock.Lost:
            print(second.lost)
    """) as program:
        assert program.line() == "held"
        assert tool(cluster, "break", "--now", "--reason", "test", "a")[0] == 0
        assert program.finish() == ["False"]


def test_a_lock_costs_no_more_lines_while_many_are_held():
    alone, beside_many = map(int, run_alone("""
        import dlock, itertools, sys, threading
        lines = itertools.count()

        def trace(*_):
            next(lines)
            return trace

        def measure():
            before = next(lines)
            for _ in range(20):
                with dlock.lock("a", wait=True):
                    pass
            print(next(lines) - before)

        threading.settrace(trace)
        sys.settrace(trace)
        measure()
        for number in range(300):
            dlock.lock(f"other/{number}", ttl=3600).acquire()
        measure()
    """))
    assert beside_many < 1.3 * alone, (alone, beside_many)


def test_a_refused_thread_releases_nothing_of_another_thread():
    run_alone("""
        import contextlib, dlock
        from concurrent.futures import ThreadPoolExecutor
        lock = dlock.lock("a")

        def calls():
            yield lock.acquire()
            lock.release()

        def in_pool(work):
            return type(pool.submit(work).exception())

        with ThreadPoolExecutor(1) as pool:
            held = lock.acquire()
            assert [in_pool(work) for work in (lock.acquire, lock.release, lock.release)] == [dlock.Held, dlock.Lost, dlock.Lost]
            assert not held.lost
            lock.release()

            # The other thread acquires the lock between the refusal and the finally.
            with dlock.lock("a"):
                assert in_pool(lock.acquire) is dlock.Held
            held = lock.acquire()
            assert in_pool(lock.release) is dlock.Lost and not held.lost
            # Then a lock can be handed to that thread again.
            pool.submit(lock.release).result()
            assert held.lost

            # A generator releases its own lock in any thread.
            dependency = calls()
            held = next(dependency)
            assert [in_pool(work) for work in (lock.acquire, dependency.__next__)] == [dlock.Held, StopIteration] and held.lost
    """)
