"""The source as git for Windows checks it out: with its line ends, and without symbolic links."""
import contextlib
import os
import pathlib
import subprocess
import tempfile
from collections.abc import Iterator

ROOT = pathlib.Path(__file__).resolve().parents[1]


@contextlib.contextmanager
def windows_checkout(*paths: str) -> Iterator[pathlib.Path]:
    """Commits these paths of the working tree to a new repository, and yields a clone of that."""
    with tempfile.TemporaryDirectory() as scratch:
        def git(*words: str) -> None:
            settings = "-c core.autocrlf=true -c core.safecrlf=false -c user.name=Ann -c user.email=ann@example.org".split()
            subprocess.run(["git", *settings, *words], cwd=ROOT, env={"PATH": os.environ["PATH"]}, check=True)

        origin = f"--git-dir={scratch}/origin", f"--work-tree={ROOT}"
        git("init", "-q", "--bare", f"{scratch}/origin")
        git(*origin, "add", *paths, *map(str, ROOT.glob(".gitattributes")))
        git(*origin, "commit", "-q", "-m", "The source")
        git("clone", "-q", "-c", "core.symlinks=false", f"{scratch}/origin", f"{scratch}/clone")
        yield pathlib.Path(scratch, "clone")
