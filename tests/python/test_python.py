"""The module dlock on real nodes: locks, their loss, and what happens to them when programs fork, are interrupted or end."""
import os
import signal

from asking import give_back, shown, take, wait_for_leader, wait_for_queue
from commands import tool
from nodes import STEADY, Cluster, for_seconds, wait_until
from programs import Program, run, run_alone


def is_free(cluster, lock):
    return not shown(cluster, lock)["holders"]


def break_now(cluster, lock):
    assert tool(cluster, "break", "--now", "--reason", "a test", lock)[0] == 0


def test_a_lock_is_held_by_one_and_the_others_learn_by_whom():
    with Cluster(settings=STEADY) as cluster:
        run(cluster, """
            import dlock, os, pwd
            with dlock.lock("backup", ttl=60, note="disk 3") as held:
                held.check()
                assert held.token > 0 and not held.lost and not held.wait(0), held
                holder = dlock.check("backup", consistent=True)
                assert (holder.lock, holder.token, holder.note, holder.pid, holder.ttl) == ("backup", held.token, "disk 3", os.getpid(), 60), holder
                assert (holder.holders, holder.waiting) == (1, 0), holder
                try:
                    dlock.lock("backup").acquire()
                except dlock.Held as error:
                    assert (error.owner, error.token) == (holder.owner, held.token), error
                    user, host = pwd.getpwuid(os.getuid()).pw_name, os.uname().nodename
                    assert (error.user, error.host, error.note) == (user, host, "disk 3"), vars(error)
                    assert str(error) == f"backup: held by {holder.owner} ({user}@{host}: disk 3)", error
                else:
                    raise AssertionError("granted twice")
            assert dlock.check("backup") is None and held.lost
            held.release()                      # once more, which does nothing
            try:
                held.check()
            except dlock.Lost as error:
                assert str(error) == "backup: released", error
            again = dlock.lock("backup").acquire()
            assert again.token > held.token
            again.release()
        """)


def test_waiting_sharing_and_several_locks():
    with Cluster(settings=STEADY) as cluster:
        assert run(cluster, """
            import dlock, threading

            def refused(*names, **options):
                try:
                    dlock.lock(*names, **options).acquire()
                except dlock.Held as error:
                    return error
                raise AssertionError(f"{names} was granted")

            with dlock.lock("a", "b") as held:
                assert [holder.lock for holder in dlock.locks()] == ["a", "b"]
                assert refused("b", "c").token == held.token
                assert refused("a", wait=0.1).owner is None
            assert not list(dlock.locks())

            with dlock.lock("db", shared=True), dlock.lock("db", shared=True):
                assert dlock.check("db").holders == 2
                refused("db")
            with dlock.lock("build", slots=2), dlock.lock("build", slots=2):
                refused("build", slots=2)

            @dlock.lock("report", wait=True)
            def report(number):
                print("begin", number)
                assert refused("report")
                print("end", number)

            threads = [threading.Thread(target=report, args=(number,)) for number in range(3)]
            for thread in threads:
                thread.start()
        """) in [[f"{word} {number}" for number in order for word in ("begin", "end")]
                 for order in ((0, 1, 2), (0, 2, 1), (1, 0, 2), (1, 2, 0), (2, 0, 1), (2, 1, 0))]


def test_one_object_serves_many_with_statements():
    assert run_alone("""
        import asyncio, dlock, threading
        lock = dlock.lock("db", shared=True)

        async def read(meeting):
            async with lock as held:
                await meeting.wait()
                held.check()

        async def main():
            meeting = asyncio.Barrier(2)
            await asyncio.gather(read(meeting), read(meeting))

        asyncio.run(main())
        assert dlock.check("db", consistent=True) is None

        alone = dlock.lock("alone", wait=True)
        def work():
            for _ in range(5):
                with alone as held:
                    assert dlock.check("alone", consistent=True).token == held.token
        threads = [threading.Thread(target=work) for _ in range(3)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        with dlock.lock("a").acquire() as held, lock:
            assert dlock.check("a").token == held.token and dlock.check("db")
        print([dlock.check(name, consistent=True) for name in ("a", "db", "alone")])
    """) == ["[None, None, None]"]


