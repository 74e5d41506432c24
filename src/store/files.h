/* files.h - fewer system calls for each transaction of the writer. Internal to store/.
 *
 * This replaces some methods of the two files that the writer's connection has open:
 *
 * - The WAL's write lock can be kept from one transaction to the next. Readers do not need this lock.
 * - SQLite writes the header and the page of each frame apart. These writes are collected until the sync. Other
 *   connections miss nothing, because with synchronous=FULL they learn of a frame only after its sync. */
#pragma once

#include <sqlite3.h>
#include <stdatomic.h>

#define FILES_BUFFER_BYTES (64 * 1024)

struct replaced_file {
        sqlite3_io_methods methods;          /* the first member: the file points to it */
        const sqlite3_io_methods *original;
        sqlite3_file *file;
        struct files *files;
};

struct files {
        struct replaced_file database, wal;
        atomic_bool keeps_write_lock;        /* may be set in a transaction that writes */
        sqlite3_int64 offset;                /* of the buffer in the WAL */
        int size;
        unsigned char buffer[FILES_BUFFER_BYTES];
};

/* The connection has read the database in WAL mode. files must outlive it. */
void files_replace(struct files *files, sqlite3 *handle);
/* Between two transactions. Does nothing unless the lock is kept. */
void files_release_write_lock(struct files *files);
