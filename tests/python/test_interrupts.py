"""Exceptions from signal handlers, such as Ctrl-C and Celery's soft time limit, at any place in a program."""
from kinds import takes_long
from programs import run_alone

# The program has a lock that must stay, and several ways to use others. All ways wait for locks that an earlier round may have left.
WAYS = """
    import asyncio, dlock, faulthandler, gc, itertools, os, random, signal, sys, threading

    class Limit(TimeoutError):
        "Programs often raise this from an alarm. It is also an OSError."

    patience = float(os.environ["PATIENCE"])
    sys.unraisablehook = lambda _: None
    kept = dlock.lock("kept", ttl=patience).acquire()
    reused = dlock.lock("reused", ttl=3600, wait=True)
    # A wait for a lock that this thread has left is refused at once, unless another thread could release it.
    threading.Thread(target=threading.Event().wait, daemon=True).start()

    def new_object():
        with dlock.lock("new", ttl=3600, wait=True) as held:
            held.wait(0)

    def same_object():
        with reused as held:
            held.set_note("note")

    @reused
    def decorated():
        pass

    def reads():
        dlock.check("kept")
        next(iter(dlock.watch("kept")))
        kept.wait(0)

    async def in_task(arm, disarm):
        arm()
        try:
            async with reused:
                pass
        finally:
            disarm()

    def expect_progress():
        faulthandler.dump_traceback_later(patience, exit=True)

    def is_in_task(frame):
        "An event loop that is interrupted between its tasks can lose one, also without dlock."
        while frame and frame.f_code is not in_task.__code__:
            frame = frame.f_back
        return frame is not None

    def check_the_end():
        expect_progress()
        for way in (new_object, same_object, decorated, reads):
            way()
        assert not kept.lost and dlock.check("kept", consistent=True).token == kept.token
"""


def test_an_exception_at_each_place_of_a_call_causes_no_hang():
    """Python runs signal handlers when a function begins, and when one in C has returned. A profiler sees the same places."""
    counts = run_alone(WAYS + """
    gc.disable()
    loop = asyncio.new_event_loop()

    def arm():
        def profile(frame, event, _):
            global left
            if event in ("call", "c_return") and (way is not with_asyncio or is_in_task(frame)):
                left -= 1
                if left == 0:
                    raise Limit
        sys.setprofile(profile)

    def with_asyncio():
        loop.run_until_complete(in_task(arm, lambda: sys.setprofile(None)))

    for way in (new_object, same_object, decorated, reads, with_asyncio):
        left = -1
        way()
        for place in itertools.count(1):
            expect_progress()
            left = place
            try:
                arm()
                way()
            except Limit:
                pass
            sys.setprofile(None)
            if left > 0:
                break
        print(place)
    check_the_end()
    """)
    assert len(counts) == 5 and min(map(int, counts)) > 50, counts


def interrupt_at_random(count):
    """The timer repeats, so it also interrupts the cleanup after its last exception. Two other threads compete for a lock."""
    run_alone(WAYS + f"""
    count, is_armed, is_async, is_over = 0, False, False, False
    loop = asyncio.new_event_loop()

    def interrupt(_, frame):
        global count
        if is_armed and "<string>" != frame.f_code.co_filename and (not is_async or is_in_task(frame)):
            count += 1
            raise Limit

    def first_cause(error):
        return first_cause(error.__cause__) if isinstance(error, SystemError) else error

    def compete():
        while not is_over:
            same_object()

    def with_asyncio():
        loop.run_until_complete(in_task(int, int))

    check_the_end()
    with_asyncio()
    signal.signal(signal.SIGALRM, interrupt)
    threads = [threading.Thread(target=compete, daemon=True) for _ in range(2)]
    for thread in threads:
        thread.start()
    for number, way in enumerate((new_object, same_object, decorated, reads, with_asyncio), 1):
        is_async = way is with_asyncio
        while count < {count} * number // 5:
            expect_progress()
            signal.setitimer(signal.ITIMER_REAL, random.uniform(1e-5, 3e-4), random.choice((0, 0, random.uniform(3e-5, 3e-4))))
            try:
                is_armed = True
                way()
            except Limit:
                pass
            except SystemError as error:
                # If two handlers raise during one os.fstat(), Debian 12's Python wraps their exception in this one.
                if not isinstance(first_cause(error), Limit):
                    raise
            finally:
                is_armed = False
            signal.setitimer(signal.ITIMER_REAL, 0)
            if random.random() < 0.001:
                print(count)
    is_over = True
    for thread in threads:
        thread.join()
    check_the_end()
    """)


def test_500_signals_cause_no_hang():
    interrupt_at_random(500)


@takes_long
def test_50000_signals_cause_no_hang():
    interrupt_at_random(50_000)


def test_an_exit_method_that_a_program_drops_releases_nothing():
    run_alone("""
        import dlock, gc
        lock = dlock.lock("a")

        def enter():
            return lock.__enter__(), lock.__exit__

        for _ in range(3):
            held, leave = enter()
            assert dlock.check("a", consistent=True) and not held.lost
            leave(None, None, None)

        def suspended(cycle):
            with lock as held:
                try:
                    yield
                finally:
                    seen.append(bool(dlock.check("a", consistent=True)) and not held.lost)

        seen, cycle = [], []
        cycle.append(suspended(cycle))
        next(cycle[0])
        del cycle
        gc.collect()
        assert seen == [True] and not dlock.check("a", consistent=True), seen
    """)
