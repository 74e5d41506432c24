/* The history thread: log rows for people, a bounded look at a time. */
#include "store/history.h"

#include <stdio.h>
#include <string.h>

#include "store/internal.h"

/* Rows looked at for one page: some 20 ms, so that one question does not hold the next. */
#define LOOK_ROWS 100000
/* A page ends after so many bytes of grants. With all its rows, and the grants of one more entry, it fits a reply. */
#define GRANTS_BYTES (LIMIT_CLIENT_REPLY_BYTES / 8)

/* A page that is being read. */
struct page {
        struct store *store;
        const struct read_job *job;
        struct event *event;
        char *reason;                        /* what is damaged */
};

int history_read_span(struct database *database, struct audit_span *ret_span)
{
        _cleanup_reset_ sqlite3_stmt *statement = database_statement(database, STATEMENT_AUDIT_SPAN_READ, NULL);
        int rc = database_step(database, statement);

        *ret_span = (struct audit_span){ .exists = rc == SQLITE_ROW };
        if (rc != SQLITE_ROW)
                return rc == SQLITE_DONE ? SQLITE_OK : rc;
        ret_span->since_wall_ms = column_u64(statement, 0);
        ret_span->last = column_u64(statement, 1);
        return SQLITE_OK;
}

int history_read_number(struct database *database, enum statement which, const struct parameter *with, uint64_t *number)
{
        _cleanup_reset_ sqlite3_stmt *statement = database_statement(database, which, with);
        int rc = database_step(database, statement);

        if (rc == SQLITE_ROW)
                *number = column_u64(statement, 0);
        return rc == SQLITE_ROW || rc == SQLITE_DONE ? SQLITE_OK : rc;
}

static bool read_grant(sqlite3_stmt *statement, struct store_grant *grant)
{
        const char *lock = column_text(statement, 0), *client = column_text(statement, 1);
        const uint8_t *data = sqlite3_column_blob(statement, 2);
        int size = sqlite3_column_bytes(statement, 2);
        struct holder holder;

        grant->holder = (struct holder_view){ .data = data, .size = (uint16_t)size };
        return lock && lock_name_set(&grant->lock, lock, strlen(lock)) && client &&
               client_id_set(&grant->client, client, strlen(client)) && size <= LIMIT_HOLDER_BYTES &&
               holder_get(grant->holder, &holder);
}

static int collect_grants(const struct page *page, uint64_t index)
{
        struct database *database = &page->store->history_database;
        _cleanup_reset_ sqlite3_stmt *statement = database_statement(database, STATEMENT_GRANTED_READ,
                SQL_WITH(SQL_NUMBER(index), SQL_TEXT(page->job->lock), SQL_NUMBER(LIMIT_ENTRY_RECORDS)));
        struct store_grant grant = { .index = index };
        int rc;

        while ((rc = database_step(database, statement)) == SQLITE_ROW) {
                if (!read_grant(statement, &grant)) {
                        (void)snprintf(page->reason, ROW_REASON_BYTES, "a grant of entry %llu is malformed",
                                       (unsigned long long)index);
                        return SQLITE_CORRUPT;
                }
                history_put_grant(&page->event->data, &grant);
        }
        return rc == SQLITE_DONE ? SQLITE_OK : rc;
}

static bool has_room(const struct page *page)
{
        const struct event *event = page->event;

        return event->rows.count < page->job->count_max && event->rows.bytes < LIMIT_CLIENT_REPLY_BYTES &&
               event->data.size < GRANTS_BYTES;
}

/* Goes on after what the page has looked at, up to until, or until the page is full. */
static int collect(const struct page *page, enum statement which, uint64_t until)
{
        struct database *database = &page->store->history_database;
        uint64_t *looked_until = &page->event->event.looked_until;
        _cleanup_reset_ sqlite3_stmt *statement = database_statement(database, which,
                SQL_WITH(SQL_NUMBER(*looked_until), SQL_NUMBER(until), SQL_TEXT(page->job->lock), SQL_NUMBER(page->job->since_wall_ms)));
        struct raft_entry *entry;
        int rc = SQLITE_OK;

        if (*looked_until >= until)
                return SQLITE_OK;
        while (rc == SQLITE_OK && has_room(page) && (rc = database_step(database, statement)) == SQLITE_ROW) {
                entry = row_read_entry(statement, page->store->kinds, page->reason);
                if (!entry)
                        return SQLITE_CORRUPT;
                row_list_add(&page->event->rows, entry);
                if (!verify_row(statement, entry, page->reason))
                        return SQLITE_CORRUPT;
                *looked_until = entry->index;
                rc = page->job->exact ? collect_grants(page, entry->index) : SQLITE_OK;
        }
        if (rc != SQLITE_DONE)
                return rc;
        *looked_until = until;
        return SQLITE_OK;
}

