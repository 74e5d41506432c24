/* backlog.h - decides when a busy node writes its base snapshot (SAFETY.md S5).
 *
 * The "backlog" is all that the node has applied since its last base snapshot. The next one writes a row for each
 * record that has changed, however often it has changed. Requests wait for that transaction, and a restart replays the
 * backlog. So a small backlog is good, but one kind of load needs a large one.
 *
 * A client that takes lease after lease changes the same few records again and again: its id, its last result, its lock
 * and its session. With 1,000 such clients, a snapshot has some 4,000 rows, whether it comes after 2,000 entries or
 * after 60,000. A fixed limit of 1,024 records would write all of them for each request.
 *
 * So the backlog may grow with the number of "busy clients": those that have a result in the database, and have made
 * another change since. An eviction, a mass expiry and clients that ask only once add no busy clients. Waiting would
 * save none of their rows, so their transactions stay small.
 *
 * Some busy clients leave a new record with each lock, as those of dlock-web do, so their snapshots are frequent. All
 * nodes apply the same entries. With the same limit they would all write at once, and no majority could take a request
 * meanwhile. So each node draws its own limit of records (SAFETY.md S6). */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct backlog {
        uint64_t node;       /* the id of this node */
        uint64_t base_index; /* of its last base snapshot */
        uint64_t entries;
        uint64_t records; /* that are dirty */
        uint64_t locks;   /* among these records */
        uint64_t busy_clients;
        uint64_t bytes; /* the sum of backlog_weigh_entry() */
};

/* Returns how many bytes an applied entry counts for. Takes the number of dirty records before and after it. */
uint64_t backlog_weigh_entry(size_t entry_bytes, size_t records_before, size_t records_after);

/* Returns true if the node must write a base snapshot before it applies another entry. */
bool backlog_is_full(const struct backlog *backlog);
