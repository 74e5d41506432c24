/* verify.h - checks that the meta row and the rows of the log are the ones that were written (SAFETY.md U2). Internal
 * to store/.
 *
 * SQLite does not notice if a bad disk changes the contents of a row. So each row of the log has a column "checksum".
 * The meta row, which has the node's identity, term and vote, has such a column too.
 *
 * A checksum cannot show that a whole row is missing or out of date. So a row of the log also has the column
 * "next_term", which is the term of the next row, or 0 in the last row. This reveals two faults. If the last row is
 * lost, the row before it has a next_term other than 0. If the disk brings back an old row that a new leader had
 * replaced, the term of that row does not match the next_term before it.
 *
 * Rows that an older dlockd wrote have no checksum, and are accepted. */
#pragma once

#include "store/row.h"

/* The meta row has three parts: the identity, the hard state (term and vote), and the base snapshot. Its checksum is
 * the sum of their hashes. A write may change only one part, so the writer keeps all three hashes in memory. If it read
 * the unchanged parts back from disk instead, it could give damaged data a valid checksum. */
struct meta_hashes {
        uint32_t identity, hard, base;
};

uint32_t verify_hash_identity(const struct store_identity *identity);
uint32_t verify_hash_hard_state(const struct raft_hard_state *hard);
uint32_t verify_hash_base(const struct raft_base *base);
struct meta_hashes verify_hash_meta(const struct row_meta *meta);
uint64_t verify_meta_checksum(const struct meta_hashes *hashes);
/* True if meta matches the stored checksum, or if the row has none. The function reads the checksum from the database.
 * So the caller must have read meta in the transaction that is still open, or the two could come from different
 * versions of the row. */
bool verify_meta(struct database *database, const struct row_meta *meta);

uint32_t verify_hash_entry(const struct raft_entry *entry);
/* Checks an entry against its stored checksum. The entry must have been read from the statement's current row. If
 * something is wrong, this function and those below return false, and write a message into the parameter reason. */
bool verify_row(sqlite3_stmt *statement, const struct raft_entry *entry, char reason[ROW_REASON_BYTES]);

/* What verify_next_row remembers of the previous row. Set it to zeros before the first row. */
struct log_chain {
        uint64_t index, term, next_term;
        bool has_checksum;
};

/* Like verify_row, for rows that are read in order. It also checks that the row follows the previous one. */
bool verify_next_row(struct log_chain *chain, sqlite3_stmt *statement, const struct raft_entry *entry,
                     char reason[ROW_REASON_BYTES]);
/* Call this after the last row. It checks that the row's next_term is 0. Otherwise a later row has been lost. */
bool verify_log_end(const struct log_chain *chain, char reason[ROW_REASON_BYTES]);
