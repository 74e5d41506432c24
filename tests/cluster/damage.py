"""Changes one stored row of a stopped node, and judges what the cluster does then."""
import collections
import contextlib
import random
import sqlite3

import wire
from nodes import Cluster, picture, wait_until
from rescues import held_by

MAP_TABLES = ("lock", "share", "session", "waiter", "period", "delay", "client", "request")
TABLES = (*MAP_TABLES, "promise", "address", "meta", "log", "log", "log")
HOUR_MS = 3_600_000


def stored_map(node):
    return {table: node.sql(f"SELECT * FROM {table} ORDER BY 1") for table in MAP_TABLES}


def wait_for_equal_rows(nodes):
    def equal():
        first = stored_map(nodes[0])
        return all(stored_map(node) == first for node in nodes[1:])
    wait_until(equal, "all nodes have stored the same map")


def flip_bit(value, chance):
    if isinstance(value, int):
        return value ^ 1 << chance.randrange(min(value.bit_length() + 4, 63))
    data = bytearray(value.encode() if isinstance(value, str) else value)
    data[chance.randrange(len(data))] ^= 1 << chance.randrange(7 if isinstance(value, str) else 8)
    return data.decode() if isinstance(value, str) else bytes(data)


def change_row(database, table, earlier, chance):
    """Returns what it did, or None. earlier has the rows that this table had before."""
    cursor = database.execute(f"SELECT * FROM {table}")
    columns, rows = [column[0] for column in cursor.description], cursor.fetchall()
    how = chance.choice(("flipped", "flipped", "lost", "old"))
    if how == "old":
        rows = sorted(earlier - set(rows), key=repr)
    elif table == "log" and chance.random() < 0.7:
        rows = rows[-3:]
    if not rows:
        return None
    row = chance.choice(rows)
    if how == "old":
        database.execute(f"INSERT OR REPLACE INTO {table} VALUES ({', '.join('?' * len(row))})", row)
    elif how == "lost":
        database.execute(f"DELETE FROM {table} WHERE {columns[0]} = ?", row[:1])
    else:
        at = chance.choice([at for at, value in enumerate(row) if value not in (None, "", b"")])
        database.execute(f"UPDATE {table} SET {columns[at]} = ? WHERE {columns[0]} = ?", (flip_bit(row[at], chance), row[0]))
        how += f" {columns[at]} of"
    return f"{how} row {row[0]!r} in {table}"


def damage(node, earlier, chance):
    with contextlib.closing(sqlite3.connect(node.data / "dlock.db")) as database, database:
        for table in TABLES:
            earlier[table].update(database.execute(f"SELECT * FROM {table}"))
        while True:
            table = chance.choice(TABLES)
            with contextlib.suppress(sqlite3.IntegrityError):
                if what := change_row(database, table, earlier[table], chance):
                    return what


def fill(node):
    """Gives each table a row."""
    with node.client("ann") as ann, node.client("cid") as cid:
        assert ann.preempt("db").outcome == wire.YES
        assert ann.preempt("leased", ttl_ms=HOUR_MS).outcome == wire.YES
        assert ann.preempt("shared", slots=2).outcome == wire.YES
        assert ann.preempt("daily", period_ms=HOUR_MS).outcome == wire.YES
        assert ann.preempt("lost", ttl_ms=1000, delay_ms=60_000).outcome == wire.YES
        assert cid.preempt("db", ttl_ms=HOUR_MS, wait=True).outcome == wire.WAITING
    wait_until(lambda: node.sql("SELECT * FROM delay"), "a lease has expired")


def lead(node):
    def leads():
        with node.client() as operator:
            return operator.transfer(node.name).outcome == wire.YES
    wait_until(leads, lambda: f"{node.name} leads\n{node.log()[-2000:]}")


def toggle(node, name):
    held = held_by(node)
    with node.client("dan") as dan:
        done = dan.release(name, token=held[name][1]) if name in held else dan.preempt(name)
    assert done.outcome == wire.YES, done


def start_damaged(node, sound_files, held):
    """Returns "refused", "repaired" or "harmless". A node that refuses gets its sound files back."""
    said = len(node.log())
    node.launch()
    wait_until(lambda: node.process.poll() is not None or node.status(), "it runs or ends")
    if node.process.poll() is None:
        assert held_by(node) == held
        return "repaired" if "was repaired" in node.log()[said:] else "harmless"
    line = node.log()[said:]
    assert node.process.returncode == 1 and line.count("\n") == 1 and "replace this node with" in line, line
    for name in ("dlock.db", "dlock.db-wal", "dlock.db-shm"):
        (node.data / name).write_bytes(sound_files.get(name, b""))
    node.start()
    return "refused"


def run_trials(seed, count):
    chance, outcomes = random.Random(seed), collections.Counter()
    earlier = collections.defaultdict(lambda: collections.defaultdict(set))
    with Cluster() as cluster:
        fill(cluster.leader)
        leader = cluster.leader
        for _ in range(count):
            node = chance.choice([leader, *cluster.nodes])
            toggle(leader, f"work/{chance.randrange(4)}")
            held = held_by(leader)
            chance.choice((node.stop, node.kill))()
            sound_files = picture(node.data)
            healthy = {each: len(each.log()) for each in cluster.nodes if each is not node}
            what = damage(node, earlier[node.name], chance)
            try:
                outcomes[start_damaged(node, sound_files, held)] += 1
                lead(leader := node)
                with node.client("bob") as bob:
                    assert {bob.preempt(name).outcome for name in held} == {wire.NO}
                wait_for_equal_rows(cluster.nodes)
                for each, said in healthy.items():
                    assert held_by(each) == held and "damaged" not in each.log()[said:] and "rolled back" not in each.log()[said:]
            except Exception as error:
                raise AssertionError(f"seed {seed}: {what} of {node.name}\n{node.log()[-2000:]}") from error
    return outcomes
