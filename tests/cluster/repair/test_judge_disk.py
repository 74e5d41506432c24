"""The advice "Judge a disk" of dlock-operations(7), with a disk that becomes slow."""
import os
import re
import subprocess
import sys

import wire
from commands import variables_of
from disk import Disk
from kinds import needs_idle_machine
from nodes import DISK, DLOCKCTL, PATIENCE, ROOT, STEADY, Cluster, wait_until

sys.path.append(str(ROOT / "tests"))
from guides import section, text_of

(COMMAND,) = section("dlock-operations", "Judge a disk")
LIMIT_MS = int(re.search(r"after `99%` exceeds (\d+) ms", text_of("dlock-operations"))[1])


@needs_idle_machine
def test_the_manual_tells_a_slow_disk_from_a_quick_one():
    cluster = Cluster(followers=0, settings=STEADY)
    disk = Disk(DISK, cluster.directory / "disk", cluster.leader.data)
    cluster.leader.environment.update({**disk.environment, "ASAN_OPTIONS": "verify_asan_link_order=0"})
    variables = variables_of(cluster, cluster.directory, cluster.leader.address) | {"PATH": f"{DLOCKCTL.parent}:{os.environ['PATH']}"}
    with cluster, cluster.leader.client("alice") as alice:
        def write_and_read_ms():
            assert alice.preempt("db").outcome == alice.release("db").outcome == wire.YES
            said = subprocess.check_output(["sh", "-c", COMMAND], env=variables, text=True, timeout=PATIENCE)
            number, unit = re.search(r"s, 99%: ([\d.]+) (m?s)", said).groups()
            return float(number) * {"ms": 1, "s": 1000}[unit]

        # A single slow write at the start counts until a hundred quick ones have followed.
        wait_until(lambda: write_and_read_ms() <= LIMIT_MS, "the disk counts as quick")
        disk.set("sync_ns", (LIMIT_MS + 10) * 1_000_000)
        wait_until(lambda: write_and_read_ms() > LIMIT_MS, "the disk counts as slow")
