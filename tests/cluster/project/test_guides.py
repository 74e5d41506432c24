"""The examples of the guides do what they say, typed in by any user: see tests/guides.py."""
import contextlib
import os
import re
import shlex
import signal
import subprocess
import sys
import tempfile

from builds import make
from nodes import DLOCKCTL, PATIENCE, ROOT, Cluster, wait_until
from programs import FOR_PYTHON
from runs import environment_of

sys.path.append(str(ROOT / "tests"))
from guides import BACKGROUND, BLOCK, HERE, Example, examples, names, other_ways, prints, text_of

# Programs of the reader: each notes how it was called.
PROGRAMS = {name: "" for name in ("backup.sh", "read-it", "write-it", "build-it", "move-it", "systemctl")}
PROGRAMS |= {"migrate.sh": "", "renew.sh": "", "purge.sh": ""}
PROGRAMS |= {"make-report": "echo a report", "app": "exec sleep infinity"}
GRANTED = re.compile(r"granted.*?, token (\d+)")


class Reader:
    """Types in one example after the other."""

    def __init__(self, cluster, stack):
        self.home, self.stack, self.token, self.count = cluster.directory / "reader", stack, "0", 0
        programs = self.home / "bin"
        programs.mkdir(parents=True)
        (programs / "dlockctl").symlink_to(DLOCKCTL)
        for name, lines in PROGRAMS.items():
            (programs / name).write_text(f'#!/bin/sh\necho "{name} $*" >>"$CALLS"\n{lines}\n')
            (programs / name).chmod(0o755)
        self.environment = environment_of(cluster, CALLS=str(self.home / "calls"), SHELL="/bin/sh", NO_COLOR="1")
        self.environment["PATH"] = f"{programs}:{self.environment['PATH']}"

    def calls(self, name):
        calls = self.home / "calls"
        return sum(line.split()[0] == name for line in calls.read_text().splitlines()) if calls.exists() else 0

    def type_in(self, example):
        """1234 in an example is the token that came last."""
        called = {name: self.calls(name) for name in PROGRAMS if name in re.findall(r"[\w./-]+", example.text)}
        text = example.text.replace("1234", self.token)
        self.count += 1
        command, more = ([sys.executable, "-c"], FOR_PYTHON) if example.language == "python" else (["sh", "-ec"], {})
        command.append(text)
        if example.output and example.where != BACKGROUND:
            command = ["script", "-qec", f"stty cols 100; {shlex.join(command)}", "/dev/null"]
        with open(self.home / f"output-{self.count}", "w", encoding="utf-8") as file:
            process = subprocess.Popen(command, cwd=self.home, env=self.environment | more, stdin=subprocess.DEVNULL, stdout=file,
                                       stderr=subprocess.STDOUT, start_new_session=True)
            if example.where == BACKGROUND:
                self.stack.callback(self.end, process, text)
            else:
                assert process.wait(PATIENCE) == example.status, f"{text}\n{self.output()}"
        wait_until(lambda: all(self.calls(name) > count for name, count in called.items()), lambda: f"{list(called)} to run:\n{text}\n{self.output()}")
        if example.output is not None:
            wait_until(lambda: prints(example.output, self.output()), lambda: f"{text}\n{self.output()}\nis not\n{example.output}",
                       PATIENCE if example.where else 0)
        self.token = (GRANTED.findall(self.output()) or [self.token])[-1]

    def output(self):
        return (self.home / f"output-{self.count}").read_text(encoding="utf-8")

    def end(self, process, text):
        """It went on until now."""
        goes_on = process.poll() is None
        os.killpg(process.pid, signal.SIGTERM)
        process.wait(PATIENCE)
        assert goes_on, text


def follow(name):
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        reader = Reader(cluster, stack)
        for example in examples(name, HERE, BACKGROUND):
            reader.type_in(example)


def test_the_examples_of_dlock_jobs_reference():
    follow("dlock-jobs-reference")


def test_the_other_ways_of_dlock_jobs_run_their_command_once():
    _, *commands = other_ways()
    assert len(commands) == 3, commands
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        reader = Reader(cluster, stack)
        for command in commands:
            reader.type_in(Example("", HERE, f"{command}\n{command}"))
            assert reader.calls(command.split()[-1]) == 1, reader.output()


