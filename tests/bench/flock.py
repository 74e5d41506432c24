"""make bench: how long a command under a lock of a local node takes, beside flock(1) with a local file.

Between the two is the least that any client must do (least.c). What dlockctl needs beyond that guards the command and the lock.
The three take turns, so that what else the machine does affects all alike.
"""
import os
import pathlib
import statistics
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "cluster"))
from commands import variables_of
from nodes import BUILD, DLOCKCTL, Cluster

ROUNDS = 300
# In which processes of the run before can end.
PAUSE_S = 0.003


def milliseconds(command: list[str], environment: dict[str, str]) -> float:
    """From the start of the command to its end."""
    time.sleep(PAUSE_S)
    begin = time.perf_counter()
    status = os.waitpid(os.posix_spawnp(command[0], command, environment), 0)[1]
    took = 1000 * (time.perf_counter() - begin)
    assert status == 0, (command, status)
    return took


def describe(values: list[float]) -> str:
    """The median. The range in brackets has the middle half."""
    low, middle, high = statistics.quantiles(values, n=4)
    return f"{middle:.2f} ({low:.2f} to {high:.2f})"


def compare(followers: int, rounds: int) -> None:
    with Cluster(followers=followers) as cluster:
        environment = variables_of(cluster, cluster.directory, cluster.leader.address)
        commands = {
            "flock x true": ["flock", str(cluster.directory / "file"), "true"],
            "least true": [str(BUILD / "tests/least"), "true"],
            "dlockctl run x true": [str(DLOCKCTL), "run", "x", "true"],
        }
        times = [[milliseconds(command, environment) for command in commands.values()] for _ in range(rounds)]
    for name, values in zip(commands, zip(*times)):
        ratios = [value / alone for value, (alone, *_) in zip(values, times)]
        print(f"{1 + followers:>5}  {name:<19}  {describe(list(values)):<22}  {describe(ratios)}", flush=True)


def main() -> None:
    rounds = int(sys.argv[1]) if len(sys.argv) > 1 else ROUNDS
    print(f"{'NODES':>5}  {'COMMAND':<19}  {'MILLISECONDS':<22}  TIMES FLOCK")
    for followers in (0, 2):
        compare(followers, rounds)


if __name__ == "__main__":
    main()
