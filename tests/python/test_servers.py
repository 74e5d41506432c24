"""The module dlock in programs that serve many clients, and change how Python waits or forks."""
import subprocess

from kinds import needs_more_packages, takes_long
from nodes import PATIENCE, STEADY, Cluster, wait_until
from programs import Program, run_alone

# These libraries are packages for Debian's Python.
DEBIAN = ("/usr/bin/python3", "-u", "-c")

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
    for patch in "import eventlet; eventlet.monkey_patch()", "import gevent.monkey; gevent.monkey.patch_all()":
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
        socket = cluster.directory / "http.sock"
        server = ("uwsgi-core", "--plugin", "python3", "--master", "--processes", "2", "--http-socket", socket, "--wsgi-file")
        with Program(cluster, "app.py", command=server):
            wait_until(socket.exists, "it listens")
            ask = ["curl", "--silent", "--show-error", "--max-time", str(PATIENCE), "--unix-socket", socket, "http://app/"]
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
