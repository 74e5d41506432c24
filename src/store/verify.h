/* verify.h - whether the meta row and the rows of the log are those that were written (U2). Internal to store/.
 *
 * Each has a column "checksum". A row of the log also has "next_term": the term of the next row, or 0 at the end.
 * That reveals a lost last row, and an old row that a truncation had removed.
 * Rows of an older dlockd have no checksum, and are accepted. */
#pragma once

#include "store/row.h"

/* The three parts of the meta row are written apart. The writer remembers their hashes, because a part that it read
 * back might be damaged. */
struct meta_hashes {
        uint32_t identity, hard, base;
};

uint32_t verify_hash_identity(const struct store_identity *identity);
uint32_t verify_hash_hard_state(const struct raft_hard_state *hard);
uint32_t verify_hash_base(const struct raft_base *base);
struct meta_hashes verify_hash_meta(const struct row_meta *meta);
uint64_t verify_meta_checksum(const struct meta_hashes *hashes);
/* meta was read in the open transaction. */
bool verify_meta(struct database *database, const struct row_meta *meta);

uint32_t verify_hash_entry(const struct raft_entry *entry);
/* The entry was read from the statement's row. False: reason says what is wrong, as in the functions below. */
bool verify_row(sqlite3_stmt *statement, const struct raft_entry *entry, char reason[ROW_REASON_BYTES]);

/* The previous row of the log. Begin with zeros. */
struct log_chain {
        uint64_t index, next_term;
        bool has_checksum;
};

/* The same for consecutive rows. */
bool verify_next_row(struct log_chain *chain, sqlite3_stmt *statement, const struct raft_entry *entry,
                     char reason[ROW_REASON_BYTES]);
bool verify_log_end(const struct log_chain *chain, char reason[ROW_REASON_BYTES]);