def test_nobody_waits_for_itself():
    lines = run_alone("""
        import dlock, threading

        def refused(*names, **options):
            try:
                dlock.lock(*names, wait=True, **options).acquire().release()
            except dlock.Held as error:
                print(error)

        with dlock.lock("a") as held:
            refused("a")
            refused("b", "a")
            refused("a", shared=True)
            other = threading.Thread(target=refused, args=("a",))
            other.start()
        other.join()
        with dlock.lock("r", shared=True):
            refused("r", shared=True)
        with dlock.lock("a", slots=2), dlock.lock("a", slots=2, wait=True):
            refused("a", slots=2)
        held = dlock.lock("a").acquire()
        refused("a")
        held.release()
        refused("a")
    """)
    assert lines == [f"{names}: this thread holds a, and would wait for itself" for names in ("a", "b, a", "a", "a", "a")], lines


def test_a_decorated_function_has_the_lock_until_it_is_finished():
    lines = run_alone("""
        import asyncio, contextlib, dlock, functools

        def plain(function):
            @functools.wraps(function)
            def wrapper(*arguments):
                return function(*arguments)
            return wrapper

        def finished(function):
            @functools.wraps(function)
            def wrapper(*arguments):
                return asyncio.run(function(*arguments))
            return wrapper

        async def work(where):
            await asyncio.sleep(0.01)
            print(where, (await asyncio.to_thread(dlock.check, "a", consistent=True)) is not None)

        wrapped = dlock.lock("a", wait=True)(plain(work))
        asyncio.run(wrapped("made outside"))

        async def main():
            await asyncio.gather(wrapped("first"), wrapped("second"))
        asyncio.run(main())
        dlock.lock("a")(finished(work))("finished")
        asyncio.run(dlock.lock("a")(lambda: work("lambda"))())

        @contextlib.contextmanager
        def made():
            print("begun")
            yield
        async def rows():
            yield print("begun")
        for call in (dlock.lock("a")(made), dlock.lock("a")(plain(rows))):
            try:
                call()
            except TypeError as error:
                print("refused")
        print(dlock.check("a", consistent=True))
    """)
    assert sorted(lines[1:3]) == ["first True", "second True"], lines
    assert [lines[0], *lines[3:]] == ["made outside True", "finished True", "lambda True", "refused", "refused", "None"], lines


def test_a_program_names_its_servers():
    with Cluster(settings=STEADY) as cluster:
        follower = cluster.followers[0]
        lines = run(cluster, f"""
            import dlock, os
            with dlock.lock("a") as held:
                print(dlock.status().node)
                dlock.use("{follower.address}")
                print(dlock.status().node, held.lost, dlock.check("a", consistent=True).token == held.token)
                if os.fork() == 0:
                    print(dlock.status().node, flush=True)
                    os._exit(0)
                os.wait()
            print(dlock.check("a", consistent=True))
            try:
                dlock.use("no address")
            except ValueError:
                print("refused")
        """, nodes=[cluster.leader])
        assert lines == ["leader", f"{follower.name} False True", follower.name, "None", "refused"], lines


def test_the_module_notices_what_became_of_its_process():
    # uWSGI forks in C, and python-daemon closes all descriptors. The numbers then belong to other files.
    assert run_alone("""
        import ctypes, dlock, os
        with dlock.lock("a") as held:
            child = ctypes.CDLL(None).fork()
            if child == 0:
                with dlock.lock("b"):
                    print(held.lost, flush=True)
                os._exit(0)
            assert os.waitpid(child, 0)[1] == 0 and not held.lost
        held = dlock.lock("c").acquire()
        os.closerange(3, 1024)
        files = [open(f"data{number}", "w+b", buffering=0) for number in range(20)]
        with dlock.lock("d"):
            pass
        try:
            held.release()
        except dlock.Lost as error:
            print(error)
        print(sum(os.path.getsize(file.name) for file in files))
    """) == ["True", "c: the program closed the descriptors of dlock", "0"]


def test_no_caller_waits_for_a_thread_that_has_ended():
    assert run_alone("""
        import dlock, sys, threading
        threading.excepthook = lambda arguments: None
        held = dlock.lock("a").acquire()
        held._engine.post(sys.exit)
        print(held.wait())
        with dlock.lock("b"):
            print("a new one")
    """) == ["True", "a new one"]


