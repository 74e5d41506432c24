"""make other-targets: runs each target of `make help` and TARGETS.md that no step of plans.py runs, for the shortest time that it allows.

Otherwise a benchmark could break, and nobody would notice until a release needs its figures. WORDS selects targets by name.
"""
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import time

import plans
from outcomes import closing_line

BUILD = pathlib.Path(os.environ.get("BUILD", "build"))
ONCE = {"BENCH_SECONDS": 1, "BENCH_ROUNDS": 1, "BENCH_ITEMS": 2000}
SHORTEST = {
    "bench": ONCE,
    "bench-peers": ONCE,
    "bench-scale": {"BENCH_ITEMS": 2000},
    "coverage": {"WORDS": "disk_guard"},
    "failover": {"TAKEOVERS": 3, "TRIALS": 3, "FULL_LOAD_SECONDS": 1},
    "format": {},
    "fuzz": {"FUZZ_SECONDS": 1},
    "picture": {"PICTURE": BUILD.resolve() / "dashboard.png"},
    "sim-long": {"SIM_LONG_SEEDS": 10},
    # The timers get half of it, and need 25 s after their last power cut.
    "soak": {"SOAK_SECONDS": 60},
}
# Steps run these through the named target or test.
INDIRECT = {
    "clean": "test_make.py", "deb": "smoke", "install": "test_install.py", "gate": "itself", "long": "itself", "run": "newcomer", "sanitize": "its two parts",
    "image": "test_dev_image.py", "scenarios": "sim", "uninstall": "test_install.py", "wheel": "smoke",
}


def forgotten_targets():
    """The documented ones that nothing runs."""
    documented = set(re.findall(r"^make ([a-z][\w-]+)", subprocess.check_output(["make", "help"], text=True), re.M))
    documented |= set(re.findall(r"`make ([a-z][\w-]+)", pathlib.Path(__file__).with_name("TARGETS.md").read_text(encoding="utf-8")))
    planned = {word for plan in plans.PLANS.values() for step in plans.steps_of(plan()) for word in step.command}
    return documented - planned - set(SHORTEST) - set(INDIRECT)


def run_target(target, variables):
    """True: it has passed. `make format` changes files, so it gets a copy of them."""
    environment = {key: value for key, value in os.environ.items() if key not in ("MAKEFLAGS", "MFLAGS", "WORDS")}
    with tempfile.TemporaryDirectory() as copy:
        place = shutil.copytree(".", f"{copy}/tree", ignore=shutil.ignore_patterns(".git", BUILD.name)) if target == "format" else "."
        command = plans.make("--output-sync=none", target, **variables)
        return subprocess.run(command, cwd=place, env=environment, stdin=subprocess.DEVNULL, check=False).returncode == 0


def main():
    if forgotten := forgotten_targets():
        sys.exit(f"error: nothing runs these targets: {' '.join(sorted(forgotten))}: add them to {__file__}")
    results = []
    for target in sys.argv[1:] or SHORTEST:
        begin = time.monotonic()
        results.append(run_target(target, SHORTEST[target]))
        print(f"{'ok  ' if results[-1] else 'FAIL'}  make {target} ({time.monotonic() - begin:.0f} s)", flush=True)
    print(f"targets: {closing_line(sum(results), results.count(False), 0)}")
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
