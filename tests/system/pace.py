"""Clients that go on while hosts and networks fail, and tell how long they had to wait."""
import contextlib
import time

# Acquires and releases locks of its own through dlockctl. Its last line has the longest time between two answers that were
# yes, and how often each exit status came. Standard error gets what dlockctl said the first time that it had another status.
PACE = r"""
import os, subprocess, sys, time
stop, servers, client = sys.argv[1:]
counts, longest, n = [0] * 5, 0.0, 0
last = time.monotonic()
print("begun", flush=True)
while not os.path.exists(stop):
    n += 1
    for verb in "preempt", "release":
        done = subprocess.run(["dlockctl", "--timeout", "30s", "--server", servers, "--client", client, verb, f"{client}/{n}"],
                              stdin=subprocess.DEVNULL, capture_output=True, text=True)
        status = done.returncode
        if status and not counts[status]:
            print(verb, done.stdout, done.stderr, file=sys.stderr)
        counts[status] += 1
        now = time.monotonic()
        if status == 0:
            longest, last = max(longest, now - last), now
print(longest, *counts, flush=True)
"""


class Pace:
    """What a client was told, once it has ended."""

    longest, counts = 0.0, ()


@contextlib.contextmanager
def paced(host, *servers, what, may_be_unknown=False):
    """While inside, a client on host works with the servers; every answer must have been yes. Prints the longest pause."""
    stop, pace = f"/var/tmp/stop-{time.monotonic_ns()}", Pace()
    process = host.start(["python3", "-c", PACE, stop, ",".join(servers), f"paced-{time.monotonic_ns()}"], bound=900)
    assert process.stdout.readline() == "begun\n", process.stderr.read()
    try:
        yield pace
    finally:
        host.run(["touch", stop])
        said, refusals = process.communicate(timeout=120)
    longest, *counts = said.split()
    pace.longest, pace.counts = float(longest), tuple(map(int, counts))
    print(f"      {what}: {pace.counts[0]} times yes, longest pause {pace.longest:.2f} s", flush=True)
    allowed = (0, 3) if may_be_unknown else (0,)
    assert pace.counts[0] > 10 and not any(count for status, count in enumerate(pace.counts) if status not in allowed), \
        f"answers by exit status 0 to 4: {pace.counts}\n{refusals}"
