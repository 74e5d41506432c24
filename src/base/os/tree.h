/* tree.h - signals and reaps the descendants of this process, also those that try to escape.
 *
 * This process adopts its orphaned descendants (PR_SET_CHILD_SUBREAPER). So a process cannot escape by a double fork, a
 * new session or a new process group. Needs /proc. Never signals a process that reuses the number of a descendant. For
 * a process with one thread. */
#pragma once

#include "tree_list.h"

struct tree {
        struct tree_list spared; /* children from before tree_begin or tree_look */
        struct tree_list told;   /* processes that got told_number */
        int told_number;
        bool notes;        /* tree_note_signal: nothing is sent */
        pid_t noted_group; /* 0: any */
        bool scan;         /* reads all of /proc, because the kernel does not list children */
        bool was_refused;  /* this user was not permitted to kill a process, such as the command of sudo */
};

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
/* Somebody else has sent the signal to all descendants in this process group (0: to all descendants). It counts as
 * sent. */
void tree_note_signal(struct tree *tree, int number, pid_t group);
/* Appends "exim4 (PID 812), sleep (PID 815)" to text. The tree forgets which processes got a signal. */
void tree_list_names(struct tree *tree, char *text, size_t size);
/* Sends SIGSTOP until no new process is found, so that none can fork, and then SIGKILL. It may miss some: call it until
 * the tree is empty. */
void tree_kill(struct tree *tree);
