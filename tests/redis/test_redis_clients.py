"""The libraries that the manual names, unchanged, through two gateways of different users. The programs are in clients/."""
import os
import shutil
import subprocess

from gateways import CLIENTS, DEBIAN_PYTHON, redis_server, two_gateways
from kinds import needs_root, takes_long
from nodes import BUILD, PATIENCE


def run_clients(command, names, *more, **environment):
    """A program gets the two ports, and prints the name of each library that has passed."""
    with two_gateways() as (_, first, second):
        done = subprocess.run([*command, str(first.port), str(second.port), *more], capture_output=True, text=True, check=False,
                              timeout=10 * PATIENCE, env={**os.environ, "PATIENCE": str(PATIENCE), **environment})
    assert done.returncode == 0 and done.stdout.splitlines() == names, done.stdout + done.stderr


@needs_root
def test_libraries_for_python():
    run_clients([DEBIAN_PYTHON, CLIENTS / "locks.py"], ["redis-py", "Django lock", "Django add", "tooz"])


@takes_long
def test_libraries_for_php():
    with redis_server() as cache:
        run_clients(["php", CLIENTS / "locks.php"], ["Laravel, phpredis", "Laravel, predis", "malkusch, phpredis", "malkusch, predis"], str(cache))


@takes_long
def test_libraries_for_node():
    home = BUILD / "node"
    if not (home / "node_modules").exists():
        home.mkdir(exist_ok=True)
        shutil.copy(CLIENTS / "package.json", home)
        subprocess.run(["npm", "install", "--silent", "--no-audit", "--no-fund", "--ignore-scripts", "--prefix", home], check=True, stdin=subprocess.DEVNULL)
    names = [f"{library}, {keys}" for library in ("redlock 4", "redlock 5", "sesamecare") for keys in ("one key", "two keys")]
    run_clients(["node", CLIENTS / "locks.cjs"], [*names, "redis-semaphore", "ioredis 6", "redis 6"], NODE_PATH=str(home / "node_modules"))
