#include "store/row.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "store/verify.h"

#define LABEL_BYTES_MAX 512
#define KEY_BYTES_MAX 255
#define LOG_COLUMN_COUNT 11

static bool kind_of_text(const struct store_kinds *kinds, const char *text, unsigned *ret_kind)
{
        for (unsigned kind = RAFT_ENTRY_NOOP; kind <= UINT8_MAX; kind++) {
                const char *name = kinds->word(kind);

                if (name && strcmp(text, name) == 0) {
                        *ret_kind = kind;
                        return true;
                }
        }
        return false;
}

bool row_describe_entry(const struct raft_entry *entry, const struct store_kinds *kinds, struct store_columns *ret_columns)
{
        const char *word = kinds->word(entry->kind);

        if (!word || !kinds->describe(entry, ret_columns))
                return false;
        ret_columns->kind = word;
        return true;
}

int row_append_entries(struct database *database, const struct raft_entry *const *entries,
                       const struct store_columns *columns, size_t count, uint64_t next_term)
{
        struct parameter parameters[LOG_GROUP_ROWS * LOG_COLUMN_COUNT + 1];

        assert(count == 1 || count == LOG_GROUP_ROWS);
        for (size_t i = 0; i < count; i++) {
                const struct raft_entry *entry = entries[i];
                const struct store_columns *readable = &columns[i];
                const struct parameter index = SQL_NUMBER(entry->index), token = SQL_NUMBER(readable->token), null = SQL_TEXT(NULL);
                const struct parameter row[LOG_COLUMN_COUNT] = {
                        i == 0 ? index : null,       /* NULL appends the row with the next index, without a search */
                        SQL_NUMBER(entry->term),
                        SQL_TEXT(readable->kind),
                        SQL_TEXT(*readable->lock ? readable->lock : NULL),
                        SQL_TEXT(*readable->client ? readable->client : NULL),
                        readable->token ? token : null,
                        SQL_NUMBER(entry->cluster_ms),
                        SQL_NUMBER(entry->wall_ms),
                        SQL_BLOB(entry->body, entry->size),
                        SQL_NUMBER(verify_hash_entry(entry)),
                        SQL_NUMBER(i + 1 < count ? entries[i + 1]->term : next_term),
                };

                memcpy(&parameters[i * LOG_COLUMN_COUNT], row, sizeof(row));
        }
        parameters[count * LOG_COLUMN_COUNT] = (struct parameter){ 0 };
        return database_run_with(database, count == 1 ? STATEMENT_LOG_APPEND : STATEMENT_LOG_APPEND_GROUP, parameters);
}

static bool column_is(sqlite3_stmt *statement, int column, const char *wanted)
{
        const char *text;

        if (sqlite3_column_type(statement, column) == SQLITE_NULL)
                return !*wanted;
        text = column_text(statement, column);
        return text && *wanted && strcmp(text, wanted) == 0;
}

/* What people read in the row must be what the body says. */
static bool columns_agree(sqlite3_stmt *statement, const struct raft_entry *entry, const struct store_kinds *kinds, char reason[ROW_REASON_BYTES])
{
        struct store_columns columns;
        const char *wrong = NULL;

        if (!row_describe_entry(entry, kinds, &columns)) {
                (void)snprintf(reason, ROW_REASON_BYTES, "log row %llu: its body is not that of a '%s'",
                               (unsigned long long)entry->index, kinds->word(entry->kind));
                return false;
        }
        if (!column_is(statement, 3, columns.lock))
                wrong = "lock";
        else if (!column_is(statement, 4, columns.client))
                wrong = "client";
        else if (column_u64(statement, 5) != columns.token)
                wrong = "token";
        if (wrong)
                (void)snprintf(reason, ROW_REASON_BYTES, "log row %llu: the column '%s' does not match the body",
                               (unsigned long long)entry->index, wrong);
        return !wrong;
}

static const int entry_numbers[] = { 0, 1, 5, 6, 7 };
static const int meta_numbers[] = { 2, 4, 5, 6, 7, 8, 9 };

/* Every number of ours is less than 2^63, so SQLite never shows it as negative. */
static bool columns_are_numbers(sqlite3_stmt *statement, const int *columns, size_t count)
{
        for (size_t i = 0; i < count; i++)
                if (sqlite3_column_int64(statement, columns[i]) < 0)
                        return false;
        return true;
}

struct raft_entry *row_read_entry(sqlite3_stmt *statement, const struct store_kinds *kinds, char reason[ROW_REASON_BYTES])
{
        _cleanup_free_ struct raft_entry *entry = NULL;
        uint64_t index = column_u64(statement, 0);
        const char *text = column_text(statement, 2);
        const void *body = sqlite3_column_blob(statement, 8);
        size_t size = (size_t)sqlite3_column_bytes(statement, 8);
        unsigned kind;

