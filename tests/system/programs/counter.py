"""counter.py ROUNDS: an application in Compose. It adds to /shared/count through four clients at once, under one lock."""
import concurrent.futures
import json
import pathlib
import socket
import subprocess
import sys
import time
from collections.abc import Callable

import dlock
import redis

# This is the key "count" of Redis.
LOCK = "redis-key/0/count"
# Two holders at a time would lose an update in the pause.
ADD_ONE = ["sh", "-ec", "read count </shared/count; sleep 0.02; echo $((count + 1)) >/shared/count"]
APPLICATIONS = 3


def with_python() -> None:
    with dlock.lock(LOCK, wait=600):
        subprocess.run(ADD_ONE, check=True)


def with_redis() -> None:
    with redis.from_url("redis://dlock:7479").lock("count", timeout=600):
        subprocess.run(ADD_ONE, check=True)


def with_curl() -> None:
    url = f"http://dlock:7480/v1/locks/{LOCK}"
    body = json.dumps({"holder": socket.gethostname(), "ttl_ms": 600000, "wait_ms": 60000})
    hold = json.loads(subprocess.check_output(["curl", "-fsS", "-X", "PUT", "--json", body, url]))
    subprocess.run(ADD_ONE, check=True)
    subprocess.run(["curl", "-fsS", "-X", "DELETE", f"{url}?token={hold['token']}"], check=True)


def with_dlockctl() -> None:
    subprocess.run(["dlockctl", "run", "--wait", LOCK, "--", *ADD_ONE], check=True)


def repeat(add_one: Callable[[], None]) -> None:
    for _ in range(int(sys.argv[1])):
        add_one()


def wait_for_the_others() -> None:
    pathlib.Path(f"/shared/ready-{socket.gethostname()}").touch()
    while len(list(pathlib.Path("/shared").glob("ready-*"))) < APPLICATIONS:
        time.sleep(0.05)


wait_for_the_others()
with concurrent.futures.ThreadPoolExecutor(4) as pool:
    list(pool.map(repeat, (with_python, with_redis, with_curl, with_dlockctl)))
