"""The table of the locks has two layouts (S7). Both work, and a wrong index is built anew (U10)."""
import itertools
import random

import wire
from bad_disk import SALVAGED
from builds import programs_of
from damage import lead, wait_for_equal_rows
from kinds import takes_long
from masses import acquire_many
from nodes import DLOCKD, STEADY, Cluster, edit, wait_until
from rescues import backup, begin_anew, held_by, sql, take_locks, wait_for_base

BY_NAME, APPENDED = "by name", "appended"
KEPT_ENTRIES = 1000
PAGE_BYTES = 4096
SETTINGS = f"{STEADY}[log]\nkeep_entries = {KEPT_ENTRIES}\n"


def layout_of(node):
    ((without_rowid,),) = node.sql("SELECT wr FROM pragma_table_list WHERE name = 'lock'")
    return BY_NAME if without_rowid else APPENDED


def root_of_locks(node, kind="table"):
    """Returns the number of the first page of the table, or of its index."""
    return node.sql(f"SELECT rootpage FROM sqlite_schema WHERE tbl_name = 'lock' AND type = '{kind}'")[0][0]


def order_by_name(node):
    """Gives the database of a stopped node the layout that versions up to 1.9.0 create."""
    for table in "lock", "stage_lock":
        edit(node.data / "dlock.db",
             "CREATE TABLE other (name TEXT PRIMARY KEY, client TEXT NOT NULL, token INTEGER NOT NULL, body BLOB NOT NULL) STRICT, WITHOUT ROWID",
             f"INSERT INTO other SELECT * FROM {table}", f"DROP TABLE {table}", f"ALTER TABLE other RENAME TO {table}")


def restart(node, program):
    node.stop()
    node.program = program
    return node.bring_up()


def change_locks(node, chance):
    """Acquires locks with names in no order, and gives some of them a new holder. So the two layouts differ in their order."""
    for _ in range(3):
        tokens = take_locks(node, *(f"{chance.getrandbits(64):016x}" for _ in range(4)))
        with node.client("alice") as alice:
            for name in list(tokens)[:2]:
                assert alice.release(name, token=tokens[name]).outcome == wire.YES
        take_locks(node, next(iter(tokens)), client="bob")


