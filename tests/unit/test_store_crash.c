/* Crashes, and a disk that says no. */
#include <check.h>
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "store/store.h"
#include "store/wal.h"
#include "store_kit.h"

/* --- crashes -------------------------------------------------------------------------- */

FIXTURE(make_directory, remove_directory)

TEST(what_a_crash_left_in_the_wal_is_synced_before_open_returns)
{
        struct loaded loaded = {};
        struct store *store;

        crash_after(append_and_leave_it_open, NULL);
        ck_assert_int_gt(size_of("dlock.db-wal"), 0);
        store = open_store();
        /* P8: a truncating checkpoint is the only way to an empty WAL. */
        ck_assert_int_eq(size_of("dlock.db-wal"), 0);
        ck_assert_int_eq(load(store, &loaded), 0);
        ck_assert_uint_eq(loaded.content.log_last, 40);
        store_close(store);
}

/* Another program that has begun to read the database and does not end, like a query in a pager. */
static sqlite3 *begin_to_read(void)
{
        sqlite3 *reader = NULL;
        char path[128];

        ck_assert_int_eq(sqlite3_open(path_of("dlock.db", path), &reader), SQLITE_OK);
        ck_assert_int_eq(sqlite3_exec(reader, "BEGIN; SELECT * FROM log", NULL, NULL, NULL), SQLITE_OK);
        return reader;
}

TEST(open_succeeds_while_another_program_reads)
{
        struct loaded loaded = {};
        static struct seen seen;
        struct store *store;
        sqlite3 *reader;

        crash_after(append_and_leave_it_open, NULL);
        reader = begin_to_read();
        store = open_and_load(&loaded);
        ck_assert_uint_eq(loaded.content.log_last, 40);
        wait_for(store, &seen, &seen.wal_held, 1);
        ck_assert_msg(strstr(seen.text, "dlock.db-wal has grown to 1 MiB") && strstr(seen.text, "end that program"), "%s", seen.text);
        append(store, 1, 41, 50, NULL);
        ck_assert_int_eq(store_flush(store), 0);
        store_close(store);
        ck_assert_int_eq(sqlite3_close(reader), SQLITE_OK);
        store_close(open_and_load(&loaded));
        ck_assert_uint_eq(loaded.content.log_last, 50);
}

/* P8: it may not take for durable what the disk did not take. */
TEST(open_fails_while_another_program_reads_when_the_wal_cannot_be_synced)
{
        unsigned refused = 0, opened = 0;
        sqlite3 *reader;
        bool failed = true;

        crash_after(append_and_leave_it_open, NULL);
        reader = begin_to_read();
        for (int calls = 0; failed; calls++) {
                struct store *store = NULL;
                int r;

                break_disk(calls, true);
                r = store_open(directory, NODE, &kit_kinds, &store, error);
                failed = mend_disk();
                refused += r < 0;
                opened += failed && r == 0;
                store_close(store);
        }
        ck_assert_uint_gt(refused, 3);
        /* SQLite ignores one failure, that of the directory's sync. */
        ck_assert_uint_le(opened, 1);
        ck_assert_int_eq(sqlite3_close(reader), SQLITE_OK);
}

TEST(wal_that_another_program_holds_is_told_with_its_length)
{
        /* Large rows fill the WAL quickly, even under a sanitizer. */
        static char body[60000];
        static struct seen seen;
        struct store *store;
        sqlite3 *reader;

        make_database(10);
        store = open_store();
        reader = begin_to_read();
        for (uint64_t next = 11; seen.wal_held < 2; next++) {
                const struct raft_base base = base_of(next, 1);
                struct raft_record records[8];

                ck_assert_uint_lt(next, 1000);
                memset(body, 'a' + (int)(next % 2), sizeof(body) - 1);
                for (size_t i = 0; i < ARRAY_SIZE(records); i++)
                        records[i] = record_of(RAFT_TABLE_LOCK, &"abcdefgh"[i], "c1", next, body);
                append(store, 1, next, next, &(struct store_batch){ .base = &base, .records = records, .record_count = ARRAY_SIZE(records) });
                ck_assert_int_eq(store_flush(store), 0);
                wait_for_checkpointer(store);
                store_process(store, keep, &seen);
        }
        ck_assert_msg(strstr(seen.text, "dlock.db-wal has grown to ") && strstr(seen.text, " MiB, "), "%s", seen.text);
        ck_assert_int_eq(sqlite3_close(reader), SQLITE_OK);
        store_close(store);
}

