"""The type hints of the module dlock fit its examples."""
import os
import subprocess
import tempfile
from pathlib import Path

from guides import BACKGROUND, HERE, examples
from kinds import needs_more_packages
from nodes import BUILD, ROOT

PYRIGHT = "pyright@1.1.414"
EXIT_STACKS = """
import contextlib
from typing import assert_type

import dlock

async def main() -> None:
    async with contextlib.AsyncExitStack() as exits:
        assert_type(await exits.enter_async_context(dlock.lock("a")), dlock.Hold)
        assert_type(exits.enter_context(dlock.lock("b")), dlock.Hold)
        assert_type(exits.enter_context(dlock.lock("c").acquire()), dlock.Hold)

def make() -> contextlib.AbstractAsyncContextManager[dlock.Hold]:
    return dlock.lock("a")
"""


def assert_examples_pass(command, environment):
    texts = [EXIT_STACKS, *(example.text for example in examples("dlock-python", HERE, BACKGROUND))]
    with tempfile.TemporaryDirectory() as directory:
        files = [Path(directory, f"example_{number}.py") for number in range(len(texts))]
        for file, text in zip(files, texts, strict=True):
            file.write_text(text, encoding="utf-8")
        done = subprocess.run([*command, *files], cwd=directory, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 0 and len(files) > 5, done.stdout + done.stderr


@needs_more_packages
def test_the_examples_of_the_manual_pass_a_strict_type_checker():
    assert_examples_pass(["mypy", "--strict"], {"MYPYPATH": str(ROOT / "src/python"), "PATH": "/usr/bin"})


@needs_more_packages
def test_the_examples_of_the_manual_pass_pyright():
    """Debian lacks it, so npm installs it once."""
    program = BUILD / "pyright/node_modules/.bin/pyright"
    if not program.exists():
        subprocess.run(["npm", "install", "--no-audit", "--no-fund", "--prefix", BUILD / "pyright", PYRIGHT], stdout=subprocess.DEVNULL, check=True)
    assert_examples_pass([program, "--warnings", "--pythonpath", "/usr/bin/python3"], {"PYTHONPATH": str(ROOT / "src/python"), "PATH": os.environ["PATH"]})
