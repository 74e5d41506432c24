/* files.h - notices when another program deletes, replaces or overwrites the files of a running node (SAFETY.md P13).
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
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <sys/stat.h>

struct store;

enum store_file { STORE_FILE_DATABASE, STORE_FILE_WAL, STORE_FILE_SHM, STORE_FILE_COUNT };

/* This is store->files. */
struct files {
        /* These belong to the caller of files_check_names. */
        struct stat known[STORE_FILE_COUNT];
        unsigned looks_due; /* how often that caller should still have files_check_content run; it counts them down */
        bool may_save_wal;  /* the store has failed, but a last checkpoint is safe */

        /* This belongs to the writer thread. */
        uint64_t base_index; /* as last read from the database file, without its WAL */
};

/* Records the inodes of the three files, and the index of the base snapshot. The later checks compare with these. */
void files_remember(struct store *store);
/* Fails the store, and returns false, if a file was deleted or replaced. Sets looks_due if the database file has a new
 * ctime. */
bool files_check_names(struct store *store);
/* Fails the store, and returns SQLITE_ABORT, if the database was overwritten with an older copy, or with something that
 * is not a node's database. Otherwise returns SQLITE_OK. Call it inside the writer's transaction. */
int files_check_content(struct store *store);
