#include "tree_list.h"

#include <ctype.h>
#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/cleanup.h"
#include "base/os/pidfd.h"

/* --- lists --- */

bool tree_list_add(struct tree_list *list, const struct tree_process *process)
{
        if (!ARRAY_TRY_RESERVE(list->items, list->room, list->count + 1))
                return false;
        list->items[list->count++] = *process;
        return true;
}

void tree_list_end(struct tree_list *list)
{
        free(list->items);
        *list = (struct tree_list){ 0 };
}

bool tree_list_has(const struct tree_list *list, const struct tree_process *process)
{
        for (size_t i = 0; i < list->count; i++)
                if (list->items[i].pid == process->pid &&
                    (list->items[i].started == process->started || list->items[i].hidden || process->hidden))
                        return true;
        return false;
}

/* --- children --- */

/* A process that adopts orphans keeps the list of its children open. If it kills them, it adopts theirs. So it can kill
 * the whole tree, level by level, when it can open no file any more (ADD-ONS.md T23). */
static struct {
        pid_t pid;
        FILE *children;
} adopter;

static FILE *open_children(pid_t parent, pid_t thread)
{
        char path[64];

        (void)snprintf(path, sizeof(path), "/proc/%d/task/%d/children", parent, thread);
        return fopen(path, "re");
}

void tree_list_keep_children_open(void)
{
        if (adopter.pid != getpid()) {
                adopter.pid = getpid();
                adopter.children = open_children(adopter.pid, adopter.pid);
        }
}

static pid_t parse_pid(const struct dirent *entry)
{
        return (pid_t)strtol(entry->d_name, nullptr, 10);
}

/* The children of one thread. The kernel may leave out some while others end. */
static void list_children_of_thread(pid_t parent, pid_t thread, struct tree_list *list)
{
        _cleanup_fclose_ FILE *opened = open_children(parent, thread);
        FILE *file = opened;
        pid_t pid;

        if (!file && thread == adopter.pid && adopter.children) {
                file = adopter.children;
                (void)fseek(file, 0, SEEK_SET);
                clearerr(file);
        }
        /* NOLINTNEXTLINE(cert-err34-c,bugprone-unchecked-string-to-number-conversion): the kernel writes the numbers */
        while (file && fscanf(file, "%d", &pid) == 1)
                (void)tree_list_add(list, &(struct tree_process){ .pid = pid, .parent = parent });
}

void tree_list_add_children(const struct tree_process *parent, struct tree_list *list)
{
        char path[32];
        DIR *threads;

        if (!parent->threads) {
                list_children_of_thread(parent->pid, parent->pid, list);
                return;
        }
        (void)snprintf(path, sizeof(path), "/proc/%d/task", parent->pid);
        threads = opendir(path);
        for (struct dirent *entry; threads && (entry = readdir(threads));)
                if (isdigit((unsigned char)entry->d_name[0]))
                        list_children_of_thread(parent->pid, parse_pid(entry), list);
        if (threads)
                (void)closedir(threads);
}

void tree_list_add_everybody(struct tree_list *list)
{
        DIR *all = opendir("/proc");
        struct tree_process process;

        for (struct dirent *entry; all && (entry = readdir(all));)
                if (isdigit((unsigned char)entry->d_name[0]) && tree_get_process(parse_pid(entry), &process))
                        (void)tree_list_add(list, &process);
        if (all)
                (void)closedir(all);
}

void tree_list_add_children_among(const struct tree_list *everybody, pid_t parent, struct tree_list *list)
{
        for (size_t i = 0; i < everybody->count; i++)
                if (everybody->items[i].parent == parent)
                        (void)tree_list_add(list, &everybody->items[i]);
}

/* With hidepid, /proc does not show a set-user-ID program such as sudo, or one that forbids core dumps such as
 * ssh-agent, although it runs and may take signals. If the parent still lists it, it is hidden and not gone. The same
 * goes for each child of this process while no file can be opened. */
bool tree_look_again(const struct tree_process *listed, struct tree_process *ret)
{
        struct tree_list children = { 0 };
        struct tree_process parent = { .pid = listed->parent };
        bool is_listed;

        if (tree_get_process(listed->pid, ret))
                return true;
        *ret = (struct tree_process){ .pid = listed->pid, .parent = listed->parent, .alive = true, .hidden = true };
        if (tree_get_process(listed->parent, &parent) || parent.pid == getpid())
                tree_list_add_children(&parent, &children);
        is_listed = tree_list_has(&children, ret);
        tree_list_end(&children);
        return is_listed;
}

struct tree_list tree_get_children(const struct tree_process *parent)
{
        _cleanup_(tree_list_end) struct tree_list listed = { 0 };
        struct tree_list children = { 0 };
        struct tree_process child;

        tree_list_add_children(parent, &listed);
        for (size_t i = 0; i < listed.count; i++)
                if (tree_look_again(&listed.items[i], &child) && child.parent == parent->pid &&
                    (!child.hidden || tree_refresh_ids(&child)))
                        (void)tree_list_add(&children, &child);
        return children;
}

struct tree_list tree_get_everybody(void)
{
        struct tree_list everybody = { 0 };

        tree_list_add_everybody(&everybody);
        return everybody;
}

/* --- families --- */

static bool list_has_pid(const struct tree_list *list, pid_t pid)
{
        for (size_t i = 0; i < list->count; i++)
                if (list->items[i].pid == pid)
                        return true;
        return false;
}

/* A list of everybody lacks the hidden children of a process, and those that have started since. This adds them. */
static void add_missing_children(struct tree_list *family, size_t parent_index)
{
        const struct tree_process parent = family->items[parent_index]; /* a copy, because lists move when they grow */
        _cleanup_(tree_list_end) struct tree_list children = { 0 };
        struct tree_process child;

        tree_list_add_children(&parent, &children);
        for (size_t i = 0; i < children.count; i++) {
                const bool is_missing = !list_has_pid(family, children.items[i].pid);

                if (is_missing && tree_look_again(&children.items[i], &child) && child.parent == parent.pid)
                        (void)tree_list_add(family, &child);
        }
}

struct tree_list tree_get_family(pid_t pid)
{
        struct tree_list everybody = { 0 }, found = { 0 };
        struct tree_process process;

        tree_list_add_everybody(&everybody);
        if (tree_get_process(pid, &process) && tree_list_has(&everybody, &process))
                (void)tree_list_add(&found, &process);
        for (size_t i = 0; i < found.count; i++) {
                tree_list_add_children_among(&everybody, found.items[i].pid, &found);
                add_missing_children(&found, i);
        }
        tree_list_end(&everybody);
        return found;
}

/* A child that starts between the last look at its parent and that parent's signal is missed. The ancestors are the
 * most likely to fork, and get the signal first. So this looks at them last. */
void tree_list_add_newest_children(struct tree_list *family)
{
        const size_t old_count = family->count;

        for (size_t left = old_count; left > 0; left--)
                add_missing_children(family, left - 1);
        for (size_t i = old_count; i < family->count; i++)
                add_missing_children(family, i);
}

bool tree_visit_below(pid_t ancestor, void (*visit)(pid_t pid, int fd, void *data), void *data)
{
        _cleanup_(tree_list_end) struct tree_list family = tree_get_family(ancestor);

        for (size_t i = 1; i < family.count; i++) {
                _cleanup_close_ int fd = pidfd_open(family.items[i].pid, 0);
                struct tree_process now;

                if (tree_get_process(family.items[i].pid, &now) && now.alive && now.started == family.items[i].started)
                        visit(now.pid, fd, data);
        }
        return family.count > 0;
}
