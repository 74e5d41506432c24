#include "store/files.h"

#include <assert.h>
#include <stdbool.h>
#include <string.h>

/* https://sqlite.org/walformat.html#wal_locks */
#define WAL_WRITE_LOCK 0

static struct files *files_of(const sqlite3_file *file)
{
        return ((const struct replaced_file *)file->pMethods)->files;
}

static int lock_wal(sqlite3_file *file, int slot, int count, int flags)
{
        struct files *files = files_of(file);

        if (files->keeps_write_lock && slot == WAL_WRITE_LOCK && count == 1 && flags & SQLITE_SHM_EXCLUSIVE)
                return SQLITE_OK;
        return files->database.original->xShmLock(file, slot, count, flags);
}

void files_release_write_lock(struct files *files)
{
        if (atomic_exchange(&files->keeps_write_lock, false))
                (void)lock_wal(files->database.file, WAL_WRITE_LOCK, 1, SQLITE_SHM_UNLOCK | SQLITE_SHM_EXCLUSIVE);
}

/* P5: the buffer is empty afterwards, also if the write fails. */
static int flush(struct files *files)
{
        int size = files->size;

        files->size = 0;
        return size > 0 ? files->wal.original->xWrite(files->wal.file, files->buffer, size, files->offset) : SQLITE_OK;
}

static int write_wal(sqlite3_file *file, const void *data, int size, sqlite3_int64 offset)
{
        struct files *files = files_of(file);
        bool fits = offset == files->offset + files->size && size <= FILES_BUFFER_BYTES - files->size;
        int rc = fits ? SQLITE_OK : flush(files);

        assert(size <= FILES_BUFFER_BYTES);  /* no page of SQLite is larger */
        if (rc != SQLITE_OK)
                return rc;
        files->offset = offset - files->size;
        memcpy(files->buffer + files->size, data, (size_t)size);
        files->size += size;
        return SQLITE_OK;
}

static int sync_wal(sqlite3_file *file, int flags)
{
        int rc = flush(files_of(file));

        return rc == SQLITE_OK ? files_of(file)->wal.original->xSync(file, flags) : rc;
}

/* A transaction that is larger than the cache reads its own frames. */
static int read_wal(sqlite3_file *file, void *data, int size, sqlite3_int64 offset)
{
        int rc = flush(files_of(file));

        return rc == SQLITE_OK ? files_of(file)->wal.original->xRead(file, data, size, offset) : rc;
}

static int truncate_wal(sqlite3_file *file, sqlite3_int64 size)
{
        int rc = flush(files_of(file));

        return rc == SQLITE_OK ? files_of(file)->wal.original->xTruncate(file, size) : rc;
}

static void replace(struct files *files, struct replaced_file *replaced, sqlite3 *handle, int which)
{
        sqlite3_file *file = NULL;

        (void)sqlite3_file_control(handle, "main", which, (void *)&file);
        assert(file && file->pMethods);
        *replaced = (struct replaced_file){ *file->pMethods, file->pMethods, file, files };
        file->pMethods = &replaced->methods;
}

void files_replace(struct files *files, sqlite3 *handle)
{
        replace(files, &files->database, handle, SQLITE_FCNTL_FILE_POINTER);
        replace(files, &files->wal, handle, SQLITE_FCNTL_JOURNAL_POINTER);
        files->database.methods.xShmLock = lock_wal;
        /* Without this property, which it has by default, SQLite pads a commit after the sync. */
        if (!(files->database.methods.xDeviceCharacteristics(files->database.file) & SQLITE_IOCAP_POWERSAFE_OVERWRITE))
                return;
        files->wal.methods.xWrite = write_wal;
        files->wal.methods.xSync = sync_wal;
        files->wal.methods.xRead = read_wal;
        files->wal.methods.xTruncate = truncate_wal;
}
