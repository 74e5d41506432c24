"""make run (tests/run.sh): its story is true, a reader can repeat it, and it notices bugs."""
import contextlib
import http.client
import os
import pathlib
import pty
import re
import subprocess
import tempfile

from kinds import takes_long
from nodes import BUILD, PATIENCE, ROOT

LAST_LINE = "All 7 steps went as expected.\n"


@contextlib.contextmanager
def story_on_a_terminal():
    """Yields what it printed. Enter is pressed afterwards."""
    keyboard, terminal = pty.openpty()
    with open(keyboard, "wb", buffering=0) as keys, open(terminal, "rb") as stdin, \
            subprocess.Popen(["tests/run.sh"], cwd=ROOT, stdin=stdin, stdout=subprocess.PIPE, text=True,
                             env=os.environ | {"BUILD": str(BUILD)}) as story:
        try:
            told = ""
            while not told.endswith(LAST_LINE):
                line = story.stdout.readline()
                assert line, told
                told += line
            yield told
        finally:
            keys.write(b"\n")
    assert story.returncode == 0


def test_the_cluster_stays_with_its_dashboard_until_enter():
    with story_on_a_terminal() as told:
        dashboard = http.client.HTTPConnection(re.search(r"http://(\S+)/", told)[1], timeout=PATIENCE)
        dashboard.request("GET", "/v1/jobs")
        assert b'"backup"' in dashboard.getresponse().read()
        dashboard.close()
        here = pathlib.Path(re.search(r"run in (\S+)\.\n", told)[1])
        pids = [file.read_text().strip() for file in here.glob("*.pid")]
    assert len(pids) == 4 and not here.exists() and not any(os.path.exists(f"/proc/{pid}") for pid in pids)


def test_its_commands_fit_80_columns_and_can_be_typed_again():
    with story_on_a_terminal() as told:
        assert all(len(line) <= 80 for line in told.splitlines() if tempfile.gettempdir() not in line), told
        prepare = re.search(r"In another terminal: +(.*)", told)[1]
        commands = re.findall(r"^   [$>] (.*)", told, re.M)
        script = "\n".join([prepare, *commands])
        with tempfile.TemporaryFile("w+") as file:
            subprocess.run(["sh", "-c", script], cwd="/", stdout=file, stderr=file, timeout=PATIENCE, check=True)
            file.seek(0)
            again = file.read()
    assert all(words in again for words in ("db: granted", "db: not released", "db: released", "|preempt|")), again
    assert "not found" not in again and "dlockctl:" not in again, again


def test_it_prints_what_the_readme_shows_also_into_a_pipe():
    def shape(text):
        """Without what differs from run to run, and from host to host."""
        text = re.sub(r"\S+@[^\s,]+", "USER@HOST", " ".join(text.split()))
        return re.sub(r"\d+", "N", re.sub(r"for [\d.]+ m?s", "for TIME", text))

    readme = (ROOT / "README.md").read_text(encoding="utf-8")
    *outputs, jobs = re.findall(r"^    \$ .*\n((?:    [^$].*\n)+)", readme, re.M)
    with story_on_a_terminal() as told:
        assert len(outputs) == 5 and "\r" not in told and "\033" not in told, told
        for output in (*outputs, jobs.partition("HOSTS")[0]):  # its table lacks that column
            assert f" {shape(output)} " in shape(told), f"{output}\nis not in\n{told}"


def story_with(bug):
    """What it prints before it fails."""
    with tempfile.TemporaryDirectory() as programs:
        for program in (BUILD / "planted/dlockd", BUILD / "dlockctl"):
            pathlib.Path(programs, program.name).symlink_to(program.resolve())
        done = subprocess.run(["tests/run.sh"], cwd=ROOT, env=os.environ | {"BUILD": programs, "MUTATION": bug},
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              timeout=10 * PATIENCE, check=False)
    assert done.returncode == 1 and LAST_LINE not in done.stdout, done.stdout
    return done.stdout


def test_a_bug_in_forwarding_makes_it_fail():
    told = story_with("FORWARDING")
    assert "Step 3 FAILED" in told, told


@takes_long
def test_a_bug_in_the_election_makes_it_fail():
    told = story_with("ELECTION")
    assert "Step 5 FAILED" in told, told
