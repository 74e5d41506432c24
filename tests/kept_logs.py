"""Keeps the logs of a failed test in build/log/failed, although its nodes and their directories are gone.

A test can still fail after its cluster has ended. So each cluster hands its logs over when it ends, and they wait in
memory until the runner knows the result. A process runs one test at a time.
"""
import contextlib
import os
import pathlib
import re
import shutil

FAILED = pathlib.Path(__file__).resolve().parents[1] / os.environ.get("BUILD", "build") / "log/failed"
# Of a longer log, only the end is kept.
LOG_BYTES_MAX = 1 << 20

# The logs of the running test, by their relative paths.
logs = {}


def forget():
    logs.clear()


def add(path, content):
    logs[path] = content[-LOG_BYTES_MAX:]


def add_directory(top):
    """Adds each file below it that is named "log" or "*.log"."""
    for folder, _, names in os.walk(top):
        for path in (pathlib.Path(folder, name) for name in names if name == "log" or name.endswith(".log")):
            with contextlib.suppress(OSError):
                if path.is_file():
                    add(path.relative_to(top.parent), path.read_bytes())


def write(title):
    """Writes the logs in the place of those of this test's last failure. Returns lines that say where they are."""
    directory = FAILED / re.sub(r"\W+", "-", title)[:200]
    shutil.rmtree(directory, ignore_errors=True)
    try:
        for path, content in logs.items():
            (directory / path).parent.mkdir(parents=True, exist_ok=True)
            (directory / path).write_bytes(content)
    except OSError as error:
        return [f"  cannot keep its logs: {error}"]
    return [f"  its logs: {directory}"] if logs else []
