/* tree.h - the descendants of this process, also those that try to escape.
 *
 * This process adopts its orphaned descendants (PR_SET_CHILD_SUBREAPER). So a process cannot escape by a double fork, a
 * new session or a new process group. Needs /proc. Never signals a process that reuses the number of a descendant. For
 * a process with one thread. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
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

struct tree_list {
        struct tree_process *items;
        size_t count, room;
};

struct tree {
        struct tree_list spared; /* children from before tree_begin or tree_look */
        struct tree_list told;   /* processes that got told_number */
        int told_number;
        bool notes;        /* tree_note_signal: nothing is sent */
        pid_t noted_group; /* 0: any */
        bool scan;         /* reads all of /proc, because the kernel does not list children */
        bool was_refused;  /* this user was not permitted to kill a process, such as the command of sudo */
};

/* It runs, is ready to run, or waits for a disk. False also if there is no such process. */
bool tree_is_busy(pid_t pid);
/* 0: it has none, or it is gone. */
pid_t tree_get_parent(pid_t pid);
/* The first process is a descendant of the second. */
bool tree_is_below(pid_t pid, pid_t ancestor);
/* The nearest ancestor of this process whose program is dlockctl. 0: there is none. */
pid_t tree_find_dlockctl(pid_t pid);

/* --- looking at any process, also one that is no descendant --- */

/* Returns false if there is no such process, or /proc hides it. */
bool tree_get_process(pid_t pid, struct tree_process *ret_process);
/* Looks at a process again. Returns false if it has ended, and then leaves the struct as it is. */
bool tree_refresh(struct tree_process *process);
/* The caller frees these lists with tree_list_end(). Both have zombies too, and the first has hidden processes. */
struct tree_list tree_get_children(const struct tree_process *parent);
struct tree_list tree_get_everybody(void);
void tree_list_end(struct tree_list *list);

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

/* --- the descendants of this process --- */

/* From now on this process adopts orphans. Its present children do not belong to the tree. 0; -ENOSYS: /proc is not
 * mounted; -errno of prctl(2). */
int tree_begin(struct tree *tree);
/* The same in two steps. Children that are made between the two belong to the tree, but their orphans do not. */
int tree_look(struct tree *tree);
int tree_adopt(void);
/* tree_begin in a new child of the process that called tree_look for the other tree. It does not look again. */
int tree_begin_below(struct tree *tree, const struct tree *parent);
void tree_end(struct tree *tree);

/* Reaps all children that have ended. True: pid is one of them, and *ret_status is that of wait(2). */
bool tree_reap(struct tree *tree, pid_t pid, int *ret_status);
/* Reaps one child that has ended, and returns its number; 0: none. Stops at kept, which stays a zombie so that its
 * number is not reused. */
pid_t tree_reap_one(struct tree *tree, pid_t kept);
/* Exact, because it does not read /proc: each descendant has an ancestor that is a child of this process. */
bool tree_is_empty(struct tree *tree);
/* Returns how many processes it has sent the signal. SIGKILL goes to all descendants. Another signal goes once to each,
 * with SIGCONT for those that are stopped. Processes that start in answer to the signal, to clean up, do not get it. */
size_t tree_signal(struct tree *tree, int number);
/* Sends the signal to pid and then to its descendants, but not to this process. False: there is no such process. */
bool tree_signal_other(pid_t pid, int number);
/* Calls visit for each living descendant of the ancestor, parents first, with a pidfd of it. Processes that fork or end
 * meanwhile can hide others until the next call. False: the ancestor is gone, or /proc cannot be read. */
bool tree_visit_below(pid_t ancestor, void (*visit)(pid_t pid, int fd, void *data), void *data);
/* Somebody else has sent the signal to all descendants in this process group (0: to all descendants). It counts as
 * sent. */
void tree_note_signal(struct tree *tree, int number, pid_t group);
/* Appends "exim4 (PID 812), sleep (PID 815)" to text. The tree forgets which processes got a signal. */
void tree_list_names(struct tree *tree, char *text, size_t size);
/* Sends SIGSTOP until no new process is found, so that none can fork, and then SIGKILL. It may miss some: call it until
 * the tree is empty. */
void tree_kill(struct tree *tree);
