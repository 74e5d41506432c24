#include "tree.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/cleanup.h"
#include "base/os/file.h"
#include "base/os/pidfd.h"
#include "base/text.h"

/* --- lists --- */

/* False: no memory. */
static bool list_add(struct tree_list *list, const struct tree_process *process)
{
        if (!ARRAY_TRY_RESERVE(list->items, list->room, list->count + 1))
                return false;
        list->items[list->count++] = *process;
        return true;
}

static void list_done(struct tree_list *list)
{
        free(list->items);
        *list = (struct tree_list){ 0 };
}

static bool list_has(const struct tree_list *list, const struct tree_process *process)
{
        for (size_t i = 0; i < list->count; i++)
                if (list->items[i].pid == process->pid && (list->items[i].started == process->started || list->items[i].hidden || process->hidden))
                        return true;
        return false;
}

/* --- /proc --- */

#define STAT_SIZE 1024

/* What /proc tells of the process, from its state on. NULL: there is no such process. */
static const char *read_stat(pid_t pid, char text[STAT_SIZE])
{
        char path[32], *rest;
        ssize_t size;
        int fd;

        (void)snprintf(path, sizeof(path), "/proc/%d/stat", pid);
        fd = open(path, O_RDONLY | O_CLOEXEC);
        if (fd < 0)
                return NULL;
        size = read(fd, text, STAT_SIZE - 1);
        (void)close(fd);
        if (size <= 0)
                return NULL;
        text[size] = 0;
        /* The name before it may contain anything. */
        rest = strrchr(text, ')');
        return rest && rest[1] == ' ' ? rest + 2 : NULL;
}

static bool look(pid_t pid, struct tree_process *ret)
{
        char text[STAT_SIZE], state;
        const char *rest = read_stat(pid, text);
        int threads;

        if (!rest || sscanf(rest, "%c %d %d %d %*d %*d %*u %*u %*u %*u %*u %*u %*u %*d %*d %*d %*d %d %*d %" SCNu64 " %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %" SCNu32 " %" SCNu32,
                            &state, &ret->parent, &ret->group, &ret->session, &threads, &ret->started, &ret->ignored, &ret->handled) != 8)
                return false;

        const char *name = strchr(text, '(') + 1;

        (void)snprintf(ret->name, sizeof(ret->name), "%.*s", (int)(rest - strlen(") ") - name), name);
        ret->state = state;
        ret->pid = pid;
        ret->hidden = false;
        /* The first thread may have ended before the others. */
        ret->threads = threads > 1;
        ret->alive = (state != 'Z' && state != 'X') || threads > 1;
        return true;
}

bool tree_is_busy(pid_t pid)
{
        char text[STAT_SIZE];
        const char *rest = read_stat(pid, text);

        return rest && (*rest == 'R' || *rest == 'D');
}

pid_t tree_get_parent(pid_t pid)
{
        struct tree_process process;

        return look(pid, &process) ? process.parent : 0;
}

bool tree_is_below(pid_t pid, pid_t ancestor)
{
        struct tree_process process;

        for (; pid > 0 && look(pid, &process); pid = process.parent)
                if (process.parent == ancestor)
                        return ancestor > 0;
        return false;
}

pid_t tree_find_dlockctl(pid_t pid)
{
        struct tree_process process;
        char text[STAT_SIZE];

        for (; pid > 0 && look(pid, &process); pid = process.parent)
                if (process.parent > 0 && read_stat(process.parent, text) && strstr(text, " (dlockctl) "))
                        return process.parent;
        return 0;
}

/* T23: a process that adopts orphans keeps the list of its children open. If it kills them, it adopts theirs. So it can kill the whole tree,
 * level by level, when it can open no file any more. */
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

/* The children of one thread. The kernel may leave out some while others end. */
static void list_children_of_thread(pid_t parent, pid_t thread, struct tree_list *list)
{
        _cleanup_fclose_ FILE *opened = open_children(parent, thread);
        FILE *file = opened;
        pid_t pid;

        if (!file && thread == adopter.pid && adopter.children)
                rewind(file = adopter.children);
        while (file && fscanf(file, "%d", &pid) == 1)
                (void)list_add(list, &(struct tree_process){ .pid = pid, .parent = parent });
}

static void list_children(const struct tree_process *parent, struct tree_list *list)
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
                        list_children_of_thread(parent->pid, (pid_t)atoi(entry->d_name), list);
        if (threads)
                (void)closedir(threads);
}

static void list_everybody(struct tree_list *list)
{
        DIR *all = opendir("/proc");
        struct tree_process process;

        for (struct dirent *entry; all && (entry = readdir(all));)
                if (isdigit((unsigned char)entry->d_name[0]) && look((pid_t)atoi(entry->d_name), &process))
                        (void)list_add(list, &process);
        if (all)
                (void)closedir(all);
}

