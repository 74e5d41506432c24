#include "store_model.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"
#include "store_kit.h"

enum { BATCH_ENTRIES = 10, BATCH_RECORDS = 12, WORD_BYTES = 16, LINE_BYTES = 64 };

static unsigned roll(unsigned *dice, uint64_t below)
{
        return (unsigned)((uint64_t)rand_r(dice) % below);
}

struct model model_new(const struct store_identity *identity)
{
        return (struct model){ .identity = *identity, .log_first = 1, .configuration = { 2, LEVEL_FIRST } };
}

/* --- the model's values as the store takes them --- */

struct record_words {
        char key[WORD_BYTES], label[WORD_BYTES], body[WORD_BYTES];
};

/* The record points into words. */
static struct raft_record make_record(const struct model *model, unsigned table, unsigned key,
                                      struct record_words *words)
{
        const struct model_row *row = &model->rows[table][key];

        (void)snprintf(words->key, WORD_BYTES, "%u", key);
        (void)snprintf(words->label, WORD_BYTES, "label-%u", row->label);
        (void)snprintf(words->body, WORD_BYTES, "body-%u", row->body);
        if (!row->exists)
                return (struct raft_record){ .table = table + 1, .key = words->key };
        return record_of(table + 1, words->key, words->label, row->number, words->body);
}

static struct raft_entry *make_entry(const struct model *model, uint64_t index)
{
        return entry_new(index, model->entries[index].term, LOCK_CHANGE_PREEMPT, "lock", "ann",
                         model->entries[index].token);
}

static struct raft_base make_base(const struct model *model)
{
        struct raft_base base = model->base;

        base.configuration = model->configuration;
        return base;
}

/* --- changes --- */

static void change_identity(struct model *model, unsigned *dice)
{
        model->identity.cluster.bytes[0] = (uint8_t)roll(dice, 3);
        model->identity.incarnation.bytes[0] = (uint8_t)roll(dice, 3);
        model->identity.node = roll(dice, 3);
}

/* A node may also vote in a term that it knows already. */
static void change_vote(struct model *model, unsigned *dice)
{
        model->hard.term += roll(dice, 2);
        model->hard.vote = roll(dice, 3);
}

static void change_row(struct model_row *row, unsigned *dice)
{
        unsigned *columns[] = { &row->label, &row->number, &row->body };

        row->exists = roll(dice, 5) != 0;
        *columns[roll(dice, ARRAY_SIZE(columns))] += 1;
}

static void move_base(struct model *model, uint64_t index, uint64_t term, unsigned *dice)
{
        model->base.index = index;
        model->base.term = term;
        model->base.cluster_ms += roll(dice, 2);
        model->base.configuration_index += roll(dice, 2);
        model->base.configuration_size = sizeof(model->configuration);
        model->configuration[3] = (uint8_t)roll(dice, 2);
}

static uint64_t term_at(const struct model *model, uint64_t index)
{
        return index == model->base.index ? model->base.term : model->entries[index].term;
}

/* A batch with the memory that it points to. */
struct write {
        struct store_batch batch;
        struct raft_entry *entries[BATCH_ENTRIES];
        struct raft_base base;
        struct raft_record records[BATCH_RECORDS];
        struct record_words words[BATCH_RECORDS];
};

static void add_entries(struct model *model, struct write *write, unsigned *dice)
{
        write->batch.entries = (const struct raft_entry *const *)write->entries;
        write->batch.entry_count = 1 + roll(dice, BATCH_ENTRIES);
        for (size_t i = 0; i < write->batch.entry_count; i++) {
                const uint64_t term = MAX(term_at(model, model->log_last), UINT64_C(1)) + (roll(dice, 4) == 0);
                const uint64_t index = ++model->log_last;

                ck_assert_uint_lt(index, MODEL_ENTRIES);
                model->entries[index].term = (unsigned)term;
                model->entries[index].token = roll(dice, 1000);
                write->entries[i] = make_entry(model, index);
        }
}

static void add_base(struct model *model, struct write *write, unsigned *dice)
{
        const uint64_t index = model->base.index + roll(dice, model->log_last - model->base.index + 1);

        move_base(model, index, term_at(model, index), dice);
        write->base = make_base(model);
        write->batch.base = &write->base;
        write->batch.records = write->records;
        write->batch.record_count = roll(dice, BATCH_RECORDS + 1);
        for (size_t i = 0; i < write->batch.record_count; i++) {
                const unsigned table = roll(dice, MODEL_TABLES), key = roll(dice, MODEL_KEYS);

                change_row(&model->rows[table][key], dice);
                write->records[i] = make_record(model, table, key, &write->words[i]);
        }
}

