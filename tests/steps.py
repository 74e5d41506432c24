"""Runs the steps of `make test`, `.ci/run` or `make long`, and prints a line for each, with its time: steps.py test|ci|long

A step is a command. Its output goes to build/log; when it fails, what matters of that is printed, and what failed is
named again at the end. STEPS='a,b' runs only the steps whose names contain one of these words. The exit status is 0 when all passed.
"""
import concurrent.futures
import os
import pathlib
import re
import signal
import subprocess
import sys
import threading
import time

from time_limit import kill_descendants

ROOT = pathlib.Path(__file__).resolve().parent.parent
BUILD = pathlib.Path(os.environ.get("BUILD", "build"))
LOGS = BUILD / "log"
CORES = len(os.sched_getaffinity(0))
PART_OF_MUTATIONS = 8
# The nice value of a step that gets a core only when no other step wants it.
IDLE = 19

# The closing lines that tell how many tests a program had: check's, and the one of our own runners.
COUNTS = (
    (re.compile(r"^\d+%: Checks: (\d+), Failures: (\d+), Errors: (\d+)$"), lambda checks, failures, errors: (checks - failures - errors, failures + errors)),
    (re.compile(r"^(?:[\w ]+: )?(\d+) passed, (\d+) failed$"), lambda passed, failed: (passed, failed)),
)
# A line that names a failed test, or what ended a command.
FAILURE = re.compile(r"^(FAIL|MISSED|not ok|error:|sim: seed|make(\[\d+\])?: \*\*\*|E: )|^\S+:\d+:[FE]:| error: |: not so: |Sanitizer: |runtime error:")
NAMED_MAX = 40
# A step that failed shows so many lines from each such line on. It also shows its last lines: a reason stands before make's error.
EXCERPT_LINES = 16
# The same for a failed test in Python, which has a traceback and variables.
TRACEBACK_LINES = 120
PASSED = re.compile(r"^(ok |100%: Checks|Running suite)")
# A step of "make test" or of CI hangs if it runs for so long, and one of "make long" after the second time.
LIMIT_SECONDS, LONG_LIMIT_SECONDS = 2 * 3600, 12 * 3600
ERASE_LINE = "\r\033[K"


def make(*words, cores=CORES, nice=0, **environment):
    """A make with as many jobs as there are cores, that goes on after a failure."""
    variables = [f"{name}={value}" for name, value in environment.items()]
    return ["env", *variables, "nice", "-n", str(nice), "make", f"-j{cores}", "--keep-going", "--output-sync=target", "--no-print-directory", *words]


def processes(kinds, **environment):
    """Tests with real daemons: they wait more than they compute."""
    return make("--output-sync=none", "cluster", KINDS=kinds, SHARDS=4 * CORES, **environment)


# Each list is a chain: its steps run one after the other. Chains of one group run side by side.
TEST = [[
    ("build", make("all", "test-programs")),
    ("unit tests", make("unit")),
    ("fuzz corpora", make("replay")),
    ("source, units, manual", make("purity", "units", "manual", "history")),
    ("scenarios and 1,000 seeds", make("sim", SEEDS=500)),
    ("processes", processes("test")),
]]


def part_of_mutations():
    """Chosen by the commit, so that some runs have had them all."""
    commit = subprocess.run(["git", "rev-parse", "HEAD"], capture_output=True, text=True, check=False).stdout or "0"
    return f"{int(commit, 16) % PART_OF_MUTATIONS}/{PART_OF_MUTATIONS}"


