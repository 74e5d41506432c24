"""The module dlock in programs that serve many clients, and change how Python waits or forks."""
import contextlib
import socket
import subprocess

from asking import take
from kinds import needs_more_packages, takes_long
from nodes import PATIENCE, STEADY, Cluster, wait_until
from programs import Program, run, run_alone

# These libraries are packages for Debian's Python.
DEBIAN = ("/usr/bin/python3", "-u", "-c")
PATCHES = "from eventlet import monkey_patch, spawn; monkey_patch()", "from gevent import monkey, spawn; monkey.patch_all()"

# Green threads wait for a lock, while others go on.
GREEN = """
    {patch}
    import dlock, threading
    order = []
    def work(number):
        with dlock.lock("a", wait=True) as held:
            order.append(dlock.check("a", consistent=True).token == held.token)
    threads = [threading.Thread(target=work, args=(number,)) for number in range(5)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    print(order)
"""


def test_a_program_without_poll_works():
    assert run_alone(GREEN.format(patch="import select; del select.poll, select.epoll")) == [str([True] * 5)]


@needs_more_packages
def test_green_threads_wait_for_locks():
    for patch in PATCHES:
        assert run_alone(GREEN.format(patch=patch), command=DEBIAN) == [str([True] * 5)], patch


@needs_more_packages
def test_workers_of_uwsgi_have_locks_of_their_own():
    with Cluster(followers=0, settings=STEADY) as cluster:
        (cluster.directory / "app.py").write_text("""
import dlock
with dlock.lock("migrate"):
    pass
def application(environment, start_response):
    with dlock.lock("order") as held:
        start_response("200 OK", [])
        return [str(held.token > 0 and not held.lost).encode()]
""", encoding="utf-8")
        path = cluster.directory / "http.sock"
        server = ("uwsgi-core", "--plugin", "python3", "--master", "--processes", "2", "--http-socket", path, "--wsgi-file")
        with Program(cluster, "app.py", command=server):
            wait_until(path.exists, "it listens")
            ask = ["curl", "--silent", "--show-error", "--max-time", str(PATIENCE), "--unix-socket", path, "http://app/"]
            for _ in range(4):
                assert subprocess.run(ask, capture_output=True, text=True, check=False).stdout == "True"


def check_use(count):
    run_alone(f"""
        import dlock, os, resource, threading, time
        resource.setrlimit(resource.RLIMIT_NOFILE, (1024, 1024))
        server, done, failures = os.environ["DLOCK_SERVER"], threading.Event(), []
        threading.excepthook = failures.append

        def work():
            while not done.is_set():
                with dlock.lock("other"):
                    dlock.check("other")

        def used():
            return threading.active_count(), len(os.listdir("/proc/self/fd"))

        held = dlock.lock("kept").acquire()
        before = used()
        dlock.use(server)
        later = iter(dlock.watch("later"))
        assert next(later).kind == "complete"
        worker = threading.Thread(target=work)
        worker.start()
        for number in range({count}):
            print(number)
            dlock.use(server)
            with dlock.lock("a"):
                pass
        done.set()
        worker.join()
        # A hold and a watch keep their threads.
        dlock.lock("later").acquire().release()
        assert next(later).kind == "granted" and not failures, failures
        later.close()
        held.release()
        end = time.monotonic() + float(os.environ["PATIENCE"])
        while used() != before:
            assert time.monotonic() < end, (before, used())
            time.sleep(0.01)
    """)


def test_use_gives_back_threads_and_descriptors():
    check_use(50)


@takes_long
def test_use_works_10000_times_with_1024_descriptors():
    check_use(10000)


def test_a_release_succeeds_if_its_replaced_thread_has_just_ended():
    run_alone("""
        import dlock, os
        held = dlock.lock("a").acquire()
        dlock.use(os.environ["DLOCK_SERVER"])
        engine = held._engine

        def post_late(work):
            del engine.post
            engine.post(work)
            engine.thread.join()
            engine.post(work)

        engine.post = post_late
        held.release()
        assert not dlock.check("a", consistent=True)
    """)


# Each connection has its own client id. The callers come together in a new process, and again in its child.
TOGETHER = """
    import dlock, os, sys, threading
    sys.setswitchinterval(1e-6)

    def come_together():
        barrier, prefix = threading.Barrier(50), str(os.getpid())

        def work(number):
            barrier.wait()
            dlock.lock(f"{prefix}/{number}").acquire()

        threads = [threading.Thread(target=work, args=(number,)) for number in range(50)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        owners = [holder.owner for holder in dlock.locks(prefix + "/")]
        print(len(owners), len(set(owners)), len(dlock._engine.ENGINES))

    come_together()
    if child := os.fork():
        os.waitpid(child, 0)
        dlock.lock("parent").acquire().release()
    else:
        come_together()
"""


