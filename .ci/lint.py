"""Lints the files that are younger than the linters: lint.py COMPILER-FLAG...

clang-format, clang-tidy, shellcheck and ruff read all of them, mypy the Python outside tests/. Files that existed
before are exempt, except from the warnings of clang. "lint.py --format" formats the C files, and checks nothing.
"""
import concurrent.futures
import json
import os
import pathlib
import platform
import re
import shutil
import subprocess
import sys
import tomllib

ROOT = pathlib.Path(__file__).resolve().parent.parent
BUILD = pathlib.Path(os.environ.get("BUILD", "build")).resolve()
# The last commit before the linters.
BEFORE = "847d499"
RUFF = "@astral-sh/ruff-wasm-nodejs@0.17.4"
# How many states clang's analyzer visits in one function. Its own limit, 225000, takes three times as long.
ANALYZER_NODES = os.environ.get("ANALYZER_NODES", "30000")
# Each version formats differently. Debian 12 has this one.
FORMAT_VERSION = 14
COLUMNS = 120
# A line that has only one string may be wider, so that grep finds the whole message.
ONLY_STRING = re.compile(r'\s*(return |[?:] )?"([^"\\]|\\.)*"[ )},;\\]*')


def young_files() -> list[str]:
    """The files added since, also those that git does not know yet. A file that only moved is as old as it was."""
    added = ["git", "diff", "--name-only", "--diff-filter=A", "--find-renames=40%", BEFORE, "--"]
    unknown = ["git", "ls-files", "--others", "--exclude-standard"]
    listed = [name for command in (added, unknown) for name in subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout.splitlines()]
    return [name for name in listed if pathlib.Path(name).is_file()]


def is_shell(name: str) -> bool:
    with open(name, "rb") as file:
        first = file.readline()
    return name.endswith(".sh") or (first.startswith(b"#!") and first.split(b"/")[-1].split()[-1] in (b"sh", b"bash"))


def ruff(files: list[str]) -> list[str]:
    """The command. It installs ruff once."""
    home = BUILD / "ruff"
    if not (home / "node_modules").exists():
        home.mkdir(parents=True, exist_ok=True)
        subprocess.run(["npm", "install", "--silent", "--no-audit", "--no-fund", "--prefix", str(home), RUFF], check=True, stdin=subprocess.DEVNULL)
    options = tomllib.loads(pathlib.Path(".ruff.toml").read_text(encoding="utf-8"))
    return ["node", ".ci/ruff.cjs", str(home), json.dumps(options), *files]


def clang_format() -> str:
    """The program. Exits if it is missing, or has another version."""
    program = shutil.which(f"clang-format-{FORMAT_VERSION}") or shutil.which("clang-format")
    found = subprocess.run([program, "--version"], stdout=subprocess.PIPE, text=True, check=True).stdout.strip() if program else "none"
    if not program or f"version {FORMAT_VERSION}." not in found:
        sys.exit(f"lint: error: the format needs clang-format {FORMAT_VERSION}, as in Debian 12. Found: {found}")
    return program


def wide_lines(name: str) -> list[str]:
    """The places that clang-format leaves too wide."""
    lines = pathlib.Path(name).read_text(encoding="utf-8").split("\n")
    return [f"{name}:{number}" for number, line in enumerate(lines, 1) if len(line) > COLUMNS and not ONLY_STRING.fullmatch(line)]


def other_word_size() -> list[str]:
    """On amd64, the flags for i386. The build and clang-tidy see the code with 64 bits."""
    if platform.machine() != "x86_64":
        return []
    return ["-m32", "-D_FILE_OFFSET_BITS=64", "-D_TIME_BITS=64", "-idirafter", "/usr/include/x86_64-linux-gnu"]


def lint(command: list[str]) -> subprocess.CompletedProcess[str]:
    return subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, errors="replace", check=False)


def main() -> int:
    os.chdir(ROOT)
    flags = sys.argv[1:]
    files = young_files()
    formatted = [name for name in files if name.endswith((".c", ".h"))]
    if flags == ["--format"]:
        return subprocess.run([clang_format(), "-i", *formatted], check=False).returncode
    code = [name for name in files if name.endswith(".c")]
    all_code = sorted(str(path) for top in ("src", "tests") for path in pathlib.Path(top).rglob("*.c"))
    scripts = [name for name in files if is_shell(name)]
    python = [name for name in files if name.endswith(".py")]
    typed = [name for name in python if not name.startswith("tests/")]
    depth = ["-Xclang", "-analyzer-config", "-Xclang", f"max-nodes={ANALYZER_NODES}"]
    # Each command, with the files that it reads.
    runs = [
        ([clang_format(), "--dry-run", "--Werror", "--ferror-limit=1", *formatted], formatted),
        *((["clang-tidy", "--quiet", name, "--", *flags, *depth], [name]) for name in code),
        *((["clang", "-fsyntax-only", *flags, *other_word_size(), name], [name]) for name in all_code),
        (["shellcheck", *scripts], scripts),
        (ruff(python), python),
        (["mypy", "--strict", "--cache-dir", str(BUILD / "mypy"), *typed], typed),
    ]
    wide = [place for name in formatted for place in wide_lines(name)]
    for place in wide:
        print(f"FAIL  {place}: the line is wider than {COLUMNS} columns")
    passed, failed = 0, len(wide)
    with concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        for (command, some), done in zip(runs, pool.map(lint, [command for command, _ in runs]), strict=True):
            if done.returncode:
                print(f"FAIL  {command[0]}:", done.stdout, sep="\n", flush=True)
                failed += len(some)
            else:
                passed += len(some)
    print(f"lint: {passed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
