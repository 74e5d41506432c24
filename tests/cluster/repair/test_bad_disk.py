"""A disk damages the file of a database, or another program changes the files of a running node (U7 to U9, P13)."""
import resource
import shutil
import sqlite3
import subprocess
from contextlib import closing, suppress

import wire
from bad_disk import SALVAGED, lose_page, page_with, root_page, run_trials
from commands import tool
from kinds import needs_root, takes_long
from nodes import Cluster, edit, empty, picture, wait_until
from outcomes import Skipped
from rescues import assert_said, backup, begin_anew, held_by, recover, restore, sql, take_locks, wait_for_base

NORMAL_ENTRIES = 100_000


def fill(node):
    """Gives the log several pages, and only an old one has the text "passing/100". Returns what is held."""
    take_locks(node, "db")
    with node.client("cid") as cid:
        for number in range(300):
            name = f"passing/{number}"
            assert cid.release(name, token=cid.preempt(name).token).outcome == wire.YES
    wait_for_base(node)
    return held_by(node)


def lose_old_page(node):
    lose_page(node.data / "dlock.db", page_with(node.data / "dlock.db", "preemptpassing/100"))


def flip_old_row(node):
    assert edit(node.data / "dlock.db", "UPDATE log SET kind = 'qreempt' WHERE lock = 'passing/100'") == 2


def list_problems(cluster):
    return " ".join(tool(cluster, "status", "--problems", server=cluster.leader.address)[1].split())


def history_of(node):
    with node.client() as client:
        return client.history()


def test_damage_before_the_base_snapshot_costs_only_the_history_before_it():
    for damage in (lose_old_page, flip_old_row):
        with Cluster(followers=0) as cluster:
            node = cluster.leader
            held, whole = fill(node), history_of(node)
            node.stop()
            damage(node)
            damaged = (node.data / "dlock.db").read_bytes()
            assert held_by(node.bring_up()) == held and SALVAGED in node.log()
            (file,) = node.data.glob("dlock.db.damaged-*")
            assert file.read_bytes()[100:] == damaged[100:] and file.name in node.log()
            assert "has lost history, but no lock" in list_problems(cluster)
            kept = [event for event in history_of(node) if event[0] <= whole[-1][0]]
            assert 300 < len(kept) < 400 and kept == whole[-len(kept):], kept[0]
            take_locks(node, "later")
            node.stop()
            assert node.bring_up().log().count(SALVAGED) == 1 and "copies" not in node.log()


@takes_long
def test_a_backup_of_a_damaged_database_can_be_restored_or_fails():
    for damage in (lose_old_page, flip_old_row):
        with Cluster(followers=0) as cluster:
            node = cluster.leader
            held = fill(node)
            node.stop()
            node.bring_up()  # now the old rows are only in the file
            damage(node)
            file = backup(cluster, "backup")
            assert "the backup lacks old history" in node.log() and "systemctl restart" in list_problems(cluster)
            edit(node.data / "dlock.db", "UPDATE log SET wall_ms = 1 WHERE idx = (SELECT max(idx) FROM log)")
            done = tool(cluster, "backup", str(file) + "2", server=node.address)
            assert done[0] != 0 and "damaged" in done[2], done
            assert "Damaged" not in begin_anew(node, file) and held_by(node) == held


def test_a_backup_from_a_node_without_a_leader_warns_of_its_age():
    with Cluster(followers=1) as cluster:
        node = cluster.followers[0]
        assert tool(cluster, "backup", str(cluster.directory / "new"), server=cluster.leader.address)[2] == ""
        cluster.leader.kill()
        wait_until(lambda: node.status()["leader_age_ms"] > 1000, "it misses the leader")
        status, _, error = tool(cluster, "backup", str(cluster.directory / "old"), server=node.address)
        assert status == 0 and "has no leader (leader heard " in error, error


def test_a_recovery_needs_only_the_map_and_keeps_the_damaged_file():
    for text, words in (("preemptpassing/100", "some pages"), ("releasepassing/299", "the end of its log")):
        with Cluster(followers=1) as cluster:
            node, held = cluster.leader, fill(cluster.leader)
            cluster.kill()
            edit(node.data / "dlock.db", "SELECT * FROM meta")  # this moves the WAL into the file
            lose_page(node.data / "dlock.db", page_with(node.data / "dlock.db", text))
            before = picture(node.data)
            if "end" in words:
                assert '"dlockctl recover"' in node.refusal() and picture(node.data) == before
            done = recover(node)
            assert done[0] == 2 and f"Damaged:  {words}" in done[1] and picture(node.data) == before, done
            assert recover(node, "--accept-loss")[0] == 0
            (kept,) = node.data.glob("dlock.db.before-recover-*")
            assert kept.read_bytes()[100:] == before["dlock.db"][100:]
            assert held_by(node.bring_up()) == held and "copies" not in node.log()


def test_a_refused_recovery_does_not_advise_itself():
    with Cluster(followers=0) as cluster:
        node = cluster.leader
        node.stop()
        lose_page(node.data / "dlock.db", root_page(node.data / "dlock.db", "meta"))
        done = recover(node)
        assert_said(done, 1, "is damaged", "use another node or backup")
        assert "recover" not in done[2]


@takes_long
def test_a_lost_page_of_the_map_is_repaired_by_the_leader_but_stops_the_only_voter():
    for followers in (2, 0):
        with Cluster(followers=followers) as cluster:
            node, tokens = cluster.nodes[-1], take_locks(cluster.leader, "db")
            wait_until(lambda node=node: node.sql("SELECT * FROM lock"), "the lock is stored")
            node.stop()
            lose_page(node.data / "dlock.db", root_page(node.data / "dlock.db", "lock"))
            before = picture(node.data)
            if followers:
                assert held_by(node.start()) == {"db": ("alice", tokens["db"])}
            else:
                assert "is damaged" in node.refusal() and picture(node.data) == before


