/* reads.h - tracks which keys of a command have been read from the cluster, and passes reads on. No I/O.
 *
 * The commands of one connection for the same key run one after the other, but they can share a read (ADD-ONS.md Z9).
 * Each arrival of a command and each read gets the next "sequence number":
 *
 *     1  A arrives
 *     2  B arrives
 *     3  A sends its read    For B, this is as fresh as a read of its own.
 *     4  C arrives           C must read again, because the lock may have changed between 3 and 4. */
#pragma once

#include "redis/key.h"

/* Returns the first key without a valid read, or NULL. */
struct key *reads_find_missing(struct keys *keys);
void reads_forget(struct keys *keys);

/* For each key that both commands have, "ended" loses its read. "next" gets it if it was sent after next_arrival. */
void reads_pass_on(struct keys *ended, struct keys *next, uint64_t next_arrival);
