"""dlockctl backup -: the database of a node on standard output."""
import gzip
import os
import subprocess

from commands import tool, variables_of
from nodes import DLOCKCTL, PATIENCE, Cluster
from rescues import sql


def back_up(cluster, output, *options, server=None):
    """(exit status, stderr) of a backup to this file or descriptor."""
    done = subprocess.run([DLOCKCTL, *options, "backup", "-"], stdin=subprocess.DEVNULL, stdout=output, stderr=subprocess.PIPE, text=True, timeout=2 * PATIENCE,
                          cwd=cluster.directory, env=variables_of(cluster, cluster.directory, server), check=False)
    return done.returncode, done.stderr


def test_a_backup_goes_through_a_pipe():
    with Cluster(followers=0) as cluster:
        assert tool(cluster, "--client", "alice", "preempt", "precious")[0] == 0
        command = 'set -o pipefail; "$0" backup - | gzip >backup.gz'
        done = subprocess.run(["bash", "-c", command, DLOCKCTL], capture_output=True, text=True, timeout=2 * PATIENCE, cwd=cluster.directory,
                              env=variables_of(cluster, cluster.directory), check=False)
        assert (done.returncode, done.stdout, done.stderr) == (0, "", "")
        assert not (cluster.directory / "-").exists()
        copy = cluster.directory / "copy.db"
        copy.write_bytes(gzip.decompress((cluster.directory / "backup.gz").read_bytes()))
        assert sql(copy, "PRAGMA integrity_check") == [("ok",)]
        assert sql(copy, "SELECT client FROM log WHERE lock = 'precious' AND kind = 'preempt'") == [("alice",)]


def test_a_backup_that_cannot_be_written_fails():
    with Cluster(followers=0) as cluster:
        terminal, screen = os.openpty()
        status, error = back_up(cluster, screen)
        os.set_blocking(terminal, False)
        try:
            shown = os.read(terminal, 100)
        except BlockingIOError:
            shown = b""
        assert status == 2 and "is a terminal" in error and error.count("\n") == 1 and shown == b"", (status, error, shown)
        reader, writer = os.pipe()
        os.close(reader)
        with open("/dev/full", "wb") as full:
            for output, reason in ((full, "No space left"), (writer, "Broken pipe")):
                status, error = back_up(cluster, output)
                assert status == 2 and reason in error and error.count("\n") == 1, (status, error)
        for descriptor in (terminal, screen, writer):
            os.close(descriptor)
        status, error = back_up(cluster, subprocess.DEVNULL, "--json")
        assert status == 2 and "--json" in error and error.count("\n") == 1, (status, error)
        status, error = back_up(cluster, subprocess.DEVNULL, "--timeout", "1", server="/nowhere")
        assert status == 4 and error.count("\n") == 1, (status, error)
        assert not (cluster.directory / "-").exists()
