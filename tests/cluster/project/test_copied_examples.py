"""Two people copy the same example for programs, and run it at the same time."""
import contextlib
import http.server
import signal
import threading

from copied import Copy, Example, Laptop, all_blocks, locks_of, programs
from dev_nodes import finish
from kinds import needs_more_packages, takes_long
from nodes import PATIENCE, wait_until

NOT_HERE = {
    "dlock-python.7.md: WATCH LOCKS": "it takes no lock",
    "dlock-programming.7.md: PYTEST": "each copy has its own node",
    "dlock-python.7.md: DATABASE TRANSACTIONS": "test_django.py runs it eight times at once",
    "dlock-python.7.md: ONCE IN A PERIOD": "test_periods.py runs it in two workers",
    **{f"dlock-clients.7.md: {language}": "test_new_projects.py runs it twice at once" for language in ("GO", "JAVA", "NODE.JS")},
    "dlock-clients.7.md: A TASK IN EACH PERIOD": "test_languages.py runs it on two hosts",
    "dlock-clients.7.md: ELECT A LEADER": "test_new_projects.py runs it twice at once",
    "dlock-clients.7.md: KNOW WHO LEADS": "it takes no lock",
    "dlock-python.7.md: A TASK IN EACH PERIOD": "test_python_tasks.py runs it twice",
    "dlock-python.7.md: ELECT A LEADER": "test_leaders.py runs two candidates and a follower",
    "dlock-web.8.md: TASKS": "test_manual.py runs it twice",
    "upgrade-in-turn": "test_upgrade_in_turn.py runs it on three booted hosts",
    "DlockStore.php": "it is no program, and test_redis_clients.py uses it twice",
    "dlock-web.8.md: TERRAFORM": "test_terraform_itself.py runs it twice at once",
}
# Only "make long" has the libraries for these.
LONG_LANGUAGES = "js", "php"
HTTP_LOCK = "shop/deploy"


def run_twice(example: Example) -> None:
    assert locks_of(example), f"{example.place}: which lock does it take?"
    for lock in locks_of(example):
        with Laptop() as laptop:
            laptop.start_dlock()
            command = laptop.command_for(example)
            first = Copy(laptop, "first", command, lock)
            first.wait_for_lock()
            second = Copy(laptop, "second", command, lock)
            second.wait_for(laptop.has_waiter)
            assert not second.has_got_lock(), f"{example.place}: both have the lock"


@needs_more_packages
def test_two_copies_of_each_example_exclude_each_other() -> None:
    assert {each.place for each in programs()} >= set(NOT_HERE)
    for example in programs():
        if example.place not in NOT_HERE and example.language not in LONG_LANGUAGES:
            run_twice(example)


@takes_long
def test_two_copies_of_the_examples_for_redlock_and_laravel_exclude_each_other() -> None:
    for example in programs():
        if example.place not in NOT_HERE and example.language in LONG_LANGUAGES:
            run_twice(example)


def release_with_curl(laptop: Laptop):
    (text,) = (each.text for each in all_blocks() if each.place == "dlock-web.8.md: LOCKS" and "DELETE" in each.text)
    return laptop.start("sh", "-c", laptop.localize(text.replace("1234", str(laptop.holds()[0]["token"]))))


@contextlib.contextmanager
def web_stopped(laptop: Laptop, number: int = signal.SIGTERM):
    laptop.web.send_signal(number)
    laptop.web.wait(PATIENCE)
    yield
    laptop.web = laptop.start_gateway("web")


def take_turns_through_a_restart(number: int) -> None:
    waiters = [each for each in programs() if each.place == "lock.mjs" or ("wait_ms" in each.text and "/v1/locks" in each.text)]
    for example in waiters:
        with Laptop() as laptop:
            laptop.start_dlock()
            first = Copy(laptop, "first", laptop.command_for(example), HTTP_LOCK)
            first.wait_for_lock()
            second = Copy(laptop, "second", laptop.command_for(example), HTTP_LOCK)
            second.wait_for(laptop.has_waiter)
            with web_stopped(laptop, number):
                assert not second.has_got_lock()
                first.go_on()
                release = release_with_curl(laptop) if example.language == "sh" else first.process
            finish(release)
            second.wait_for_lock()
            second.go_on()
            finish(release_with_curl(laptop) if example.language == "sh" else second.process)
            assert laptop.holds() == []
    assert {each.language for each in waiters} >= {"sh", "python", "mjs"}


@needs_more_packages
def test_a_holder_and_a_waiter_of_http_outlast_a_restart_of_the_gateway() -> None:
    take_turns_through_a_restart(signal.SIGTERM)


@takes_long
def test_a_holder_and_a_waiter_of_http_outlast_a_crash_of_the_gateway() -> None:
    take_turns_through_a_restart(signal.SIGKILL)


class Unsteady(http.server.BaseHTTPRequestHandler):
    """Stands in for dlock-web. It hangs up on a request, answers its repetition with 503, and only the next in earnest."""

    def answer(self) -> None:
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.methods.append(self.command)
        attempt = self.server.methods.count(self.command)
        if attempt > 1:
            last_status = 404 if self.command == "DELETE" else 200
            self.send_response(503 if attempt == 2 else last_status)
            self.end_headers()
            self.wfile.write(b'{"token": 7, "ttl_ms": 30000, "expires_ms": 30000}')

    do_PUT = do_POST = do_DELETE = answer

    def log_message(self, *_) -> None:
        pass


@takes_long
def test_each_example_of_http_repeats_its_requests_until_it_has_an_answer() -> None:
    for example in all_blocks():
        if "/v1/locks/" not in example.text or example.place == "dlock-web.8.md: WHO LEADS":     # that one only reads
            continue
        with Laptop() as laptop, http.server.HTTPServer(("127.0.0.1", 0), Unsteady) as server:
            laptop.start_dlock()
            (laptop.home / "report").symlink_to("/bin/true")                # the work of the task
            server.methods = []
            threading.Thread(target=server.serve_forever, daemon=True).start()
            laptop.callback(server.shutdown)
            text = example.text.replace("https://web1:7443", "http://127.0.0.1:7480").replace(":7480", f":{server.server_port}")
            text = text.replace('"--unix-socket", "/run/dlock-web/http.sock"', f'"--connect-to", "::127.0.0.1:{server.server_port}"')
            copy = Copy(laptop, "only", laptop.command_for(example._replace(text=text)), HTTP_LOCK)
            copy.go_on()
            finish(copy.process)
            assert server.methods == [method for method in ("PUT", "POST", "DELETE") if method in server.methods for _ in range(3)] != []


@takes_long
def test_the_client_for_node_keeps_its_lock_if_two_renewals_fall_into_a_restart() -> None:
    def left_ms() -> int:
        return laptop.holds()[0]["expires_ms"]

    (example,) = (each for each in programs() if each.place == "lock.mjs")
    with Laptop() as laptop:
        laptop.start_dlock()
        copy = Copy(laptop, "only", laptop.command_for(example), HTTP_LOCK)
        copy.wait_for_lock()
        with web_stopped(laptop):
            wait_until(lambda: left_ms() < 9000, "two renewals to fail")
        wait_until(lambda: left_ms() > 20000, "a renewal")
        copy.go_on()
        finish(copy.process)
