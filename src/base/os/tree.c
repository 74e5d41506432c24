#include "tree.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/os/pidfd.h"
#include "base/text.h"

/* --- signals --- */

static bool ends_forks(int number)
{
        return number == SIGKILL || number == SIGSTOP;
}

static bool is_child(const struct tree_process *process)
{
        return process->parent == getpid();
}

/* The tunnel of libdlock renews the lease, and is no part of the tree. It is the only child without an exit signal: exec(2) and the adoption
 * of an orphan set one. Waits without __WCLONE do not see it. */
static bool is_tunnel(const struct tree_process *process)
{
        siginfo_t info;

        return is_child(process) && waitid(P_PID, (id_t)process->pid, &info, WEXITED | WNOHANG | WNOWAIT | (int)__WCLONE) == 0;
}

/* A child keeps its number until this process reaps it. For another process, this opens a descriptor; the caller then checks that it is still the same
 * process. -1: a child, or the kernel has no pidfds. */
static int open_process(const struct tree_process *process)
{
        return is_child(process) ? -1 : pidfd_open(process->pid, 0);
}

/* False: this user may not signal the process. */
static bool send(int fd, const struct tree_process *process, int number)
{
        return (fd >= 0 ? pidfd_send_signal(fd, number, NULL, 0) : kill(process->pid, number)) == 0 || errno != EPERM;
}

/* False: the process already got this signal. */
static bool tell(struct tree *tree, int fd, const struct tree_process *process, int number)
{
        if (number != SIGKILL && tree_list_has(&tree->told, process))
                return false;
        if (tree->notes && tree->noted_group != 0 && getpgid(process->pid) != tree->noted_group)
                return false;
        if (number != SIGKILL)
                (void)tree_list_add(&tree->told, process);
        if (tree->notes)
                return true;
        if (!send(fd, process, number) && number == SIGKILL)
                tree->was_refused = true;
        if (!ends_forks(number))
                (void)send(fd, process, SIGCONT);
        return true;
}

/* False: another process has the number by now. Then its children are no descendants either. */
static bool is_below(const struct tree *tree, const struct tree_process *listed, const struct tree_process *now)
{
        return now->parent == listed->parent ? !is_child(now) || !tree_list_has(&tree->spared, now) : is_child(now);
}

/* Looks at the process again, and sends SIGKILL or SIGSTOP at once. Parents come first, so that they cannot fork when their children are listed.
 * Returns how many got the signal. *ret_below: it is a descendant. */
static size_t find(struct tree *tree, struct tree_process *process, int number, bool *ret_below)
{
        struct tree_process now;
        int fd = open_process(process);
        size_t count = 0;

        /* Before the look, because a child may fork and end at once. */
        if (is_child(process) && ends_forks(number) && tree->spared.count == 0)
                (void)send(-1, process, number);
        *ret_below = tree_look_again(process, &now) && is_below(tree, process, &now);
        if (*ret_below && now.alive && ends_forks(number))
                count = tell(tree, fd, &now, number);
        if (*ret_below)
                *process = now;
        else
                process->alive = false;
        if (fd >= 0)
                (void)close(fd);
        return count;
}

/* A process may fork in answer to another signal, so that one is sent after all processes are listed. */
static size_t tell_later(struct tree *tree, const struct tree_process *process, int number)
{
        struct tree_process now;
        int fd = open_process(process);
        size_t count = 0;

        if (tree_look_again(process, &now) && (now.started == process->started || now.hidden))
                count = tell(tree, fd, process, number);
        if (fd >= 0)
                (void)close(fd);
        return count;
}

/* Hidden processes come first, because only a parent that still lives can confirm them. */
static size_t tell_all_later(struct tree *tree, const struct tree_list *list, int number)
{
        size_t count = 0;

        for (int pass = 0; pass < 2; pass++)
                for (size_t i = 0; i < list->count; i++)
                        if (list->items[i].alive && list->items[i].hidden == (pass == 0) && list->items[i].pid != getpid())
                                count += tell_later(tree, &list->items[i], number);
        return count;
}

size_t tree_signal(struct tree *tree, int number)
{
        struct tree_list below = { 0 }, everybody = { 0 };
        bool is_one = true;
        size_t count = 0;

        if (number != tree->told_number)
                tree->told.count = 0;
        tree->told_number = number;
        if (tree->scan)
                tree_list_add_everybody(&everybody);
        (void)tree_list_add(&below, &(struct tree_process){ .pid = getpid() });
        for (size_t i = 0; i < below.count; i++) {
                /* A copy, because lists move when they grow. */
                struct tree_process process = below.items[i];

                if (i > 0 && is_tunnel(&process))
                        is_one = process.alive = false;
                else if (i > 0)
                        count += find(tree, &process, number, &is_one);
                below.items[i] = process;
                /* A hidden process does not list its children, but those that are not hidden name it as their parent. */
                if (is_one && process.hidden && everybody.count == 0)
                        tree_list_add_everybody(&everybody);
                if (is_one && (tree->scan || process.hidden))
                        tree_list_add_children_among(&everybody, process.pid, &below);
                else if (is_one)
                        tree_list_add_children(&process, &below);
        }
        if (!ends_forks(number))
                count += tell_all_later(tree, &below, number);
        tree_list_end(&below);
        tree_list_end(&everybody);
        return count;
}

