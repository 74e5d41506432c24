/* file.h - reads and writes small files as a whole, so that a crash leaves no half of one.
 *
 * All functions may block on the disk. Those that return an int return 0 or -errno. */
#pragma once

#include <stdbool.h>
#include <stdio.h>
#include <sys/types.h>

/* Writes NAME.new, and renames it to NAME. After a crash the file is the old or the new one, and after a success it is
 * on disk. An existing file keeps its owner and mode, and a new one gets "mode". */
int file_replace(const char *directory, const char *name, const void *data, size_t size, mode_t mode);

/* Returns false if the file is missing, or hidden from this user. After a fault such as EIO, it may well exist. */
bool file_may_exist(const char *path);
/* Reads a whole file, which has no null byte. The caller frees *ret_text. Only -ENOENT says that there is no file. */
int file_read_text(const char *path, char **ret_text);
/* Reads the first size bytes. Returns false if the file is shorter, or cannot be read. */
bool file_read(const char *path, void *ret_data, size_t size);
/* Returns true if the file can be read, and has exactly this text. */
bool file_has_text(const char *path, const char *text);
/* Writes all of data, but does not sync. */
int file_write(int fd, const void *data, size_t size);
/* Syncs the directory that contains path, so that a new name survives a crash. A failure also sets errno. */
int file_sync_directory_of(const char *path);
/* As mkdir -p, and new names are synced. New parents get the mode 0755. The umask does not count. */
int file_make_directory(const char *path, mode_t mode);

/* For root, in a directory that another user can write. Opens the file for reading, but follows no symbolic link in its
 * place, and does not wait for a named pipe. After a failure, it returns NULL and sets errno. */
FILE *file_open_untrusted(const char *path);
/* Returns true if this process is root, and the path passes through a user's symbolic link to something that this user
 * does not own. For example, the user dlock may have replaced its directory by a link to /etc. */
bool file_is_planted_link(const char *path);
