"""pip installs the module as dlock-python(7) says, with Debian's setuptools and without an index."""
import os
import pathlib
import re
import shutil
import subprocess
import tempfile

from guides import text_of
from kinds import needs_more_packages
from nodes import BUILD, ROOT, STEADY, Cluster
from programs import FOR_PYTHON, run

DEBIANS_PYTHON = "/usr/bin/python3"
OFFLINE = {"PIP_NO_INDEX": "1", "PIP_CONFIG_FILE": os.devnull, "PIP_NO_CACHE_DIR": "1"}
TAKE_LOCK = """
import dlock, importlib.metadata, importlib.resources, sys
assert dlock.__file__.startswith(sys.prefix) and importlib.resources.files(dlock).joinpath("py.typed").is_file()
assert "LICENSE" in [file.name for file in importlib.metadata.files("dlock-client")]
with dlock.lock("backup"):
    print(dlock.check("backup").lock, importlib.metadata.version("dlock-client"))
"""


def type_in(line, directory, venv=""):
    environment = {"PATH": f"{venv}/bin:/usr/bin", "HOME": str(directory)} | OFFLINE
    done = subprocess.run(["sh", "-ec", line], cwd=directory, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"{line}:\n{done.stdout}{done.stderr}"


def make_repository(directory):
    source = directory / "dlock"
    shutil.copytree(ROOT / "src/python", source / "src/python", symlinks=True, ignore=shutil.ignore_patterns("__pycache__", "build", "*.egg-info"))
    shutil.copy(ROOT / "LICENSE", source)
    type_in("git init -q; git add .; git -c user.name=test -c user.email=test@example.org commit -q -m test", source)
    return source


def assert_takes_lock(cluster, venv):
    version = subprocess.run([BUILD / "dlockctl", "--version"], capture_output=True, text=True, check=True).stdout.split()[1]
    # -I ignores PYTHONPATH, which names the source.
    assert run(cluster, TAKE_LOCK, command=(venv / "bin/python", "-I", "-c")) == [f"backup {version}"]


@needs_more_packages
def test_pip_installs_the_module_from_git_and_from_a_wheel():
    _, from_git, make_wheel, from_wheel = re.findall(r"`(pip (?:install|wheel) (?!dlock`).*?)`", text_of("dlock-python"))
    with tempfile.TemporaryDirectory() as scratch, Cluster(followers=0, settings=STEADY) as cluster:
        directory = pathlib.Path(scratch)
        source, builder, plain = make_repository(directory), directory / "builder", directory / "plain"
        # Debian's own pip works on both, because a copy of pip takes seconds to install.
        type_in(f"{DEBIANS_PYTHON} -m venv --without-pip --system-site-packages {builder}", directory)
        type_in(f"python -m {from_git.replace('/srv/dlock', str(source))} --no-build-isolation", directory, builder)
        assert_takes_lock(cluster, builder)

        type_in(f"python -m {make_wheel} --no-build-isolation", source, builder)
        type_in(f"{DEBIANS_PYTHON} -m venv --without-pip {plain}", directory)
        type_in(from_wheel.replace("pip", f"{DEBIANS_PYTHON} -m pip --python {plain}"), source)
        assert_takes_lock(cluster, plain)


def test_without_the_library_the_import_names_its_package():
    with tempfile.TemporaryDirectory() as directory:
        # This empty file also hides a library that the machine has.
        pathlib.Path(directory, "libdlock.so.0").touch()
        done = subprocess.run([DEBIANS_PYTHON, "-c", "import dlock"], env=FOR_PYTHON | {"LD_LIBRARY_PATH": directory},
                              capture_output=True, text=True, check=False)
    last = done.stderr.splitlines()[-1]
    assert last.startswith("ImportError: ") and "install the package libdlock0" in last, done.stderr
