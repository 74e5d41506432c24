"""Advice that repeats the user's command keeps its arguments and options. These tests paste it into a shell."""
import json
import re
import shlex

from dev_nodes import Programmer, finish
from nodes import wait_until

ARGUMENTS = ["--dry-run", "two words", "it's", "$HOME", "*", "", "-v", "-v", "--", "a\nb", "--wait"]


def prepare(ann: Programmer) -> str:
    """Returns the option without which no command finds the node."""
    nowhere = ann.variables["DLOCK_SERVER"]
    ann.start_node()
    server, ann.variables["DLOCK_SERVER"] = ann.variables["DLOCK_SERVER"], nowhere
    (ann.home / "deploy.sh").write_text('#!/bin/sh\nprintf "<%s>" "$@"\n')
    (ann.home / "deploy.sh").chmod(0o755)
    return f"--server {server}"


def advice_of(ann: Programmer, line: str, status: int = 2) -> str:
    """Types the line on a terminal."""
    screen = ann.run("script", "-qec", f"dlockctl {line}", "/dev/null", status=status)
    found = re.search(r"(?:expected:?|write:|run:) (dlockctl .*?)(?:, or --exact-name.*)?$", screen, re.M)
    assert found, screen
    return found[1]


def paste(ann: Programmer, line: str, status: int = 0) -> str:
    return ann.run("bash", "-ec", line, status=status)


def test_the_advised_run_waits_and_passes_all_arguments() -> None:
    with Programmer() as ann:
        server = prepare(ann)
        paste(ann, f"dlockctl {server} lock 'my shop'")
        run = ann.start("bash", "-c", advice_of(ann, f"{server} lock --wait 'my shop' -- ./deploy.sh {shlex.join(ARGUMENTS)}"))
        wait_until(lambda: json.loads(paste(ann, f"dlockctl {server} show --json 'my shop'"))["waiting"], "the run to wait")
        paste(ann, f"dlockctl {server} unlock 'my shop'")
        assert finish(run).endswith("".join(f"<{word}>" for word in ARGUMENTS))


def test_the_advised_run_has_the_options_that_run_takes() -> None:
    with Programmer() as ann:
        server = prepare(ann)
        for typed, advised in (
            ("--wait=5s --ttl 1min --note 'a b' db -- ./deploy.sh x", "--wait=5s --ttl 1min --note 'a b' db -- ./deploy.sh x"),
            ("-jt9s --sha --lock-delay=2s db ./deploy.sh x", "--timeout 9s --shared --lock-delay 2s db -- ./deploy.sh x"),
            ("--client ann --hold-for $$ --verbose --once-per 1h db ./deploy.sh x", "--once-per 1h db -- ./deploy.sh x"),
            ("db sh -c './deploy.sh x' --wait", "--wait db -- sh -c './deploy.sh x'"),
            ("--slots 2 db 'cd . && ./deploy.sh' x", "--slots 2 db -- sh -c 'cd . && ./deploy.sh x'"),
            ("5 --wait ./deploy.sh x", "--wait -- 5 -- ./deploy.sh x"),
            ("-- -db ./deploy.sh x", "-- -db -- ./deploy.sh x"),
        ):
            line = advice_of(ann, f"lock {server} {typed}")
            assert line == f"dlockctl run {server} {advised}"
            assert "<x>" in paste(ann, line)


def test_the_warning_keeps_all_locks() -> None:
    with Programmer() as ann:
        server = prepare(ann)
        line = advice_of(ann, f"lock {server} -q db files -- ./deploy.sh --dry-run", status=0)
        paste(ann, f"dlockctl {server} unlock db")
        assert paste(ann, f"! {line}") == ""
        paste(ann, f"dlockctl {server} unlock files")
        assert paste(ann, line) == "<--dry-run>"


def test_a_run_without_a_name_keeps_all_arguments() -> None:
    with Programmer() as ann:
        line = advice_of(ann, f"run {prepare(ann)} --wait -- ./deploy.sh {shlex.join(ARGUMENTS)}", status=125)
        assert paste(ann, line) == "".join(f"<{word}>" for word in ARGUMENTS)


def test_the_advised_rule_goes_to_the_same_server() -> None:
    with Programmer() as ann:
        server = prepare(ann)
        paste(ann, advice_of(ann, f"allow {server} / root", status=0))
        rules = paste(ann, f"dlockctl allow {server} --json")
        assert '"*"' in rules and '"/"' not in rules, rules


def test_the_advice_for_a_preview_of_a_job_writes_nothing() -> None:
    with Programmer() as ann:
        line = advice_of(ann, f"job add {prepare(ann)} --print backup @daily -- A=b echo 'a\tb'", status=127)
        assert " --print " in line and "?" not in line, line
        assert "Nothing was written" in paste(ann, line)
