/* file.h - small files that are written whole. */
#pragma once

#include <stdbool.h>
#include <stdio.h>
#include <sys/types.h>

/* 0 or -errno. After a crash the file is the old or the new one, and after a success it is on disk. A file that is
 * there keeps its owner and mode, and a new one gets mode. Blocks on the disk. */
int file_replace(const char *directory, const char *name, const void *data, size_t size, mode_t mode);

/* Reads the first size bytes. False: the file is shorter, or cannot be read. */
bool file_read(const char *path, void *ret_data, size_t size);
/* The file can be read, and has exactly this text. */
bool file_has_text(const char *path, const char *text);
/* Writes all of data, but does not sync. 0 or -errno. */
int file_write(int fd, const void *data, size_t size);
/* Syncs the directory that contains path, so that a new name survives a crash. 0, or -errno with errno set. */
int file_sync_directory_of(const char *path);
/* As mkdir -p, and new names are synced. New parents get the mode 0755. The umask does not count. 0 or -errno. */
int file_make_directory(const char *path, mode_t mode);

/* For root, in a directory that another user can write. Opens the file for reading, but follows no symbolic link in its
 * place, and does not wait for a named pipe. NULL: errno says why. */
FILE *file_open_untrusted(const char *path);
/* The path has a symbolic link with which another user would lead root to a file that this user does not own. */
bool file_is_planted_link(const char *path);
