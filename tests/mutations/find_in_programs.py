"""Do the tests with real daemons find every bug of the tables in programs/? find_in_programs.py BUILD [NAME...]

The description of a bug names its test, as in "(test_a_survivor_recovers)". That test gets the one program that has
the bug. It must pass with the bug off, and fail with it.
"""
import concurrent.futures
import os
import pathlib
import re
import subprocess
import sys
import tempfile

import plant

HERE = pathlib.Path(__file__).resolve().parent
# The first beginning that fits the bug's file names its program.
PROGRAMS = {"src/dlockctl/": "dlockctl", "src/service/main_check.c": "dlock-check", "src/service/": "dlock-disk",
            "src/report/": "dlockctl", "src/base/os/tree_list.c": "dlockctl", "src/web/": "dlock-web", "src/": "dlockd"}


def passes(program, test, name):
    with tempfile.TemporaryDirectory() as directory:
        os.chmod(directory, 0o755)
        build = pathlib.Path(sys.argv[1]).resolve()
        for file in build.iterdir():
            pathlib.Path(directory, file.name).symlink_to(build / "mutated" / program if file.name == program else file)
        return subprocess.run([sys.executable, HERE.parent / "cluster/run.py", test], capture_output=True, check=False,
                              env={**os.environ, "BUILD": directory, "MUTATION": name}).returncode == 0


def judge(mutation):
    program = next(program for beginning, program in PROGRAMS.items() if mutation.places[0].file.startswith(beginning))
    test = re.search(r"\((test_\w+)\)", mutation.what)[1]
    if not passes(program, test, ""):
        return "FAILS WITHOUT THE BUG"
    return "MISSED" if passes(program, test, mutation.name) else "found"


def main():
    mutations = [each for each in plant.read(sorted(HERE.glob("programs/*.txt"))) if each.name in sys.argv[2:] or not sys.argv[2:]]
    failed = 0
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        for mutation, result in zip(mutations, pool.map(judge, mutations)):
            print(f"{result}: {mutation.name}: {mutation.what}", flush=True)
            failed += result != "found"
    print(f"mutations: {len(mutations) - failed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