def test_threads_that_come_together_share_a_connection():
    assert run_alone(TOGETHER) == ["50 1 1"] * 2


@needs_more_packages
def test_green_threads_that_come_together_share_a_connection():
    with Cluster(followers=0, settings=STEADY) as cluster:
        for patch in PATCHES:
            with Program(cluster, f"    {patch}{TOGETHER}", command=DEBIAN) as program:
                assert program.finish() == ["50 1 1"] * 2 and not program.errors, (patch, "".join(program.errors))


@takes_long
def test_a_new_worker_of_gunicorn_has_one_connection():
    with Cluster(followers=0, settings=STEADY) as cluster:
        (cluster.directory / "app.py").write_text("""
import dlock, sys, uuid
if "--preload" in sys.argv:
    dlock.lock("migrate").acquire().release()
def application(environment, start_response):
    with dlock.lock(str(uuid.uuid4()), timeout=60) as held:
        start_response("200 OK", [])
        return [dlock.check(held.lock, timeout=60).owner.encode()]
""", encoding="utf-8")
        workers = "--worker-class=gevent", "--worker-class=eventlet", "--threads=50"
        for number, options in enumerate([worker, *preload] for worker in workers for preload in ([], ["--preload"])):
            path = cluster.directory / f"http{number}.sock"
            with Program(cluster, "app", command=("gunicorn", f"--bind=unix:{path}", *options)) as server, contextlib.ExitStack() as stack:
                wait_until(lambda errors=server.errors: "Listening" in "".join(errors), "it listens")
                clients = [stack.enter_context(socket.socket(socket.AF_UNIX)) for _ in range(300)]
                for client in clients:
                    client.settimeout(PATIENCE)
                    client.connect(str(path))
                    client.sendall(b"GET / HTTP/1.0\r\n\r\n")
                answers = [client.makefile().read().split() for client in clients]
                assert {(words[1], words[-1]) for words in answers} == {("200", answers[0][-1])}, (options, server.errors[-20:])


# Standbys wait for a lock of another client, and for one that the end of this program releases.
STANDBYS = """
    {patch}
    import asyncio, atexit, threading, time
    # This runs after the exit handler of dlock, and gives the standbys time to complain.
    atexit.register(lambda: first.join({seconds}))
    import dlock

    def lead(name):
        with dlock.lock(name, wait=True):
            print("leads")

    async def lead_in_task(name):
        async with dlock.lock(name, wait=True):
            print("leads")

    def start(work, *arguments):
        thread = threading.Thread(target=work, args=arguments, daemon=True)
        thread.start()
        return thread

    dlock.lock("own").acquire()
    start(list, dlock.watch("own"))
    for name in "own", "foreign":
        first = start(lead, name)
        {second}
        while dlock.check(name).waiting < 2:
            time.sleep(0.01)
"""


def check_quiet_exit(text, **options):
    with Cluster(followers=0, settings=STEADY) as cluster:
        take(cluster, "foreign")
        with Program(cluster, text, **options) as program:
            assert program.finish() == [] and not program.errors, "".join(program.errors)
        run(cluster, 'import dlock; assert not dlock.check("own") and not dlock.check("foreign").waiting')


def test_standbys_in_daemon_threads_end_quietly():
    check_quiet_exit(STANDBYS.format(patch="", second="start(asyncio.run, lead_in_task(name))", seconds=None))


@takes_long
def test_green_standbys_end_quietly():
    for patch in PATCHES:
        check_quiet_exit(STANDBYS.format(patch=patch, second="spawn(lead, name)", seconds=0.2), command=DEBIAN)


@takes_long
def test_a_child_outlives_the_green_thread_of_its_parent():
    """That thread wakes in the child when the parent's lock is due for renewal, and ends."""
    for patch in PATCHES:
        with Cluster(followers=0, settings=STEADY) as cluster, Program(cluster, f"""
            {patch}
            import dlock, os, time
            held = dlock.lock("parent").acquire()
            if child := os.fork():
                print(os.waitpid(child, 0)[1], held.lost)
            else:
                while hasattr(held._engine.thread, "_target"):
                    time.sleep(0.01)
                dlock.lock("child").acquire().release()
        """, command=DEBIAN) as program:
            assert program.finish() == ["0 False"] and not program.errors, (patch, "".join(program.errors))
