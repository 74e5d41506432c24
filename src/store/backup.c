/* Backups: the database copied page by page as of one moment. The copy is what the
 * source must be read for; looking it over and streaming it needs the source no more. */
#include "store/backup.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/statvfs.h>

#include "base/alloc.h"
#include "store/checksum.h"
#include "store/header.h"
#include "store/internal.h"
#include "store/salvage.h"
#include "store/schema.h"

/* 4 MiB between two looks at whether the store is being closed. */
#define STEP_PAGES 1024

/* What a node at work may write while a backup of it is there. */
#define ROOM_LEFT_BYTES (32 * 1024 * 1024)

static int say_database(char error[512], const char *what, struct database *database)
{
        int number = database_error_number(database) == ENOSPC ? -ENOSPC : -EIO;
        int rc = sqlite3_extended_errcode(database->handle);
        char words[256];

        if ((rc & 0xff) == SQLITE_CORRUPT || rc == SQLITE_IOERR_CORRUPTFS)
                number = -EUCLEAN;
        return store_refuse(error, number, "%.200s: %s", what, database_explain(database, words, sizeof(words)));
}

/* --- copying ------------------------------------------------------------------------ */

/* The steps see one moment: the source's read transaction spans them. */
static int copy_pages(struct store *store, struct database *target, struct database *source)
{
        sqlite3_backup *backup = sqlite3_backup_init(target->handle, "main", source->handle, "main");
        int rc = SQLITE_OK;

        if (!backup)
                return sqlite3_extended_errcode(target->handle);
        while (rc == SQLITE_OK && !store->closing)
                rc = sqlite3_backup_step(backup, STEP_PAGES);
        (void)sqlite3_backup_finish(backup);
        return rc == SQLITE_DONE ? SQLITE_OK : rc == SQLITE_OK ? SQLITE_ABORT : rc;
}

static int copy_between(struct store *store, struct database *source, const char *path, uint64_t *ret_last, char error[512])
{
        struct database target = {};
        struct row_bounds bounds;
        int rc, r = 0;

        rc = database_run(source, STATEMENT_BEGIN_READ);
        if (rc == SQLITE_OK)
                rc = row_read_bounds(source, &bounds);
        if (rc != SQLITE_OK)
                return say_database(error, store->path, source);
        rc = database_open_copy(&target, path);
        if (rc == SQLITE_OK)
                rc = copy_pages(store, &target, source);
        if (rc == SQLITE_ABORT)
                r = store_refuse(error, -ECANCELED, "the node is stopping");
        else if (rc != SQLITE_OK)
                r = say_database(error, path, &target);
        database_close(&target);
        if (r == 0)
                *ret_last = bounds.last;
        return r;
}

static int set_header(int fd, off_t offset, const uint8_t *data, size_t size)
{
        errno = EIO;                         /* for a short write */
        return pwrite(fd, data, size, offset) == (ssize_t)size ? 0 : -errno;
}

int backup_disown_wal(int fd)
{
        return set_header(fd, HEADER_VERSIONS, (const uint8_t[]){ 1, 1 }, 2);
}

int backup_copy(struct store *store, const char *target, uint64_t *ret_last, char error[512])
{
        /* Made here and not by SQLite: nobody else may read it for a moment either. */
        _cleanup_close_ int fd = open(target, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600);
        struct database source = {};
        int r;

        if (fd < 0)
                return store_refuse(error, -errno, "cannot create %.300s: %s", target, strerrordesc_np(errno));
        if (database_open_reader(&source, store->path) == SQLITE_OK)
                r = copy_between(store, &source, target, ret_last, error);
        else
                r = say_database(error, store->path, &source);
        database_rollback(&source);
        database_close(&source);
        if (r == 0 && backup_disown_wal(fd) < 0)
                r = store_refuse(error, -errno, "%.300s: %s", target, strerrordesc_np(errno));
        return r;
}

/* Not a node's database any more. */
static int mark(int fd)
{
        static const uint8_t application[] = { STORE_BACKUP_APPLICATION_ID >> 24 & 0xff, STORE_BACKUP_APPLICATION_ID >> 16 & 0xff,
                                               STORE_BACKUP_APPLICATION_ID >> 8 & 0xff, STORE_BACKUP_APPLICATION_ID & 0xff };

        return set_header(fd, HEADER_APPLICATION_ID, application, sizeof(application));
}

/* A disk that a backup filled would stop the node: it is not begun without room for it and some more. */
static int check_room(const struct store *store, char error[512])
{
        struct statvfs room;
        uint64_t database, wal, needed;

        store_sizes(store, &database, &wal);
        needed = database + wal + ROOM_LEFT_BYTES;
        if (fstatvfs(store->directory_fd, &room) < 0 || (uint64_t)room.f_bavail * room.f_frsize >= needed)
                return 0;
        return store_refuse(error, -ENOSPC, "%.300s has too little free space: %llu MiB needed", store->directory, (unsigned long long)(needed >> 20) + 1);
}

/* --- making one ---------------------------------------------------------------------- */

static int finish_copy(const char *path, struct spool *spool, char error[512])
{
        off_t size;
        int r;

        spool->fd = open(path, O_RDWR | O_CLOEXEC | O_NOFOLLOW);
        if (spool->fd < 0)
                return store_refuse(error, -errno, "%.300s: %s", path, strerrordesc_np(errno));
        r = mark(spool->fd);
        if (r == 0)
                r = checksum_append(spool->fd);
        size = lseek(spool->fd, 0, SEEK_END);
        if (r < 0 || size < 0)
                return store_refuse(error, -EIO, "%.300s: %s", path, strerrordesc_np(r < 0 ? -r : errno));
        spool->total = (uint64_t)size;
        return inspect_backup(path, path, false, error);
}

