/* tree_list.h - lists the children of any process, its whole family, or all processes. Nothing here sends a signal.
 *
 * Processes start and end while a list is made, so a list may lack some. It also lacks some if memory runs out. */
#pragma once

#include <stddef.h>

#include "tree_process.h"

/* It begins as zero. The caller frees each list with tree_list_end(). */
struct tree_list {
        struct tree_process *items;
        size_t count, room;
};

void tree_list_end(struct tree_list *list);
/* Returns false if memory runs out. */
bool tree_list_add(struct tree_list *list, const struct tree_process *process);
/* A process that only has the number of a listed one does not count, unless one of them is hidden. */
bool tree_list_has(const struct tree_list *list, const struct tree_process *process);

/* Both lists have zombies too, and the first has hidden processes. */
struct tree_list tree_get_children(const struct tree_process *parent);
struct tree_list tree_get_everybody(void);

/* Returns the process and its descendants, parents first. The list is empty if the process is gone, or /proc cannot be
 * read. */
struct tree_list tree_get_family(pid_t pid);
/* Adds the descendants that have started since the list was made. Call it just before they get a signal. */
void tree_list_add_newest_children(struct tree_list *family);
/* Calls visit for each living descendant of the ancestor, parents first, with a pidfd of it. Processes that fork or end
 * meanwhile can hide others until the next call. False: the ancestor is gone, or /proc cannot be read. */
bool tree_visit_below(pid_t ancestor, void (*visit)(pid_t pid, int fd, void *data), void *data);

/* --- single steps, for a caller that signals each process before it lists its children --- */

/* The children that this adds have only their pid and their parent. tree_look_again() finds the rest. */
void tree_list_add_children(const struct tree_process *parent, struct tree_list *list);
void tree_list_add_everybody(struct tree_list *list);
void tree_list_add_children_among(const struct tree_list *everybody, pid_t parent, struct tree_list *list);
/* Looks at a process that its parent has listed, even if /proc hides it. Returns false if it is gone. */
bool tree_look_again(const struct tree_process *listed, struct tree_process *ret);
/* From now on, this process can list its own children without opening a file. */
void tree_list_keep_children_open(void);