enum {
        PART_IDENTITY = 1,
        PART_VOTE = 2,
        PART_TRUNCATION = 4,
        PART_ENTRIES = 8,
        PART_BASE = 16,
        PART_TRIM = 32,
        ALL_PARTS = 63,
};

static uint64_t write_batch(struct model *model, struct store *store, unsigned parts, unsigned *dice)
{
        struct write write = { 0 };

        if (parts & PART_IDENTITY) {
                change_identity(model, dice);
                write.batch.identity = &model->identity;
        }
        if (parts & PART_VOTE) {
                change_vote(model, dice);
                write.batch.hard = &model->hard;
        }
        if (parts & PART_TRUNCATION && model->log_last > model->base.index) {
                write.batch.truncate_from = model->log_last - roll(dice, model->log_last - model->base.index);
                model->log_last = write.batch.truncate_from - 1;
        }
        if (parts & PART_ENTRIES)
                add_entries(model, &write, dice);
        if (parts & PART_BASE)
                add_base(model, &write, dice);
        if (parts & PART_TRIM) {
                model->log_first += roll(dice, model->base.index + 2 - model->log_first);
                write.batch.trim_to = model->log_first;
        }

        const uint64_t token = store_write(store, &write.batch);
        for (size_t i = 0; i < write.batch.entry_count; i++)
                free(write.entries[i]);
        return token;
}

static void stage_record(struct store *store, const struct raft_record *record)
{
        _cleanup_(bytes_done) struct bytes chunk = { 0 };

        bytes_put_u32(&chunk, 0);
        bytes_put_u8(&chunk, (uint8_t)record->table);
        bytes_put_text8(&chunk, record->key, strlen(record->key));
        bytes_put_text16(&chunk, record->label, strlen(record->label));
        bytes_put_u64(&chunk, record->number);
        bytes_put_blob(&chunk, record->body, record->body_size);
        bytes_set_u32(&chunk, 0, (uint32_t)(chunk.size - sizeof(uint32_t)));
        (void)store_stage_chunk(store, chunk.data, chunk.size);
}

/* Gives the model other rows, and sends them as the chunks of a snapshot. */
static void stage_rows(struct model *model, struct store *store, unsigned *dice)
{
        (void)store_stage_begin(store);
        for (unsigned table = 0; table < MODEL_TABLES; table++)
                for (unsigned key = 0; key < MODEL_KEYS; key++) {
                        struct record_words words;

                        change_row(&model->rows[table][key], dice);
                        const struct raft_record record = make_record(model, table, key, &words);
                        if (record.body)
                                stage_record(store, &record);
                }
}

static uint64_t abandon_snapshot(const struct model *model, struct store *store, unsigned *dice)
{
        struct model other = *model;

        stage_rows(&other, store, dice);
        return store_write(store, &(struct store_batch){ 0 });
}

/* The snapshot ends within the log or behind it. The later entries stay only if the log has its last entry. */
static uint64_t install_snapshot(struct model *model, struct store *store, unsigned *dice)
{
        const uint64_t index = model->base.index + 1 + roll(dice, model->log_last - model->base.index + 2);
        const bool log_agrees = index <= model->log_last && roll(dice, 2) == 0;
        const uint64_t term = log_agrees ? term_at(model, index) : term_at(model, model->log_last) + 1;

        stage_rows(model, store, dice);
        move_base(model, index, term, dice);
        model->log_first = index + 1;
        if (!log_agrees)
                model->log_last = index;

        const struct raft_base base = make_base(model);
        return store_stage_install(store, &base);
}

uint64_t model_change(struct model *model, struct store *store, unsigned *dice)
{
        switch (roll(dice, 30)) {
        case 0:
                return install_snapshot(model, store, dice);
        case 1:
                return abandon_snapshot(model, store, dice);
        case 2 ... 11: /* one part alone, so that no other part can cause the sync that it lacks */
                return write_batch(model, store, 1U << roll(dice, 6), dice);
        default:
                return write_batch(model, store, roll(dice, ALL_PARTS + 1), dice);
        }
}

