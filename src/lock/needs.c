#include "lock/needs.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "lock/record.h"

/* --- the bytes of a change --- */

static void put_record(struct bytes *bytes, const struct needs_record *record)
{
        struct bytes text = { 0 };

        needs_record_put(&text, record);
        codec_blob((struct codec){ .out = bytes }, LIMIT_NEEDS_RECORD_BYTES, &(const uint8_t *){ text.data },
                   &text.size);
        bytes_done(&text);
}

static void get_record(struct bytes_reader *reader, struct needs_record *ret_record)
{
        const struct codec codec = { .in = reader };
        const uint8_t *text = nullptr;
        size_t size = 0;

        codec_blob(codec, LIMIT_NEEDS_RECORD_BYTES, &text, &size);
        codec_check(codec, !reader->bad && needs_record_parse(text, size, ret_record));
}

void lock_needs_change_put(struct bytes *bytes, const struct lock_needs_change *change)
{
        lock_name_put(bytes, &change->lock);
        principal_put(bytes, &change->by);
        put_record(bytes, &change->record);
}

bool lock_needs_change_get(const void *body, size_t size, struct lock_needs_change *ret_change)
{
        struct bytes_reader reader = bytes_reader_of(body, size);

        codec_lock_name((struct codec){ .in = &reader }, /* may_be_empty= */ false, &ret_change->lock);
        codec_principal((struct codec){ .in = &reader }, &ret_change->by);
        get_record(&reader, &ret_change->record);
        return bytes_reader_finished(&reader);
}

/* --- the rows, in the order of their locks and hosts --- */

/* A lock has one record of its work, whichever host has listed it. That record comes first. */
static const char *get_key_host(enum needs_kind kind, const char *host)
{
        return kind == NEEDS_OF_HOST ? host : "";
}

static int compare_rows(const struct needs_row *a, const struct needs_row *b)
{
        const int order = strcmp(a->lock, b->lock);

        return order != 0 ? order : strcmp(get_key_host(a->kind, a->host), get_key_host(b->kind, b->host));
}

RB_GENERATE_INTERNAL(needs_tree, needs_row, node, compare_rows, _unused_ static)

/* Returns the first row of this lock whose host does not come before this one, or nullptr. */
static struct needs_row *seek_row(const struct lock_table *table, const struct lock_name *lock, const char *host)
{
        struct needs_row probe = { .kind = NEEDS_OF_HOST, .lock = lock->text, .host = host };
        struct needs_row *row = RB_NFIND(needs_tree, (struct needs_tree *)&table->needs, &probe);

        return row && strcmp(row->lock, lock->text) == 0 ? row : nullptr;
}

static struct needs_row *find_row(const struct lock_table *table, const struct lock_name *lock, const char *host)
{
        struct needs_row *row = seek_row(table, lock, host);

        return row && strcmp(get_key_host(row->kind, row->host), host) == 0 ? row : nullptr;
}

static struct needs_row *find_changed_row(const struct lock_table *table, const struct lock_needs_change *change)
{
        return find_row(table, &change->lock, get_key_host(change->record.kind, change->record.host));
}

/* The table must have no row of that lock and host. The caller sets the indexes and the age. */
static struct needs_row *add_row(struct lock_table *table, const struct lock_name *lock,
                                 const struct needs_record *record)
{
        const size_t text_size = lock->size + strlen(record->host) + strlen(record->names) + 3;
        struct needs_row *row = alloc_zeroed(1, sizeof(*row) + text_size);
        char *host = stpcpy(row->texts, lock->text) + 1;
        char *names = stpcpy(host, record->host) + 1;

        row->record.kind = LOCK_IMAGE_PROMISE;
        row->promise_kind = PROMISE_NEEDS;
        row->kind = record->kind;
        row->edition = record->edition;
        row->lock = row->texts;
        row->host = host;
        row->names = strcpy(names, record->names);
        (void)RB_INSERT(needs_tree, &table->needs, row);
        table->needs_count++;
        return row;
}

