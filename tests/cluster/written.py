"""Private texts from their real writers in src/format. written.c lists them."""
import subprocess

from nodes import BUILD


def written(*words):
    return subprocess.check_output([BUILD / "tests/written", *words], text=True)
