"""An application of Debian's FastAPI in two processes of uvicorn, while leaders are killed."""
import contextlib
import threading
import urllib.request
from concurrent.futures import ThreadPoolExecutor

from kinds import needs_more_packages
from nodes import PATIENCE, Cluster, wait_until
from programs import Program

APPLICATION = """
    import dlock, fastapi, os, socket, time, uvicorn
    app = fastapi.FastAPI()
    lock = dlock.lock("order", wait=True, ttl=600, timeout=float(os.environ["PATIENCE"]))

    def in_pool():
        with lock as held:
            yield held

    async def in_loop():
        async with lock as held:
            yield held

    def impatient():
        with dlock.lock("free", timeout=0.2) as held:
            yield held

    @app.exception_handler(dlock.Error)
    def refuse(request, error):
        return fastapi.Response(type(error).__name__)

    for dependency in (in_pool, in_loop, impatient):
        @app.get(f"/{dependency.__name__}")
        def work(held=fastapi.Depends(dependency)):
            with open("sections", "a", buffering=1) as file:
                file.write(f"{held.token}\\n")
                time.sleep(0.002)
                file.write(f"{held.token}\\n")
            return fastapi.Response("done")

    server = socket.create_server(("127.0.0.1", 0))
    print(server.getsockname()[1])
    uvicorn.Server(uvicorn.Config(app, log_level="error")).run([server])
"""


def get(port, path):
    with urllib.request.urlopen(f"http://127.0.0.1:{port}/{path}", timeout=2 * PATIENCE) as answer:
        return answer.read().decode()


@needs_more_packages
def test_requests_of_fastapi_take_turns_while_leaders_die():
    answers, is_over = [], threading.Event()

    def keep_asking(port, path):
        while not is_over.is_set():
            answers.append(get(port, path))

    def wait_for_answers():
        count = len(answers) + 40
        wait_until(lambda: len(answers) >= count, "more requests are answered")

    with Cluster() as cluster, ThreadPoolExecutor(16) as pool, contextlib.ExitStack() as stack:
        command = ("/usr/bin/python3", "-u", "-c")
        programs = [stack.enter_context(Program(cluster, APPLICATION, command=command)) for _ in range(2)]
        ports = [int(program.line()) for program in programs]
        clients = [pool.submit(keep_asking, port, path) for port in ports for path in ["in_pool"] * 6 + ["in_loop"] * 2]
        for _ in range(2):
            wait_for_answers()
            leader = wait_until(lambda: [node for node in cluster.nodes if node.status()["role"] == "leader"],
                                "a node leads")[0]
            leader.kill()
            wait_for_answers()
            leader.start()
        is_over.set()
        for client in clients:
            client.result()
        assert set(answers) == {"done"} and not any(program.errors for program in programs), set(answers)
        tokens = list(map(int, (cluster.directory / "sections").read_text().split()))
        assert tokens == sorted(tokens) and len(set(tokens)) == len(answers), tokens
        cluster.nodes[0].kill()
        for node in cluster.nodes[1:]:
            node.kill()
            assert get(ports[0], "impatient") in ("Unknown", "Unreachable")


def test_a_thread_waits_for_a_dependency_that_another_thread_ends_at_that_moment():
    """The thread has begun that dependency. The other one ends it just while this one asks whether the lock is lost."""
    with Cluster(followers=0) as cluster, Program(cluster, """
        import dlock, threading
        from concurrent.futures import ThreadPoolExecutor

        def dependency():
            with dlock.lock("order", wait=True, ttl=600):
                yield

        def end_meanwhile(hold):
            if threading.current_thread() is not threading.main_thread():
                return lost.fget(hold)
            dlock.Hold.lost = lost
            pool.submit(next, first, None).result()
            print("ended")
            return False

        with ThreadPoolExecutor(1) as pool:
            next(first := dependency())
            lost, dlock.Hold.lost = dlock.Hold.lost, property(end_meanwhile)
            try:
                list(dependency())
                print("granted")
            except dlock.Held as error:
                print(error)
    """) as program:
        lines = [program.line(), program.line()]
        assert lines == ["ended", "granted"], lines