static void tell_token(void *context, const struct store_event *event)
{
        const int *fd = context;

        if (event->kind != STORE_PERSISTED || write(*fd, &event->token, sizeof(event->token)) != sizeof(event->token))
                _exit(1);
}

/* Token n is entry n and the record that says so; tells the durable ones until it is killed. */
static _Noreturn void write_until_killed(int fd, uint64_t next)
{
        struct loaded loaded = {};
        struct store *store = open_and_load(&loaded);
        uint64_t first = next;

        for (;; next++) {
                struct raft_base base = base_of(next, 1);
                struct raft_record record = record_of(RAFT_TABLE_LOCK, "last", "c1", next, "body");

                append(store, 1, next, next, &(struct store_batch){ .base = &base, .records = &record, .record_count = 1,
                                                                    .trim_to = next > 500 ? next - 500 : 0 });
                if (next == first)
                        continue;
                if (next % 7 == 0)
                        store_process(store, tell_token, &fd);
                if (next % 50 == 0)
                        (void)store_flush(store);
        }
}

static uint64_t kill_a_writer(uint64_t next, unsigned after_us)
{
        uint64_t token = 0, told = 0;
        int pipe_fds[2], status;
        pid_t child;

        ck_assert_int_eq(pipe2(pipe_fds, O_CLOEXEC), 0);
        child = fork();
        ck_assert_int_ge(child, 0);
        if (child == 0)
                write_until_killed(pipe_fds[1], next);
        (void)close(pipe_fds[1]);
        /* From the first token on, so that the kill meets a writer at work. */
        ck_assert_int_eq(read(pipe_fds[0], &told, sizeof(told)), sizeof(told));
        (void)usleep(after_us);
        (void)kill(child, SIGKILL);
        ck_assert_int_eq(waitpid(child, &status, 0), child);
        ck_assert(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL);
        while (read(pipe_fds[0], &token, sizeof(token)) == sizeof(token))
                told = token;
        (void)close(pipe_fds[0]);
        return next - 1 + told;
}

TEST(kill_at_any_moment_loses_nothing_that_was_told)
{
        struct loaded loaded = {};
        char wanted[64];
        uint64_t last = 0;

        srand(1);
        for (unsigned round = 0; round < 20; round++) {
                uint64_t told = kill_a_writer(last + 1, (unsigned)rand() % 60000);
                struct store *store = open_and_load(&loaded);

                ck_assert_uint_ge(loaded.content.log_last, told);
                /* One transaction has the entry, its record and the base: all or none. */
                ck_assert_uint_eq(loaded.content.base.index, loaded.content.log_last);
                ck_assert_uint_eq(loaded.entries, 0);
                (void)snprintf(wanted, sizeof(wanted), "1 last c1 %llu body\n", (unsigned long long)loaded.content.log_last);
                ck_assert_str_eq(loaded.text, wanted);
                last = loaded.content.log_last;
                store_close(store);
        }
}

static void die_while_making(const char *argument)
{
        /* The size limit's signal kills at the first write beyond it. */
        (void)setrlimit(RLIMIT_FSIZE, &(struct rlimit){ .rlim_cur = (rlim_t)atoi(argument), .rlim_max = RLIM_INFINITY });
        (void)open_store();
}

TEST(kill_while_the_file_is_made_leaves_nothing_in_the_way)
{
        for (unsigned size = 0; size < 60000; size += 7000) {
                struct loaded loaded = {};
                char argument[16], path[128];
                int status;
                pid_t child;

                (void)snprintf(argument, sizeof(argument), "%u", size);
                child = fork();
                if (child == 0) {
                        die_while_making(argument);
                        _exit(0);
                }
                ck_assert_int_eq(waitpid(child, &status, 0), child);
                if (size < 20000)
                        ck_assert(WIFSIGNALED(status) && WTERMSIG(status) == SIGXFSZ);
                store_close(open_and_load(&loaded));
                ck_assert_int_ne(access(path_of("dlock.db.new", path), F_OK), 0);
                empty_directory();
        }
}

