"""Puts libdlock into the wheel, and its source into the sdist. pyproject.toml has all other settings.

If this machine cannot build the library, the wheel has only Python, and needs the package libdlock0. So does `pip install -e`.
Neither `make install` nor Debian's python3-dlock uses this file.
"""
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:                                           # Debian 12's setuptools has no type hints
    setup: Any
    sdist: Any
    bdist_wheel: Any
else:
    from setuptools import setup
    from setuptools.command.sdist import sdist

    try:
        from setuptools.command.bdist_wheel import bdist_wheel
    except ImportError:                                     # before setuptools 70.1
        from wheel.bdist_wheel import bdist_wheel

HERE = Path(__file__).resolve().parent
# An sdist has a copy of the Makefile and of C_FOLDERS in this folder.
C_IN_SDIST = "c"
C_ROOT = HERE / C_IN_SDIST if (HERE / "PKG-INFO").exists() else HERE.parent.parent
C_FOLDERS = "include", "src/base", "src/config", "src/format", "src/libdlock", "src/wire"
LIBRARY = "libdlock.so.0"
# These are linked statically. Their licenses ask for a notice in each copy.
LINKED = "libinih", "libmd"
PARTS_OF_GLIBC = re.compile(r"lib(c|m|dl|rt|pthread|anl|resolv)\.so\.\d+|ld(64|-linux[\w-]*)\.so\.\d+")


def build_library(package: Path) -> None:
    """Makes that folder, with the library and the notices of what it links. Raises OSError or CalledProcessError."""
    # A copy of this folder can lie below the Makefile of another project.
    if not (C_ROOT / "src/libdlock").is_dir():
        raise FileNotFoundError(f"{C_ROOT} lacks the source of libdlock")
    package.mkdir()
    for name in LINKED:
        shutil.copyfile(f"/usr/share/doc/{name}-dev/copyright", package / f"{name}.copyright")
    with tempfile.TemporaryDirectory() as build:
        variables = (
            f"BUILD={build}",
            "MISSING_TOOLS=$(MISSING_COMPILER)",            # it would ask for pkg-config, and the libraries of all programs
            "MISSING_LIBRARIES=",
            "SANITIZE=",
            f"CFLAGS={os.environ.get('CFLAGS', '-O2')}",
            f"LDFLAGS={os.environ.get('LDFLAGS', '')} -s -Wl,-z,defs",
            "LIBDLOCK_LIBS=" + " ".join(f"-l:{name}.a" for name in LINKED),
        )
        # If a make has started pip, its options are not meant for this one.
        subprocess.run(["make", f"-j{len(os.sched_getaffinity(0))}", *variables, f"{build}/{LIBRARY}"],
                       cwd=C_ROOT, env={**os.environ, "MAKEFLAGS": ""}, check=True)
        shutil.copy(f"{build}/{LIBRARY}", package)


def find_system(library: Path) -> str:
    """Returns "manylinux_2_34" for a library that needs glibc 2.34 and nothing else, so that pip refuses an older system.

    If it needs more, the result is "linux", which promises nothing about other machines.
    """
    text = subprocess.check_output(["readelf", "--wide", "--dynamic", "--version-info", library], env={**os.environ, "LC_ALL": "C"}, text=True)
    libraries = re.findall(r"\(NEEDED\).*\[(.*)\]", text)
    # glibc 2.36 has added this version, for packed relocations.
    needs = text.partition("Version needs section")[2].replace("GLIBC_ABI_DT_RELR", "GLIBC_2.36")
    minors = [int(minor) for minor in re.findall(r"Name: GLIBC_2\.(\d+)", needs)]
    if minors and len(minors) == needs.count("Name: ") and all(map(PARTS_OF_GLIBC.fullmatch, libraries)):
        return f"manylinux_2_{max(minors)}"
    return "linux"


class Wheel(bdist_wheel):  # type: ignore[misc]
    system: str | None = None                               # None: the wheel has no library

    def run(self) -> None:
        # setuptools adds the Python files to this folder, and packs it. A new one has nothing of an earlier build.
        with tempfile.TemporaryDirectory() as self.bdist_dir:
            self.add_library(Path(self.bdist_dir, "dlock"))
            super().run()

    def add_library(self, package: Path) -> None:
        try:
            build_library(package)
            self.system = find_system(package / LIBRARY)
        except (OSError, subprocess.CalledProcessError) as error:
            shutil.rmtree(package, ignore_errors=True)
            print(f"warning: libdlock was not built, so the module needs the package libdlock0: {error}", file=sys.stderr)
        else:
            self.root_is_pure = False
            self.distribution.has_ext_modules = lambda: True

    def get_tag(self) -> tuple[str, str, str]:
        """The module uses ctypes, so one wheel serves all versions of Python."""
        platform = super().get_tag()[2]                     # "any", or such as "linux_x86_64"
        return "py3", "none", re.sub("^linux", self.system, platform) if self.system else platform


class Source(sdist):  # type: ignore[misc]
    def make_release_tree(self, base_dir: str, files: list[str]) -> None:
        super().make_release_tree(base_dir, files)
        if (C_ROOT / "src/libdlock").is_dir():
            for folder in C_FOLDERS:
                shutil.copytree(C_ROOT / folder, Path(base_dir, C_IN_SDIST, folder))
            shutil.copy(C_ROOT / "Makefile", Path(base_dir, C_IN_SDIST))


if __name__ == "__main__":
    setup(cmdclass={"bdist_wheel": Wheel, "sdist": Source})
