"""Databases that are foreign, damaged or too new, full disks, and followers that were away for long."""
import contextlib
import os
import resource
import shutil
import sqlite3
import struct
import subprocess
import threading
import time

import wire
from full_disk import small_disk, write_entries, write_until_trimmed
from kinds import needs_root, takes_long
from nodes import DLOCKD, PATIENCE, STEADY, Cluster, edit, picture, wait_until


def assert_refused(node, *words):
    """It ends with one line that has these words, and leaves every byte of the database as it was."""
    before = picture(node.data)
    line = node.refusal()
    assert all(word in line for word in words), line
    assert picture(node.data) == before


@contextlib.contextmanager
def stopped_follower():
    with Cluster(followers=1) as cluster:
        follower = cluster.followers[0]
        follower.stop()
        yield follower, follower.data / "dlock.db"


def test_a_database_of_a_newer_schema_is_refused_untouched():
    with stopped_follower() as (follower, path):
        edit(path, "PRAGMA user_version = 999")
        assert_refused(follower, "dlock.db", "newer")


def test_a_damaged_database_is_refused_untouched():
    with stopped_follower() as (follower, path):
        whole = path.read_bytes()
        for damage in (whole[:2000], b"not a database" * 500, whole[:4096] + os.urandom(len(whole) - 4096)):
            path.write_bytes(damage)
            assert_refused(follower, "dlock.db")
        path.write_bytes(whole)
        follower.start()


def test_a_database_behind_a_link_is_refused_untouched_also_when_the_link_leads_nowhere():
    with stopped_follower() as (follower, path):
        elsewhere = path.parent.parent / "elsewhere.db"
        path.rename(elsewhere)
        path.symlink_to(elsewhere)
        for target in (elsewhere, elsewhere.with_suffix(".unmounted")):
            if target != elsewhere:
                elsewhere.rename(target)
            assert "dlock.db is a symbolic link" in follower.refusal() and path.is_symlink(), follower.log()
        path.unlink()
        target.rename(path)
        follower.start()


def test_what_the_user_of_a_node_may_not_open_is_refused_with_what_would_be_right():
    with stopped_follower() as (follower, path):
        if os.geteuid() == 0:
            follower.prefix = ["setpriv", "--inh-caps=-all", "--bounding-set=-all"]
        for closed, status, words in ((path, 1, "make the node's user its owner"), (follower.config, 2, "that the user of this node")):
            mode = closed.stat().st_mode
            closed.chmod(0)
            line = follower.refusal(status)
            assert str(closed) in line and "Permission denied" in line and words in line, line
            closed.chmod(mode)
        follower.start()


def test_a_database_of_another_node_is_refused_untouched():
    with Cluster() as cluster:
        first, second = cluster.followers
        first.stop()
        second.stop()
        shutil.copy(second.data / "dlock.db", first.data / "dlock.db")
        assert_refused(first, "dlock.db", "follower-2", "follower-1")


CONTRADICTIONS = (
    "UPDATE meta SET term = 0",
    "UPDATE meta SET node = 0",
    "UPDATE meta SET cluster = NULL",
    "UPDATE meta SET configuration = x'ffffffff'",
    "UPDATE meta SET configuration = NULL",
    "UPDATE meta SET configuration_index = 99999",
    "UPDATE log SET term = term + 50 WHERE idx = (SELECT max(idx) FROM log)",
    "UPDATE log SET cluster_ms = 0 WHERE idx = (SELECT max(idx) FROM log)",
    "UPDATE log SET kind = 'lease' WHERE idx = (SELECT max(idx) FROM log)",
    "UPDATE lock SET token = token + 1",
    "UPDATE lock SET name = char(10) || name",
    "UPDATE client SET principal = 'uid:99'",
    "UPDATE request SET entry_index = 999999999",
    "UPDATE address SET body = x'ff'",
    "DELETE FROM client",
)


def test_a_database_that_contradicts_itself_is_refused_by_words_not_by_a_crash():
    with Cluster(followers=0) as cluster:
        leader = cluster.leader
        with leader.client("alice") as alice:
            for number in range(20):
                assert alice.preempt(f"early/{number}").outcome == wire.YES
        wait_until(lambda: leader.sql("SELECT count(*) FROM log WHERE kind = 'address'")[0][0] > 0, "it has written down where it is")
        leader.stop()
        leader.bring_up()
        time.sleep(0.1)  # cluster time passes, so that time that falls can be seen
        with leader.client("alice") as alice:
            for number in range(5):
                assert alice.preempt(f"late/{number}").outcome == wire.YES
            leader.kill()
        keep = cluster.directory / "kept"
        shutil.copytree(leader.data, keep)
        for sql in CONTRADICTIONS:
            shutil.rmtree(leader.data)
            shutil.copytree(keep, leader.data)
            assert edit(leader.data / "dlock.db", sql) > 0, sql
            line = leader.refusal()
            assert "dlock.db" in line and "restore a backup" in line, (sql, line)


