"""A backup of several megabytes, which dlockctl syncs in steps."""

import contextlib
import sqlite3
import subprocess

from commands import tool, variables_of
from masses import acquire_many
from nodes import DLOCKCTL, Cluster

LOCKS = 5000


def test_a_large_backup_is_whole_in_a_file_and_through_a_pipe() -> None:
    with Cluster(0) as cluster, cluster.leader.client() as client:
        acquire_many(client, "long-name" * 25, LOCKS)
        direct, piped = cluster.directory / "direct", cluster.directory / "piped"
        assert tool(cluster, "backup", direct)[0] == 0
        variables = variables_of(cluster, cluster.directory)
        piped.write_bytes(subprocess.check_output([DLOCKCTL, "backup", "-"], env=variables))

        for file in direct, piped:
            assert file.stat().st_size > 2 * 2**20
            with contextlib.closing(sqlite3.connect(file)) as database:
                assert database.execute("SELECT count(*) FROM log WHERE kind = 'preempt'").fetchone() == (LOCKS,)
