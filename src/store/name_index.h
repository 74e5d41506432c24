/* name_index.h - tells which parts of the log name a lock, so that a search can skip the others (ADD-ONS.md O37).
 *
 * Each reading of the problems asks for the history of each service, and a busy log has 100,000 entries about other
 * locks. An index in SQLite would slow each grant down. This one is in memory, and only searches fill it.
 *
 * The log is divided into "blocks" of 256 entries. The first search that crosses a block reads its names, and keeps a
 * hash of each. That serves all later searches, for any lock. A name takes 4 bytes, so 100,000 entries take 400 KB.
 *
 * A block also keeps its latest wall time, so that "dlockctl history --since" can skip it. The times in the log need
 * not rise, so each block is tested.
 *
 * The functions that return int run inside one read transaction, and return an SQLite result code. */
#pragma once

#include "store/database.h"
#include "store/row.h"

/* So many of the newest blocks are indexed. That is more than twice what a reading of the problems searches. */
#define NAME_INDEX_BLOCKS 1024

/* It begins as all zero, and belongs to one thread. Only name_index.c uses the fields. */
struct name_index {
        struct name_block *blocks[NAME_INDEX_BLOCKS]; /* a ring by the number of the block; NULL: not read yet */
        struct row_bounds log;                        /* as the last call of name_index_follow_log saw it */
        uint64_t last_term;                           /* of the entry log.last */
};

/* The entries after one index, and up to another. It is empty if the two are equal. */
struct log_range {
        uint64_t after, until;
};

/* What a search wants. An entry must meet both conditions. */
struct log_search {
        const char *lock;       /* the entry names it; NULL: any entry */
        uint64_t since_wall_ms; /* the wall time of the entry is at least this */
};

/* Forgets the blocks that were trimmed or replaced. Call it in each transaction, before name_index_find. */
int name_index_follow_log(struct name_index *index, struct database *database, const struct row_bounds *log);

/* Returns the first part of the range that may have a wanted entry. The range has none before that part. If it has
 * none at all, the part may be empty, and then lies at the end of the range. */
int name_index_find(struct name_index *index, struct database *database, struct log_search search,
                    struct log_range range, struct log_range *ret_part);

/* Frees all blocks. The index can be used again. */
void name_index_clear(struct name_index *index);