def move_in_bodies(database, table, key, old, new):
    """A row's token, session and index, wherever they stand."""
    body, = database.execute(f"SELECT body FROM {table} WHERE token = ?", (old,)).fetchone()
    name = str(new) if table == "session" else key
    database.execute(f"UPDATE {table} SET {'id' if table == 'session' else 'name'} = ?, token = ?, body = ? WHERE token = ?",
                     (name, new, body.replace(struct.pack("<Q", old), struct.pack("<Q", new)), old))


def test_a_session_a_lease_and_a_token_that_no_entry_up_to_the_state_made_are_refused():
    with Cluster(followers=0) as cluster:
        leader = cluster.leader
        with leader.client("alice") as alice:
            session = alice.open_session(3600000).token
            lease = alice.preempt("leased", ttl_ms=3600000).token
            kept = alice.preempt("kept").token
        wait_until(lambda: leader.sql("SELECT base_index FROM meta")[0][0] >= kept, "they are in the tables")
        leader.kill()
        keep = cluster.directory / "kept"
        shutil.copytree(leader.data, keep)
        # Every column agrees with its body, and the lock of the lease with its session.
        for rows in ((("session", "", session),), (("session", "", lease), ("lock", "leased", lease)), (("lock", "kept", kept),), ()):
            shutil.rmtree(leader.data)
            shutil.copytree(keep, leader.data)
            with contextlib.closing(sqlite3.connect(leader.data / "dlock.db")) as database:
                far = database.execute("SELECT max(idx) + 1 FROM log").fetchone()[0]
                for table, key, old in rows:
                    move_in_bodies(database, table, key, old, far)
                database.commit()
            if rows:
                line = leader.refusal()
                assert "dlock.db" in line and "is newer than the state" in line and "restore a backup" in line, (rows, line)
        leader.bring_up()                    # what was not moved is loaded


def test_a_second_daemon_on_the_same_directory_is_refused():
    with Cluster(followers=0) as cluster:
        leader = cluster.leader
        config = (leader.config / "leader.ini").read_text().replace(leader.address, leader.address + "2")
        other = cluster.directory / "other"
        other.mkdir()
        (other / "leader.ini").write_text(config.replace(leader.tcp, "127.0.0.99:9").replace(leader.peer, "127.0.0.99:10"))
        done = subprocess.run([DLOCKD, "--config-dir", other, "leader"], capture_output=True, text=True, timeout=PATIENCE)
        assert done.returncode == 1 and done.stderr.count("\n") == 1, done
        with leader.client("alice") as alice:
            assert alice.preempt("x").outcome == wire.YES


def catches_up(settings, expect_snapshot):
    with Cluster(settings=settings) as cluster:
        follower = cluster.followers[0]
        write_entries(cluster.leader, 600)
        cluster.wait_until_equal()
        follower.kill()
        write_entries(cluster.leader, 100000)
        applied = cluster.leader.status()["applied"]
        assert applied > 100000
        if expect_snapshot:
            write_until_trimmed(cluster.leader, 50000)
        follower.launch()
        wait_until(lambda: (follower.status() or {}).get("applied", 0) >= applied, lambda: "it has caught up\n" + follower.log()[-2000:], 2 * PATIENCE)
        first = follower.sql("SELECT min(idx) FROM log")[0][0]
        assert (first is None or first > 50000) == expect_snapshot, first
        cluster.wait_until_equal()
        with follower.client() as here, cluster.leader.client() as there:
            assert here.list() == there.list()
            assert here.preempt("after").outcome == wire.YES
            assert here.check("after").outcome == wire.YES


@takes_long
def test_a_follower_that_was_down_for_100000_entries_catches_up_by_the_log():
    catches_up("[log]\nkeep_entries = 1000000\n", False)


@takes_long
def test_a_follower_that_was_down_for_100000_entries_catches_up_by_a_snapshot():
    catches_up("[log]\nkeep_entries = 1000\n", True)


def fill(cluster, node):
    """Writes until the node is gone; what was granted."""
    granted = {}
    number = 0
    with contextlib.suppress(wire.Closed, wire.Refused, OSError):
        with node.client("filler", timeout=2 * PATIENCE) as connection:
            while number < 20000:
                number += 1
                result = connection.preempt(f"fill/{number}/{'x' * 200}", deadline_ms=int(1000 * PATIENCE))
                if result.outcome == wire.YES:
                    granted[f"fill/{number}/{'x' * 200}"] = result.token
                elif result.outcome == wire.UNKNOWN:
                    break
    return granted