def ci():
    without_simulator = ",".join(name for name, command in TEST[0] if "sim" not in command)
    return [
        # What a contributor runs, on both Debians. The simulator hardly uses the system, so it runs only once.
        [("make test", make("test", cores=1))],
        [("README's test line, Debian 13", make("newcomer", PARTS="test", SUITE="trixie", STEPS=without_simulator))],
        # Work without a timeout takes the processor time that the tests leave.
        [("build with sanitizers", make("sanitize-programs", nice=IDLE)), ("linters", make("lint", nice=IDLE, NEEDS_FORMAT=1))],
        None,
        # A browser needs both cores to be quick.
        [("dashboard in Chromium", make("browser", PATIENCE=90))],
        [("build with mutations", make("mutated-programs", cores=1, nice=IDLE))],
        [("build the last release", make("released-5-dlockd", nice=IDLE))],
        None,
        [("Debian 12 and 13, booted", make("smoke", DEB_BUILD_OPTIONS="nocheck"))],
        [("as root", processes("root"))],
        [("OpenTofu and Terraform", make("terraform", PATIENCE=90))],
        [("sanitizers", make("sanitize-unit", SEEDS=60, nice=5))],
        [("mutations", make("mutations", nice=5, PART=part_of_mutations()))],
    ]


def long():
    minutes = {"NEMESIS_SECONDS": 240, "SHARDS": 2 * CORES}
    return [[
        ("every mutation", make("mutations")),
        ("20,000 seeds", make("sim", SEEDS=10000, ALL_PATHS=1)),
        ("simulator's coverage", make("sim-coverage")),
        ("processes of all kinds", make("--output-sync=none", "cluster", **minutes)),
        ("dashboard in Chromium", make("browser", PATIENCE=90)),
        ("OpenTofu and Terraform", make("terraform", PATIENCE=90)),
        ("processes under sanitizers", make("--output-sync=none", "sanitize-cluster", SHARDS=2 * CORES)),
        ("clang's build and unit tests", make("BUILD=build/clang", "CC=clang", "all", "test-programs", "check")),
        ("link-time optimization", make("lto")),
        ("32 bits", make("i386", DEB_BUILD_OPTIONS="nocheck")),
        ("linters in depth", make("lint", ANALYZER_NODES=225000)),
        ("failover", make("failover")),
        ("bench", make("bench", BENCH_SECONDS=3)),
        ("hosts on Debian 12", make("--output-sync=none", "system", SHARDS=2 * CORES)),
        ("hosts on Debian 13", make("--output-sync=none", "system", SHARDS=2 * CORES, SUITE="trixie")),
        ("packages on Debian 12", make("packages", DEB_BUILD_OPTIONS="nocheck")),
        ("packages on Debian 13", make("packages", DEB_BUILD_OPTIONS="nocheck", SUITE="trixie", CHECKS="autopkgtest piuparts arm64")),
        ("newcomer on Debian 12", make("newcomer")),
        ("newcomer on Debian 13", make("newcomer", SUITE="trixie")),
        ("tarball on Debian 12", make("tarball")),
        ("tarball on Debian unstable", make("tarball", SUITE="sid")),
        ("ten minutes on Debian 12", make("ten-minutes")),
        ("ten minutes on Debian 13", make("ten-minutes", SUITE="trixie")),
    ]]


telling = threading.Lock()


def tell(*lines):
    with telling:
        show_progress("")
        print(*lines, sep="\n", flush=True)


def show_progress(text):
    """Replaces the last line of a terminal."""
    if sys.stdout.isatty():
        print(ERASE_LINE + text, end="", flush=True)


def watch(name, process, lines, ended):
    """Shows how far a step is, and ends it at its time limit."""
    limit = LONG_LIMIT_SECONDS if sys.argv[1:] == ["long"] else LIMIT_SECONDS
    for seconds in range(limit):
        passed, failed = (sum(line.startswith(word) for line in lines) for word in ("ok ", "FAIL "))
        with telling:
            show_progress(f"...   {name:28} {seconds:5} s" + (f", {passed} passed, {failed} failed" if passed or failed else ""))
        if ended.wait(1):
            return
    lines.append(f"error: the step did not end within {limit} s")
    kill_descendants(process.pid)
    os.kill(process.pid, signal.SIGKILL)