def send_snapshot(cluster, sender, receiver, chance):
    lead(sender)
    receiver.stop()
    ((last,),) = receiver.sql("SELECT coalesce(max(idx), base_index) FROM meta LEFT JOIN log")

    def has_trimmed():
        with sender.client("many") as many:
            acquire_many(many, f"{chance.getrandbits(32):08x}", KEPT_ENTRIES // 2)
        return sender.sql("SELECT min(idx) FROM log")[0][0] > last + 1
    change_locks(sender, chance)
    wait_until(has_trimmed, "the leader has deleted the entries that the follower lacks")
    # Until its restart, the leader could still send them from its memory.
    lead(restart(sender, sender.program))
    # Only a snapshot exchanges the table with its twin "stage_lock", which has another root page.
    root = root_of_locks(receiver)
    receiver.bring_up()
    wait_until(lambda: root_of_locks(receiver) != root, "the follower has installed a snapshot")
    change_locks(sender, chance)
    wait_for_equal_rows(cluster.nodes)


def check_snapshots(cluster, chance):
    """The first two nodes have different layouts. Each sends the other a snapshot."""
    pair = cluster.nodes[:2]
    layouts = [layout_of(node) for node in pair]
    assert sorted(layouts) == [APPENDED, BY_NAME], layouts
    for sender, receiver in itertools.permutations(pair):
        send_snapshot(cluster, sender, receiver, chance)
        assert held_by(restart(receiver, DLOCKD)) == held_by(sender)
    assert [layout_of(node) for node in pair] == layouts
    assert not any("damaged" in node.log() for node in cluster.nodes)


def check_rescues(cluster, chance):
    """This version backs up the only node, and restores it. Then it salvages that database."""
    node = cluster.leader
    layout = layout_of(node)
    change_locks(node, chance)
    wait_for_base(node)
    held = held_by(node)
    restart(node, DLOCKD)
    begin_anew(node, backup(cluster, "backup"))
    assert (held_by(node), layout_of(node)) == (held, layout)
    change_locks(node, chance)
    wait_for_base(node)
    before = held_by(node)
    node.stop()
    assert edit(node.data / "dlock.db", "UPDATE log SET kind = 'qreempt' WHERE idx = (SELECT min(idx) FROM log)") == 1
    said = len(node.log())
    assert held_by(node.bring_up()) == before and SALVAGED in node.log()[said:]
    assert layout_of(node) == APPENDED
    change_locks(node, chance)
    changed = held_by(node)
    assert held_by(restart(node, DLOCKD)) == changed


def test_both_layouts_send_and_receive_snapshots():
    with Cluster(settings=SETTINGS) as cluster:
        cluster.followers[0].stop()
        order_by_name(cluster.followers[0])
        cluster.followers[0].bring_up()
        check_snapshots(cluster, random.Random(1))


def test_both_layouts_are_backed_up_restored_and_salvaged():
    for layout in BY_NAME, APPENDED:
        with Cluster(followers=0) as cluster:
            if layout == BY_NAME:
                cluster.leader.stop()
                order_by_name(cluster.leader)
                cluster.leader.bring_up()
            assert layout_of(cluster.leader) == layout
            check_rescues(cluster, random.Random(2))


@takes_long
def test_a_database_of_1_9_0_is_backed_up_restored_and_salvaged():
    cluster = Cluster(followers=0)
    cluster.leader.program = programs_of("1.9.0") / "dlockd"
    with cluster:
        assert layout_of(cluster.leader) == BY_NAME
        check_rescues(cluster, random.Random(4))


def flip_name(node, kind):
    """Changes the name "db/one" in the only page of the table, or of its index. The page still looks sound."""
    file = node.data / "dlock.db"
    edit(file, "PRAGMA wal_checkpoint(TRUNCATE)")
    start = (root_of_locks(node, kind) - 1) * PAGE_BYTES
    with open(file, "r+b") as database:
        database.seek(start)
        database.seek(start + database.read(PAGE_BYTES).index(b"db/one"))
        database.write(b"db/ond")


def test_a_wrong_index_costs_no_lock_even_on_the_only_node():
    with Cluster(followers=0) as cluster:
        node = cluster.leader
        tokens = take_locks(node, "db/one", "db/two")
        wait_for_base(node)
        held = held_by(restart(node, DLOCKD))
        flip_name(node, "index")
        assert sql(backup(cluster, "backup"), "PRAGMA integrity_check") == [("ok",)]
        assert held_by(restart(node, DLOCKD)) == held and SALVAGED in node.log()
        # With the wrong index, this release would leave its row behind.
        with node.client("alice") as alice:
            assert alice.release("db/one", token=tokens["db/one"]).outcome == wire.YES
        wait_for_base(node)
        assert list(held_by(restart(node, DLOCKD))) == ["db/two"] and node.log().count(SALVAGED) == 1


def test_a_second_row_that_a_wrong_index_has_let_in_costs_no_lock():
    with Cluster(followers=0) as cluster:
        node = cluster.leader
        tokens = take_locks(node, "db/one", "db/two")
        wait_for_base(node)
        restart(node, DLOCKD)
        flip_name(node, "index")
        with node.client("alice") as alice:
            assert alice.release("db/one", token=tokens["db/one"]).outcome == wire.YES
        take_locks(node, "db/one", "later/one", "later/two", client="bob")
        wait_for_base(node)
        assert node.sql("SELECT count(*) FROM lock NOT INDEXED WHERE name = 'db/one'") == [(2,)]
        held = held_by(node)
        assert held_by(restart(node, DLOCKD)) == held and SALVAGED in node.log()


@takes_long
def test_a_backup_of_1_9_0_with_a_wrong_index_is_restored():
    cluster = Cluster(followers=0)
    node = cluster.leader
    # Its database has an index, and 1.9.0 can still use it.
    node.program = programs_of("1.10.0") / "dlockd"
    with cluster:
        take_locks(node, "db/one", "db/two")
        wait_for_base(node)
        held = held_by(restart(node, programs_of("1.9.0") / "dlockd"))
        flip_name(node, "index")
        file = backup(cluster, "backup")
        assert sql(file, "PRAGMA integrity_check") != [("ok",)]
        node.program = DLOCKD
        begin_anew(node, file)
        assert held_by(node) == held and node.sql("PRAGMA integrity_check") == [("ok",)]


def test_a_wrong_row_beside_a_sound_index_is_repaired_by_the_leader():
    with Cluster() as cluster:
        node = cluster.followers[0]
        take_locks(cluster.leader, "db/one", "db/two")
        wait_until(lambda: len(node.sql("SELECT * FROM lock")) == 2, "the locks are stored")
        node.stop()
        flip_name(node, "table")
        assert held_by(node.bring_up()) == held_by(cluster.leader)
        node.wait_for_words("was repaired")
        wait_for_equal_rows(cluster.nodes)