/* --- a disk that says no ------------------------------------------------------------------ */

/* Appends until the store fails; returns the last index that was told to be durable. */
static uint64_t fill_until_failure(struct store *store, struct seen *seen)
{
        for (uint64_t index = 1; !seen->failed; index++) {
                ck_assert_uint_lt(index, 200000);
                append(store, 1, index, index, NULL);
                if (index % 20 == 0) {
                        (void)store_flush(store);
                        store_process(store, keep, seen);
                }
        }
        /* Only once, however much is still asked for. */
        (void)store_write(store, &(struct store_batch){ .hard = &(struct raft_hard_state){ .term = 9 } });
        ck_assert_int_eq(store_flush(store), -EIO);
        store_process(store, keep, seen);
        ck_assert_uint_eq(seen->failed, 1);
        return seen->token;
}

static void assert_goes_on_after(uint64_t told)
{
        struct loaded loaded = {};
        struct store *store = open_and_load(&loaded);

        ck_assert_uint_ge(loaded.content.log_last, told);
        ck_assert_uint_eq(loaded.content.hard.term, 0);
        append(store, 1, loaded.content.log_last + 1, loaded.content.log_last + 100, NULL);
        ck_assert_int_eq(store_flush(store), 0);
        store_close(store);
}

TEST(file_that_may_not_grow_fails_once_and_says_what_to_do)
{
        struct rlimit before;
        static struct seen seen;
        struct store *store;
        uint64_t told;

        (void)signal(SIGXFSZ, SIG_IGN);
        ck_assert_int_eq(getrlimit(RLIMIT_FSIZE, &before), 0);
        store = open_store();
        ck_assert_int_eq(setrlimit(RLIMIT_FSIZE, &(struct rlimit){ .rlim_cur = 1000000, .rlim_max = before.rlim_max }), 0);
        told = fill_until_failure(store, &seen);
        ck_assert_uint_gt(told, 0);
        ck_assert_msg(strstr(seen.text, "make room") && strstr(seen.text, directory) && strstr(seen.text, "nothing acknowledged is lost"), "%s", seen.text);
        store_close(store);
        ck_assert_int_eq(setrlimit(RLIMIT_FSIZE, &before), 0);
        assert_goes_on_after(told);
}

TEST(full_disk_fails_once_and_nothing_is_lost_when_there_is_room_again)
{
        static struct seen seen;
        struct store *store;
        uint64_t told;

        if (geteuid() != 0 || unshare(CLONE_NEWNS) < 0 || mount("none", "/", NULL, MS_REC | MS_PRIVATE, NULL) < 0 ||
            mount("tmpfs", directory, "tmpfs", 0, "size=1500k") < 0)
                SKIP("it needs the right to mount");
        store = open_store();
        told = fill_until_failure(store, &seen);
        ck_assert_uint_gt(told, 0);
        ck_assert_msg(strstr(seen.text, "full") && strstr(seen.text, "make room there and try again"), "%s", seen.text);
        store_close(store);
        ck_assert_int_eq(mount("tmpfs", directory, "tmpfs", MS_REMOUNT, "size=20m"), 0);
        assert_goes_on_after(told);
        ck_assert_int_eq(umount2(directory, MNT_DETACH), 0);
}

/* A failed sync may have lost what it was to write, although the next one succeeds: only the WAL has it then (P5). */
TEST(wal_stays_when_the_disk_fails_at_close)
{
        struct loaded loaded = {};
        unsigned failures = 0;
        struct stat status;
        char path[128];

        for (int calls = 0;; calls++) {
                struct store *store = open_and_load(&loaded);

                append(store, 1, loaded.content.log_last + 1, loaded.content.log_last + 40, NULL);
                ck_assert_int_eq(store_flush(store), 0);
                break_disk(calls, true);
                store_close(store);
                if (!mend_disk())
                        break;
                failures++;
                ck_assert_msg(stat(path_of("dlock.db-wal", path), &status) == 0 && status.st_size > 0, "the WAL is gone after call %d failed", calls);
        }
        ck_assert_uint_gt(failures, 3);
        store_close(open_and_load(&loaded));
        ck_assert_uint_eq(loaded.content.log_last, 40 * (failures + 1));
}

