/* store: after a power cut, it loads exactly what it has acknowledged (SAFETY.md P16).
 *
 * POWER_SEEDS=1000 runs more seeds, and CASE=NAME:7 repeats one. */
#include <sqlite3.h>
#include <stdio.h>
#include <string.h>

#include "store/internal.h"
#include "unit/power_kit.h"
#include "unit/store_kit.h"
#include "unit/store_model.h"

enum { LIVES = 6, CHANGES_PER_LIFE = 12, LAST_CHANGES = 3 };

static int count_seeds(void)
{
        const char *text = getenv("POWER_SEEDS");

        return text ? (int)strtol(text, NULL, 10) : 8;
}

static void assert_holds(struct store *store, const struct model *model)
{
        _cleanup_free_ char *loaded = model_tell_loaded(store);
        _cleanup_free_ char *acknowledged = model_tell(model);

        ck_assert_str_eq(loaded, acknowledged);
}

/* The store writes nothing more, not even at its close. Returns the last token that it has acknowledged. */
static uint64_t kill_store(struct store *store)
{
        static struct seen seen;

        (void)store_flush(store);
        seen.token = 0;
        store_process(store, keep, &seen);
        break_disk(0, false);
        store_close(store);
        (void)mend_disk();
        return seen.token;
}

static struct store *open_after_power_cut(const struct model *model, unsigned kept)
{
        cut_power(kept);
        struct store *store = open_store();
        assert_holds(store, model);
        return store;
}

static struct store *open_new(struct model *ret_model)
{
        struct loaded loaded = { 0 };
        struct store *store = open_and_load(&loaded);

        *ret_model = model_new(&loaded.content.identity);
        return store;
}

static void change_calmly(struct store *store, struct model *model, unsigned *dice)
{
        for (int left = rand_r(dice) % CHANGES_PER_LIFE; left > 0; left--) {
                (void)model_change(model, store, dice);
                ck_assert_int_eq(store_flush(store), 0);
                wait_for_checkpointer(store);
                /* A WAL of the usual length would take too long to fill. */
                if (rand_r(dice) % 8 == 0)
                        store->writer.checkpoint_at = 1;
        }
}

/* The disk fails during some changes, once or for good, and the process ends. The next start may find any of the
 * changes that were not acknowledged, but only whole ones, and in their order. Returns that store, and sets the model
 * to what it has found. */
static struct store *fail_and_start_again(struct store *store, struct model *model, unsigned *dice)
{
        static struct model after[LAST_CHANGES + 1];
        uint64_t tokens[LAST_CHANGES + 1] = { 0 };

        after[0] = *model;
        const int sound_calls = rand_r(dice) % 24;
        break_disk(sound_calls, rand_r(dice) % 2);
        for (size_t i = 1; i <= LAST_CHANGES; i++) {
                after[i] = after[i - 1];
                tokens[i] = model_change(&after[i], store, dice);
                if (rand_r(dice) % 2)
                        (void)store_flush(store);
        }
        const uint64_t acknowledged = kill_store(store);
        if (rand_r(dice) % 2)
                cut_power((unsigned)rand_r(dice) % POWER_CUT_KINDS);

        store = open_store();
        _cleanup_free_ char *loaded = model_tell_loaded(store);
        for (size_t i = LAST_CHANGES;; i--) {
                _cleanup_free_ char *expected = model_tell(&after[i]);

                if (strcmp(loaded, expected) == 0 || tokens[i] <= acknowledged) {
                        ck_assert_str_eq(loaded, expected);
                        *model = after[i];
                        return store;
                }
        }
}

FIXTURE(make_directory_with_power, remove_directory_with_power)

TEST_LOOP(after_random_changes_and_a_power_cut_it_loads_what_it_has_acknowledged, 0, count_seeds())
{
        static struct model model;
        unsigned dice = (unsigned)_i;
        struct store *store = open_new(&model);

        for (unsigned life = 0; life < LIVES; life++) {
                change_calmly(store, &model, &dice);
                /* A node acts on all that it has loaded, so that counts as acknowledged too (SAFETY.md P8). */
                if (life % 2)
                        store = fail_and_start_again(store, &model, &dice);
                (void)kill_store(store);
                store = open_after_power_cut(&model, (unsigned)rand_r(&dice) % POWER_CUT_KINDS);
        }
        store_close(store);
        /* A row without a checksum loads too, because older versions wrote none. */
        ck_assert_int_eq(ask("dlock.db", "SELECT count(checksum) FROM meta"), 1);
        ck_assert_int_eq(ask("dlock.db", "SELECT count(*) - count(checksum) FROM log"), 0);
}

/* --- each statement fails in turn --- */

static int statements_until_failure;

static int count_statement(unsigned event _unused_, void *context _unused_, void *statement _unused_,
                           void *text _unused_)
{
        statements_until_failure--;
        return 0;
}