static void list_children_among(const struct tree_list *everybody, pid_t parent, struct tree_list *list)
{
        for (size_t i = 0; i < everybody->count; i++)
                if (everybody->items[i].parent == parent)
                        (void)list_add(list, &everybody->items[i]);
}

/* Looks at a process that its parent has listed. With hidepid, /proc does not show a set-user-ID program such as sudo, or one that forbids
 * core dumps such as ssh-agent, although it runs and may take signals. If the parent still lists it, it is hidden and not gone. The same goes
 * for each child of this process while no file can be opened. */
static bool look_again(const struct tree_process *listed, struct tree_process *ret)
{
        struct tree_list children = { 0 };
        struct tree_process parent = { .pid = listed->parent };
        bool is_listed;

        if (look(listed->pid, ret))
                return true;
        *ret = (struct tree_process){ .pid = listed->pid, .parent = listed->parent, .alive = true, .hidden = true };
        if (look(listed->parent, &parent) || parent.pid == getpid())
                list_children(&parent, &children);
        is_listed = list_has(&children, ret);
        list_done(&children);
        return is_listed;
}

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
        _cleanup_(list_done) struct tree_list children = { 0 };
        struct tree_process child;

        list_children(&parent, &children);
        for (size_t i = 0; i < children.count; i++) {
                const bool is_missing = !list_has_pid(family, children.items[i].pid);

                if (is_missing && look_again(&children.items[i], &child) && child.parent == parent.pid)
                        (void)list_add(family, &child);
        }
}

/* --- looking at any process --- */

bool tree_get_process(pid_t pid, struct tree_process *ret_process)
{
        return look(pid, ret_process);
}

/* These two calls also work for a hidden process. They fail if it is gone. */
static bool look_at_ids(struct tree_process *process)
{
        const pid_t group = getpgid(process->pid), session = getsid(process->pid);

        if (group < 0 || session < 0)
                return false;
        process->group = group;
        process->session = session;
        return true;
}

bool tree_refresh(struct tree_process *process)
{
        struct tree_process now;

        if (!look(process->pid, &now))
                return look_at_ids(process);
        if (!now.alive || (now.started != process->started && !process->hidden))
                return false;
        *process = now;
        return true;
}

struct tree_list tree_get_children(const struct tree_process *parent)
{
        _cleanup_(list_done) struct tree_list listed = { 0 };
        struct tree_list children = { 0 };
        struct tree_process child;

        list_children(parent, &listed);
        for (size_t i = 0; i < listed.count; i++)
                if (look_again(&listed.items[i], &child) && child.parent == parent->pid && (!child.hidden || look_at_ids(&child)))
                        (void)list_add(&children, &child);
        return children;
}

struct tree_list tree_get_everybody(void)
{
        struct tree_list everybody = { 0 };

        list_everybody(&everybody);
        return everybody;
}

void tree_list_end(struct tree_list *list)
{
        list_done(list);
}

bool tree_ignores(const struct tree_process *process, int signal_number)
{
        return (process->ignored >> (signal_number - 1) & 1) != 0;
}

bool tree_handles(const struct tree_process *process, int signal_number)
{
        return (process->handled >> (signal_number - 1) & 1) != 0;
}

bool tree_has_no_input(pid_t pid)
{
        char path[32], file[sizeof("/dev/null") + 1] = "";

        (void)snprintf(path, sizeof(path), "/proc/%d/fd/0", pid);
        return readlink(path, file, sizeof(file) - 1) > 0 && strcmp(file, "/dev/null") == 0;
}

bool tree_has_started_since(const struct tree_process *process, uint64_t boottime_ms)
{
        return process->started >= boottime_ms * (uint64_t)sysconf(_SC_CLK_TCK) / 1000;
}

bool tree_was_killed(const struct tree_process *process, int pidfd)
{
        char text[STAT_SIZE];
        struct tree_process now;
        int status = 0;

        /* The last field of a zombie is its status for wait(2). */
        if (read_stat(process->pid, text) && look(process->pid, &now) && now.started == process->started)
                status = atoi(strrchr(text, ' '));
        else
                (void)pidfd_get_status(pidfd, &status);
        return WIFSIGNALED(status);
}

#define SLEEPS_KEY "\nvoluntary_ctxt_switches:"

struct tree_sleep tree_get_sleep(pid_t pid)
{
        _cleanup_free_ char *function = NULL, *status = NULL;
        struct tree_sleep sleep = { .kind = TREE_AWAKE_OR_UNKNOWN };
        char path[32];

