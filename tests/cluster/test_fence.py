"""A holder that was paused and wakes up too late: the lock cannot stop it, the resource can."""
import contextlib
import json
import os
import pathlib
import signal
import sqlite3
import subprocess
import tempfile

from commands import tool
from kinds import needs_root
from nodes import DLOCKCTL, FILTERED, PATIENCE, ROOT, Cluster


def test_a_paused_holder_that_wakes_up_too_late_changes_no_row():
    # The statement is the one of libdlock(3).
    statement = "UPDATE resource SET value = :value, token = :token WHERE name = :name AND token <= :token"
    assert statement in " ".join((ROOT / "packaging/man/libdlock.3").read_text().split()), "the manual has another statement"
    with contextlib.closing(sqlite3.connect(":memory:")) as database:
        database.execute("CREATE TABLE resource (name TEXT PRIMARY KEY, value TEXT, token INTEGER NOT NULL)")
        database.execute("INSERT INTO resource VALUES ('report', '', 0)")

        def write(client, token):
            return database.execute(statement, {"name": "report", "value": client, "token": token}).rowcount
        assert write("alice", 5) == 1 and write("alice again", 5) == 1
        assert write("bob", 7) == 1
        assert write("alice, late", 5) == 0
        assert database.execute("SELECT value FROM resource").fetchall() == [("bob",)]


