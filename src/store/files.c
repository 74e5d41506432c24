/* files.c - notices when another program deletes, replaces or overwrites the files of a running node (SAFETY.md P13).
 *
 * That happens, for example, when somebody restores a file backup of the host. SQLite would not notice. It would go on
 * writing to files that no longer have a name, and the next start would lack changes that this node has acknowledged.
 * So the node checks the database, its WAL and its -shm file every second. It ends if it finds such a change.
 *
 * A deleted or replaced file is easy to see, because its path no longer leads to the same inode. A file that was
 * overwritten in place keeps its inode. Its ctime changes, but the node's own checkpoints change the ctime too. A new
 * ctime of the database file is therefore only a reason to look at the content. The writer thread then reads the index
 * of the base snapshot, which the node itself never lowers. If that index has fallen, the file was overwritten with an
 * older copy. */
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
        int rc = database_open_look(&database, store->path, false);

        if (rc == SQLITE_OK)
                rc = row_read_meta(&database, &meta, &configuration);
        if (rc == SQLITE_OK)
                *index = meta.base.index;
        database_close_untouched(&database);
        return rc != SQLITE_NOTADB && rc != SQLITE_ERROR;
}

/* Records the inodes of the three files, and the index of the base snapshot. The later checks compare with these. */
void files_remember(struct store *store)
{
        for (enum store_file file = 0; file < STORE_FILE_COUNT; file++)
                (void)stat_file(store, file, &store->files.known[file]);
        (void)read_base_of_file(store, &store->files.base_index);
}

/* Returns false, and fails the store, if a file was deleted or replaced. If the database file has the same inode but a
 * new ctime, the function sets files->looks_due. That counter makes the next calls of store_check_files ask the writer
 * thread to run files_check_content. */
bool files_check_names(struct store *store)
{
        struct files *files = &store->files;

        /* st_nlink is 0 if files_remember has not seen the file. */
        for (enum store_file file = 0; file < STORE_FILE_COUNT && files->known[file].st_nlink > 0; file++) {
                struct stat *known = &files->known[file], found;
                int r = stat_file(store, file, &found);

                if (r == -ENOENT || r == -ENOTDIR) {
                        /* If only the WAL or the -shm file is gone, this process can still read it through its open
                         * descriptor. A last checkpoint can then save its changes in the database file. But that is not
                         * allowed while looks_due is above 0. The database file may then have been overwritten, and the
                         * checkpoint would mix this node's pages into another database. */
                        if (fail_for_file(store, file, "deleted or moved"))
                                files->may_save_wal = file != STORE_FILE_DATABASE && files->looks_due == 0;
                        return false;
                }
                if (r < 0)
                        continue;
                if (found.st_ino != known->st_ino || found.st_dev != known->st_dev) {
                        (void)fail_for_file(store, file, "replaced");
                        return false;
                }
                if (file == STORE_FILE_DATABASE &&
                    (found.st_ctim.tv_sec != known->st_ctim.tv_sec || found.st_ctim.tv_nsec != known->st_ctim.tv_nsec))
                        files->looks_due = LOOKS_AFTER_CHANGE;
                known->st_ctim = found.st_ctim;
        }
        return true;
}

/* Fails the store, and returns SQLITE_ABORT, if the database was overwritten with an older copy, or with something that
 * is not a node's database. read_base_of_file is not called during a checkpoint, because the checkpoint is writing to
 * the file. */
int files_check_content(struct store *store)
{
        struct writer *writer = &store->writer;
        uint64_t in_file = store->files.base_index;
        struct row_bounds bounds;
        bool is_older = false;

        if (store->checkpoint_state != CHECKPOINT_RUNNING)
                is_older = !read_base_of_file(store, &in_file) || in_file < store->files.base_index;
        store->files.base_index = in_file;
        /* Also check the database as SQLite sees it, because the WAL and the -shm file may have been overwritten
         * too. */
        if (row_read_bounds(&writer->database, &bounds) == SQLITE_OK && bounds.base < writer->base_index)
                is_older = true;
        if (!is_older)
                return SQLITE_OK;
        (void)fail_for_file(store, STORE_FILE_DATABASE, "overwritten");
        return SQLITE_ABORT;
}
