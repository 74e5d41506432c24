/* spawn.h - starts a program as if whoever started this one had started it. */
#pragma once

#include <limits.h>
#include <signal.h>
#include <stdbool.h>
#include <sys/types.h>

struct spawn {
        const char *file;                    /* of the program, if it was looked up; else NULL */
        char *const *argv;
        const sigset_t *mask;                /* of signals, as it shall find it */
        bool ignores_child;                  /* SIGCHLD was ignored, and shall be so */
        pid_t group;                         /* that it joins: ^C and ^Z of the terminal go to one */
        const char *cgroup;                  /* see cgroup.h; "": that of this process */
        int output;                          /* its standard input is /dev/null, and this its standard output; -1: both as here */
};

/* A process that waits in its group and its cgroup for its program. */
struct spawned {
        pid_t pid;                           /* 0: there is none */
        int socket;                          /* one byte lets the program begin; closing it ends the process instead */
};

/* Searches $PATH, and returns when the program has begun: 0; the -errno of execve(2) or fork(2): it has not. The program is
 * killed when this process dies. */
int spawn(const struct spawn *spawn, pid_t *ret_pid);

/* The same in steps. Makes the process: 0 or -errno. */
int spawn_prepare(const struct spawn *spawn, struct spawned *ret_spawned);
/* Does not wait until the program has begun, because ^Z may stop the process before. */
void spawn_begin(const struct spawned *spawned);
/* Waits until the program has begun, or could not. 0, or the -errno of execve(2). */
int spawn_get_problem(const struct spawned *spawned);
/* The program shall not begin. Accepts that there is no process. */
void spawn_abandon(struct spawned *spawned);

/* Files 0 to count - 1 become /dev/null, so that whoever waits for the last one to close them waits for others only. */
void spawn_leave_files(int count);