static int interrupt_once(void *has_failed)
{
        const bool fails_now = statements_until_failure == -1 && !*(bool *)has_failed;

        *(bool *)has_failed |= fails_now;
        return fails_now;
}

/* Most writes reach the disk only at their commit. But any statement can fail, if it has to read a page or to make room
 * in the cache. Returns false if the change has no more statements than that. */
static bool fail_after(int sound_statements, struct store *store, struct model *model, unsigned dice)
{
        sqlite3 *handle = store->writer.database.handle;
        static struct model changed;
        bool has_failed = false;

        statements_until_failure = sound_statements;
        (void)sqlite3_trace_v2(handle, SQLITE_TRACE_STMT, count_statement, NULL);
        sqlite3_progress_handler(handle, 1, interrupt_once, &has_failed);
        changed = *model;
        const uint64_t token = model_change_all(&changed, store, &dice);
        const bool is_acknowledged = kill_store(store) == token;

        ck_assert_msg(is_acknowledged != has_failed, "statement %d", sound_statements);
        if (is_acknowledged)
                *model = changed;
        return has_failed;
}

TEST(a_batch_with_a_failed_statement_is_not_acknowledged_and_changes_nothing)
{
        static struct model model;
        struct store *store = open_new(&model);
        unsigned dice = 1;
        bool has_failed = true;

        (void)model_change_all(&model, store, &dice);
        for (int sound_statements = 0; has_failed; sound_statements++) {
                ck_assert_int_eq(store_flush(store), 0);
                has_failed = fail_after(sound_statements, store, &model, dice);
                store = open_after_power_cut(&model, KEEPS_WAL);
        }
        store_close(store);
}

/* --- starts and rescues --- */

TEST_LOOP(a_new_node_keeps_its_incarnation, 0, POWER_CUT_KINDS)
{
        static struct model model;

        (void)kill_store(open_new(&model));
        store_close(open_after_power_cut(&model, (unsigned)_i));
}

static void ignore_sync(int fd _unused_)
{
}

static void vote(struct store *store, struct model *model, uint64_t node)
{
        model->hard.vote = node;
        (void)store_write(store, &(struct store_batch){ .hard = &model->hard });
        ck_assert_int_eq(store_flush(store), 0);
}

/* The next write overwrites the WAL, and the power fails at one of its first calls. */
TEST_LOOP(the_wal_starts_over_only_after_the_checkpointer_has_synced_the_file, 0, 6)
{
        static struct model model;
        struct store *store = open_new(&model);
        unsigned dice = 1;

        vote(store, &model, 1);
        store->writer.checkpoint_at = 1;
        (void)model_change_all(&model, store, &dice);
        ck_assert_int_eq(store_flush(store), 0);
        wait_for_checkpointer(store);
        break_disk(_i, false);
        store_probe(store);
        (void)kill_store(store);
        store_close(open_after_power_cut(&model, KEEPS_NOTHING));
}

/* Stands for another program. Its read lasts until the caller closes the result. */
static sqlite3 *begin_reading(void)
{
        sqlite3 *reader = NULL;
        char path[128];

        ck_assert_int_eq(sqlite3_open_v2(path_of("dlock.db", path), &reader, SQLITE_OPEN_READONLY, NULL), SQLITE_OK);
        ck_assert_int_eq(sqlite3_exec(reader, "BEGIN; SELECT * FROM meta", NULL, NULL, NULL), SQLITE_OK);
        return reader;
}

/* A process dies between the write of a vote and its sync. In the second run, another program reads the database
 * during the next start, which then cannot empty the WAL. */
TEST_LOOP(what_a_start_has_loaded_survives_a_power_cut, 0, 2)
{
        static struct model model;
        __typeof__(instead_of_sync) record_sync = instead_of_sync;
        struct store *store = open_new(&model);
        sqlite3 *reader = _i == 1 ? begin_reading() : NULL;

        vote(store, &model, 1);
        instead_of_sync = ignore_sync;
        vote(store, &model, 2);
        (void)kill_store(store);
        instead_of_sync = record_sync;

        store = open_store();
        assert_holds(store, &model);
        (void)kill_store(store);
        (void)sqlite3_close(reader);
        store_close(open_after_power_cut(&model, KEEPS_NOTHING));
}

static uint64_t written_at_last_sync;

/* By all threads of this process. */
static uint64_t count_written_bytes(void)
{
        char text[256] = "";
        _cleanup_close_ int fd = open("/proc/self/io", O_RDONLY | O_CLOEXEC);

        ck_assert_int_gt(read(fd, text, sizeof(text) - 1), 0);
        return strtoull(strstr(text, "wchar:") + strlen("wchar:"), NULL, 10);
}

static void note_written_bytes(int fd _unused_)
{
        written_at_last_sync = count_written_bytes();
}

