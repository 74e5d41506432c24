"""A holder that asks for its shared lock again does not wait behind a writer, which waits for that holder (ADD-ONS.md H7)."""
import itertools
import sys
import textwrap

from late_writer import LateWriter
from nodes import DLOCKCTL, STEADY, Cluster
from programs import run, run_alone

BEHIND = "x: this {} holds x, and would wait for itself, behind a client that cannot share the lock"
TOOLS = """
import asyncio, dlock, os, threading, time
from dlock import _nested

threading.excepthook = lambda failure: (threading.__excepthook__(failure), os._exit(1))

def take(lock):
    try:
        with lock:
            return "granted"
    except dlock.Error as error:
        return str(error)

def start(function, *arguments):
    (thread := threading.Thread(target=function, args=arguments)).start()
    return thread

def await_queue(count):
    while dlock.check("x", consistent=True).waiting != count:
        time.sleep(0.01)

def queue(lock):
    count = dlock.check("x", consistent=True).waiting
    thread = start(take, lock)
    await_queue(count + 1)
    return thread

def await_looks():
    "Returns when a whole look has seen the queue as it is now."
    seen, original = threading.Event(), _nested.NestedWait.find_deadlock
    def find_deadlock(*arguments):
        result = yield from original(*arguments)
        seen.set()
        return result
    _nested.NestedWait.find_deadlock = find_deadlock
    seen.wait()
    _nested.NestedWait.find_deadlock = original

read, write, slot = dlock.lock("x", shared=True, wait=True), dlock.lock("x", wait=True), dlock.lock("x", slots=2, wait=True)
"""


def play(text, **options):
    return run_alone(TOOLS + textwrap.dedent(text), **options)


def test_a_thread_is_refused_behind_each_kind_of_writer():
    assert play("""
        for mine, other in (read, write), (read, slot), (slot, read), (slot, write), (read, dlock.lock("a", "x", wait=True)):
            with mine as held:
                assert take(mine) == "granted"
                writer = queue(other)
                print(take(mine))
                await_queue(1)
                held.check()
            writer.join()
        held = read.acquire()
        queue(write)
        print(take(read))
        held.release()
    """) == [BEHIND.format("thread")] * 6


def test_a_task_is_refused_and_other_tasks_wait():
    assert play("""
        @read
        async def inner():
            return "granted"

        async def main():
            async with read:
                print(await inner())
                queue(write)
                other = asyncio.create_task(inner())
                await asyncio.to_thread(await_queue, 2)
                try:
                    await inner()
                except dlock.Held as error:
                    print(error)
            print(await other)

        asyncio.run(main())
    """) == ["granted", BEHIND.format("task"), "granted"]


def test_a_writer_may_come_at_any_moment():
    program = """
        import dlock
        dlock.use({!r})
        try:
            with dlock.lock("x", shared=True, wait=True):
                print("granted")
        except dlock.Held as error:
            print(error)
    """
    with Cluster(followers=0, settings=STEADY) as cluster:
        for writes in itertools.count():
            with LateWriter(cluster, writes) as late:
                (line,) = run(cluster, program.format(late.address), command=(DLOCKCTL, "run", "--shared", "x", "--", sys.executable, "-c"))
                late.assert_writer_ends()
            if line == "granted":
                break
            assert line.startswith("x: your own caller holds x"), line
    assert writes > 0


def test_a_caller_that_leaves_no_room_is_not_awaited():
    for options, text in (((), "print(take(read))"), (("--shared",), "print(take(slot))"), (("--slots=2",), "with slot: print(take(slot))")):
        (line,) = play(text, command=(DLOCKCTL, "run", *options, "x", "--", sys.executable, "-c"))
        assert line.startswith("x: your own caller holds x"), line


def test_a_wait_for_a_slot_goes_on_if_the_writer_is_behind_it():
    """Behind the writer is also a request of another thread, which has the same client id."""
    assert play("""
        def occupy():
            with slot:
                is_full.set()
                await_queue(1)
                queue(write)
                queue(slot)
                await_looks()

        is_full = threading.Event()
        with slot:
            other = start(occupy)
            is_full.wait()
            print(take(slot))
    """) == ["granted"]


def test_a_grant_that_is_on_its_way_is_not_refused() -> None:
    """The request has left the queue. That of another thread is behind a writer, and has the same client id."""
    assert play("""
        def acquire_slowly(*arguments):
            steps = dlock.Lock._acquire(slow, *arguments)
            grant = dlock._library.Answer.from_buffer_copy((yield next(steps)))
            others = start(lambda: (queue(write), queue(read), await_looks()))
            while others.is_alive():
                yield from _nested.read_parties(dlock._library.SHOW, "x")
            try:
                steps.send(grant)
            except StopIteration as end:
                return end.value

        slow = dlock.lock("x", shared=True, wait=True)
        slow._acquire = acquire_slowly
        with read:
            print(take(slow))
    """) == ["granted"]


def test_a_wait_with_a_limit_outlasts_a_writer_that_gives_up():
    granted, late = play("""
        def give_up():
            await_queue(2)
            # This refusal takes as long as that of the main thread would.
            with other_hold:
                assert "itself" in take(read)
            write.cancel()

        with read:
            other_hold = read.acquire()
            queue(write)
            late = take(dlock.lock("x", shared=True, wait=0.2))
            start(give_up)
            print(take(dlock.lock("x", shared=True, wait=3600)), late, sep="\\n")
    """)
    assert granted == "granted" and "not granted in time" in late, (granted, late)


def test_a_wait_goes_on_if_another_thread_can_release_the_lock():
    assert play("""
        def release():
            await_queue(2)
            assert "not granted in time" in take(dlock.lock("x", wait=0.5))
            held.release()

        held = read.acquire()
        queue(write)
        start(release)
        print(take(read))
    """) == ["granted"]


def test_a_cancelled_nested_wait_leaves_the_queue():
    assert play("""
        def cancel(how):
            await_looks()
            how()

        async def main():
            async with slot:
                loop, task = asyncio.get_running_loop(), asyncio.current_task()
                start(cancel, lambda: loop.call_soon_threadsafe(task.cancel))
                try:
                    async with slot:
                        print("granted")
                except asyncio.CancelledError:
                    await_queue(0)
                start(cancel, slot.cancel)
                print(take(slot))
                await_queue(0)

        start(slot.acquire).join()
        asyncio.run(main())
    """) == ["x: cancelled"]