def test_a_wrong_file_is_refused_before_it_is_copied():
    with Cluster(followers=0) as cluster:
        node, file = cluster.leader, backup(cluster, "backup")
        node.stop()
        heads = {b"some text": "not an SQLite database", (node.data / "dlock.db").read_bytes(): "not a backup",
                 file.read_bytes(): "is damaged"}
        empty(node)
        for head, words in heads.items():
            with open(file, "wb") as opened:
                opened.write(head)
                opened.truncate(20 << 30)
            # A copy would fail at this limit, with another message.
            limit = {"preexec_fn": lambda: resource.setrlimit(resource.RLIMIT_FSIZE, (1 << 20, 1 << 20))}
            assert_said(restore(node, file, "--accept-loss", **limit), 1, words)


def test_the_wait_after_a_restore_cannot_be_changed_once_a_node_has_joined():
    with Cluster(followers=0) as cluster:
        node = cluster.leader
        begin_anew(node, backup(cluster, "backup"), "--grants-after=1h")
        tool(cluster, "forget-cluster")
        second = cluster.add(1).bring_up()
        cluster.wait_for_voters(2)
        second.stop()
        wait_until(lambda: node.status()["voters"] == 1, "it is the only voter again")
        node.stop()
        before = sql(node.data / "dlock.db", "SELECT * FROM promise")
        assert_said(recover(node, "--grants-after=0", "--accept-loss"), 1, "nothing was changed", '"dlockctl remove"')
        assert sql(node.data / "dlock.db", "SELECT * FROM promise") == before
        assert tool(cluster, "remove", second.name, server=node.bring_up().address)[0] == 0
        node.stop()
        assert recover(node, "--grants-after=0", "--accept-loss")[0] == 0
        assert take_locks(node.bring_up(), "db")["db"] > 0


def put_back_as_new_files(node, old):
    shutil.rmtree(node.data)
    shutil.copytree(old, node.data)


def put_back_in_place(node, old):
    with open(node.data / "dlock.db", "r+b") as file:
        file.write((old / "dlock.db").read_bytes())


def test_a_node_ends_when_its_files_are_deleted_replaced_or_overwritten():
    cases = {"dlock.db was replaced": put_back_as_new_files, "dlock.db was overwritten": put_back_in_place,
             "dlock.db-wal was deleted": lambda node, _: (node.data / "dlock.db-wal").unlink()}
    for words, change in cases.items():
        with Cluster(followers=0) as cluster:
            node, old = cluster.leader, cluster.directory / "old"
            node.stop()
            shutil.copytree(node.data, old)
            take_locks(node.bring_up(), "db")
            wait_for_base(node)
            node.stop()
            take_locks(node.bring_up(), "newest")
            change(node, old)
            assert tool(cluster, "--timeout", "1", "backup", str(old / "backup"), server=node.address)[0] != 0
            assert node.wait_for_exit() == 1 and words in node.log(), node.log()
            if "wal" in words:
                assert sorted(held_by(node.bring_up())) == ["db", "newest"]


def test_an_idle_node_notices_a_moved_directory_but_not_the_checkpoint_of_another_program():
    with Cluster(followers=0) as cluster:
        node = cluster.leader
        take_locks(node, "db")
        with closing(sqlite3.connect(node.data / "dlock.db")) as database:
            database.execute("PRAGMA wal_checkpoint(TRUNCATE)")
        backup(cluster, "backup")
        node.data.rename(cluster.directory / "elsewhere")
        assert node.wait_for_exit() == 1 and "dlock.db was deleted or moved" in node.log(), node.log()


@takes_long
def test_on_btrfs_a_new_state_directory_has_its_reserve():
    if not shutil.which("mkfs.btrfs"):
        raise Skipped("btrfs-progs is not installed")
    with Cluster(followers=0) as cluster:
        node, image = cluster.leader, cluster.directory / "image"
        node.stop()
        empty(node)
        subprocess.run(["truncate", "--size=200M", image], check=True)
        subprocess.run(["mkfs.btrfs", "--quiet", image], check=True, stdout=subprocess.DEVNULL)
        subprocess.run(["mount", "-o", "loop", image, node.data], check=True)
        try:
            take_locks(node.bring_up(), "before")
            with open(node.data / "filler", "wb", buffering=0) as filler:
                for size in (1 << 20, 4096):
                    with suppress(OSError):
                        while filler.write(bytes(size)):
                            pass
                    subprocess.run(["sync", "--file-system", node.data], check=True)
            for number in range(20):
                assert all(take_locks(node, *(f"after/{number}/{each}" for each in range(10))).values())
                subprocess.run(["sync", "--file-system", node.data], check=True)
        finally:
            node.kill()
            subprocess.run(["umount", node.data], check=True)


@needs_root
def test_a_few_flipped_bits_and_lost_sectors_give_no_wrong_answer_and_the_advice_helps():
    outcomes = run_trials(0, 4, 6000, lambda file: lose_page(file, root_page(file, "meta")))
    assert outcomes["salvaged"] > 0 and outcomes["replaced"] > 0, outcomes


@takes_long
def test_300_flipped_bits_and_lost_sectors_give_no_wrong_answer_and_seldom_need_a_person():
    outcomes = run_trials(1, 300, NORMAL_ENTRIES)
    print(f"      {dict(outcomes)}", flush=True)
    assert outcomes["salvaged"] > 150 and outcomes["replaced"] <= 30, outcomes
