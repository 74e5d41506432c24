"""Does the simulator find every bug of the tables beside this file? find.py MUTATED-SIM SMALL SCENARIO-FILE...

MUTATED-SIM is the simulator with the copies that plant.py wrote. The one in the directory SMALL has small limits.
That one must find each bug in random runs from seed 1 on, up to a limit. If the table gives a reason why only scenarios
find a bug, MUTATED-SIM must find it in the scenarios.
MUTATION=name looks for one bug, and PART=n/8 for an eighth of them.
"""
import concurrent.futures
import os
import pathlib
import signal
import subprocess
import sys
import time

import plant

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
import parts

SEEDS = 8000
SECONDS = 1200                  # of one search, on a machine that does other things, too


def start(name, *arguments):
    """A simulator with one bug; "": with none."""
    return subprocess.run(arguments, stdin=subprocess.DEVNULL, capture_output=True, text=True, errors="replace", timeout=SECONDS, check=False,
                          env={**os.environ, "MUTATION": name})


def run(name, *arguments):
    """(found, what was said last)"""
    try:
        done = start(name, *arguments)
    except subprocess.TimeoutExpired:
        return False, f"nothing within {SECONDS} s"
    lines = [line for line in done.stderr.splitlines() if line.startswith("sim: ") and not line.startswith("sim: make ")]
    if done.returncode == 0:
        return False, "not found"
    if not lines:
        return done.returncode in (1, -signal.SIGSEGV), f"status {done.returncode}: " + " ".join(done.stderr.splitlines()[-1:])
    return True, lines[-1].removeprefix("sim: ")


def look_for(mutated, small, mutation, scenarios):
    """(found, what was said last, seconds)"""
    begin = time.monotonic()
    search = (mutated, "--scenario", *scenarios) if mutation.rare else (f"{small}/mutated_sim", "--seeds", str(SEEDS))
    return *run(mutation.name, *search), time.monotonic() - begin


def main():
    mutated, small, *scenarios = sys.argv[1:]
    if start("", f"{small}/sim", "--seeds", "100").stdout != start("", f"{small}/mutated_sim", "--seeds", "100").stdout:
        sys.exit("error: with all bugs off, the copies and the source behave differently: is a text in a table not a whole expression?")
    mutations = plant.read(sorted(pathlib.Path(__file__).parent.glob("*.txt")))
    if wanted := os.environ.get("MUTATION"):
        mutations = [each for each in mutations if each.name == wanted]
    mutations = parts.pick(mutations)
    found = missed = 0
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        results = pool.map(lambda each: look_for(mutated, small, each, scenarios), mutations)
        for mutation, (good, said, seconds) in zip(mutations, results):
            print(f"{'found' if good else 'MISSED'}: {mutation.name}: {mutation.what} ({seconds:.0f} s)\n    {said}", flush=True)
            if good:
                found += 1
            else:
                missed += 1
    print(f"mutations: {found} passed, {missed} failed")
    return 1 if missed or not found else 0


if __name__ == "__main__":
    sys.exit(main())
