"""make coverage: which share of the lines of each folder in src/ the quick tests run. line_coverage.py BUILD-DIRECTORY

It builds with clang's counters, which are mapped from their files. So killed daemons count, and so do children that end without exit(3).
As root, it then also runs the tests of the kind "root". Booted hosts and long tests do not count. WORDS selects tests with real daemons.
"""
import collections
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys

from plans import make, processes
from steps import counted

BUILD = pathlib.Path(sys.argv[1]).resolve()
PROFILES = BUILD / "profiles"
PROGRAMS = ("dlockd", "dlockctl", "dlock-web", "dlock-redis", "dlock-reboot", "dlock-generator", "dlock-address",
            "dlock-check", "dlock-disk", "dlock-gate", "libdlock.so.0")
# All processes of a program share one file (%m), and count directly into it (%c).
COUNTERS = f"-fprofile-instr-generate={PROFILES}/%m%c.profraw -fcoverage-mapping -fprofile-update=atomic -Wno-unused-command-line-argument"
# Some commands have SANITIZE twice, and clang takes the option of -mllvm only once.
SETTINGS = [f"BUILD={BUILD}", "CC=clang-22", "CFLAGS=-O0 -mllvm -runtime-counter-relocation", f"SANITIZE={COUNTERS}"]


def run_tests(name, *commands):
    """A failed test leaves lines out, but the figures are still of use. So this only says how many have failed."""
    path = BUILD / f"{name}.log"
    print(f"running the tests of the column \"{name}\": see {path}", file=sys.stderr, flush=True)
    environment = {key: value for key, value in os.environ.items() if key not in ("MAKEFLAGS", "MFLAGS")}
    with open(path, "w", encoding="utf-8") as log:
        for command in commands:
            subprocess.run([*command, *SETTINGS], stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=environment, check=False)
    passed, failed, _ = counted(path.read_text(encoding="utf-8", errors="replace").splitlines())
    if not passed:
        sys.exit(f"error: no test has passed: see {path}")
    if failed:
        print(f"with the counters, {failed} of {passed + failed} tests have failed", file=sys.stderr)


def read_counters():
    """{folder: Counter with "count" and "covered" lines}. It also writes the source with the count of each line."""
    merged = BUILD / "merged.profdata"
    subprocess.run(["llvm-profdata-22", "merge", "--sparse", "--failure-mode=all", "-o", merged, *PROFILES.iterdir()], check=True)
    inputs = [f"--instr-profile={merged}", BUILD / PROGRAMS[0], *(f"--object={BUILD / name}" for name in PROGRAMS[1:])]
    subprocess.run(["llvm-cov-22", "show", f"--output-dir={BUILD}/lines", *inputs], stderr=subprocess.DEVNULL, check=True)
    report = json.loads(subprocess.check_output(["llvm-cov-22", "export", "--summary-only", *inputs], stderr=subprocess.DEVNULL))
    folders = collections.defaultdict(collections.Counter)
    for file in report["data"][0]["files"]:
        name = os.path.relpath(file["filename"])
        if re.fullmatch(r"src/.*\.c", name):
            for folder in os.path.dirname(name), "total":
                folders[folder].update({key: file["summary"]["lines"][key] for key in ("count", "covered")})
    return folders


def main():
    if not all(map(shutil.which, ("clang-22", "llvm-cov-22", "llvm-profdata-22"))):
        sys.exit("error: make coverage needs: apt-get install clang-22 libclang-rt-22-dev llvm-22")
    shutil.rmtree(PROFILES, ignore_errors=True)
    PROFILES.mkdir(parents=True)
    run_tests("quick", make("all", "unit", "replay", "sim"), processes("test"))
    columns = {"quick": read_counters()}
    if os.geteuid() == 0:
        # Some of these tests run programs as other users, who must be able to count too.
        for file in PROFILES.iterdir():
            file.chmod(0o666)
        run_tests("with-root", processes("root"))
        columns["with-root"] = read_counters()
    print(f"{'folder':24}{'lines':>7}" + "".join(f"{name:>12}" for name in columns))
    for folder, lines in sorted(columns["quick"].items()):
        print(f"{folder:24}{lines['count']:7}" + "".join(f"{100 * each[folder]['covered'] / lines['count']:10.1f} %" for each in columns.values()))
    print(f"Killed daemons count. {os.path.relpath(BUILD)}/lines has the source, with the count of each line.")


if __name__ == "__main__":
    main()
