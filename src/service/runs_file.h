/* runs_file.h - the file by which a service meets the jobs that follow it with --with (ADD-ONS.md L46, L48).
 *
 * A job runs as any user, and may come from a crontab, so no unit of the service knows it. Each user can read this
 * empty file, and so can put a read lock on it. The kernel drops that lock with its process, and names that process.
 *
 *   the supervisor   creates the file while the service runs, and dates it with the start of the last check that passed
 *   a job            locks RUNS_WANTS_CHECK until that date is new enough, and RUNS_AT_WORK until its run has ended
 *   dlock-runs@      deletes the file before a disk is unmounted, and waits until nobody locks RUNS_AT_WORK
 *
 * The date is on CLOCK_MONOTONIC, so a change of the wall clock cannot make an old check look new. */
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

/* A run gets SIGKILL so long after its service has left, because the move waits for it. */
#define RUNS_GRACE_MS 3000

/* Each is one byte of the file. */
enum runs_lock { RUNS_AT_WORK, RUNS_WANTS_CHECK };

/* Creates the file if it is missing. Returns 0 or -errno. The path is as for openat(2). */
int runs_file_confirm(int directory, const char *path, uint64_t checked_at_ms);

/* Returns a descriptor for the other functions, or -1. To close any descriptor of the file drops both locks. */
int runs_file_open(int directory, const char *path);
bool runs_file_lock(int fd, enum runs_lock lock);
void runs_file_unlock(int fd, enum runs_lock lock);
/* Returns the date, or 0 if the file has been deleted. */
uint64_t runs_file_get_checked_ms(int fd);
/* Returns true if another process has this lock. *ret_pid is one of them, or 0 if the kernel does not name it. */
bool runs_file_find_locker(int fd, enum runs_lock lock, pid_t *ret_pid);