static int collect_audit(const struct page *page, uint64_t until)
{
        struct audit_span span;
        uint64_t end = until;
        int rc = history_read_span(&page->store->history_database, &span);

        page->event->event.audit_since_wall_ms = span.since_wall_ms;
        if (rc == SQLITE_OK)
                rc = history_read_number(&page->store->history_database, STATEMENT_DISPLACED_AFTER,
                                         SQL_WITH(SQL_NUMBER(page->job->from), SQL_NUMBER(LOOK_ROWS)), &end);
        return rc == SQLITE_OK ? collect(page, STATEMENT_AUDIT_HISTORY, MIN(end, until)) : rc;
}

/* As collect, but it reads only the parts of the log that may have what the search wants. */
static int collect_indexed(const struct page *page, enum statement which, struct log_search search,
                           const struct row_bounds *bounds, uint64_t until)
{
        struct database *database = &page->store->history_database;
        struct name_index *index = &page->store->name_index;
        uint64_t *looked_until = &page->event->event.looked_until;
        int rc = name_index_follow_log(index, database, bounds);

        while (rc == SQLITE_OK && *looked_until < until && has_room(page)) {
                const struct log_range rest = { .after = *looked_until, .until = until };
                struct log_range part;

                rc = name_index_find(index, database, search, rest, &part);
                if (rc != SQLITE_OK)
                        return rc;
                *looked_until = part.after;
                rc = collect(page, which, part.until);
        }
        return rc;
}

/* As collect_indexed. The index lacks the entries that granted the lock without naming it, so each of them ends a part. */
static int collect_with_grants(const struct page *page, struct log_search search, const struct row_bounds *bounds, uint64_t until)
{
        uint64_t *looked_until = &page->event->event.looked_until;
        int rc = SQLITE_OK;

        while (rc == SQLITE_OK && *looked_until < until && has_room(page)) {
                uint64_t grant = until;

                rc = history_read_number(&page->store->history_database, STATEMENT_GRANTED_NEXT,
                                         SQL_WITH(SQL_NUMBER(*looked_until), SQL_NUMBER(until), SQL_TEXT(search.lock)), &grant);
                if (rc == SQLITE_OK)
                        rc = collect_indexed(page, STATEMENT_GRANTED_HISTORY, search, bounds, grant - 1);
                if (rc == SQLITE_OK && has_room(page))
                        rc = collect(page, STATEMENT_GRANTED_HISTORY, grant);
        }
        return rc;
}

static int collect_log(const struct page *page, const struct row_bounds *bounds, uint64_t until)
{
        const struct read_job *job = page->job;
        const enum statement which = job->exact ? STATEMENT_GRANTED_HISTORY : STATEMENT_LOG_HISTORY;
        const struct log_search search = { .lock = job->lock, .since_wall_ms = job->since_wall_ms };

        if (job->exact && job->lock)
                return collect_with_grants(page, search, bounds, until);
        if (!search.lock && search.since_wall_ms == 0)
                return collect(page, which, until);
        return collect_indexed(page, which, search, bounds, until);
}

static int read_history(struct store *store, const struct read_job *job, struct event *event,
                        char reason[ROW_REASON_BYTES])
{
        const struct page page = { .store = store, .job = job, .event = event, .reason = reason };
        struct row_bounds bounds;
        uint64_t after, last;
        int rc;

        rc = row_read_bounds(&store->history_database, &bounds);
        if (rc != SQLITE_OK)
                return rc;
        after = MAX(job->from, bounds.first - 1);
        last = job->exact ? MIN(bounds.last, job->applied) : bounds.last;
        event->event.log_first = bounds.first;
        event->event.looked_until = job->exact ? job->from : after;
        if (job->exact)
                rc = collect_audit(&page, MIN(bounds.first - 1, last));
        if (rc == SQLITE_OK && event->event.looked_until >= after)
                rc = collect_log(&page, &bounds, after < last && last - after > LOOK_ROWS ? after + LOOK_ROWS : last);
        event->event.more = event->event.looked_until < last;
        return rc;
}

static void answer(struct store *store, const struct read_job *read)
{
        if (reader_connect(store, &store->history_database, read->cookie) == SQLITE_OK)
                reader_answer(store, &store->history_database, read, STORE_HISTORY, read_history);
}

void history_run(void *context, struct job_list *jobs)
{
        read_jobs_run(context, jobs, answer);
}
