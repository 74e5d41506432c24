"""What a process uses."""
import os
import pathlib
import resource
import shutil
import subprocess
import sys

TICKS = os.sysconf("SC_CLK_TCK")
FILES_PER_CLIENT = 2  # of a handle of libdlock


def processor_seconds(pid: int) -> float:
    """By all of its threads, since it began."""
    fields = pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / TICKS


class SystemCalls:
    """Counts those of all threads of a process within a with statement. Unlike strace, perf hardly slows the process.
    count stays None if it is not wanted, or if perf is missing or may not count."""

    def __init__(self, pid: int, is_wanted: bool):
        self.pid, self.perf, self.count = pid, None, None
        self.is_wanted = is_wanted and shutil.which("perf")

    def __enter__(self):
        if self.is_wanted:
            # perf starts the command when it counts, and prints the count when the command has ended.
            command = ["perf", "stat", "-x,", "-e", "raw_syscalls:sys_enter", "-p", str(self.pid),
                       "sh", "-c", "echo; cat"]
            self.perf = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
            self.perf.stdout.readline()
        return self

    def __exit__(self, *_):
        if self.perf:
            count = self.perf.communicate()[1].partition(b",")[0]
            self.count = int(count) if count.isdigit() else None


def allow_clients(clients: int) -> bool:
    """Raises the limit of open files for this process and its children. Says so and returns False if it stays too low for a load."""
    needed = FILES_PER_CLIENT * clients + 100
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    if hard < needed:
        print(f"{clients:,} clients are left out: they need {needed:,} open files, and `ulimit -Hn` is {hard:,}.", file=sys.stderr)
    return hard >= needed


def choose_clients(*usual: int) -> list[int]:
    """The numbers of clients to measure: these, or those of BENCH_CLIENTS."""
    chosen = [int(word) for word in os.environ.get("BENCH_CLIENTS", "").split()]
    return [clients for clients in chosen or usual if allow_clients(clients)]


def resident_bytes(pid: int) -> int:
    return int(pathlib.Path(f"/proc/{pid}/statm").read_text().split()[1]) * os.sysconf("SC_PAGE_SIZE")
