/* tree_process.h - what /proc tells about one process, which need not be a descendant. Nothing here sends a signal. */
#pragma once

#include <stdint.h>
#include <sys/types.h>

/* The number alone may belong to another process later. */
struct tree_process {
        pid_t pid, parent, group, session;
        uint64_t started; /* in ticks since boot */
        uint32_t ignored; /* a bit for each signal that it ignores */
        uint32_t handled; /* the same for the signals that have a handler */
        char name[16];    /* of its program, as the kernel has cut it */
        char state;       /* the letter of proc(5) */
        bool threads;     /* more than one */
        bool alive;       /* no zombie */
        bool hidden;      /* /proc does not show it to this user, so only the four ids are known */
};

/* It runs, is ready to run, or waits for a disk. False also if there is no such process. */
bool tree_is_busy(pid_t pid);
/* 0: it has none, or it is gone. */
pid_t tree_get_parent(pid_t pid);
/* The first process is a descendant of the second. */
bool tree_is_below(pid_t pid, pid_t ancestor);
/* The nearest ancestor of this process whose program is dlockctl. 0: there is none. */
pid_t tree_find_dlockctl(pid_t pid);

/* Returns false if there is no such process, or /proc hides it. */
bool tree_get_process(pid_t pid, struct tree_process *ret_process);
/* Looks at a process again. Returns false if it has ended, and then leaves the struct as it is. */
bool tree_refresh(struct tree_process *process);
/* Sets only the group and the session, which works for a hidden process too. Returns false if the process is gone. */
bool tree_refresh_ids(struct tree_process *process);

bool tree_ignores(const struct tree_process *process, int signal_number);
bool tree_handles(const struct tree_process *process, int signal_number);
/* Returns true if its standard input is /dev/null. */
bool tree_has_no_input(pid_t pid);
/* The kernel counts in ticks, so this is also true for a process that has started a little earlier. */
bool tree_has_started_since(const struct tree_process *process, uint64_t boottime_ms);
/* Takes a process that has ended, and a pidfd of it. Returns true if a signal has killed it. Once the process is
 * reaped, a kernel before 6.15 no longer tells, and the result is false. */
bool tree_was_killed(const struct tree_process *process, int pidfd);

struct tree_sleep {
        enum { TREE_AWAKE_OR_UNKNOWN, TREE_WAITS_FOR_CHILD, TREE_WAITS_OTHERWISE } kind;
        uint64_t count; /* how often it has gone to sleep */
};

struct tree_sleep tree_get_sleep(pid_t pid);
