"""Commands that wait in the queue of a lock."""
import contextlib
import json
import subprocess

from commands import tool
from nodes import DLOCKCTL, wait_until
from runs import environment_of


@contextlib.contextmanager
def started(cluster, *arguments):
    options = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True}
    with subprocess.Popen([DLOCKCTL, *arguments], env=environment_of(cluster), **options) as process:
        try:
            yield process
        finally:
            process.kill()


def queue_of(cluster, lock="x"):
    status, out, _ = tool(cluster, "--json", "show", "--consistent", lock)
    return [row["waiter"] for row in json.loads(out)["queue"] or []] if status == 0 else []


def wait_for_queue(cluster, count):
    return wait_until(lambda: len(queue := queue_of(cluster)) == count and queue, f"{count} clients wait")
