/* cgroup.h - a cgroup (version 2) for a program and all that it starts, made by a process that stays outside of it.
 *
 * It is made below the cgroup that this process is in, where that may be divided: a unit of systemd with Delegate=, a cgroup of this kind,
 * or where there is no systemd and it can be written. Who is in the scope of a login session or a terminal gets a scope beside that from systemd. Nobody
 * leaves a service, or a scope of systemd-run(1): stopping that must stop all of it, and what it limits stays limited. */
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#define CGROUP_PATH_SIZE 4096

/* Finds the path of a new one, of a name that nobody else uses. False: there cannot be one. A ret_path of "": it takes a scope. */
bool cgroup_plan(const char *name, char ret_path[CGROUP_PATH_SIZE]);
/* As fork(2), but makes the cgroup, if possible, and the child begins there. It may only call what a signal handler may call, and neither raise(3) nor abort(3). */
pid_t cgroup_fork(const char *path);
/* Asks systemd for a scope, within a time, and moves the process, this process and the companion there (0: there is none). Makes a cgroup in the scope for
 * the first one alone. False: there is no such cgroup, and the processes are where they were, or in the scope. */
bool cgroup_make_in_scope(const char *name, const char *description, pid_t pid, pid_t companion, uint32_t patience_ms, char ret_path[CGROUP_PATH_SIZE]);

/* A path of "" is that of none. One that was never made is empty. */

/* Nobody is in it, or below; or it is gone. */
bool cgroup_is_empty(const char *path);
/* SIGKILL to all in it and below, at once, also to those of other users. */
void cgroup_kill(const char *path);
/* With those below it, when they are empty. */
void cgroup_remove(const char *path);
