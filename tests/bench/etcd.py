"""Gets the newest etcd that Debian has released, also on an older Debian, and without root.

apt downloads the package with a list of sources of its own, and checks its signature. Nothing is installed.
"""
import pathlib
import shutil
import subprocess
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "system"))
import base

SUITE = "trixie"
KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg"


def run(command: list[str], directory: pathlib.Path) -> None:
    done = subprocess.run(command, cwd=directory, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    if done.returncode:
        reason = done.stderr.strip().rpartition("\n")[2]
        raise base.Unable(f"{command[0]} failed: {reason}")


def download(directory: pathlib.Path) -> pathlib.Path:
    """Unpacks the package in this empty directory, and returns its program."""
    (directory / "sources.list").write_text(f"deb [signed-by={KEYRING}] {base.mirror()} {SUITE} main\n")
    (directory / "lists").mkdir()
    (directory / "empty").mkdir()
    settings = {"Dir::Etc::SourceList": directory / "sources.list", "Dir::Etc::SourceParts": directory / "empty",
                "Dir::State::Lists": directory / "lists", "Dir::Cache": directory, "Acquire::Languages": "none"}
    apt = ["apt-get", "-q", *(f"--option={key}={value}" for key, value in settings.items())]
    run([*apt, "--error-on=any", "update"], directory)
    run([*apt, "download", f"etcd-server/{SUITE}"], directory)
    run(["dpkg-deb", "--extract", str(next(directory.glob("*.deb"))), "files"], directory)
    program = directory / "files/usr/bin/etcd"
    run([str(program), "--version"], directory)  # fails if it needs a newer C library than this machine has
    return program


def get_program(build: pathlib.Path) -> pathlib.Path:
    """The first call downloads it into this directory."""
    program = build.resolve() / f"etcd-{SUITE}"
    if not program.exists():
        print(f"downloading etcd of {base.SUITES[SUITE]}, once", file=sys.stderr, flush=True)
        with tempfile.TemporaryDirectory(dir=program.parent) as directory:
            try:
                shutil.move(download(pathlib.Path(directory)), program)
            except base.Unable as error:
                sys.exit(f"cannot get etcd of {base.SUITES[SUITE]}: {error}")
    return program
