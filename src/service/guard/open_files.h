/* open_files.h - tells whether a process has a file of a certain file system in use, by reading /proc/PID.
 *
 * Paths prove nothing, because the same path can lead to different files in different mount namespaces. So files are
 * recognized by numbers. A process that has ended, or that cannot be examined, has no files. */
#pragma once

#include <sys/types.h>

#include "id_list.h"

/* A file matches if one of the fields does. For a mapped file, only "number" is compared. */
struct file_filter {
        dev_t number;           /* it has this device number */
        struct id_list mounts;  /* it was opened through one of these mounts */
        struct id_list sockets; /* it is one of these Unix sockets (unix_sockets.h) */
};

/* Examines the open and mapped files of the process, its program, its working directories and its roots. */
bool open_files_match(const struct file_filter *filter, pid_t pid);
/* Examines only the root and the program of process 1, and so tells whether the host runs from the file system. */
bool open_files_match_host(const struct file_filter *filter);