def test_wrong_arguments_are_refused_before_anything_happens():
    run_alone("""
        import dlock, math
        wrong = [dict(ttl=0), dict(ttl=-1), dict(ttl=1e9), dict(ttl=math.inf), dict(ttl=math.nan), dict(wait=math.nan), dict(wait=-1), dict(slots=-1),
                 dict(slots=5000), dict(slots=65535), dict(slots=2**32 + 2), dict(slots=2.5),
                 dict(shared=True, slots=2), dict(lock_delay=-1), dict(timeout=-1), dict(note="a\\0b"), dict(note="x" * 300)]
        calls = [lambda options=options: dlock.lock("x", **options).acquire() for options in wrong]
        calls += [lambda name=name: dlock.lock(name).acquire() for name in ("", "a\\0b", "x" * 256, "a\\nb")]
        calls += [lambda: dlock.lock(), lambda: dlock.lock("a", "a").acquire(), lambda: dlock.lock(*map(str, range(9))).acquire()]
        calls += [lambda: dlock.check("a\\0b"), lambda: list(dlock.locks("x" * 256)), lambda: next(iter(dlock.watch("", exact=True)))]
        calls += [lambda token=token: dlock.fence("fence", token).__enter__() for token in (-1, 0, 2**64)] + [lambda: dlock.fence("a\\0b", 1).__enter__()]
        for number, call in enumerate(calls):
            try:
                call()
            except ValueError as error:
                assert str(error) and "\\n" not in str(error), error
            else:
                raise AssertionError(f"call {number} is accepted")
        assert not list(dlock.locks())
    """)


def test_a_loss_is_told_while_the_block_runs_and_at_its_end():
    with Cluster(settings=STEADY) as cluster, Program(cluster, """
            import dlock, threading
            told = threading.Event()
            try:
                with dlock.lock("a", on_lost=told.set) as held:
                    print("held")
                    assert held.wait() and held.lost
                    assert told.wait(60)
                    try:
                        held.check()
                    except dlock.Lost as error:
                        print(error)
            except dlock.Lost as error:
                print("at the end:", error)
            try:
                with dlock.lock("b") as held:
                    print("held")
                    held.wait()
                    raise KeyError("of the block")
            except KeyError as error:
                print(error, error.__notes__)
            with dlock.lock("c", on_lost=lambda: print("wrong")) as held:
                pass
        """) as program:
        for lock in "ab":
            assert program.line() == "held"
            break_now(cluster, lock)
            if lock == "a":
                first, last = program.line(), program.line()
                assert first.startswith("a: ") and "an operator broke the lock" in first and last == f"at the end: {first}", (first, last)
        assert "'of the block'" in (line := program.line()) and "lock lost: b: " in line, line
        assert program.finish() == []


@for_seconds
def test_a_lock_is_lost_in_time_when_the_nodes_are_gone(seconds):
    with Cluster(settings=STEADY) as cluster, Program(cluster, f"""
            import dlock, time
            try:
                begin = time.monotonic()
                with dlock.lock("a", ttl={seconds}) as held:
                    print("held")
                    assert held.wait() and time.monotonic() - begin >= {seconds} / 2
                    print("lost")
            except dlock.Lost as error:
                print(error)
            try:
                dlock.check("a", timeout=0.5)
            except (dlock.Unreachable, dlock.Unknown) as error:
                print(error)
        """) as program:
        assert program.line() == "held"
        cluster.kill()
        assert program.line() == "lost"
        assert len(program.finish()) == 2


@for_seconds
def test_a_thread_that_kept_the_gil_for_too_long_sees_that_the_lock_is_lost(seconds):
    assert run_alone(f"""
        import ctypes, dlock
        try:
            with dlock.lock("a", ttl={seconds}) as held:
                ctypes.PyDLL(None).sleep({seconds} + 1)
                assert held.lost
        except dlock.Lost as error:
            print(error)
    """)[0].startswith("a: ")


def test_a_busy_program_keeps_its_lock():
    # Several threads that compute, and more than a time to live.
    run_alone("""
        import dlock, os, threading, time
        seconds = max(3, float(os.environ["PATIENCE"]) / 10)
        with dlock.lock("a", ttl=seconds) as held:
            end = time.monotonic() + 1.5 * seconds
            def compute():
                while time.monotonic() < end:
                    sum(range(1000))
            threads = [threading.Thread(target=compute) for _ in range(3)]
            for thread in threads:
                thread.start()
            for thread in threads:
                thread.join()
            held.check()
    """)


