"""Who waits for a hold of Python, how long a decorated function keeps one, and how its note changes."""
import sys

from asking import shown
from nodes import DLOCKCTL, STEADY, Cluster
from programs import Program, run_alone
from waiters import started


def test_a_leader_changes_its_note():
    with Cluster(settings=STEADY) as cluster, Program(cluster, """
        import dlock
        held = dlock.lock("x", "y", note="starting", ttl=600).acquire()
        print(held.token)
        for note in ("a longer note than before", "", "port 80"):
            input()
            held.set_note(note)
        print([(holder.note, holder.token == held.token) for holder in dlock.locks()])
        input()
        for note in ("x" * 256, "a\\nb", "too late"):
            if note == "too late":
                held.release()
            try:
                held.set_note(note)
            except (ValueError, dlock.Lost) as error:
                print(type(error).__name__)
    """, nodes=cluster.followers) as program:
        token = int(program.line())
        with started(cluster, "observe", "--note", "--for", "1min", "x") as observer:
            assert observer.stdout.readline() == "starting\n"
            for note in ("a longer note than before", "", "port 80"):
                program.tell()
                assert observer.stdout.readline() == f"{note}\n"
        assert program.line() == "[('port 80', True), ('port 80', True)]"
        for node in cluster.nodes:
            node.stop()
        for node in cluster.nodes:
            node.start()
        holder = shown(cluster, "x")
        assert (holder["note"], holder["token"]) == ("port 80", token), holder
        program.tell()
        assert program.finish() == ["ValueError", "ValueError", "Lost"]


def test_a_thread_waits_for_a_hold_that_it_has_handed_on():
    run_alone("""
        import dlock, threading, time
        from concurrent.futures import ThreadPoolExecutor
        lock = dlock.lock("a", wait=True, slots=1)

        def release_for_waiter(held):
            while not dlock.check("a").waiting:
                time.sleep(0.01)
            held.release()

        threading.Thread(target=release_for_waiter, args=(lock.acquire(),), daemon=True).start()
        lock.acquire().release()
        with ThreadPoolExecutor(1) as pool:
            for _ in range(2):
                pool.submit(release_for_waiter, lock.acquire())
                lock.acquire().release()
            first = pool.submit(lock.acquire).result()
            second = pool.submit(lock.acquire)
            release_for_waiter(first)
            second.result().release()
    """)


def test_no_thread_waits_for_itself():
    assert run_alone("""
        import asyncio, dlock, threading, time

        def refused(wait):
            try:
                dlock.lock("a", wait=wait).acquire().release()
            except dlock.Held as error:
                print(error)

        def work():
            held = dlock.lock("a").acquire()
            other = threading.Thread(target=refused, args=(True,))
            other.start()
            while not dlock.check("a").waiting:
                time.sleep(0.01)
            refused(3600)
            held.release()
            other.join()

        async def main():
            async with dlock.lock("a"):
                refused(True)

        thread = threading.Thread(target=work)
        thread.start()
        thread.join()
        asyncio.run(main())
    """) == ["a: this thread holds a, and would wait for itself"] * 2


def test_a_program_does_not_wait_for_the_run_above_it():
    (line,) = run_alone("""
        import dlock
        dlock.lock("ab", wait=True).acquire()
        try:
            dlock.lock("a", wait=True).acquire()
        except dlock.Held as error:
            print(error)
    """, command=(DLOCKCTL, "run", "a", "--", sys.executable, "-c"))
    assert line.startswith("a: your own caller holds a"), line


def test_a_returned_generator_or_future_keeps_the_lock():
    run_alone("""
        import asyncio, dlock, threading
        from concurrent.futures import ThreadPoolExecutor
        lock = dlock.lock("a", wait=True)

        def is_held():
            return dlock.check("a", consistent=True) is not None

        rows = lock(lambda: (is_held() for _ in range(2)))
        assert list(rows()) == [True, True] and not is_held()
        unused = rows()
        assert is_held()
        unused.close()
        assert not is_held()
        rows()
        assert not is_held()

        go = threading.Event()
        with ThreadPoolExecutor(1) as pool:
            future = lock(lambda: pool.submit(lambda: go.wait() and is_held()))()
            go.set()
            assert future.result()
        with lock:
            pass

        async def work():
            return await asyncio.to_thread(is_held)

        async def main():
            assert await lock(lambda: asyncio.ensure_future(work()))()
            hidden = lock(lambda: work())
            first = asyncio.create_task(hidden())
            await asyncio.sleep(0)
            assert await hidden() and await first

        asyncio.run(main())
        assert not is_held()
    """)


def test_a_hold_notices_a_fork_and_closed_descriptors_at_any_call():
    assert run_alone("""
        import ctypes, dlock, os
        held = dlock.lock("a").acquire()
        if ctypes.PyDLL(None).fork() == 0:
            print(held.wait(), flush=True)
            os._exit(0)
        os.wait()
        os.closerange(3, 1024)
        files = [open(f"data{number}", "w") for number in range(20)]
        if os.fork() == 0:
            print(all(os.fstat(file.fileno()) for file in files), flush=True)
            os._exit(0)
        os.wait()
        print(held.lost)
    """) == ["True"] * 3


def test_no_task_waits_for_itself():
    assert run_alone("""
        import asyncio, contextlib, dlock
        lock = dlock.lock("a", wait=True)

        async def is_refused(*names, **options):
            try:
                async with dlock.lock(*names, wait=True, **options):
                    return False
            except dlock.Held as error:
                assert "would wait for itself" in str(error) or "your own caller" in str(error), error
                return True

        async def rows():
            async with lock:
                yield

        @lock
        async def recursive():
            await recursive()

        async def main():
            assert await is_refused("above")
            with contextlib.ExitStack() as exits:
                exits.callback(lock.acquire().release)
                assert await is_refused("a")
            async for _ in rows():
                assert await is_refused("a")
                break
            assert not await is_refused("a")

            for manager in lock, contextlib.asynccontextmanager(rows)():
                async with manager:
                    other = asyncio.create_task(is_refused("a"))
                    assert await is_refused("a") and await is_refused("b", "a") and await is_refused("a", shared=True)
                assert not await other
            bystander = asyncio.create_task(asyncio.sleep(3600))
            with lock:
                assert await is_refused("a")
            async with contextlib.AsyncExitStack() as exits:
                for is_full in False, True:
                    await exits.enter_async_context(dlock.lock("a", slots=2))
                    assert await is_refused("a", slots=2) == is_full
            async with dlock.lock("a", shared=True):
                assert not await is_refused("a", shared=True) and await is_refused("a")

            async def close_for_waiter(generator):
                while not dlock.check("a").waiting:
                    await asyncio.sleep(0.01)
                await generator.aclose()

            await anext(handed := rows())
            closer = asyncio.create_task(close_for_waiter(handed))
            assert not await is_refused("a")
            print(*await asyncio.gather(recursive(), return_exceptions=True))

        asyncio.run(main())
    """, command=(DLOCKCTL, "run", "above", "--", sys.executable, "-c")) == ["a: this task holds a, and would wait for itself"]