/* After a failed sync, the kernel takes the lost pages for written. So another sync alone would not save them. */
TEST(a_start_that_cannot_empty_the_wal_writes_and_syncs_all_of_it_again)
{
        struct store *store = open_store();
        sqlite3 *reader = begin_reading();

        (void)append(store, 1, 1, 4000, NULL);
        (void)kill_store(store);

        const uint64_t wal_bytes = (uint64_t)size_of("dlock.db-wal"), before = count_written_bytes();
        instead_of_sync = note_written_bytes;
        store = open_store();
        ck_assert_uint_ge(written_at_last_sync, before + wal_bytes);
        store_close(store);
        (void)sqlite3_close(reader);
}

/* Somebody has just copied the database into place, so only the kernel's memory has it. */
TEST(a_database_that_was_never_synced_survives_a_power_cut_after_a_start)
{
        static struct model model;
        __typeof__(instead_of_sync) record_sync = instead_of_sync;

        instead_of_sync = ignore_sync;
        struct store *store = open_new(&model);
        vote(store, &model, 1);
        store_close(store);
        instead_of_sync = record_sync;

        (void)kill_store(open_store());
        store_close(open_after_power_cut(&model, KEEPS_NOTHING));
}

/* Replaces the database by a copy of its sound parts, and keeps the old file. Returns whether all has succeeded. */
static bool salvage(void)
{
        struct store *store;

        if (store_salvage_open(directory, NODE, &kit_kinds, false, &store, error) < 0)
                return false;
        const bool is_kept = store_keep_copy(store, "damaged.db", error) == 0;
        return store_restore_close(store, is_kept, error) == 0 && is_kept;
}

TEST_LOOP(a_power_cut_during_a_salvage_loses_no_vote, 0, POWER_CUT_KINDS)
{
        static struct model model;
        struct store *store = open_new(&model);
        char path[128];
        bool is_done = false;

        /* Most of the calls fill the new file, so each run takes another eighth of them. */
        for (int sound_calls = _i; !is_done; sound_calls += POWER_CUT_KINDS) {
                (void)unlink(path_of("damaged.db", path));
                vote(store, &model, (uint64_t)sound_calls + 1);
                (void)kill_store(store);
                break_disk(sound_calls, false);
                is_done = salvage();
                ck_assert_msg(mend_disk() || is_done, "%s", error);
                store = open_after_power_cut(&model, (unsigned)_i);
        }
        ck_assert_int_eq(ask("damaged.db", "SELECT vote FROM meta"), (long long)model.hard.vote);
        store_close(store);
}

/* A later sync may succeed although the pages of the failed one are lost (SAFETY.md P5). */
TEST_LOOP(a_salvage_or_a_copy_with_one_failed_sync_fails, 0, 2)
{
        static struct model model;
        struct store *store = open_new(&model);
        char path[128];
        bool has_failed = true;

        for (int sound_syncs = 0; has_failed; sound_syncs++) {
                bool is_done;

                vote(store, &model, (uint64_t)sound_syncs);
                if (_i == 0) {
                        (void)kill_store(store);
                        break_one_fsync(sound_syncs);
                        is_done = salvage();
                } else {
                        break_one_fsync(sound_syncs);
                        is_done = store_keep_copy(store, "damaged.db", error) == 0;
                        store_close(store);
                }
                has_failed = mend_fsync();
                ck_assert_msg(is_done != has_failed, "sync %d: %s", sound_syncs, error);
                (void)unlink(path_of("damaged.db", path));
                store = open_after_power_cut(&model, KEEPS_NAMES);
        }
        store_close(store);
}

/* If the node came back without its database, it would make an empty cluster. */
TEST_LOOP(a_finished_restore_survives_a_power_cut, 0, POWER_CUT_KINDS)
{
        static struct model model;
        static struct seen seen;
        struct store *store = open_new(&model);
        char path[128];

        seen = (struct seen){ 0 };
        take_backup(store, &seen);
        bytes_done(&seen.stream);
        store_close(store);
        ck_assert_int_eq(unlink(path_of("dlock.db", path)), 0);
        cut_power(KEEPS_NAMES | KEEPS_OTHER_FILES);

        ck_assert_msg(open_restored("backup.db", &store) == 0, "%s", error);
        model.base = (struct raft_base){ .index = 100, .term = 1 };
        model.log_last = model.base.index;
        model.log_first = model.base.index + 1;
        (void)store_write(store, &(struct store_batch){ .clear_log = true, .base = &model.base });
        ck_assert_msg(store_restore_close(store, true, error) == 0, "%s", error);
        store_close(open_after_power_cut(&model, (unsigned)_i));
}

/* A recovery changes the database next, and this copy is the only way back. */
TEST_LOOP(a_kept_copy_survives_a_power_cut, 0, POWER_CUT_KINDS)
{
        static struct model model;
        struct store *store = open_new(&model);

        vote(store, &model, 7);
        ck_assert_msg(store_keep_copy(store, "kept.db", error) == 0, "%s", error);
        (void)kill_store(store);
        cut_power((unsigned)_i);
        ck_assert_int_eq(ask("kept.db", "SELECT vote FROM meta"), 7);
}