def test_after_fork_a_lock_belongs_to_the_parent():
    with Cluster(settings=STEADY) as cluster, Program(cluster, """
            import dlock, os
            with dlock.lock("a") as held:
                if os.fork() == 0:
                    try:
                        assert held.lost
                        held.check()
                    except dlock.Lost as error:
                        print(error)
                    try:
                        held.release()
                    except dlock.Lost:
                        pass
                    with dlock.lock("of-the-child"):
                        print("held by the child")
                        input()
                    os._exit(0)
                held.wait()
        """) as program:
        assert [program.line(), program.line()] == ["a: held by the parent process", "held by the child"]
        assert not is_free(cluster, "a")
        # The child lives, but has no part in the lock.
        program.process.kill()
        wait_until(lambda: is_free(cluster, "a"), "the lock of the parent is free")
        assert not is_free(cluster, "of-the-child")


def test_a_finalizer_can_release_a_lock_in_any_thread():
    run_alone("""
        import dlock, gc, time

        class Work:
            def __init__(self):
                self.held, self.cycle = dlock.lock("a").acquire(), self

            def __del__(self):
                self.held.release()

        gc.disable()
        thread = Work().held._engine
        thread.post(gc.collect)
        while dlock.check("a"):
            time.sleep(0.01)
    """)


def test_a_lock_is_free_when_its_program_ends_in_any_way():
    with Cluster(settings=STEADY) as cluster:
        for end in ("", "raise SystemExit(0)", "os.kill(os.getpid(), signal.SIGTERM)", "os.kill(os.getpid(), signal.SIGKILL)"):
            with Program(cluster, f"""
                    import dlock, os, signal
                    held = dlock.lock("a", ttl=3600).acquire()
                    {end}
                """) as program:
                program.finish(-signal.SIGTERM if "TERM" in end else -signal.SIGKILL if "KILL" in end else 0)
            wait_until(lambda: is_free(cluster, "a"), f"it is free after {end!r}")


def test_a_lock_that_is_granted_while_its_program_ends_is_free():
    with Cluster(followers=0, settings=STEADY) as cluster:
        # The node cannot see how a program on another host ends.
        with Program(cluster, f"""
                import atexit, dlock, os, threading
                from dlock import _engine
                os.environ["DLOCK_SERVER"] = "{cluster.leader.tcp}"
                _engine.END_S = 600
                _engine.get_engine().post(input)
                threading.Thread(target=dlock.lock("a", ttl=3600).acquire, daemon=True).start()
                while not _engine.get_engine().inbox:
                    pass
                atexit.register(print, "ending")
            """) as program:
            assert program.line() == "ending"
            program.tell()
            program.finish()
            assert is_free(cluster, "a")


def test_a_daemon_thread_holds_its_lock_until_the_process_ends():
    with Cluster(followers=0, settings=STEADY) as cluster, Program(cluster, """
            import atexit
            # The module ends its work before this is called.
            atexit.register(input, "ending\\n")
            import dlock, threading
            begun, first = threading.Event(), dlock.lock("first")
            with first:
                pass

            def work():
                with dlock.lock("a", ttl=3600):
                    begun.set()
                    threading.Event().wait()

            threading.Thread(target=work, daemon=True).start()
            begun.wait()
            free = dlock.lock("b", ttl=3600).acquire()
        """) as program:
        assert program.line() == "ending"
        assert is_free(cluster, "b") and not is_free(cluster, "a")
        program.tell()
        assert program.finish() == [] and program.errors == []
        wait_until(lambda: is_free(cluster, "a"), "it is free")


def test_an_interrupted_wait_leaves_nothing_behind():
    with Cluster(settings=STEADY) as cluster:
        token = take(cluster, "a")
        with Program(cluster, """
                import dlock
                for _ in range(2):
                    try:
                        dlock.lock("a", wait=True, ttl=3600).acquire()
                    except KeyboardInterrupt:
                        print("interrupted")
                    input()
            """) as program:
            wait_for_queue(cluster, "a", 1)
            program.process.send_signal(signal.SIGINT)
            assert program.line() == "interrupted"
            wait_for_queue(cluster, "a", 0)          # while it goes on
            program.tell()
            # Interrupted and granted at the same time.
            wait_for_queue(cluster, "a", 1)
            os.kill(program.process.pid, signal.SIGSTOP)
            give_back(cluster, token, "a")
            wait_until(lambda: not is_free(cluster, "a"), "it is granted")
            program.process.send_signal(signal.SIGINT)
            os.kill(program.process.pid, signal.SIGCONT)
            assert program.line() == "interrupted"
            wait_until(lambda: is_free(cluster, "a"), "it is released")