        if (!text || !kind_of_text(kinds, text, &kind)) {
                (void)snprintf(reason, ROW_REASON_BYTES, "log row %llu: unknown kind '%.40s': if a newer dlockd ran here, install it again",
                               (unsigned long long)index, text ? text : "");
                return NULL;
        }
        if (!columns_are_numbers(statement, entry_numbers, ARRAY_SIZE(entry_numbers))) {
                (void)snprintf(reason, ROW_REASON_BYTES, "log row %llu: a number in it is negative", (unsigned long long)index);
                return NULL;
        }
        if (size > LIMIT_ENTRY_BYTES) {
                (void)snprintf(reason, ROW_REASON_BYTES, "log row %llu: its body is too long", (unsigned long long)index);
                return NULL;
        }
        entry = alloc_zeroed(1, sizeof(*entry) + size);
        entry->index = index;
        entry->term = column_u64(statement, 1);
        entry->kind = kind;
        entry->cluster_ms = column_u64(statement, 6);
        entry->wall_ms = column_u64(statement, 7);
        entry->size = (uint32_t)size;
        if (size > 0)
                memcpy(entry->body, body, size);
        return columns_agree(statement, entry, kinds, reason) ? TAKE_POINTER(entry) : NULL;
}

bool row_record_is_sound(const struct raft_record *record)
{
        size_t key = record->key ? strlen(record->key) : 0;

        return key >= 1 && key <= KEY_BYTES_MAX && record->label && strlen(record->label) <= LABEL_BYTES_MAX &&
               record->number <= INT64_MAX && record->body && record->body_size <= LIMIT_ENTRY_BYTES;
}

bool row_read_record(sqlite3_stmt *statement, enum raft_table table, struct raft_record *ret_record)
{
        struct raft_record record = {
                .table = table,
                .key = column_text(statement, 0),
                .label = column_text(statement, 1),
                .number = column_u64(statement, 2),
                .body = sqlite3_column_blob(statement, 3),
                .body_size = (size_t)sqlite3_column_bytes(statement, 3),
        };

        /* SQLite shows an empty blob as NULL, which here would mean a deletion. */
        if (record.body_size == 0)
                record.body = (const uint8_t *)"";
        if (!row_record_is_sound(&record))
                return false;
        *ret_record = record;
        return true;
}

static bool read_identity(sqlite3_stmt *statement, struct store_identity *ret_identity)
{
        const char *cluster = column_text(statement, 0);
        const char *incarnation = column_text(statement, 1);
        const char *name = column_text(statement, 3);

        if (cluster && !id128_parse(cluster, &ret_identity->cluster))
                return false;
        if (!incarnation || !id128_parse(incarnation, &ret_identity->incarnation))
                return false;
        if (!name || strlen(name) > LIMIT_NODE_NAME_BYTES)
                return false;
        (void)strcpy(ret_identity->name, name);
        ret_identity->node = column_u64(statement, 2);
        return true;
}

int row_read_meta(struct database *database, struct row_meta *ret_meta, struct bytes *configuration)
{
        _cleanup_reset_ sqlite3_stmt *statement = database_statement(database, STATEMENT_META_READ, NULL);
        struct row_meta meta = {};
        int rc = database_step(database, statement);

        if (rc != SQLITE_ROW)
                return rc == SQLITE_DONE ? SQLITE_CORRUPT : rc;
        if (!read_identity(statement, &meta.identity) || !columns_are_numbers(statement, meta_numbers, ARRAY_SIZE(meta_numbers)))
                return SQLITE_CORRUPT;
        meta.hard.term = column_u64(statement, 4);
        meta.hard.vote = column_u64(statement, 5);
        meta.base.index = column_u64(statement, 6);
        meta.base.term = column_u64(statement, 7);
        meta.base.cluster_ms = column_u64(statement, 8);
        meta.base.configuration_index = column_u64(statement, 9);
        bytes_clear(configuration);
        bytes_put(configuration, sqlite3_column_blob(statement, 10), (size_t)sqlite3_column_bytes(statement, 10));
        meta.base.configuration = configuration->data;
        meta.base.configuration_size = configuration->size;
        *ret_meta = meta;
        return SQLITE_OK;
}

int row_read_bounds(struct database *database, struct row_bounds *ret_bounds)
{
        _cleanup_reset_ sqlite3_stmt *statement = database_statement(database, STATEMENT_LOG_BOUNDS, NULL);
        int rc = database_step(database, statement);

        if (rc != SQLITE_ROW)
                return rc == SQLITE_DONE ? SQLITE_CORRUPT : rc;
        *ret_bounds = (struct row_bounds){ .first = column_u64(statement, 0), .last = column_u64(statement, 1), .base = column_u64(statement, 2) };
        return SQLITE_OK;
}

void row_list_add(struct row_list *list, struct raft_entry *entry)
{
        ARRAY_RESERVE(list->entries, list->capacity, list->count + 1);
        list->entries[list->count++] = entry;
        list->bytes += sizeof(*entry) + entry->size;
}

void row_list_done(struct row_list *list)
{
        for (size_t i = 0; i < list->count; i++)
                free(list->entries[i]);
        free(list->entries);
        *list = (struct row_list){};
}
