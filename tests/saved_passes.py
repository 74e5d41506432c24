"""Carries the record of `make long` to another clone: saved_passes.py save|load

`make long` takes half a day on 2 cores, and its record (passes.py) is lost with the build directory.
"save" writes the record into tests/saved_passes.json, which you then commit. "load" makes it the record of another clone.
`make long` itself never reads that file, so in a new clone it runs all steps.
"""
import json
import os
import pathlib
import re
import sys

import passes
import plans

ROOT = pathlib.Path(__file__).resolve().parent.parent
BUILD = pathlib.Path(os.environ.get("BUILD", "build"))
SAVED = pathlib.Path("tests/saved_passes.json")
HASH = re.compile(r"[0-9a-f]{40,64}")


def is_empty(record):
    return not record.has_passed() and not record.count_tests()


def describe_as_data(record):
    """The single tests matter only until their step has passed."""
    has_passed = record.has_passed()
    tests = [] if has_passed else sorted(path.name for path in record.tests.iterdir())
    return {"passed": has_passed, "sources": record.read_sources(), "tests": tests}


def save(version, records):
    steps = {record.directory.name: describe_as_data(record) for record in records.values() if not is_empty(record)}
    if not steps:
        sys.exit(f"error: nothing has passed for version {version} in this clone, so there is nothing to save")
    SAVED.write_text(json.dumps({"version": version, "steps": steps}, indent=1) + "\n", encoding="utf-8")


def is_valid(step):
    """Commits become arguments of git, and tests become the names of files."""
    has_hashes = all(HASH.fullmatch(name) for name in [*step["sources"].keys(), *step["tests"]])
    return has_hashes and len(step["sources"]) > 0 and isinstance(step["passed"], bool)


def read_steps(version):
    try:
        saved = json.loads(SAVED.read_text(encoding="utf-8"))
        saved_version, is_whole = saved["version"], all(map(is_valid, saved["steps"].values()))
    except OSError as error:
        sys.exit(f"error: cannot read {SAVED}: {error.strerror}")
    except (ValueError, KeyError, TypeError, AttributeError):
        is_whole = False
    if not is_whole:
        sys.exit(f"error: {SAVED} is damaged")
    if saved_version != version:
        sys.exit(f"error: {SAVED} is for version {saved_version}, and this is {version}")
    return saved["steps"]


def restore(record, step):
    """In this order, an interruption leaves no pass without its source."""
    record.tests.mkdir(parents=True)
    record.write_sources(step["sources"])
    for name in step["tests"]:
        (record.tests / name).touch()
    if step["passed"]:
        record.passed.touch()


def load(version, records):
    steps = read_steps(version)
    # A step may have failed here since it was saved, and must not get its old pass back.
    if any(record.directory.exists() for record in records.values()):
        sys.exit(f"error: this clone has a record of its own: remove {BUILD}/passed to replace it")
    for record in records.values():
        if step := steps.pop(record.directory.name, None):
            restore(record, step)
    for name in steps:
        print(f"{name} is left out, because it ran with another command or another number of cores")


def main():
    action = {("save",): save, ("load",): load}.get(tuple(sys.argv[1:]))
    if not action:
        sys.exit("error: expected save or load")
    os.chdir(ROOT)
    version = passes.find_version()
    records = passes.find_records(BUILD, version, plans.steps_of(plans.long()))
    action(version, records)
    print(*passes.summarize(version, records), sep="\n")


if __name__ == "__main__":
    main()