def full_disk(cluster, node, make_room):
    granted = fill(cluster, node)
    assert node.wait_for_exit(2 * PATIENCE) == 1, node.log()[-2000:]
    assert len(granted) > 10
    last = node.log().strip().splitlines()[-1]
    assert "dlock.db" in last and ("room" in last or "space" in last or "limit" in last), last
    make_room()
    node.bring_up()
    cluster.wait_until_equal()
    with node.client("filler") as connection:
        held = {lock: token for lock, _, token in connection.list()}
    assert all(held.get(lock) == token for lock, token in granted.items()), "an acknowledged grant is gone"


def test_a_leader_whose_file_may_not_grow_stops_says_what_to_do_and_comes_back():
    with Cluster() as cluster:
        leader = cluster.leader
        leader.restart_with_limit(resource.RLIMIT_FSIZE, 1 << 20)

        def make_room():
            leader.preexec = None
        full_disk(cluster, leader, make_room)


@needs_root
def test_a_leader_on_a_full_disk_stops_says_what_to_do_and_comes_back():
    with Cluster() as cluster, small_disk(cluster, "3m") as resize:
        full_disk(cluster, cluster.leader, lambda: resize("200m"))


@needs_root
def test_a_snapshot_that_cannot_be_kept_is_tried_again_in_peace_until_it_can():
    cluster = Cluster(followers=2, settings=f"[log]\nkeep_entries = 1000\n{STEADY}")     # another leader has room
    leader, away = cluster.leader, cluster.followers[0]
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=200m,nr_inodes=50", "tmpfs", leader.data], check=True)
    try:
        with cluster:
            away.kill()
            write_entries(leader, 60000)
            write_until_trimmed(leader, 30000)
            fillers = []
            with contextlib.suppress(OSError):
                for number in range(100):
                    fillers.append(leader.data / f"filler-{number}")
                    fillers[-1].touch()
            said, begin = len(leader.log()), time.monotonic()
            away.launch()
            wait_until(lambda: "cannot keep a snapshot" in leader.log()[said:], "it says why")
            time.sleep(2)  # the time measured, not a wait
            times = leader.log()[said:].count("cannot keep a snapshot")
            assert times < 2 * (time.monotonic() - begin) + 2, times
            for filler in fillers:
                filler.unlink(missing_ok=True)
            cluster.wait_until_equal()
    finally:
        subprocess.run(["umount", leader.data], check=True)
        shutil.rmtree(cluster.directory, ignore_errors=True)


@takes_long
def test_a_million_locks_under_one_prefix_are_listed_without_delaying_others():
    with Cluster(followers=1) as cluster:
        leader, follower = cluster.nodes
        # Fewer under sanitizers, where what counts is each page.
        total, names = int(os.environ.get("MANY_LOCKS", "1000000")), 0
        with leader.client("hoarder", timeout=2 * PATIENCE) as hoarder:
            handles = [os.urandom(16) for _ in range(1000)]
            for seq in range(1, total // len(handles) + 1):
                hoarder.socket.sendall(b"".join(
                    wire.frame(wire.PREEMPT, tag, wire.request_body(wire.PREEMPT, int(2000 * PATIENCE), f"many/{seq:04}/{tag:04}", handle, seq))
                    for tag, handle in enumerate(handles)))
                for _ in handles:
                    assert hoarder.receive()[2][0] == wire.YES
        wait_until(lambda: (follower.status() or {}).get("locks") == total, "the follower has them all", 2 * PATIENCE)
        waits, done = [], threading.Event()

        def look():
            with follower.client("other") as other:
                while not done.is_set():
                    begin = time.monotonic()
                    assert other.check("many/0050/0500").outcome == wire.YES
                    waits.append(time.monotonic() - begin)
        watcher = threading.Thread(target=look)
        watcher.start()
        with follower.client("reader") as reader:
            after, more = "", True
            while more:
                rows, more, _ = reader.list_page("many/", after)
                assert rows and rows[0][0] > after
                after, names = rows[-1][0], names + len(rows)
        done.set()
        watcher.join()
        assert names == total
        # Both clients are threads of this one interpreter: their own turns are most of this. Whoever does not run for a while is late now and then.
        waits.sort()
        assert waits[len(waits) * 9 // 10] < 1.0, waits[-100:]
        follower.stop()
        follower.launch()
        wait_until(lambda: (follower.status() or {}).get("locks") == total, "it has read them again", 2 * PATIENCE)