TEST(entry_that_describe_does_not_know_stops_the_node)
{
        struct raft_entry *entry = entry_new(1, 1, LOCK_CHANGE_PREEMPT, "a", "b", 1);
        const struct raft_entry *const entries[] = { entry };
        static struct seen seen;
        struct store *store = open_store();

        entry->size--;
        (void)store_write(store, &(struct store_batch){ .entries = entries, .entry_count = 1 });
        free(entry);
        ck_assert_int_eq(store_flush(store), -EIO);
        store_process(store, keep, &seen);
        ck_assert_uint_eq(seen.failed, 1);
        ck_assert_ptr_nonnull(strstr(seen.text, "entry 1 has a kind (5)"));
        store_close(store);
}

#define SECTOR_BYTES 512
#define PAGE_BYTES 4096

static struct bytes read_wal(void)
{
        char path[128];
        struct stat status;
        struct bytes wal = {};
        _cleanup_close_ int fd = open(path_of("dlock.db-wal", path), O_RDONLY | O_CLOEXEC);

        ck_assert_int_eq(fstat(fd, &status), 0);
        ck_assert_int_eq(pread(fd, bytes_reserve(&wal, (size_t)status.st_size), (size_t)status.st_size, 0), status.st_size);
        wal.size = (size_t)status.st_size;
        return wal;
}

static int check_wal(const struct bytes *wal, uint64_t *ret_frame)
{
        _cleanup_close_ int fd = memfd_create("wal", MFD_CLOEXEC);

        ck_assert_int_eq(pwrite(fd, wal->data, wal->size, 0), (ssize_t)wal->size);
        return wal_check(fd, ret_frame);
}

/* Since the last sync the disk wrote some blocks. The others hold what was there before, or zeros. The first sector holds the WAL's
 * header, which SQLite syncs before the first frame. */
static void cut_power_between(const struct bytes *before, const struct bytes *after, size_t block, unsigned *dice)
{
        struct bytes image = {};
        uint64_t frame = 0;

        bytes_put(&image, after->data, after->size);
        for (size_t at = 0; at < after->size; at += block) {
                size_t from = at ? at : SECTOR_BYTES, end = MIN(at + block, after->size), kept = MIN(end, before->size);

                if (from >= end || rand_r(dice) % 3 != 0)
                        continue;
                memset(image.data + from, 0, end - from);
                if (from < kept)
                        memcpy(image.data + from, before->data + from, kept - from);
        }
        ck_assert_msg(check_wal(&image, &frame) == 0, "taken for damage at frame %llu of a WAL of %zu bytes that had %zu", (unsigned long long)frame, after->size, before->size);
        bytes_done(&image);
}

/* Entries that are too long together for the writer's cache: parts of the transaction go into the WAL before its end. */
static void append_wide(struct store *store, uint64_t first, uint64_t last)
{
        struct raft_entry *entries[4096];
        struct store_batch batch = { .entries = (const struct raft_entry *const *)entries, .entry_count = (size_t)(last - first + 1) };
        char lock[256] = "";

        memset(lock, 'x', sizeof(lock) - 1);
        for (size_t i = 0; i < batch.entry_count; i++)
                entries[i] = entry_new(first + i, 1, LOCK_CHANGE_PREEMPT, lock, "c1", first + i);
        (void)store_write(store, &batch);
        for (size_t i = 0; i < batch.entry_count; i++)
                free(entries[i]);
}

/* Small transactions, large ones that are written in parts, and a WAL that starts over. */
/* In the tests below, one thread checks many WALs. ThreadSanitizer can find nothing there, but would need minutes. */
#ifdef __SANITIZE_THREAD__
#define CUTS_PER_ROUND 0
#else
#define CUTS_PER_ROUND 2
#endif

