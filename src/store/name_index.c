#include "store/name_index.h"

#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/hash.h"

/* Block 0 has the entries 1 to 256, and block 1 the entries 257 to 512. */
#define BLOCK_ENTRIES 256U

/* A "mention" says that an entry names a lock. Its low 8 bits are the place of the entry in its block, and the others
 * are a hash of the name. If two names have the same hash, a search only reads some rows more. */
#define PLACE_MASK (BLOCK_ENTRIES - 1)

struct name_block {
        uint64_t number;
        uint64_t latest_wall_ms;
        uint32_t *mentions; /* sorted, so those of one name are together, in the order of the log */
        size_t count, capacity;
};

static uint32_t hash_name(const char *name, size_t size)
{
        return hash_bytes(0, name, size) & ~PLACE_MASK;
}

static struct log_range get_block_range(uint64_t number)
{
        return (struct log_range){ .after = number * BLOCK_ENTRIES, .until = (number + 1) * BLOCK_ENTRIES };
}

/* --- one block --- */

static void free_block(struct name_block **block)
{
        if (*block)
                free((*block)->mentions);
        free(TAKE_POINTER(*block));
}

/* An entry about several locks has one name in each line. Without a lock, names is NULL. */
static void add_mentions(struct name_block *block, uint64_t entry_index, const char *names)
{
        const uint32_t place = (uint32_t)(entry_index - 1) & PLACE_MASK;

        while (names) {
                const char *end = strchrnul(names, '\n');

                ARRAY_RESERVE(block->mentions, block->capacity, block->count + 1);
                block->mentions[block->count++] = hash_name(names, (size_t)(end - names)) | place;
                names = *end == '\n' ? end + 1 : NULL;
        }
}

static int compare_mentions(const void *one, const void *other)
{
        const uint32_t a = *(const uint32_t *)one, b = *(const uint32_t *)other;

        return (a > b) - (a < b);
}

static int read_block(struct database *database, uint64_t number, struct name_block **ret_block)
{
        const struct log_range range = get_block_range(number);
        _cleanup_reset_ sqlite3_stmt *statement = database_statement(
                database, STATEMENT_LOG_NAMES, SQL_WITH(SQL_NUMBER(range.after), SQL_NUMBER(range.until)));
        _cleanup_(free_block) struct name_block *block = alloc_zeroed(1, sizeof(*block));
        int rc;

        block->number = number;
        while ((rc = database_step(database, statement)) == SQLITE_ROW) {
                const uint64_t wall_ms = column_u64(statement, 2);

                add_mentions(block, column_u64(statement, 0), column_text(statement, 1));
                block->latest_wall_ms = MAX(block->latest_wall_ms, wall_ms);
        }
        if (rc != SQLITE_DONE)
                return rc;
        if (block->count > 0)
                qsort(block->mentions, block->count, sizeof(block->mentions[0]), compare_mentions);
        *ret_block = TAKE_POINTER(block);
        return SQLITE_OK;
}

static size_t count_mentions_below(const struct name_block *block, uint64_t limit)
{
        size_t low = 0, high = block->count;

        while (low < high) {
                const size_t middle = low + (high - low) / 2;

                if (block->mentions[middle] < limit)
                        low = middle + 1;
                else
                        high = middle;
        }
        return low;
}

/* Returns the range from the first to the last entry of the block that has a name with this hash. It may be empty. */
static struct log_range find_name(const struct name_block *block, uint32_t hash)
{
        const uint64_t after = get_block_range(block->number).after;
        const size_t begin = count_mentions_below(block, hash);
        const size_t end = count_mentions_below(block, (uint64_t)hash + BLOCK_ENTRIES);

        if (begin == end)
                return (struct log_range){ .after = after, .until = after };
        return (struct log_range){ .after = after + (block->mentions[begin] & PLACE_MASK),
                                   .until = after + (block->mentions[end - 1] & PLACE_MASK) + 1 };
}

static struct log_range find_in_block(const struct name_block *block, struct log_search search)
{
        const struct log_range whole = get_block_range(block->number);

        if (block->latest_wall_ms < search.since_wall_ms)
                return (struct log_range){ .after = whole.after, .until = whole.after };
        return search.lock ? find_name(block, hash_name(search.lock, strlen(search.lock))) : whole;
}

/* --- all blocks --- */

/* Only a block that the log has in whole is indexed. No two such blocks have the same place in the ring. */
static bool can_index(const struct name_index *index, uint64_t number)
{
        const struct log_range range = get_block_range(number);
        const bool is_whole = range.after + 1 >= index->log.first && range.until <= index->log.last;
        const bool is_recent = number + NAME_INDEX_BLOCKS >= index->log.last / BLOCK_ENTRIES;

        return is_whole && is_recent;
}

void name_index_clear(struct name_index *index)
{
        for (size_t i = 0; i < NAME_INDEX_BLOCKS; i++)
                free_block(&index->blocks[i]);
}

/* The term is 0 if the log lacks this entry. */
static int read_term(struct database *database, uint64_t entry_index, uint64_t *ret_term)
{
        _cleanup_reset_ sqlite3_stmt *statement =
                database_statement(database, STATEMENT_LOG_TERM, SQL_WITH(SQL_NUMBER(entry_index)));
        const int rc = database_step(database, statement);

        if (rc != SQLITE_ROW && rc != SQLITE_DONE)
                return rc;
        *ret_term = rc == SQLITE_ROW ? column_u64(statement, 0) : 0;
        return SQLITE_OK;
}

int name_index_follow_log(struct name_index *index, struct database *database, const struct row_bounds *log)
{
        uint64_t term_at_former_end = 0, last_term = 0;
        int rc = read_term(database, index->log.last, &term_at_former_end);

        if (rc == SQLITE_OK)
                rc = read_term(database, log->last, &last_term);
        if (rc != SQLITE_OK)
                return rc;

        /* A new leader may have replaced the end of the log. But if an entry still has its term, Raft guarantees that
         * it and all entries before it are the same. */
        if (term_at_former_end != index->last_term)
                name_index_clear(index);
        index->log = *log;
        index->last_term = last_term;
        for (size_t i = 0; i < NAME_INDEX_BLOCKS; i++)
                if (index->blocks[i] && !can_index(index, index->blocks[i]->number))
                        free_block(&index->blocks[i]);
        return SQLITE_OK;
}

/* Returns the part of one block that may have a wanted entry. */
static int narrow_block(struct name_index *index, struct database *database, uint64_t number, struct log_search search,
                        struct log_range *ret_part)
{
        struct name_block **block = &index->blocks[number % NAME_INDEX_BLOCKS];

        if (!can_index(index, number)) {
                *ret_part = get_block_range(number);
                return SQLITE_OK;
        }
        if (!*block) {
                const int rc = read_block(database, number, block);

                if (!*block)
                        return rc;
        }
        *ret_part = find_in_block(*block, search);
        return SQLITE_OK;
}

int name_index_find(struct name_index *index, struct database *database, struct log_search search,
                    struct log_range range, struct log_range *ret_part)
{
        for (uint64_t number = range.after / BLOCK_ENTRIES; get_block_range(number).after < range.until; number++) {
                struct log_range part = { 0 };
                const int rc = narrow_block(index, database, number, search, &part);

                if (rc != SQLITE_OK)
                        return rc;
                part.after = MAX(part.after, range.after);
                part.until = MIN(part.until, range.until);
                if (part.after < part.until) {
                        *ret_part = part;
                        return SQLITE_OK;
                }
        }
        *ret_part = (struct log_range){ .after = range.until, .until = range.until };
        return SQLITE_OK;
}