        (void)snprintf(path, sizeof(path), "/proc/%d/wchan", pid);
        if (file_read_text(path, &function) < 0 || strcmp(function, "0") == 0)
                return sleep;
        (void)snprintf(path, sizeof(path), "/proc/%d/status", pid);
        if (file_read_text(path, &status) < 0 || !strstr(status, SLEEPS_KEY) || !strstr(status, "\nState:\tS"))
                return sleep;
        sleep.count = strtoull(strstr(status, SLEEPS_KEY) + strlen(SLEEPS_KEY), NULL, 10);
        /* dash and zsh wait for SIGCHLD in sigsuspend(2). */
        sleep.kind = strstr(function, "do_wait") || strstr(function, "sigsuspend") ? TREE_WAITS_FOR_CHILD : TREE_WAITS_OTHERWISE;
        return sleep;
}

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
        if (number != SIGKILL && list_has(&tree->told, process))
                return false;
        if (tree->notes && tree->noted_group != 0 && getpgid(process->pid) != tree->noted_group)
                return false;
        if (number != SIGKILL)
                (void)list_add(&tree->told, process);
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
        return now->parent == listed->parent ? !is_child(now) || !list_has(&tree->spared, now) : is_child(now);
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
        *ret_below = look_again(process, &now) && is_below(tree, process, &now);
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

        if (look_again(process, &now) && (now.started == process->started || now.hidden))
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
                list_everybody(&everybody);
        (void)list_add(&below, &(struct tree_process){ .pid = getpid() });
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
                        list_everybody(&everybody);
                if (is_one && (tree->scan || process.hidden))
                        list_children_among(&everybody, process.pid, &below);
                else if (is_one)
                        list_children(&process, &below);
        }
        if (!ends_forks(number))
                count += tell_all_later(tree, &below, number);
        list_done(&below);
        list_done(&everybody);
        return count;
}

/* The process and its descendants, parents first. The list is empty if the process is gone, or /proc cannot be read. */
static struct tree_list list_family(pid_t pid)
{
        struct tree_list everybody = { 0 }, found = { 0 };
        struct tree_process process;

        list_everybody(&everybody);
        if (look(pid, &process) && list_has(&everybody, &process))
                (void)list_add(&found, &process);
        for (size_t i = 0; i < found.count; i++) {
                list_children_among(&everybody, found.items[i].pid, &found);
                add_missing_children(&found, i);
        }
        list_done(&everybody);
        return found;
}

/* A child that starts between the last look at its parent and that parent's signal is missed. The ancestors are the most
 * likely to fork, and get the signal first. So this looks at them last. */
static void add_newest_children(struct tree_list *family)
{
        const size_t old_count = family->count;

        for (size_t left = old_count; left > 0; left--)
                add_missing_children(family, left - 1);
        for (size_t i = old_count; i < family->count; i++)
                add_missing_children(family, i);
}

bool tree_signal_other(pid_t pid, int number)
{
        _cleanup_(list_done) struct tree_list family = list_family(pid);
        _cleanup_(tree_end) struct tree tree = { 0 };

        add_newest_children(&family);
        return tell_all_later(&tree, &family, number) > 0;
}

bool tree_visit_below(pid_t ancestor, void (*visit)(pid_t pid, int fd, void *data), void *data)
{
        _cleanup_(list_done) struct tree_list family = list_family(ancestor);

        for (size_t i = 1; i < family.count; i++) {
                _cleanup_close_ int fd = pidfd_open(family.items[i].pid, 0);
                struct tree_process now;

                if (look(family.items[i].pid, &now) && now.alive && now.started == family.items[i].started)
                        visit(now.pid, fd, data);
        }
        return family.count > 0;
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
                char stat[STAT_SIZE];
                const char *name = read_stat(tree->told.items[i].pid, stat) ? strchr(stat, '(') : NULL;

                if (name)
                        text_add(text, size, "%s%.*s (PID %d)", *text ? ", " : "", (int)(strrchr(stat, ')') - name - 1),
                                 name + 1, tree->told.items[i].pid);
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
                list_everybody(&everybody);
        if (tree->scan)
                list_children_among(&everybody, getpid(), &children);
        else
                list_children(&(struct tree_process){ .pid = getpid() }, &children);
        for (size_t i = 0; i < children.count; i++)
                if (look_again(&children.items[i], &process) && is_child(&process) && !is_tunnel(&process))
                        (void)list_add(&tree->spared, &process);
        list_done(&children);
        list_done(&everybody);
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
        if (adopter.pid != getpid()) {
                adopter.pid = getpid();
                adopter.children = open_children(adopter.pid, adopter.pid);
        }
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
        list_done(&tree->spared);
        list_done(&tree->told);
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
                list_everybody(&children);
        else
                list_children(&(struct tree_process){ .pid = getpid() }, &children);
        count = 0;
        for (size_t i = 0; i < children.count; i++)
                count += is_child(&children.items[i]) && !is_tunnel(&children.items[i]);
        list_done(&children);
        /* This process has children, so an empty list means that /proc could not be read. */
        return count > 0 && count <= tree->spared.count;
}
