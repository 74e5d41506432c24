"""pip installs the module as dlock-python(7) says, with Debian's setuptools and without an index."""
import contextlib
import os
import pathlib
import platform
import re
import shutil
import subprocess
import tempfile
import zipfile

from guides import text_of
from kinds import needs_more_packages, takes_long
from nodes import BUILD, ROOT
from programs import FOR_PYTHON, run_alone

DEBIANS_PYTHON = "/usr/bin/python3"
OFFLINE = {"PIP_NO_INDEX": "1", "PIP_CONFIG_FILE": os.devnull, "PIP_NO_CACHE_DIR": "1"}
FROM_DIRECTORY, FROM_GIT, FROM_SDIST, FROM_WHEEL = re.findall(r"\| `(pip install .*?)` \|", text_of("dlock-python"))
BUNDLE = ["libdlock.so.0", "libinih.copyright", "libmd.copyright"]
TAKE_LOCK = """
import dlock, importlib.metadata, importlib.resources, sys
assert dlock.__file__.startswith(sys.prefix) and importlib.resources.files(dlock).joinpath("py.typed").is_file()
assert "LICENSE" in [file.name for file in importlib.metadata.files("dlock-client")]
with dlock.lock("backup"):
    print(dlock.check("backup").lock, importlib.metadata.version("dlock-client"))
"""


def type_in(line, source, status=0):
    """Returns all output. Debian's own pip works on the environment, because a copy of pip takes seconds to install."""
    environment = {"PATH": f"{source.parent}/venv/bin:/usr/bin", "HOME": str(source.parent), "CFLAGS": "-O0"} | OFFLINE
    line = line.replace("pip install", "python -m pip install --no-build-isolation").replace("/srv/dlock", str(source))
    done = subprocess.run(["sh", "-ec", line], cwd=source, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == status, f"{line}:\n{done.stdout}{done.stderr}"
    return done.stdout + done.stderr


@contextlib.contextmanager
def fresh_source():
    """A copy of the source, with a virtual environment beside it."""
    with tempfile.TemporaryDirectory() as scratch:
        source = pathlib.Path(scratch, "dlock")
        for folder in "include", "packaging", "src":
            shutil.copytree(ROOT / folder, source / folder, symlinks=True, ignore=shutil.ignore_patterns("__pycache__", "build", "*.egg-info"))
        for file in "LICENSE", "Makefile":
            shutil.copy(ROOT / file, source)
        type_in(f"{DEBIANS_PYTHON} -m venv --without-pip --system-site-packages ../venv", source)
        yield source


def installed_bundle(source):
    (package,) = source.parent.glob("venv/lib/*/site-packages/dlock")
    return sorted(package.glob("lib*"))


def assert_takes_lock(source, libraries):
    version = subprocess.run([BUILD / "dlockctl", "--version"], capture_output=True, text=True, check=True).stdout.split()[1]
    # -I ignores PYTHONPATH, which names the source.
    command = "env", f"LD_LIBRARY_PATH={libraries}", source.parent / "venv/bin/python", "-I", "-c"
    assert run_alone(TAKE_LOCK, command=command) == [f"backup {version}"]


def assert_needs_no_package(source):
    bundle = installed_bundle(source)
    assert [file.name for file in bundle] == BUNDLE
    assert b"Ben Hoyt" in bundle[1].read_bytes() and b"Aaron D. Gifford" in bundle[2].read_bytes()
    # These empty files hide the libraries that the machine has.
    for name in "libdlock.so.0", "libinih.so.1", "libmd.so.0":
        (source.parent / name).touch()
    assert_takes_lock(source, source.parent)


def assert_uses_the_package(source):
    assert installed_bundle(source) == []
    assert_takes_lock(source, BUILD)


@needs_more_packages
def test_pip_builds_the_library_from_git():
    with fresh_source() as source:
        type_in("git init -q; git add .; git -c user.name=test -c user.email=test@example.org commit -q -m test", source)
        type_in(FROM_GIT, source)
        assert_needs_no_package(source)


@needs_more_packages
def test_without_a_compiler_pip_installs_a_module_for_libdlock0():
    with fresh_source() as source:
        assert "libdlock was not built" in type_in(f"PATH={source.parent}/venv/bin {FROM_DIRECTORY} -v", source)
        assert_uses_the_package(source)
        assert "apt-get install clang-22" in type_in("make wheel CC=missing", source, status=2)


@takes_long
def test_pip_builds_the_same_from_the_sdist_as_make_wheel():
    with fresh_source() as source:
        type_in("make wheel && rm -r Makefile include src", source)
        (wheel,) = source.glob("build/wheel/*.whl")
        for line in FROM_WHEEL, FROM_SDIST:
            type_in(line, source)
            assert_needs_no_package(source)
            library = installed_bundle(source)[0]
            assert library.read_bytes() == zipfile.Path(wheel, "dlock/libdlock.so.0").read_bytes()
            newest = max(map(int, re.findall(r"@GLIBC_2\.(\d+)", type_in(f"nm -D {library}", source))))
            assert wheel.name.endswith(f"-py3-none-manylinux_2_{newest}_{platform.machine()}.whl")
            type_in("python -m pip uninstall -y dlock-client", source)


@takes_long
def test_a_build_does_not_depend_on_the_one_before():
    with fresh_source() as source:
        again = f"{FROM_DIRECTORY} --force-reinstall --no-cache-dir"
        type_in(f"CC=missing {FROM_DIRECTORY}", source)
        assert_uses_the_package(source)
        type_in(again, source)
        assert_needs_no_package(source)

        type_in("echo '#error the library is missing' >include/ini.h", source)
        type_in(again, source)
        assert_uses_the_package(source)
        type_in("mv include/ini.h src/libdlock/broken.c", source)
        assert "wheel: error: libdlock was not built" in type_in("make wheel", source, status=2) and not (source / "build/wheel").exists()

        type_in("rm src/libdlock/broken.c && pip install -e ./src/python", source)
        assert not list(source.rglob("libdlock.so.0"))


@needs_more_packages
def test_the_tag_follows_from_what_the_library_needs():
    cases = (("getrandom", "", "manylinux_2_25"), ("closefrom", "", "manylinux_2_34"), ("arc4random", "", "manylinux_2_36"),
             ("getrandom", "-Wl,--no-as-needed -linih", "linux"), ("SHA256Init", "-lmd", "linux"))
    with tempfile.TemporaryDirectory() as directory:
        for number, (function, options, _) in enumerate(cases):
            code = f'void {function}(void); const char *call(void) {{ {function}(); return "GLIBC_2.99"; }}'
            subprocess.run(["gcc", "-shared", "-fPIC", "-x", "c", "-", "-o", f"{directory}/{number}", *options.split()], input=code, text=True, check=True)
        program = "import setup, sys; print(*map(setup.find_system, sys.argv[1:]))"
        found = subprocess.check_output([DEBIANS_PYTHON, "-Bc", program, *sorted(pathlib.Path(directory).iterdir())], cwd=ROOT / "src/python", text=True)
    assert found.split() == [system for _, _, system in cases]


def test_without_the_library_the_import_names_its_package():
    with tempfile.TemporaryDirectory() as directory:
        # This empty file also hides a library that the machine has.
        pathlib.Path(directory, "libdlock.so.0").touch()
        done = subprocess.run([DEBIANS_PYTHON, "-c", "import dlock"], env=FOR_PYTHON | {"LD_LIBRARY_PATH": directory},
                              capture_output=True, text=True, check=False)
    last = done.stderr.splitlines()[-1]
    assert last.startswith("ImportError: ") and "install the package libdlock0" in last, done.stderr
