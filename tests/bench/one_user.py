"""make bench: how long another user waits while one user sends 20,000 requests a second to three nodes.

Run it as root, so that the flood comes from another user. It exits with 1 if a command fails, or if the job loses its
lease or the cluster its leader.
"""
import argparse
import os
import pathlib
import statistics
import subprocess
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "cluster"))
import flooding
import wire
from nodes import DLOCKCTL, Cluster, wait_until


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=float, default=60)
    parser.add_argument("--rate", type=int, default=20000, help="requests a second")
    parser.add_argument("--kind", choices=flooding.KINDS, default="locks")
    parser.add_argument("--to", choices=("leader", "follower", "all"), default="leader", help="the flooded nodes")
    parser.add_argument("--tcp", action="store_true")
    return parser.parse_args()


def measure(tool: list[str], client: wire.Connection, seconds: float) -> tuple[dict[str, list[float]], list[str]]:
    """The milliseconds of each request and of each command, and what has failed."""
    took: dict[str, list[float]] = {"one request": [], "dlockctl run": []}
    failures, end = [], time.monotonic() + seconds
    while (begin := time.monotonic()) < end:
        name = f"other/{len(took['one request'])}"
        answer = client.preempt(name)
        between = time.monotonic()
        run = subprocess.run([*tool, "-q", f"{name}/run", "--", "true"], capture_output=True, text=True, check=False)
        took["one request"].append(1000 * (between - begin))
        took["dlockctl run"].append(1000 * (time.monotonic() - between))
        failures += [repr(answer)] * (answer.outcome != wire.YES) + [run.stderr.strip()] * (run.returncode != 0)
        time.sleep(0.02)  # the rate, not a wait
    return took, failures


def main() -> int:
    options = parse()
    with Cluster() as cluster:
        cluster.directory.chmod(0o755)
        os.environ["XDG_STATE_HOME"] = str(cluster.directory)
        nodes = {"leader": [cluster.leader], "follower": cluster.followers[:1], "all": cluster.nodes}[options.to]
        addresses = [node.tcp if options.tcp else node.address for node in nodes]
        tool, term = [str(DLOCKCTL), "--server", addresses[0], "run"], cluster.leader.status()["term"]
        with wire.Connection(addresses[0], "other") as client, \
                subprocess.Popen([*tool, "--ttl", "5s", "job", "--", "cat"], stdin=subprocess.PIPE) as job:
            wait_until(lambda: client.check("job").outcome == wire.YES, "the job has its lock")
            with flooding.Flood(addresses, options.kind, options.rate, options.seconds + 60) as flood:
                begin = time.monotonic()
                took, failures = measure(tool, client, options.seconds)
                rate = flood.sent.value / (time.monotonic() - begin)
        terms = {node.status()["term"] for node in cluster.nodes}
    print(f"{'THE SAME USER' if os.geteuid() else 'ANOTHER USER':<13}  {'COUNT':>5}  {'MEDIAN':>9}  {'WORST':>9}")
    for what, times in took.items():
        print(f"{what:<13}  {len(times):>5}  {statistics.median(times):>6.1f} ms  {max(times):>6.1f} ms")
    print(f"The flood could send {rate:.0f} of {options.rate} requests a second.")
    print(f"{len(failures)} commands failed.", *failures[:1])
    print(f"The job {'LOST' if job.returncode else 'kept'} its lease of 5 s.")
    print(f"The leader {'stayed' if terms == {term} else 'CHANGED'}.")
    return 1 if failures or job.returncode or terms != {term} else 0


if __name__ == "__main__":
    sys.exit(main())