def test_the_examples_of_dlock_locks():
    follow("dlock-locks")


def test_the_examples_of_dlock_python():
    follow("dlock-python")


def test_the_guides_become_manual_pages():
    with tempfile.TemporaryDirectory() as scratch:
        make(f"BUILD={scratch}", *(f"{scratch}/man/{name}.7" for name in names()))
        for name in names():
            with open(f"{scratch}/man/{name}.7", encoding="utf-8") as file:
                page = file.read()
            # By its first line man(1) knows that there are tables.
            assert page.startswith("'\\\" t\n") and f'.TH "{name}" "7"' in page, page
            # What whatis(1) and apropos(1) read.
            assert re.search(rf"^\.SH NAME\n(\.\w+\n)?{re.escape(name)} \\?- \w", page.replace(r"\-", "-"), re.M), page
            assert page.count("\n.EX\n") == len([block for block in BLOCK.finditer(text_of(name)) if not block["heading"]]), page
            assert "```" not in page and "<!--" not in page, page


def test_the_readme_becomes_a_manual_page():
    with tempfile.TemporaryDirectory() as scratch:
        make(f"BUILD={scratch}", f"{scratch}/man/dlock.7")
        with open(f"{scratch}/man/dlock.7", encoding="utf-8") as file:
            page = file.read().replace(r"\-", "-")
    assert re.search(r"^\.SH NAME\n(\.\w+\n)?dlock - \w", page, re.M) and "dlockctl create 10.0.0.1" in page, page
    assert not any(words in page for words in ("make test", "make deb", "uild and", "build/", "column", "CHANGELOG", ".md", ".png")), page


def test_each_rule_that_turns_the_readme_into_a_manual_page_still_applies():
    """If a sentence of the README changes, its rule would miss it in silence."""
    def convert(rules):
        return subprocess.check_output(["sed", "-e", "\n".join(rules), ROOT / "README.md"])

    rules = (ROOT / "packaging/readme.sed").read_text(encoding="utf-8").splitlines()
    assert not [rule for rule in rules if rule.startswith(("s", "/")) and convert(each for each in rules if each != rule) == convert(rules)]


def test_no_guide_has_examples_that_are_not_run():
    followed = {name.removeprefix("test_the_examples_of_").replace("_", "-") for name in globals() if name.startswith("test_the_examples_of_")}
    assert {name for name in names() if examples(name, HERE, BACKGROUND)} == followed


def test_ci_installs_what_the_readme_installs():
    """README.md installs the build dependencies of the Debian packages."""
    ci = set(re.sub("#.*", "", (ROOT / ".ci/packages.txt").read_text(encoding="utf-8")).split())
    control = (ROOT / "packaging/debian/control").read_text(encoding="utf-8")
    build = set(re.findall(r"^(?:Build-Depends:)? +([\w.+-]+)", control.split("\nStandards-Version")[0], re.M))
    assert build - ci == {"debhelper-compat"}, build - ci


def test_the_measurements_support_what_the_readme_says_of_speed():
    claim = "faster than ZooKeeper and etcd at each load, also in the 99th percentile, and more than twice as fast with 64 clients"
    assert claim in (ROOT / "README.md").read_text(encoding="utf-8")
    page = (ROOT / "tests/bench/README.md").read_text(encoding="utf-8").split("\n## dlock and its peers\n")[1].split("\n## ")[0]
    ratios = {line.split("|")[1].strip(): min(map(float, found[1:3]))
              for line in page.splitlines()
              if len(found := re.findall(r"\(([\d.]+)\) \|", line)) == 4}
    assert min(ratios.values()) > 1 and ratios["64"] > 2, ratios

    table = page.split("The 99th percentile of an operation")[1].split("\n\n")[1]
    heads, _, *rows = (line.strip("| ").split(" | ") for line in table.splitlines())
    assert [row[0] for row in rows] == list(ratios), rows
    for row in rows:
        assert float(row[1]) < min(float(row[heads.index(peer)]) for peer in ("ZooKeeper", "etcd")), row
