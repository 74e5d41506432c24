#include "power_kit.h"

#include <dirent.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"
#include "store_kit.h"

#define FILES_MAX 256
#define NAMES_MAX 16

/* It stays open until the power is cut. So no other file gets its number, and SQLite loses no lock by a close. */
struct file {
        ino_t number;
        int fd;
        struct bytes synced;
};

struct listing {
        struct {
                char name[NAME_MAX + 1];
                struct file *file;
        } entries[NAMES_MAX];
        size_t count;
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct file files[FILES_MAX];
static size_t file_count;
static struct listing synced_names;

/* Returns NULL if another thread has just deleted the file. */
static struct file *find_file(const char *path)
{
        struct stat status;

        if (stat(path, &status) < 0)
                return NULL;
        for (size_t i = 0; i < file_count; i++)
                if (files[i].number == status.st_ino)
                        return &files[i];
        ck_assert_uint_lt(file_count, FILES_MAX);
        files[file_count] = (struct file){ .number = status.st_ino, .fd = open(path, O_RDONLY | O_CLOEXEC) };
        return &files[file_count++];
}

static void read_content(const struct file *file, struct bytes *content)
{
        enum { PIECE_BYTES = 65536 };
        ssize_t size;

        bytes_clear(content);
        while ((size = pread(file->fd, bytes_reserve(content, PIECE_BYTES), PIECE_BYTES, (off_t)content->size)) > 0)
                content->size += (size_t)size;
}

/* SQLite makes its file "-shm" anew after a boot, so that one is left out. */
static struct listing list_directory(void)
{
        DIR *stream = opendir(directory);
        struct listing listing = { 0 };
        const struct dirent *entry;
        char path[128];

        while ((entry = readdir(stream))) {
                if (entry->d_name[0] == '.' || strstr(entry->d_name, "-shm"))
                        continue;
                struct file *file = find_file(path_of(entry->d_name, path));
                if (!file)
                        continue;
                ck_assert_uint_lt(listing.count, NAMES_MAX);
                (void)snprintf(listing.entries[listing.count].name, NAME_MAX + 1, "%s", entry->d_name);
                listing.entries[listing.count++].file = file;
        }
        (void)closedir(stream);
        return listing;
}

static void record_sync(int fd)
{
        struct stat status;
        char path[64];

        (void)snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
        (void)fstat(fd, &status);
        (void)pthread_mutex_lock(&mutex);
        if (S_ISDIR(status.st_mode)) {
                synced_names = list_directory();
        } else {
                struct file *file = find_file(path);

                read_content(file, &file->synced);
        }
        (void)pthread_mutex_unlock(&mutex);
}

static void forget_files(void)
{
        for (size_t i = 0; i < file_count; i++) {
                (void)close(files[i].fd);
                bytes_done(&files[i].synced);
        }
        file_count = synced_names.count = 0;
}

static void delete_files(void)
{
        DIR *stream = opendir(directory);
        const struct dirent *entry;

        while ((entry = readdir(stream)))
                (void)unlinkat(dirfd(stream), entry->d_name, 0);
        (void)closedir(stream);
}

static void put_file(const char *name, const struct bytes *content)
{
        char path[128];
        _cleanup_close_ int fd = open(path_of(name, path), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

        ck_assert_int_eq(write(fd, content->data, content->size), (ssize_t)content->size);
}

void cut_power(unsigned kept)
{
        const struct listing names = kept & KEEPS_NAMES ? list_directory() : synced_names;

        delete_files();
        for (size_t i = 0; i < names.count; i++) {
                const char *name = names.entries[i].name;
                struct file *file = names.entries[i].file;

                if (kept & (strstr(name, "-wal") ? KEEPS_WAL : KEEPS_OTHER_FILES))
                        read_content(file, &file->synced);
                put_file(name, &file->synced);
        }
        forget_files();

        /* All that a boot finds is on the disk. */
        synced_names = list_directory();
        for (size_t i = 0; i < file_count; i++)
                read_content(&files[i], &files[i].synced);
}

void make_directory_with_power(void)
{
        make_directory();
        instead_of_sync = record_sync;
}

void remove_directory_with_power(void)
{
        instead_of_sync = NULL;
        forget_files();
        remove_directory();
}