def test_an_interrupt_at_any_instruction_leaves_no_lock():
    lines = run_alone("""
        import dis, dlock, gc, itertools, sys

        # The release must not need the collector. It would also run finalizers of earlier rounds in the middle of later ones.
        gc.disable()

        def interrupt(left):
            \"""Raises at the instruction of the module that has this number.\"""
            def trace(frame, event, argument):
                nonlocal left
                # Python handles no signal in the middle of Descriptor.close.
                if "/dlock/_" not in frame.f_code.co_filename or frame.f_code.co_name == "close":
                    return None
                frame.f_trace_opcodes = True
                # Between the last instruction of a function and the next one of its caller, Python handles no signal.
                left -= event == "opcode" and frame.f_code.co_code[frame.f_lasti] != dis.opmap["RETURN_VALUE"]
                if left == 0:
                    raise KeyboardInterrupt
                return trace
            sys.settrace(trace)

        def use():
            with make():
                pass

        def acquire():
            held = make().acquire()
            sys.settrace(None)
            held.release()

        def make():
            # If the last one has left something, this waits in vain.
            return dlock.lock("a", ttl=3600, wait=True, timeout=600)

        def write():
            with dlock.fence("fence", 1, wait=False):
                pass

        for work in (use, acquire, write):
            # Never. Python 3.12 tells of instructions only from the second time on.
            interrupt(-1)
            work()
            for number in itertools.count(1):
                interrupt(number)
                try:
                    work()
                    break
                except KeyboardInterrupt:
                    pass
                finally:
                    sys.settrace(None)
                print(number)
            print("done")
    """)
    assert lines.count("done") == 3 and len(lines) > 500, lines[-1]


def test_many_waits_do_not_keep_a_program_from_releasing():
    with Cluster(followers=0, settings=STEADY) as cluster:
        run(cluster, f"""
            import dlock, os, signal
            from dlock._future import Future
            held = dlock.lock("a").acquire()
            # The library takes no more requests until the node has some of them.
            os.kill({cluster.leader.process.pid}, signal.SIGSTOP)
            for _ in range(1100):
                dlock.lock("a", wait=True)._ask(Future())
            while not dlock._engine.get_engine().later:
                pass
            os.kill({cluster.leader.process.pid}, signal.SIGCONT)
            while dlock.check("a").waiting < 1100:
                pass
            held.release()
            assert dlock.check("a").token > held.token
        """)


def test_any_number_of_locks_is_acquired_and_released_at_once():
    run_alone("""
        import dlock
        from dlock._future import Future
        futures = [Future() for _ in range(3000)]
        for number, future in enumerate(futures):
            dlock.lock(f"n/{number}", ttl=3600)._ask(future)
        holds = [future.result() for future in futures]
        for hold in holds:
            hold._begin_release()
        for hold in holds:
            hold.release()
        assert not list(dlock.locks())
    """)


def test_a_lock_that_cannot_be_renewed_is_given_back():
    run_alone("""
        import dlock, errno
        from dlock import _library
        # As with too many holds, or without memory.
        _library.library.dlock_hold_new = lambda *arguments: -errno.EAGAIN
        try:
            dlock.lock("a", ttl=3600).acquire()
        except dlock.Error:
            while dlock.check("a"):
                pass
        else:
            raise AssertionError("nobody renews it")
    """)


