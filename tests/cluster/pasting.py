"""What a command gets if a person pastes it into a shell."""
import os
import pathlib
import subprocess
import tempfile

from nodes import PATIENCE

SHELLS = ["bash", "--norc", "-c"], ["dash", "-c"], ["zsh", "-f", "-c"], ["fish", "--no-config", "-c"]
# A part of some of these is a command that makes a file.
NAMES = ("a\\';touch ran;echo \\'", "end\\", "a\\\\b", "a\\x2db", "it's", "$(touch ran)`touch ran`(touch ran)", "%self", "~ {a,b} * ! #", "two  spaces",
         "-\\", "a\u200bb", "\u200d\ufe0f", "é\u200b\u200d", "a\\\u202eb%s", "no\u00a0break", "\U000e0041 \U0001f468\u200d\U0001f469")


def assert_pasted(line, *words):
    """In each shell, the line calls dlockctl with exactly these words, and does nothing else."""
    with tempfile.TemporaryDirectory() as directory:
        top = pathlib.Path(directory)
        (top / "dlockctl").write_text("#!/bin/sh\nprintf '%s\\0' \"$@\"\n")
        (top / "dlockctl").chmod(0o755)
        environment = {"PATH": f"{top}:{os.environ['PATH']}", "HOME": directory, "LANG": "C.UTF-8"}
        for shell in SHELLS:
            done = subprocess.run([*shell, line], capture_output=True, cwd=top, env=environment, timeout=PATIENCE, check=False)
            assert (done.stdout.decode().split("\0")[:-1], done.stderr) == (list(words), b""), (shell[0], line)
            assert not (top / "ran").exists(), (shell[0], line)


def as_operand(name):
    return ["--", name] if name.startswith("-") else [name]
