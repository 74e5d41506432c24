/* verify.c - computes and compares the checksums of the meta row and of the log. verify.h explains them. */
#include "store/verify.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/hash.h"

/* The positions of these columns in the result of "SELECT *". A database of an older dlockd lacks these columns. */
enum { META_CHECKSUM = 12, LOG_CHECKSUM = 9, LOG_NEXT_TERM = 10 };

/* True if the statement's current row has this column, and its value is not NULL. */
static bool has_value(sqlite3_stmt *statement, int column)
{
        return column < sqlite3_column_count(statement) && sqlite3_column_type(statement, column) != SQLITE_NULL;
}

/* --- the meta row --- */

uint32_t verify_hash_identity(const struct store_identity *identity)
{
        uint32_t hash = hash_bytes(0, identity->cluster.bytes, sizeof(identity->cluster.bytes));

        hash = hash_bytes(hash, identity->incarnation.bytes, sizeof(identity->incarnation.bytes));
        return hash_text(hash_number(hash, identity->node), identity->name);
}

uint32_t verify_hash_hard_state(const struct raft_hard_state *hard)
{
        return hash_number(hash_number(0, hard->term), hard->vote);
}

uint32_t verify_hash_base(const struct raft_base *base)
{
        uint32_t hash = hash_number(hash_number(0, base->index), base->term);

        hash = hash_number(hash_number(hash, base->cluster_ms), base->configuration_index);
        return hash_bytes(hash, base->configuration, base->configuration_size);
}

struct meta_hashes verify_hash_meta(const struct row_meta *meta)
{
        return (struct meta_hashes){ .identity = verify_hash_identity(&meta->identity),
                                     .hard = verify_hash_hard_state(&meta->hard),
                                     .base = verify_hash_base(&meta->base) };
}

uint64_t verify_meta_checksum(const struct meta_hashes *hashes)
{
        return (uint64_t)hashes->identity + hashes->hard + hashes->base;
}

bool verify_meta(struct database *database, const struct row_meta *meta)
{
        _cleanup_reset_ sqlite3_stmt *statement = database_statement(database, STATEMENT_META_READ_ALL, NULL);
        struct meta_hashes hashes = verify_hash_meta(meta);

        if (database_step(database, statement) != SQLITE_ROW)
                return false;
        return !has_value(statement, META_CHECKSUM) ||
               column_u64(statement, META_CHECKSUM) == verify_meta_checksum(&hashes);
}

/* --- the log --- */

uint32_t verify_hash_entry(const struct raft_entry *entry)
{
        uint32_t hash = hash_number(hash_number(0, entry->index), entry->term);

        hash = hash_number(hash_number(hash, entry->cluster_ms), entry->wall_ms);
        return hash_bytes(hash_number(hash, entry->kind), entry->body, entry->size);
}

static bool reject_row(uint64_t index, const char *fault, char reason[ROW_REASON_BYTES])
{
        (void)snprintf(reason, ROW_REASON_BYTES, "log row %" PRIu64 " %s", index, fault);
        return false;
}

bool verify_row(sqlite3_stmt *statement, const struct raft_entry *entry, char reason[ROW_REASON_BYTES])
{
        if (has_value(statement, LOG_CHECKSUM) && column_u64(statement, LOG_CHECKSUM) != verify_hash_entry(entry))
                return reject_row(entry->index, "has a wrong checksum", reason);
        return true;
}

bool verify_next_row(struct log_chain *chain, sqlite3_stmt *statement, const struct raft_entry *entry,
                     char reason[ROW_REASON_BYTES])
{
        struct log_chain previous = *chain;

        *chain = (struct log_chain){ entry->index, entry->term, .has_checksum = has_value(statement, LOG_CHECKSUM) };
        if (chain->has_checksum)
                chain->next_term = column_u64(statement, LOG_NEXT_TERM);
        if (previous.index != 0 && entry->index != previous.index + 1)
                return reject_row(previous.index + 1, "is missing", reason);
        if (!verify_row(statement, entry, reason))
                return false;
        /* An older dlockd neither writes nor updates next_term. So compare it only if both rows have a checksum. */
        if (previous.has_checksum && chain->has_checksum && previous.next_term != entry->term)
                return reject_row(entry->index, "does not belong to the row before it", reason);
        return true;
}

bool verify_log_end(const struct log_chain *chain, char reason[ROW_REASON_BYTES])
{
        if (chain->next_term != 0)
                return reject_row(chain->index + 1, "is missing", reason);
        return true;
}