static void forget_row(struct lock_table *table, struct needs_row *row)
{
        RB_REMOVE(needs_tree, &table->needs, row);
        table->needs_count--;
        lock_table_bury(table, &row->record);
}

void lock_table_forget_needs(struct lock_table *table)
{
        while (!RB_EMPTY(&table->needs))
                forget_row(table, RB_MIN(needs_tree, &table->needs));
}

/* --- changing --- */

bool lock_table_has_capacity_for_needs(const struct lock_table *table, const struct lock_needs_change *change)
{
        return table->needs_count < LIMIT_NEEDS || needs_record_is_empty(&change->record) ||
               find_changed_row(table, change);
}

/* A row has the size of its texts, so each change replaces it. */
void lock_table_apply_needs(struct lock_table *table, const struct lock_moment *moment,
                            const struct lock_needs_change *change)
{
        struct needs_row *old = find_changed_row(table, change);
        const bool has_same_names = old && strcmp(old->names, change->record.names) == 0;
        const uint64_t names_index = has_same_names ? old->names_index : moment->index;

        if (!lock_table_has_capacity_for_needs(table, change))
                return;
        if (old)
                forget_row(table, old);
        if (needs_record_is_empty(&change->record))
                return;

        struct needs_row *row = add_row(table, &change->lock, &change->record);

        row->index = moment->index;
        row->names_index = names_index;
        row->age_ms = lock_table_age_ms(table, moment->cluster_ms);
        lock_table_mark_dirty(table, &row->record);
}

/* --- reading --- */

static bool view_row(const struct needs_row *row, struct lock_needs_view *ret_view)
{
        if (!row)
                return false;
        *ret_view = (struct lock_needs_view){ .kind = row->kind,
                                              .host = row->host,
                                              .names = row->names,
                                              .edition = row->edition,
                                              .names_index = row->names_index,
                                              .age_ms = row->age_ms };
        return true;
}

bool lock_table_find_needs(const struct lock_table *table, const struct lock_name *lock, const char *host,
                           struct lock_needs_view *ret_view)
{
        return view_row(find_row(table, lock, host), ret_view);
}

bool lock_table_next_host_needs(const struct lock_table *table, const struct lock_name *lock, const char *after_host,
                                struct lock_needs_view *ret_view)
{
        char next_host[LIMIT_HOST_BYTES + sizeof("\1")];

        /* This is the first text that comes after that name. */
        (void)snprintf(next_host, sizeof(next_host), "%s\1", after_host);
        return view_row(seek_row(table, lock, next_host), ret_view);
}

/* --- in the database --- */

void lock_needs_make_image(const struct needs_row *row, struct lock_image *image)
{
        struct needs_record record = { .kind = row->kind, .edition = row->edition };

        (void)snprintf(image->key, sizeof(image->key), LOCK_NEEDS_KEY "%" PRIu64, row->index);
        if (image->deleted)
                return;
        (void)strcpy(image->label, row->lock);
        (void)strcpy(record.host, row->host);
        (void)strcpy(record.names, row->names);
        image->number = row->index;
        bytes_put_text8(&image->body, row->lock, strlen(row->lock));
        put_record(&image->body, &record);
        bytes_put_u64(&image->body, row->index);
        bytes_put_u64(&image->body, row->names_index);
        bytes_put_u64(&image->body, row->age_ms);
}

struct needs_row *lock_needs_load(struct lock_table *table, struct bytes_reader *reader)
{
        struct lock_needs_change stored;

        codec_lock_name((struct codec){ .in = reader }, /* may_be_empty= */ false, &stored.lock);
        get_record(reader, &stored.record);
        if (reader->bad || needs_record_is_empty(&stored.record) || find_changed_row(table, &stored))
                return nullptr;

        struct needs_row *row = add_row(table, &stored.lock, &stored.record);

        row->index = bytes_get_u64(reader);
        row->names_index = bytes_get_u64(reader);
        row->age_ms = bytes_get_u64(reader);
        return row;
}
