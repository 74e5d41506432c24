"""Makes backups, and restores or recovers clusters."""
import os
import shutil
import sqlite3
import subprocess
from contextlib import closing, contextmanager

from commands import tool
from nodes import Cluster, empty, wait_until

RAISE = 1 << 40


def dlockd(node, *arguments, **options):
    """(exit status, stdout, stderr) of dlockd for this node with these options."""
    done = subprocess.run([node.program, "--config-dir", node.config, *arguments, *node.arguments], capture_output=True, text=True, timeout=60,
                          stdin=subprocess.DEVNULL, **options, check=False)
    return done.returncode, done.stdout, done.stderr


def restore(node, file, *more, **options):
    return dlockd(node, f"--restore={file}", *more, **options)


def recover(node, *more, **options):
    return dlockd(node, "--recover", *more, **options)


def assert_said(done, status, *words):
    """It ended so, with one line on stderr that has the words."""
    assert done[0] == status, done
    assert done[2].startswith("dlockd: ") or "/" in done[2], done
    assert done[2].count("\n") == 1 and all(word in done[2] for word in words), done


def sql(file, statement):
    with closing(sqlite3.connect(f"file:{file}?mode=ro", uri=True)) as database:
        return database.execute(statement).fetchall()


def backup(cluster, name, node=None, *more, **options):
    file = cluster.directory / name
    done = tool(cluster, "backup", *more, str(file), server=(node or cluster.leader).address, **options)
    assert done[0] == 0, done
    return file


def held_by(node):
    with node.client() as connection:
        return {lock: (client, token) for lock, client, token in connection.list()}


@contextmanager
def only_a_backup(*locks):
    """(a node that is stopped and emptied, its backup with these locks)"""
    with Cluster(followers=0) as cluster:
        take_locks(cluster.leader, *locks)
        file = backup(cluster, "backup")
        cluster.leader.stop()
        empty(cluster.leader)
        yield cluster.leader, file


def wait_for_base(node):
    """Its tables hold all that its log holds."""
    wait_until(lambda: node.sql("SELECT base_index = (SELECT max(idx) FROM log) FROM meta") == [(1,)], "the tables are as new as the log")


def take_locks(node, *names, client="alice"):
    with node.client(client) as connection:
        return {name: connection.preempt(name).token for name in names}


def one_host(cluster, status=0):
    """Gives all nodes one directory of settings. Returns options for dlockd, and the file with calls of systemctl."""
    settings = cluster.followers[0].config
    calls, systemctl = cluster.directory / "calls", cluster.directory / "systemctl"
    shutil.copy(cluster.leader.config / "leader.ini", settings)
    (settings / "follower.ini").write_text(f"[node]\ndirectory = {cluster.directory}/follower-%i\n")
    systemctl.write_text(f'#!/bin/sh\necho "$2 $3 $4 $5 $6" >>{calls}\nexit {status}\n')
    systemctl.chmod(0o755)
    return {"env": {**os.environ, "DLOCK_SYSTEMCTL": str(systemctl)}}, calls


def begin_anew(node, file, *options):
    """The node loses its disk, and leads a new cluster that is made of this backup. Returns what dlockd said."""
    node.kill()
    empty(node)
    status, out, error = restore(node, file, "--accept-loss", *options)
    assert status == 0 and not error, (status, out, error)
    node.bring_up()
    return out
