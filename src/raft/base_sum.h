/* base_sum.h - checks that the rows of a base snapshot are the ones that were written (SAFETY.md U1). Shared by replica
 * and store.
 *
 * The base snapshot is the lock table as the database stores it, one row for each record. A bad disk can change or lose
 * a row without any error. So from the feature level LEVEL_SUM on, each base snapshot includes one more row, with the
 * key "sum". That row is in the database table "promise", which despite its name holds miscellaneous rows. The field
 * "number" of the row is the sum of the hashes of all other rows. Its field "body" is a format byte and the index of
 * the base snapshot.
 *
 * To check a base snapshot, a reader adds up the hashes again, and compares the result with that row. */
#pragma once

#include <string.h>

#include "base/bytes.h"
#include "base/hash.h"
#include "raft/configuration.h"
#include "raft/entry.h"

#define BASE_SUM_KEY "sum"
#define BASE_SUM_FORMAT 1

/* The state of one check. Start with zeros, pass every row to base_sum_add in any order, and then call
 * base_sum_is_right. */
struct base_sum {
        uint64_t counted; /* the sum of the hashes of the rows so far */
        /* The sum and the index that the row "sum" contains. Both are 0 if that row is missing or malformed. */
        uint64_t stored, index;
};

/* True if this base snapshot must have the row "sum". Index 0 means that there is no base snapshot yet. */
static inline bool base_has_sum(const struct raft_base *base)
{
        return base->index != 0 && raft_configuration_level(base->configuration, base->configuration_size) >= LEVEL_SUM;
}

static inline bool base_is_sum_row(const struct raft_record *row)
{
        return row->table == RAFT_TABLE_PROMISE && strcmp(row->key, BASE_SUM_KEY) == 0;
}

static inline uint32_t base_hash_row(const struct raft_record *row)
{
        return hash_row(row->table, row->key, row->label, row->number, row->body, row->body_size);
}

static inline void base_sum_add(struct base_sum *sum, const struct raft_record *row)
{
        if (!base_is_sum_row(row)) {
                sum->counted += base_hash_row(row);
        } else if (row->body_size == 1 + sizeof(sum->index) && row->body[0] == BASE_SUM_FORMAT) {
                sum->stored = row->number;
                sum->index = bytes_load_u64(row->body + 1);
        }
}

/* True if the rows pass the check. A base snapshot from below LEVEL_SUM passes if it has no valid row "sum". */
static inline bool base_sum_is_right(const struct base_sum *sum, const struct raft_base *base)
{
        if (!base_has_sum(base))
                return sum->index == 0;
        return sum->index == base->index && sum->stored == sum->counted;
}