bool tree_signal_other(pid_t pid, int number)
{
        _cleanup_(tree_list_end) struct tree_list family = tree_get_family(pid);
        _cleanup_(tree_end) struct tree tree = { 0 };

        tree_list_add_newest_children(&family);
        return tell_all_later(&tree, &family, number) > 0;
}

void tree_note_signal(struct tree *tree, int number, pid_t group)
{
        tree->notes = true;
        tree->noted_group = group;
        (void)tree_signal(tree, number);
        tree->notes = false;
}

void tree_list_names(struct tree *tree, char *text, size_t size)
{
        tree_note_signal(tree, 0, 0);
        for (size_t i = 0; i < tree->told.count; i++) {
                struct tree_process now;

                if (tree_get_process(tree->told.items[i].pid, &now))
                        text_add(text, size, "%s%s (PID %d)", *text ? ", " : "", now.name, now.pid);
                else if (tree->told.items[i].hidden)
                        text_add(text, size, "%sa hidden process (PID %d)", *text ? ", " : "", tree->told.items[i].pid);
        }
}

/* Many busy processes must not delay this one. The system call filter of a service may kill a process that calls setpriority(2), so a process with a
 * filter does not call it. */
static void hurry(void)
{
        if (prctl(PR_GET_SECCOMP, 0, 0, 0, 0) <= 0)
                (void)setpriority(PRIO_PROCESS, 0, -20);
}

void tree_kill(struct tree *tree)
{
        hurry();
        /* Limited, because it may lack permission to stop some processes. */
        for (int i = 0; i < 32 && tree_signal(tree, SIGSTOP) > 0;)
                i++;
        (void)tree_signal(tree, SIGKILL);
}

/* --- beginning and end --- */

static bool has_children(void)
{
        siginfo_t info;

        return waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) == 0 || errno != ECHILD;
}

static void spare_children(struct tree *tree)
{
        struct tree_list children = { 0 }, everybody = { 0 };
        struct tree_process process;

        if (!has_children())
                return;
        if (tree->scan)
                tree_list_add_everybody(&everybody);
        if (tree->scan)
                tree_list_add_children_among(&everybody, getpid(), &children);
        else
                tree_list_add_children(&(struct tree_process){ .pid = getpid() }, &children);
        for (size_t i = 0; i < children.count; i++)
                if (tree_look_again(&children.items[i], &process) && is_child(&process) && !is_tunnel(&process))
                        (void)tree_list_add(&tree->spared, &process);
        tree_list_end(&children);
        tree_list_end(&everybody);
}

/* /proc must also belong to the pid namespace of this process. */
static bool has_proc(void)
{
        char text[16] = "";

        return readlink("/proc/self", text, sizeof(text) - 1) > 0 && atoi(text) == getpid();
}

int tree_look(struct tree *tree)
{
        char path[64];

        *tree = (struct tree){ 0 };
        if (!has_proc())
                return -ENOSYS;
        (void)snprintf(path, sizeof(path), "/proc/self/task/%d/children", getpid());
        tree->scan = access(path, R_OK) < 0;
        spare_children(tree);
        return 0;
}

int tree_adopt(void)
{
        tree_list_keep_children_open();
        return prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) < 0 ? -errno : 0;
}

int tree_begin(struct tree *tree)
{
        int r = tree_look(tree);

        return r < 0 ? r : tree_adopt();
}

int tree_begin_below(struct tree *tree, const struct tree *parent)
{
        *tree = (struct tree){ .scan = parent->scan };
        return tree_adopt();
}

void tree_end(struct tree *tree)
{
        tree_list_end(&tree->spared);
        tree_list_end(&tree->told);
}

static void forget(struct tree_list *list, pid_t pid)
{
        for (size_t i = 0; i < list->count; i++)
                if (list->items[i].pid == pid)
                        list->items[i--] = list->items[--list->count];
}

bool tree_reap(struct tree *tree, pid_t pid, int *ret_status)
{
        bool found = false;
        int status;

        for (;;) {
                pid_t ended = waitpid(-1, &status, WNOHANG);

                if (ended < 0 && errno == EINTR)
                        continue;
                if (ended <= 0)
                        return found;
                forget(&tree->spared, ended);
                if (ended == pid && !found) {
                        *ret_status = status;
                        found = true;
                }
        }
}

pid_t tree_reap_one(struct tree *tree, pid_t kept)
{
        siginfo_t info = { 0 };

        if (waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) < 0 || info.si_pid == 0 || info.si_pid == kept)
                return 0;
        (void)waitpid(info.si_pid, NULL, 0);
        forget(&tree->spared, info.si_pid);
        return info.si_pid;
}

bool tree_is_empty(struct tree *tree)
{
        struct tree_list children = { 0 };
        size_t count;

        if (!has_children())
                return true;
        if (tree->spared.count == 0)
                return false;
        if (tree->scan)
                tree_list_add_everybody(&children);
        else
                tree_list_add_children(&(struct tree_process){ .pid = getpid() }, &children);
        count = 0;
        for (size_t i = 0; i < children.count; i++)
                count += is_child(&children.items[i]) && !is_tunnel(&children.items[i]);
        tree_list_end(&children);
        /* This process has children, so an empty list means that /proc could not be read. */
        return count > 0 && count <= tree->spared.count;
}