def run(name, command):
    """(passed, failed, the lines that name what failed) of one step."""
    path = LOGS / (re.sub(r"\W+", "-", name).strip("-") + ".log")
    begin = time.monotonic()
    # Make's own variables are for the make that started this.
    environment = {key: value for key, value in os.environ.items() if key not in ("MAKEFLAGS", "MFLAGS", "MAKELEVEL", "STEPS")}
    lines = []
    pipe = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace", env=environment)
    ended = threading.Event()
    watcher = threading.Thread(target=watch, args=(name, pipe, lines, ended), daemon=True)
    watcher.start()
    with open(path, "w", buffering=1, encoding="utf-8") as log, pipe as process:
        for line in process.stdout:
            lines.append(line.rstrip())
            log.write(line)
            if name == "make test":
                tell(line.rstrip("\n"))
        ended.set()
        watcher.join()
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
    passed, failed = counted(lines)
    if process.returncode and not failed:
        failed = 1
    if not process.returncode and not passed:
        passed = 1
    took = f"{time.monotonic() - begin:5.0f} s, processors {usage.ru_utime + usage.ru_stime:4.0f} s"
    told = [f"{'FAIL' if failed else 'ok  '}  {name:28} {took}  {passed} passed" + (f", {failed} FAILED" if failed else "")]
    if failed and name != "make test":
        told += [f"      from {path}:", *(f"      | {line}" for line in excerpt(lines))]
    tell(*told)
    return passed, failed, [f"  {name}: {line}" for line in failures(lines) or [f"exit status {process.returncode}, see {path}"]] if failed else []


def excerpt(lines):
    found = [number for number, line in enumerate(lines) if FAILURE.search(line)][:NAMED_MAX]
    shown = set(range(len(lines) - EXCERPT_LINES, len(lines)))
    for number in found:
        has_traceback = "Traceback" in "".join(lines[number : number + 2])
        shown.update(range(number, number + (TRACEBACK_LINES if has_traceback else EXCERPT_LINES)))
    return [line for number, line in enumerate(lines) if number in shown and not PASSED.match(line)]


def counted(lines):
    """(passed, failed) by all the closing lines."""
    passed = failed = 0
    for line in lines:
        for pattern, count in COUNTS:
            if match := pattern.match(line.strip()):
                good, bad = count(*map(int, match.groups()))
                passed, failed = passed + good, failed + bad
    return passed, failed


def failures(lines):
    """The lines that name what failed. A run of this program has them all at its end."""
    if "failed:" in lines:
        return [line.strip() for line in lines[lines.index("failed:") + 1 :] if line.startswith("  ")]
    return [line.strip() for line in lines if FAILURE.search(line)][:NAMED_MAX]


def run_chain(chain):
    return [run(*step) for step in chain]


def run_all(chains, words):
    """The result of each step. None stands between chains that must not run beside each other."""
    names = [step[0] for chain in chains if chain for step in chain]
    if wrong := [word for word in words if not any(word in name for name in names)]:
        sys.exit(f"no step has {wrong[0]} in its name: expected words, separated by commas, from these names:\n  " + "\n  ".join(names))
    wanted = [chain and [step for step in chain if not words or any(word in step[0] for word in words)] for chain in chains]
    results = []
    with concurrent.futures.ThreadPoolExecutor(CORES + 1) as lanes:
        running = []
        for chain in [*wanted, None]:
            if chain is None:
                results += [result for each in running for result in each.result()]
                running = []
            else:
                running.append(lanes.submit(run_chain, chain))
    return results


def main():
    os.chdir(ROOT)
    LOGS.mkdir(parents=True, exist_ok=True)
    if sys.argv[1] != "test":
        os.environ["WERROR"] = "1"
    chains = {"test": lambda: TEST, "ci": ci, "long": long}[sys.argv[1]]()
    begin = time.monotonic()
    results = run_all(chains, [word.strip() for word in os.environ.get("STEPS", "").split(",") if word.strip()])
    passed, failed = sum(result[0] for result in results), sum(result[1] for result in results)
    tell(f"all in {time.monotonic() - begin:.0f} s on {CORES} cores")
    if failed:
        tell("failed:", *(line for result in results for line in result[2]))
    tell(f"{passed} passed, {failed} failed")
    return 1 if failed or not passed else 0


if __name__ == "__main__":
    sys.exit(main())