def test_asyncio():
    with Cluster(settings=STEADY) as cluster, Program(cluster, """
            import asyncio, dlock

            async def wait_briefly():
                async with asyncio.timeout(0.1), dlock.lock("a", wait=True):
                    raise AssertionError("granted twice")

            async def main():
                async with dlock.lock("a") as held:
                    assert not held.lost
                    # A wait that is cancelled.
                    try:
                        await asyncio.create_task(wait_briefly())
                    except TimeoutError:
                        print("cancelled")
                    while (await asyncio.to_thread(dlock.check, "a")).waiting:
                        await asyncio.sleep(0.01)

                # The loss cancels the block, and nothing else.
                try:
                    async with dlock.lock("b") as held:
                        print("held")
                        await asyncio.sleep(3600)
                except dlock.Lost as error:
                    print("lost:", error)
                assert asyncio.current_task().cancelling() == 0
                await asyncio.sleep(0)

                # Somebody else cancels the block: it stays cancelled, and the lock is free.
                @dlock.lock("c")
                async def work():
                    print("working")
                    await asyncio.sleep(3600)

                task = asyncio.create_task(work())
                while not await asyncio.to_thread(dlock.check, "c"):
                    await asyncio.sleep(0.01)
                task.cancel()
                try:
                    await task
                except asyncio.CancelledError:
                    print("cancelled")
                async with dlock.lock("c"):
                    pass

            asyncio.run(main())
        """) as program:
        assert [program.line(), program.line()] == ["cancelled", "held"]
        break_now(cluster, "b")
        assert program.line().startswith("lost: b: ")
        assert program.finish() == ["working", "cancelled"]


def test_watches_tell_every_change_across_a_failover():
    with Cluster() as cluster, Program(cluster, """
            import asyncio, dlock, threading
            from datetime import UTC, datetime, timedelta

            def tell(who, change):
                # In one piece: the other thread prints, too.
                print(f"{who} {change.kind} {change.lock} {change.token}\\n", end="")
                return change.lock == "w/end"

            async def watch():
                async for change in dlock.watch("w/"):
                    if tell("async", change):
                        break

            thread = threading.Thread(target=asyncio.run, args=(watch(),))
            thread.start()
            for change in dlock.watch("w/"):
                if change.kind == "complete":
                    complete = change
                assert datetime.now(UTC) - change.time < timedelta(days=1), change
                if tell("sync", change):
                    break
            thread.join()
            tell("again", next(iter(dlock.watch("w/", after=complete.after))))
        """, nodes=cluster.nodes[::-1]) as program:
        assert {program.line(), program.line()} == {"sync complete  0", "async complete  0"}
        expected = []
        for number in range(4):
            if number == 2:
                cluster.leader.kill()
                wait_for_leader(cluster)
            token = take(cluster, f"w/{number}")
            give_back(cluster, token, f"w/{number}")
            expected += [f"granted w/{number} {token}", f"released w/{number} {token}"]
        expected.append(f"granted w/end {take(cluster, 'w/end')}")
        *lines, last = program.finish()
        for who in ("sync", "async"):
            # A slow election also gives "unknown" and "complete", which name no lock.
            assert [line.partition(" ")[2] for line in lines if line.startswith(f"{who} ") and " w/" in line] == expected, lines
        assert last == f"again {expected[0]}", last


def test_a_fence_refuses_former_holders_and_lets_one_write_at_a_time():
    run_alone("""
        import dlock, threading
        writes = []

        def write(token):
            with dlock.fence("fence", token):
                writes.append(token)

        with dlock.fence("fence", 12):
            try:
                dlock.fence("fence", 13, wait=False).__enter__()
            except BlockingIOError:
                pass
            else:
                raise AssertionError("two write")
            thread = threading.Thread(target=write, args=(13,))
            thread.start()
            assert not writes
        thread.join()
        write(13)
        assert writes == [13, 13]
        try:
            write(12)
        except dlock.Lost as error:
            assert str(error) == "fence: token 12 is refused, because 13 was accepted before", error
        else:
            raise AssertionError("a former holder writes")
        try:
            dlock.fence("no/directory/fence", 1).__enter__()
        except FileNotFoundError as error:
            assert error.filename == "no/directory/fence"
    """)


def test_the_examples_of_the_docstrings():
    with Cluster(settings=STEADY) as cluster:
        (line,) = run(cluster, """
            import doctest, dlock
            runner = doctest.DocTestRunner()
            for test in doctest.DocTestFinder(exclude_empty=True).find(dlock, module=False, globs={"dlock": dlock}):
                runner.run(test)
            failed, tried = runner.summarize(verbose=False)
            assert not failed
            print(tried)
        """)
        assert int(line) > 10, line