TEST(power_cut_between_two_transactions_is_never_taken_for_damage)
{
        struct bytes before = {}, after;
        struct store *store;
        unsigned dice = 7, restarts = 0;
        uint64_t last = 0, salt = 0;

        make_database(0);
        store = open_store();
        for (unsigned round = 0; round < 36; round++) {
                uint64_t count = round % 2 ? 1 : 1500 + (uint64_t)rand_r(&dice) % 2500;

                /* One transaction each. */
                if (round % 20 == 10)
                        append_wide(store, last + 1, last + count);
                else
                        (void)append(store, 1, last + 1, last + count, NULL);
                last += count;
                ck_assert_int_eq(store_flush(store), 0);
                wait_for_checkpointer(store);
                after = read_wal();
                restarts += round > 0 && bytes_load_u64(after.data + 16) != salt;
                salt = bytes_load_u64(after.data + 16);
                for (int i = 0; i < CUTS_PER_ROUND; i++)
                        cut_power_between(&before, &after, SECTOR_BYTES, &dice);
                bytes_done(&before);
                before = after;
        }
        ck_assert_uint_gt(restarts, 0);
        bytes_done(&before);
        store_close(store);
}

static void run(sqlite3 *handle, const char *sql)
{
        ck_assert_msg(sqlite3_exec(handle, sql, NULL, NULL, NULL) == SQLITE_OK, "%s: %s", sql, sqlite3_errmsg(handle));
}

/* A WAL that starts over in front of the frames of 30 small transactions. */
static sqlite3 *start_wal_over(void)
{
        sqlite3 *handle = NULL;
        char path[128];

        ck_assert_int_eq(sqlite3_open(path_of("dlock.db", path), &handle), SQLITE_OK);
        run(handle, "PRAGMA journal_mode = WAL; PRAGMA wal_autocheckpoint = 0; CREATE TABLE t (id INTEGER PRIMARY KEY, body BLOB)");
        for (unsigned i = 0; i < 30; i++)
                run(handle, "INSERT INTO t (body) VALUES (randomblob(3000))");
        run(handle, "PRAGMA wal_checkpoint(RESTART)");
        return handle;
}

TEST(power_cut_in_a_wal_that_started_over_is_never_taken_for_damage)
{
        unsigned dice = 11;

        ck_assert_int_eq(sqlite3_test_control(SQLITE_TESTCTRL_PRNG_SEED, 11, NULL), SQLITE_OK);
        for (unsigned round = 0; round < 10; round++) {
                sqlite3 *handle = start_wal_over();
                struct bytes before = read_wal(), after;

                for (unsigned transaction = 0; transaction < 5; transaction++) {
                        run(handle, "UPDATE t SET body = randomblob(3000) WHERE id % 3 = abs(random()) % 3");
                        after = read_wal();
                        for (int i = 0; i < 5 * CUTS_PER_ROUND; i++) {
                                cut_power_between(&before, &after, PAGE_BYTES, &dice);
                                cut_power_between(&before, &after, SECTOR_BYTES, &dice);
                        }
                        bytes_done(&before);
                        before = after;
                }
                bytes_done(&before);
                ck_assert_int_eq(sqlite3_close(handle), SQLITE_OK);
                empty_directory();
        }
}

TEST(damage_in_a_wal_that_started_over_is_found)
{
        sqlite3 *handle = start_wal_over();
        struct bytes old = read_wal(), wal;
        size_t end = 0, found = 0;

        for (unsigned i = 0; i < 5; i++)
                run(handle, "INSERT INTO t (body) VALUES (randomblob(3000))");
        wal = read_wal();
        ck_assert_uint_eq(wal.size, old.size);
        run(handle, "UPDATE t SET body = randomblob(3000) WHERE id < 5");
        /* The last transaction begins where the two pictures differ. */
        bytes_done(&old);
        old = wal;
        wal = read_wal();
        while (old.data[end] == wal.data[end])
                end++;
        for (size_t at = 0; at < end; at += 509, found++) {
                uint64_t frame = 0;

                wal.data[at] ^= 0x40;
                ck_assert_msg(check_wal(&wal, &frame) == -EBADMSG, "damage at byte %zu of %zu is not found", at, end);
                wal.data[at] ^= 0x40;
        }
        ck_assert_uint_gt(found, 50);
        bytes_done(&old);
        bytes_done(&wal);
        ck_assert_int_eq(sqlite3_close(handle), SQLITE_OK);
}