def test_fence_says_what_is_wrong_and_passes_statuses_on():
    with Cluster(followers=0) as cluster:
        file = cluster.directory / "fence"

        def fence(*arguments, **environment):
            return tool(cluster, "fence", *arguments, server="/nowhere", **environment)
        assert fence("--token", "5", file) == (0, f"{file}: token 5 accepted\n", "")
        assert fence(file, DLOCK_TOKEN="5")[0] == 0
        assert fence("--token", "4", file)[:2] == (1, f"{file}: token 4 refused, 5 was accepted before\n")
        status, out, error = tool(cluster, "--json", "fence", "--token", "4", file)
        assert status == 1 and json.loads(out) == {"accepted": False, "token": 4, "highest": 5} and error == ""
        assert fence("--token", "6", file, "--", "sh", "-c", "exit 7")[0] == 7
        assert fence("--token", "6", file, "sh", "-c", "kill -9 $$")[0] == -signal.SIGKILL
        assert fence("--token", "5", file, "touch", cluster.directory / "no")[0] == 121 and not (cluster.directory / "no").exists()
        assert fence("--token", "6", file, "/nonexistent")[0] == 127 and fence("--token", "6", file, "/etc/passwd")[0] == 126
        other = cluster.directory / "other"
        other.write_text("precious\n")
        for arguments, status in (((file,), 2), (("--token", "0", file), 2), (("--token", "1e3", file), 2), (("--token", "9007199254740992", file), 2), (("--token", "1", other), 2),
                                  (("--token", "1", other, "true"), 122), (("--token", "1", cluster.directory / "none/fence"), 2), ((), 2)):
            done = fence(*arguments)
            assert done[0] == status and done[1] == "" and done[2].count("\n") == 1, (arguments, done)
        assert other.read_text() == "precious\n"
        assert fence(file, DLOCK_TOKEN="many")[0] == 2
        # Whoever is at it keeps others out, and is waited for.
        busy = subprocess.Popen([DLOCKCTL, "fence", "--token", "7", file, "sh", "-c", "echo in; exec cat"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        assert busy.stdout.readline() == "in\n"
        done = fence("--timeout", "100ms", "--token", "8", file)
        assert done[0] == 4 and "nothing was done" in done[2], done
        assert fence("--timeout", "100ms", "--token", "8", file, "true")[0] == 124
        busy.communicate(timeout=PATIENCE)
        assert busy.returncode == 0 and fence("--token", "8", file)[0] == 0


def test_a_fence_that_puts_something_into_place_answers_programs_and_keeps_its_memory_apart():
    with Cluster(followers=0) as cluster:
        file, path = cluster.directory / "report.fence", cluster.directory / "report"

        def put(token, text, into, memory, *more):
            done = subprocess.run([DLOCKCTL, *more, "fence", "--token", str(token), "--into", into, memory], input=text, capture_output=True, text=True, timeout=PATIENCE,
                                  cwd=cluster.directory, check=False)
            return done.returncode, done.stdout, done.stderr
        status, out, error = put(6, "six\n", path, file, "--json")
        assert status == 0 and json.loads(out) == {"accepted": True, "token": 6, "highest": 6} and error == "", (out, error)
        status, out, error = put(5, "five\n", path, file, "--json")
        assert status == 1 and json.loads(out) == {"accepted": False, "token": 5, "highest": 6} and error == "", (out, error)
        assert path.read_text() == "six\n" and put(7, "seven\n", path, file) == (0, "", "")
        # What is not in place was not accepted, as far as anybody is told.
        status, out, error = put(8, "eight\n", cluster.directory / "none/report", file, "--json")
        assert status == 2 and out == "" and error.count("\n") == 1, (out, error)
        # One name for both would leave nothing of the memory, and accept who comes too late.
        (cluster.directory / "link").symlink_to(file)
        for into, memory in ((file, file), ("report.fence", file), ("./report.fence", "report.fence"), (file, "link"), ("new", "new"), ("./other", "other")):
            status, out, error = put(9, "nine\n", into, memory)
            assert status == 2 and out == "" and error.count("\n") == 1 and "a file of its own" in error, (into, memory, status, out, error)
        status, _, error = put(6, "late\n", path, file)
        assert status == 1 and "is refused" in error and path.read_text() == "seven\n", (status, error)
        assert not (cluster.directory / "new").exists() and put(8, "", path, "other")[0] == 1


def produce(directory, token, *command, prefix=(), before=None, **options):
    """The result of a fence that puts the output of command into place, or its input."""
    done = subprocess.run([*prefix, DLOCKCTL, "fence", "--token", str(token), "--into", "report", "report.fence", "--", *command], capture_output=True, text=True,
                          timeout=PATIENCE, cwd=directory, check=False, preexec_fn=before, **options)
    return done.returncode, done.stdout, done.stderr


def test_an_empty_input_replaces_nothing():
    with tempfile.TemporaryDirectory() as directory:
        report = pathlib.Path(directory, "report")
        assert produce(directory, 1, input="")[0] == 2 and not report.exists()
        assert produce(directory, 1, input="precious") == (0, "", "")
        status, out, error = produce(directory, 1, input="")
        assert (status, out) == (2, "") and error.count("\n") == 1 and "report is unchanged: the input is empty" in error, error
        assert report.read_text() == "precious" and sorted(os.listdir(directory)) == ["report", "report.fence"]
        # The advice works.
        assert "give true as the COMMAND" in error and produce(directory, 1, "true") == (0, "", "") and report.read_text() == ""


def test_only_the_output_of_a_successful_command_replaces_a_file():
    with tempfile.TemporaryDirectory() as directory:
        report = pathlib.Path(directory, "report")
        assert produce(directory, 1, "echo", "first") == (0, "", "")
        report.chmod(0o640)
        for script, status in (("echo half; exit 3", 3), ("exit 1", 1), ("echo half; kill -9 $$", 128 + signal.SIGKILL)):
            assert produce(directory, 1, "sh", "-c", script) == (status, "", f"dlockctl: report is unchanged: sh failed with exit status {status}\n")
        # The caller may ignore SIGCHLD, and then the kernel forgets how children end.
        assert produce(directory, 1, "false", before=lambda: signal.signal(signal.SIGCHLD, signal.SIG_IGN))[0] == 1
        for program, status in (("/nonexistent", 127), ("/etc/passwd", 126)):
            done = produce(directory, 1, program)
            assert done[0] == status and done[1] == "" and done[2].count("\n") == 1 and program in done[2], done
        assert report.read_text() == "first\n" and sorted(os.listdir(directory)) == ["report", "report.fence"]
        # A process that outlives the command may still write.
        late = "until grep -q zombie /proc/$$/status; do sleep 0.1; done; echo two"
        assert produce(directory, 1, "sh", "-c", f"echo one; ({late}) &") == (0, "", "")
        assert report.read_text() == "one\ntwo\n"
        assert produce(directory, 1, "cat", input="second\n") == (0, "", "")
        assert report.read_text() == "second\n" and report.stat().st_mode & 0o777 == 0o640


def test_a_late_holder_does_not_run_the_command_that_would_replace_a_file():
    with tempfile.TemporaryDirectory() as directory:
        assert produce(directory, 5, "echo", "new") == (0, "", "")
        status, out, error = produce(directory, 4, "touch", "ran")
        assert (status, out) == (121, "") and "is refused" in error and error.count("\n") == 1, (status, out, error)
        # Another holder is accepted while the command runs.
        status, out, error = produce(directory, 6, "sh", "-c", f"echo late; '{DLOCKCTL}' fence --token 7 report.fence >/dev/null")
        assert (status, out) == (121, "") and "is refused" in error and error.count("\n") == 1, (status, out, error)
        assert pathlib.Path(directory, "report").read_text() == "new\n" and sorted(os.listdir(directory)) == ["report", "report.fence"]


def test_a_system_call_filter_keeps_nothing_out_of_its_place():
    with tempfile.TemporaryDirectory() as directory:
        for _ in range(2):
            assert produce(directory, 1, input="new\n", prefix=[FILTERED]) == (0, "", "")
            assert pathlib.Path(directory, "report").read_text() == "new\n"


@needs_root
def test_what_is_put_into_place_has_the_owner_of_what_it_replaces_unless_a_filter_forbids_that():
    with tempfile.TemporaryDirectory() as directory:
        report = pathlib.Path(directory, "report")
        report.write_text("old\n")
        os.chown(report, 54321, 54322)
        assert produce(directory, 1, input="new\n") == (0, "", "") and report.read_text() == "new\n"
        assert (report.stat().st_uid, report.stat().st_gid) == (54321, 54322)
        assert produce(directory, 1, input="new\n", prefix=[FILTERED]) == (0, "", "")
        assert (report.stat().st_uid, report.stat().st_gid) == (0, 0)
