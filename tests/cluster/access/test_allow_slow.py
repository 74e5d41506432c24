"""A change of a rule that takes long, because the disk stalls."""
import os
import subprocess

from commands import tool, variables_of
from disk import Disk
from nodes import DISK, DLOCKCTL, PATIENCE, STEADY, Cluster, wait_until

# No rule concerns root.
USER = 65534 if os.geteuid() == 0 else None


def test_a_timeout_behind_a_change_of_the_rule_names_that_change():
    cluster = Cluster(followers=0, settings=STEADY)
    disk = Disk(DISK, cluster.directory / "disk", cluster.leader.data)
    cluster.leader.environment.update({**disk.environment, "ASAN_OPTIONS": "verify_asan_link_order=0"})
    with cluster:
        assert tool(cluster, "lock", "first")[0] == 0
        disk.stall(PATIENCE)
        with subprocess.Popen([DLOCKCTL, f"--timeout={PATIENCE}", "allow", "db", "root"], stderr=subprocess.DEVNULL,
                              stdout=subprocess.DEVNULL, env=variables_of(cluster, cluster.directory)):
            try:
                _, _, error = wait_until(lambda: "outcome unknown" in (told := tool(cluster, "--timeout=1s", "allow", "--test", "db", user=USER))[2]
                                         and "no answer" not in told[2] and told, "the node gives up")
            finally:
                disk.heal()
        assert "an earlier change of the lock or its rule did not finish in time" in error, error
