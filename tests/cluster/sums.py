"""A second implementation of the stored sum (src/base/hash.c, src/raft/base_sum.h), with numbers of any width."""
import contextlib
import sqlite3
import struct

TABLE_NUMBERS = {"lock": 1, "client": 2, "request": 3, "address": 4, "session": 5, "period": 6, "promise": 7, "waiter": 8, "delay": 9,
                 "share": 10}


def words_of(data):
    count = len(data) // 4
    return (*struct.unpack_from(f"<{count}I", data), int.from_bytes(data[4 * count:], "big"), len(data))


def hash_row(table, key, label, number, body):
    value = 0
    for word in (TABLE_NUMBERS[table], 0, *words_of(body), *words_of(key.encode()), *words_of(label.encode()), number % 2**32, number >> 32):
        value = ((value ^ word) + 1) * 0x9E3779B9 % 2**32
        value ^= value >> 15
    return value


def write_sum(node):
    """Gives the rows of a stopped node the sum that they have now. Its start then notices no edit."""
    with contextlib.closing(sqlite3.connect(node.data / "dlock.db")) as database, database:
        total = sum(hash_row(table, *row) for table in TABLE_NUMBERS for row in database.execute(f"SELECT * FROM {table}")
                    if (table, row[0]) != ("promise", "sum"))
        assert database.execute("UPDATE promise SET longest_ms = ? WHERE what = 'sum'", (total,)).rowcount == 1
