"""Do the unit tests find every bug of the tables in units/? find_in_units.py PROGRAM...

Each program is a unit test with the copies that plant.py wrote. For each bug, one must fail, and pass without it.
If the description of a bug names a test, as in "(test_reload.c)", only that test runs.
PART=n/8 looks for an eighth of the bugs.
"""
import functools
import os
import pathlib
import subprocess
import sys

import plant

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
import parts


@functools.cache
def passes(program, name):
    done = subprocess.run([program], capture_output=True, text=True, check=False, env={**os.environ, "MUTATION": name})
    return done.returncode == 0 or "no mutation is called" in done.stderr


def main():
    programs = sys.argv[1:]
    missed = 0
    mutations = parts.pick(plant.read(sorted(pathlib.Path(__file__).parent.glob("units/*.txt"))))
    for mutation in mutations:
        named = [program for program in programs if f"(test_{program.rpartition('unit_')[2]}.c)" in mutation.what]
        finder = next((program for program in named or programs if not passes(program, mutation.name)), None)
        if finder and not passes(finder, ""):
            sys.exit(f"error: {finder} fails with all bugs off")
        print(f"{'found' if finder else 'MISSED'}: {mutation.name}: {mutation.what}", flush=True)
        if finder:
            print(f"    by {finder}", flush=True)
            # One test often finds several bugs in a row, so it runs first for the next bug.
            programs.remove(finder)
            programs.insert(0, finder)
        else:
            missed += 1
    print(f"mutations: {len(mutations) - missed} passed, {missed} failed")
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
