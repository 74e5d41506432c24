/* files.c - compares the files of the database with what the node has seen before. */
#include "store/files.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>

#include "store/internal.h"

/* The content is checked this many times after a change. A program that restores the three files may be only half done
 * at the first check. */
#define LOOKS_AFTER_CHANGE 2

static const char *const suffixes[STORE_FILE_COUNT] = { "", "-wal", "-shm" };

/* Looks the file up by its full path. It does not use store->directory_fd, because the directory may have been replaced
 * too. */
static int stat_file(const struct store *store, enum store_file file, struct stat *ret_status)
{
        char path[PATH_MAX];

        (void)snprintf(path, sizeof(path), "%s%s", store->path, suffixes[file]);
        return stat(path, ret_status) < 0 ? -errno : 0;
}

/* Reports the failure that ends the node. Returns false, and reports nothing, if the store had failed already. */
static bool fail_for_file(struct store *store, enum store_file file, const char *how)
{
        if (atomic_exchange(&store->failed, true))
                return false;
        event_post_text(store, STORE_FAILED, 0,
                        "%s%s was %s while this node ran, so the node ends; it may have lost acknowledged changes: "
                        "see \"A host was rolled back\" in dlock-troubleshooting(7)",
                        store->path, suffixes[file], how);
        return true;
}

/* Reads the index of the base snapshot into *index, from the database file alone and without the WAL. That index never
 * falls unless the file was overwritten. Returns false if the file is no longer a database (SQLITE_NOTADB), or lacks
 * the table "meta" (SQLITE_ERROR).
 *
 * Other errors leave *index as it is, and return true. They can be harmless: if a reader kept a checkpoint from
 * finishing, the pages in the file may not fit together without the WAL. */
static bool read_base_of_file(const struct store *store, uint64_t *index)
{
        _cleanup_(bytes_done) struct bytes configuration = { 0 };
        struct database database = { 0 };
        struct row_meta meta;
        const bool with_wal = false;
        int rc = database_open_look(&database, store->path, with_wal);

        if (rc == SQLITE_OK)
                rc = row_read_meta(&database, &meta, &configuration);
        if (rc == SQLITE_OK)
                *index = meta.base.index;
        database_close_untouched(&database);
        return rc != SQLITE_NOTADB && rc != SQLITE_ERROR;
}

void files_remember(struct store *store)
{
        for (enum store_file file = 0; file < STORE_FILE_COUNT; file++)
                (void)stat_file(store, file, &store->files.known[file]);
        (void)read_base_of_file(store, &store->files.base_index);
}

/* --- the names --- */

enum file_change {
        FILE_UNCHANGED, /* or stat has failed for a reason that says nothing about the file */
        FILE_WRITTEN,   /* it has the same inode, but a new ctime */
        FILE_REPLACED,
        FILE_DELETED,
};

/* For FILE_WRITTEN, *ret_ctime gets the new ctime. */
static enum file_change find_change(const struct store *store, enum store_file file, struct timespec *ret_ctime)
{
        const struct stat *known = &store->files.known[file];
        struct stat found;
        const int r = stat_file(store, file, &found);

        if (r == -ENOENT || r == -ENOTDIR)
                return FILE_DELETED;
        if (r < 0)
                return FILE_UNCHANGED;
        if (found.st_ino != known->st_ino || found.st_dev != known->st_dev)
                return FILE_REPLACED;
        if (found.st_ctim.tv_sec == known->st_ctim.tv_sec && found.st_ctim.tv_nsec == known->st_ctim.tv_nsec)
                return FILE_UNCHANGED;
        *ret_ctime = found.st_ctim;
        return FILE_WRITTEN;
}

/* If only the WAL or the -shm file is gone, this process can still read it through its open descriptor. A last
 * checkpoint can then save its changes in the database file. But that file must not have been overwritten, because the
 * checkpoint would mix this node's pages into another database. */
static void fail_for_deletion(struct store *store, enum store_file file)
{
        const bool may_be_overwritten = store->files.looks_due > 0;
        const bool is_first_failure = fail_for_file(store, file, "deleted or moved");

        if (is_first_failure)
                store->files.may_save_wal = file != STORE_FILE_DATABASE && !may_be_overwritten;
}

bool files_check_names(struct store *store)
{
        struct files *files = &store->files;

        for (enum store_file file = 0; file < STORE_FILE_COUNT; file++) {
                struct timespec new_ctime = {};

                if (files->known[file].st_nlink == 0) /* files_remember has not seen it */
                        break;

                switch (find_change(store, file, &new_ctime)) {
                case FILE_UNCHANGED:
                        break;
                case FILE_WRITTEN:
                        files->known[file].st_ctim = new_ctime;
                        if (file == STORE_FILE_DATABASE)
                                files->looks_due = LOOKS_AFTER_CHANGE;
                        break;
                case FILE_REPLACED:
                        (void)fail_for_file(store, file, "replaced");
                        return false;
                case FILE_DELETED:
                        fail_for_deletion(store, file);
                        return false;
                }
        }
        return true;
}

/* --- the content --- */

/* Returns false if the database file alone has become older, or is no longer a database. Records its index for the next
 * check. */
static bool check_without_wal(struct store *store)
{
        uint64_t in_file = store->files.base_index;

        /* The file cannot be judged while a checkpoint writes to it. */
        if (store->checkpoint_state == CHECKPOINT_RUNNING)
                return true;
        if (!read_base_of_file(store, &in_file))
                return false;

        const bool is_older = in_file < store->files.base_index;
        store->files.base_index = in_file;
        return !is_older;
}

/* Returns false if the database has become older as SQLite sees it. The WAL and the -shm file may have been overwritten
 * too. */
static bool check_with_wal(struct writer *writer)
{
        struct row_bounds bounds;

        if (row_read_bounds(&writer->database, &bounds) != SQLITE_OK)
                return true;
        return bounds.base >= writer->base_index;
}

int files_check_content(struct store *store)
{
        const bool is_sound_without_wal = check_without_wal(store);
        const bool is_sound_with_wal = check_with_wal(&store->writer);

        if (is_sound_without_wal && is_sound_with_wal)
                return SQLITE_OK;
        (void)fail_for_file(store, STORE_FILE_DATABASE, "overwritten");
        return SQLITE_ABORT;
}
