"""dlock.lock(every=...): a task runs once in each period, and the cluster knows how it has ended."""
import contextlib
import json
import signal

from alarm_hosts import SEND, Alarms
from commands import tool
from guides import BACKGROUND, examples
from job_runs import jobs
from kinds import needs_root
from nodes import STEADY, Cluster, wait_until
from programs import Program, run
from serving import Web

WAITS = """
    import dlock, signal, sys
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    try:
        with dlock.lock("{}", every=3600, ttl=600):
            print("working")
            input()
    except dlock.Skipped as error:
        print("skipped", error.cause, error.temporary)
"""


def results(cluster):
    return {name: [run["result"] for run in job["runs"]] for name, job in jobs(cluster).items()}


def test_one_replica_runs_the_task_whichever_client_the_others_use():
    with Cluster(settings=STEADY) as cluster, Web(cluster) as web, contextlib.ExitStack() as exits:
        replicas = [exits.enter_context(Program(cluster, WAITS.format("report"), nodes=[node])) for node in cluster.nodes]
        lines = [replica.line() for replica in replicas]
        assert sorted(lines) == ["skipped too-soon True", "skipped too-soon True", "working"], lines
        assert web.acquire("report", every_ms=3600000).json()["cause"] == "too-soon"
        replicas[lines.index("working")].tell()
        replicas[lines.index("working")].finish()
        assert run(cluster, WAITS.format("report")) == ["skipped too-soon True"]
        cluster.wait_until_equal()
        job = jobs(cluster)["report"]
        assert (job["task"], job["expect_ms"], results(cluster)) == (True, 3600000, {"report": ["ok"]}), job

        web.take("of-http", every_ms=3600000, ttl_ms=600000)
        assert run(cluster, WAITS.format("of-http")) == ["skipped too-soon True"]


def test_a_second_copy_of_the_example_of_the_manual_skips_in_silence():
    (loop,) = (each.text for each in examples("dlock-python", BACKGROUND) if each.heading == "A TASK IN EACH PERIOD")
    # The period must outlast the test, and the program ends where it would sleep.
    once = loop.replace("every=60", "every=3600").replace("time.sleep(", "break; (")
    with Cluster(followers=0, settings=STEADY) as cluster:
        assert run(cluster, once) == ["sending the report"]
        with Program(cluster, once) as second:
            assert second.finish() == second.errors == []
        assert results(cluster) == {"shop/report": ["ok"]}


def test_an_ordinary_holder_and_wrong_arguments_are_no_skip():
    with Cluster(followers=0, settings=STEADY) as cluster:
        assert run(cluster, """
            import dlock
            with dlock.lock("report"):
                try:
                    with dlock.lock("report", every=3600):
                        pass
                except dlock.Held as error:
                    print(type(error).__name__, error.cause)
            for names, more in (("a", {"every": 0.5}), ("a", {"every": True}), ("ab", {}), ("a", {"shared": True}), ("a", {"slots": 2}),
                                ("a", {"once_per": 60})):
                try:
                    dlock.lock(*names, **{"every": 60} | more)
                    print("accepted", names, more)
                except ValueError:
                    pass
            try:
                dlock.lock("a", every=60).acquire()
            except ValueError as error:
                print("with statement" in str(error))
        """) == ["Held held", "True"]
        assert jobs(cluster) == {}