uint64_t model_change_all(struct model *model, struct store *store, unsigned *dice)
{
        return write_batch(model, store, ALL_PARTS, dice);
}

/* --- in words --- */

/* The store loads rows in any order, so each has its place here. */
struct words {
        char rows[MODEL_TABLES][MODEL_KEYS][LINE_BYTES];
        char *text;
        size_t size;
        FILE *stream;
};

static const char *tell_record(void *context, const struct raft_record *record)
{
        struct words *words = context;
        const unsigned key = (unsigned)(record->key[0] - '0');

        if (key >= MODEL_KEYS || words->rows[record->table - 1][key][0] != 0)
                return "was never written, or comes twice";
        (void)snprintf(words->rows[record->table - 1][key], LINE_BYTES, "row %d %s: %s %" PRIu64 " %.*s\n",
                       (int)record->table, record->key, record->label, record->number, (int)record->body_size,
                       (const char *)record->body);
        return NULL;
}

static void tell_bytes(FILE *stream, const char *title, const uint8_t *data, size_t size)
{
        (void)fprintf(stream, "%s ", title);
        for (size_t i = 0; i < size; i++)
                (void)fprintf(stream, "%02x", data[i]);
        (void)fputc('\n', stream);
}

static bool tell_entry(void *context, const struct raft_entry *entry)
{
        const struct words *words = context;

        (void)fprintf(words->stream, "entry %" PRIu64 " of term %" PRIu64 " at %" PRIu64 " and %" PRIu64 ": ",
                      entry->index, entry->term, entry->cluster_ms, entry->wall_ms);
        tell_bytes(words->stream, entry_kind_word(entry->kind), entry->body, entry->size);
        return true;
}

/* Adds the rows and the rest to the entries, and returns the whole text. */
static char *finish_words(struct words *words, const struct store_content *content)
{
        const struct store_identity *identity = &content->identity;
        const struct raft_base *base = &content->base;
        FILE *stream = words->stream;

        for (unsigned table = 0; table < MODEL_TABLES; table++)
                for (unsigned key = 0; key < MODEL_KEYS; key++)
                        (void)fputs(words->rows[table][key], stream);
        tell_bytes(stream, "cluster", identity->cluster.bytes, sizeof(identity->cluster.bytes));
        tell_bytes(stream, "incarnation", identity->incarnation.bytes, sizeof(identity->incarnation.bytes));
        (void)fprintf(stream, "node %" PRIu64 " %s\n", identity->node, identity->name);
        (void)fprintf(stream, "term %" PRIu64 ", vote %" PRIu64 "\n", content->hard.term, content->hard.vote);
        (void)fprintf(stream, "base %" PRIu64 " of term %" PRIu64 " at %" PRIu64 ", members of %" PRIu64 "\n",
                      base->index, base->term, base->cluster_ms, base->configuration_index);
        tell_bytes(stream, "members", base->configuration, base->configuration_size);
        (void)fprintf(stream, "log %" PRIu64 " to %" PRIu64 "\n", content->log_first, content->log_last);
        (void)fclose(stream);
        return words->text;
}

char *model_tell(const struct model *model)
{
        struct words words = { 0 };

        words.stream = open_memstream(&words.text, &words.size);
        for (unsigned table = 0; table < MODEL_TABLES; table++)
                for (unsigned key = 0; key < MODEL_KEYS; key++) {
                        struct record_words record_words;
                        const struct raft_record record = make_record(model, table, key, &record_words);

                        if (record.body)
                                (void)tell_record(&words, &record);
                }
        for (uint64_t index = model->base.index + 1; index <= model->log_last; index++) {
                _cleanup_free_ struct raft_entry *entry = make_entry(model, index);

                (void)tell_entry(&words, entry);
        }
        return finish_words(&words, &(struct store_content){ .identity = model->identity,
                                                             .hard = model->hard,
                                                             .base = make_base(model),
                                                             .log_first = model->log_first,
                                                             .log_last = model->log_last });
}

char *model_tell_loaded(struct store *store)
{
        struct words words = { 0 };
        const struct store_loader loader = { .context = &words, .record = tell_record, .entry = tell_entry };
        struct store_content content;

        words.stream = open_memstream(&words.text, &words.size);
        ck_assert_msg(store_load(store, &loader, &content, error) == 0, "%s", error);
        return finish_words(&words, &content);
}