static const char *accept_record(void *context _unused_, const struct raft_record *record _unused_)
{
        return NULL;
}

static bool accept_entry(void *context _unused_, const struct raft_entry *entry _unused_)
{
        return true;
}

/* U8: reads the copy as a restore will. -EUCLEAN: it is damaged. */
static int check_rows(const struct store *store, char error[512])
{
        const struct store_loader loader = { .record = accept_record, .entry = accept_entry };
        struct store *copy = store_new(store->directory, "dlock.db.backup", store->kinds);
        struct store_content content;
        int r = store_load(copy, &loader, &content, error);

        if (r == -EBADMSG || (r == 0 && snapshot_finds_damage(copy->path)))
                r = -EUCLEAN;
        store_close(copy);
        return r;
}

static int copy_sound_parts(struct store *store, const char *path, uint64_t *ret_last, char error[512])
{
        struct salvage salvage = { .source_path = store->path, .kinds = store->kinds };
        int r;

        if (database_open_reader(&salvage.source, store->path) == SQLITE_OK)
                r = salvage_copy(&salvage, path, error);
        else
                r = say_database(error, store->path, &salvage.source);
        database_close(&salvage.source);
        *ret_last = salvage.log_last;
        return r == -EBADMSG ? -EUCLEAN : r;
}

static int make(struct store *store, bool salvages, struct spool *spool, uint64_t *ret_last, char error[512])
{
        _cleanup_free_ char *path = NULL;
        int r;

        if (asprintf(&path, "%s/dlock.db.backup", store->directory) < 0)
                return store_refuse(error, -ENOMEM, "out of memory");
        (void)unlink(path);                  /* a killed process may have left one */
        cleanup_close(&spool->fd);
        spool->fd = -1;
        r = check_room(store, error);
        if (r == 0)
                r = salvages ? copy_sound_parts(store, path, ret_last, error) : backup_copy(store, path, ret_last, error);
        if (r == 0)
                r = check_rows(store, error);
        if (r == 0)
                r = finish_copy(path, spool, error);
        (void)unlink(path);
        return r;
}

static void answer_make(struct store *store, const struct read_job *job)
{
        struct spool *spool = alloc_zeroed(1, sizeof(*spool));
        struct event *event;
        char error[512];
        uint64_t last = 0;
        bool is_damaged;
        int r;

        spool->fd = -1;
        r = make(store, false, spool, &last, error);
        is_damaged = r == -EUCLEAN;
        if (is_damaged)
                r = make(store, true, spool, &last, error);
        if (r == -EUCLEAN) {
                spool_free(spool);
                snapshot_post_damage(store, job->cookie);
                return;
        }
        if (r < 0) {
                spool_free(spool);
                event_post_text(store, STORE_READ_FAILED, job->cookie, "cannot make a backup: %s%s", error, r == -ENOSPC ? ": make room there" : "");
                return;
        }
        spool->id = ++store->backups.last_id;
        SLIST_INSERT_HEAD(&store->backups.spools, spool, next);
        event = event_new(STORE_BACKUP_MADE, job->cookie);
        event->event.snapshot = spool->id;
        event->event.total = spool->total;
        event->event.log_last = last;
        event->event.lacks_history = is_damaged;
        event_post(store, event);
}

/* --- reading one --------------------------------------------------------------------- */

static void answer_read(struct store *store, const struct read_job *job)
{
        const struct spool *spool = spool_find(&store->backups.spools, job->snapshot);
        struct event *event = event_new(STORE_BACKUP_CHUNK, job->cookie);
        int r = spool && job->from <= spool->total ? 0 : -EINVAL;

        event->event.snapshot = job->snapshot;
        event->event.offset = job->from;
        if (r == 0) {
                event->event.total = spool->total;
                r = spool_read(spool, &event->data, job->from, (size_t)MIN((uint64_t)job->bytes_max, spool->total - job->from));
        }
        if (r == 0) {
                event_post(store, event);
                return;
        }
        event_free(event);
        event_post_text(store, STORE_READ_FAILED, job->cookie, "cannot read a backup at offset %llu: %s", (unsigned long long)job->from, strerrordesc_np(-r));
}

static void drop(struct store *store, uint64_t id)
{
        struct spool *spool = spool_find(&store->backups.spools, id);

        if (!spool)
                return;
        SLIST_REMOVE(&store->backups.spools, spool, spool, next);
        spool_free(spool);
}

static void answer(struct store *store, const struct read_job *job)
{
        switch (job->kind) {
        case READ_BACKUP_MAKE:
                answer_make(store, job);
                return;
        case READ_BACKUP_CHUNK:
                answer_read(store, job);
                return;
        case READ_BACKUP_DROP:
                drop(store, job->snapshot);
                return;
        case READ_LOG:
        case READ_SNAPSHOT_MAKE:
        case READ_SNAPSHOT_CHUNK:
        case READ_SNAPSHOT_DROP:
        case READ_HISTORY:
                break;
        }
        abort();
}

void backup_run(void *context, struct job_list *jobs)
{
        read_jobs_run(context, jobs, answer);
}