def test_each_form_of_a_task_reports_how_it_has_ended():
    with Cluster(followers=0, settings=STEADY) as cluster:
        run(cluster, """
            import asyncio, concurrent.futures, contextlib, dlock

            def task(name):
                return dlock.lock(name, every=3600)

            def work(result):
                if result != "ok":
                    raise {"failed": OSError, "stopped": KeyboardInterrupt}[result]

            async def work_async(result):
                if result == "stopped":
                    asyncio.current_task().cancel()
                    await asyncio.sleep(3600)
                work(result)

            def block(result):
                with task(f"block/{result}"):
                    work(result)

            async def async_block(result):
                async with task(f"async/{result}"):
                    await work_async(result)

            def steps(result):
                yield work(result)

            for result in ("ok", "failed", "stopped"):
                with concurrent.futures.ThreadPoolExecutor() as pool:
                    for form in (lambda: block(result), lambda: asyncio.run(async_block(result)),
                                 lambda: task(f"function/{result}")(work)(result),
                                 lambda: asyncio.run(task(f"coroutine/{result}")(work_async)(result)),
                                 lambda: asyncio.run(task(f"wrapper/{result}")(lambda: work_async(result))()),
                                 lambda: list(task(f"generator/{result}")(lambda: steps(result))()),
                                 lambda: task(f"future/{result}")(lambda: pool.submit(work, result))()):
                        with contextlib.suppress(OSError, KeyboardInterrupt, asyncio.CancelledError):
                            form()
        """)
        found = results(cluster)
        assert len(found) == 21 and all(runs == [name.partition("/")[2]] for name, runs in found.items()), found


@needs_root
def test_the_alarm_tells_of_an_exception_a_signal_a_crash_and_a_lost_lock():
    with Cluster(followers=0, settings=STEADY) as cluster:
        for name, number, status in (("terminated", signal.SIGTERM, 0), ("killed", signal.SIGKILL, -signal.SIGKILL)):
            with Program(cluster, WAITS.format(name)) as program:
                assert program.line() == "working"
                program.process.send_signal(number)
                program.finish(status)
        with Program(cluster, WAITS.format("raising")) as program:
            assert program.line() == "working"
            program.process.stdin.close()
            program.finish(1)
        with Program(cluster, WAITS.format("broken")) as program:
            assert program.line() == "working" and tool(cluster, "break", "--now", "--reason", "a test", "broken")[0] == 0
            program.tell()
            program.finish(1)

        expected = {"terminated": ["stopped"], "killed": ["lost"], "raising": ["failed"], "broken": ["stopped"]}
        wait_until(lambda: results(cluster) == expected, lambda: f"the results are recorded: {results(cluster)}")
        assert all(job["task"] for job in jobs(cluster).values())
        text = "\n".join(text for _, text in Alarms(cluster, SEND).look())
        for words in ("terminated was stopped", "killed was lost", "raising failed", "broken was stopped"):
            assert words in text, text


@needs_root
def test_a_task_passes_from_dlock_web_to_its_user_but_to_nobody_else_unnoticed():
    """Below feature level 11, the runs of all clients of dlock-web count for that user."""
    def run_as(uid, name):
        tool(cluster, "reset-period", name)
        return run(cluster, f"""
            import dlock, os, tempfile
            os.setuid({uid})
            with tempfile.TemporaryDirectory() as os.environ["XDG_STATE_HOME"]:
                try:
                    with dlock.lock("{name}", every=3600):
                        pass
                except dlock.Error as error:
                    print(error.cause, error.temporary)
        """)

    cluster = Cluster(followers=0, settings=STEADY)
    cluster.directory.chmod(0o755)
    passwd = cluster.directory / "passwd"
    users = {"root": 0, "dlock-web": 990, "shop": 1000, "blog": 1001}
    passwd.write_text("".join(f"{name}:x:{uid}:{uid}::/:/bin/sh\n" for name, uid in users.items()))
    cluster.leader.prefix += ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/passwd && exec "$@"', str(passwd)]
    with cluster:
        for user, name in (("dlock-web", "upgraded"), ("shop", "upgraded"), ("shop", "shared"), ("blog", "shared"), ("root", "of-root")):
            assert run_as(users[user], name) == []
        assert run_as(users["shop"], "of-root") == ["permission False"]
        problems = json.loads(tool(cluster, "--json", "status", "--problems")[1])["problems"]
        assert [each["subject"] for each in problems if each["kind"] == "job-other-user"] == ["shared"], problems
        # The user of an application often cannot write a home.
        removed = tool(cluster, "job", "remove", "upgraded", user=users["shop"], HOME="/nonexistent", XDG_STATE_HOME="/nonexistent")
        assert removed[0] == 0 and "upgraded" not in jobs(cluster), removed
