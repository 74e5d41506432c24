#include "cgroup.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <linux/magic.h>
#include <linux/sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/os/unit.h"
#include "bus/bus.h"
#include "service/processes.h"

#define DEPTH_MAX 16                         /* of directories that are kept open */

/* As systemd marks what it leaves to others. */
#define DELEGATED "user.delegate"

/* --- files --- */

/* The size of what is there, up to size - 1; -1: nothing can be read. */
static ssize_t read_file(const char *directory, const char *name, char *text, size_t size)
{
        char path[CGROUP_PATH_SIZE + 32];
        ssize_t count;
        int fd;

        (void)snprintf(path, sizeof(path), "%s/%s", directory, name);
        fd = open(path, O_RDONLY | O_CLOEXEC);
        if (fd < 0)
                return -1;
        count = read(fd, text, size - 1);
        (void)close(fd);
        if (count >= 0)
                text[count] = 0;
        return count;
}

static bool write_file(const char *directory, const char *name, const char *text)
{
        char path[CGROUP_PATH_SIZE + 32];
        ssize_t count;
        int fd;

        (void)snprintf(path, sizeof(path), "%s/%s", directory, name);
        fd = open(path, O_WRONLY | O_CLOEXEC);
        if (fd < 0)
                return false;
        count = write(fd, text, strlen(text));
        (void)close(fd);
        return count == (ssize_t)strlen(text);
}

/* --- where --- */

/* Of the hierarchy of version 2: the only one, or beside the old ones. NULL: there is none. */
static const char *find_root(void)
{
        static const char *const roots[] = { CGROUP_MOUNT, CGROUP_MOUNT "/unified" };
        struct statfs info;

        for (size_t i = 0; i < ARRAY_SIZE(roots); i++)
                if (statfs(roots[i], &info) == 0 && info.f_type == CGROUP2_SUPER_MAGIC)
                        return roots[i];
        return NULL;
}

/* The kernel's numbers of the first name space of cgroups (linux/nsfs.h), and of the topmost cgroup. */
#define FIRST_NAME_SPACE 0xeffffffbU
#define TOPMOST 1

/* Then paths are the same for this process and for the mount. */
static bool sees_all(const char *root)
{
        struct stat name_space, top;

        return stat("/proc/self/ns/cgroup", &name_space) == 0 && name_space.st_ino == FIRST_NAME_SPACE && stat(root, &top) == 0 && top.st_ino == TOPMOST;
}

/* Of a name space of cgroups without a mount of its own the path would be another cgroup's. */
static bool has_this_process(const char *path)
{
        char file_path[CGROUP_PATH_SIZE + 16], own[16], line[16];
        bool found = false;
        FILE *file;

        (void)snprintf(file_path, sizeof(file_path), "%s/cgroup.procs", path);
        (void)snprintf(own, sizeof(own), "%d\n", getpid());
        file = fopen(file_path, "re");
        while (file && !found && fgets(line, sizeof(line), file))
                found = strcmp(line, own) == 0;
        if (file)
                (void)fclose(file);
        return found;
}

/* False: it has none, or one that cannot be seen from here. */
static bool find_own(char path[CGROUP_PATH_SIZE])
{
        const char *root = find_root();
        char text[CGROUP_PATH_SIZE], *line, *end;

        if (!root || read_file("/proc/self", "cgroup", text, sizeof(text)) < 0)
                return false;
        line = strncmp(text, "0::/", 4) == 0 ? text : strstr(text, "\n0::/");
        end = line ? strchr(line + 1, '\n') : NULL;
        if (!end)
                return false;
        *end = 0;
        line += *line == '\n';
        if (strstr(line, "/..") || snprintf(path, CGROUP_PATH_SIZE, "%s%s", root, strcmp(line + 3, "/") == 0 ? "" : line + 3) >= CGROUP_PATH_SIZE)
                return false;
        /* A host without systemd may have all its processes in one cgroup, which takes long to read. */
        return sees_all(root) || has_this_process(path);
}

/* The nearest manager's unit that this process is in is the scope of a session or a terminal. */
static bool is_in_session(void)
{
        char unit[LIMIT_UNIT_BYTES + 1];

        return unit_find(0, unit) && strcmp(strrchr(unit, '.'), ".scope") == 0 && strncmp(unit, "run-", 4) != 0;
}

enum place { PLACE_NONE, PLACE_BELOW, PLACE_SCOPE };

static enum place find_place(const char *own)
{
        if (access("/run/systemd/system/", F_OK) < 0 || getxattr(own, DELEGATED, NULL, 0) >= 0)
                return access(own, W_OK) == 0 ? PLACE_BELOW : PLACE_NONE;
        return is_in_session() ? PLACE_SCOPE : PLACE_NONE;
}

/* --- a scope --- */

struct scope {
        char unit[256];
        pid_t pid, companion;
        bool over;                           /* systemd has done it, or given up */
};

static int hear_of_job(sd_bus_message *message, void *data, sd_bus_error *error)
{
        struct scope *scope = data;
        const char *job, *unit, *result;
        uint32_t id;

        (void)error;
        if (libsystemd.sd_bus_message_read(message, "uoss", &id, &job, &unit, &result) >= 0 && strcmp(unit, scope->unit) == 0)
                scope->over = true;
        return 0;
}

static int add_properties(sd_bus_message *call, const char *description, const struct scope *scope)
{
        char *slice = NULL;
        int r;

        if (geteuid() == 0)
                (void)libsystemd.sd_pid_get_slice(0, &slice);
        else
                (void)libsystemd.sd_pid_get_user_slice(0, &slice);
        r = libsystemd.sd_bus_message_append(call, "(sv)(sv)(sv)", "Description", "s", description, "Delegate", "b", 1, "CollectMode", "s", "inactive-or-failed");
        /* systemd refuses all of them when one is not there. */
        if (r >= 0 && scope->companion > 0 && kill(scope->companion, 0) == 0)
                r = libsystemd.sd_bus_message_append(call, "(sv)", "PIDs", "au", 3, (uint32_t)scope->pid, (uint32_t)getpid(), (uint32_t)scope->companion);
        else if (r >= 0)
                r = libsystemd.sd_bus_message_append(call, "(sv)", "PIDs", "au", 2, (uint32_t)scope->pid, (uint32_t)getpid());
        if (r >= 0 && slice)
                r = libsystemd.sd_bus_message_append(call, "(sv)", "Slice", "s", slice);
        free(slice);
        return r;
}

static int ask_for(sd_bus *bus, const struct scope *scope, const char *description, uint64_t end_us)
{
        sd_bus_message *call = NULL;
        uint64_t now = bus_now_us();
        int r = libsystemd.sd_bus_message_new_method_call(bus, &call, BUS_SYSTEMD, "/org/freedesktop/systemd1", BUS_SYSTEMD ".Manager", "StartTransientUnit");

        if (r >= 0)
                r = libsystemd.sd_bus_message_append(call, "ss", scope->unit, "fail");
        if (r >= 0)
                r = libsystemd.sd_bus_message_open_container(call, 'a', "(sv)");
        if (r >= 0)
                r = add_properties(call, description, scope);
        if (r >= 0)
                r = libsystemd.sd_bus_message_close_container(call);
        if (r >= 0)
                r = libsystemd.sd_bus_message_append(call, "a(sa(sv))", 0);
        if (r >= 0)
                r = now < end_us ? libsystemd.sd_bus_call(bus, call, end_us - now, NULL, NULL) : -ETIMEDOUT;
        (void)libsystemd.sd_bus_message_unref(call);
        return r;
}

/* It numbers processes as this one does: whoever listens there has a number here. */
static bool has_our_numbers(sd_bus *bus)
{
        struct ucred other;
        socklen_t size = sizeof(other);

        return getsockopt(libsystemd.sd_bus_get_fd(bus), SOL_SOCKET, SO_PEERCRED, &other, &size) == 0 && other.pid > 0;
}

/* Whether it has come to be is seen by where this process is then. */
static void make_scope(const char *name, const char *description, pid_t pid, pid_t companion, uint64_t end_us)
{
        struct scope scope = { .pid = pid, .companion = companion };
        sd_bus *bus;
        int r = bus_open(geteuid() != 0, end_us, &bus);

        if (r < 0)
                return;
        (void)snprintf(scope.unit, sizeof(scope.unit), "%s.scope", name);
        r = has_our_numbers(bus) ? libsystemd.sd_bus_match_signal_async(bus, NULL, BUS_SYSTEMD, "/org/freedesktop/systemd1", BUS_SYSTEMD ".Manager", "JobRemoved", hear_of_job, NULL, &scope) : -EPERM;
        if (r >= 0)
                r = ask_for(bus, &scope, description, end_us);
        while (r >= 0 && !scope.over) {
                uint64_t now = bus_now_us();

                r = libsystemd.sd_bus_process(bus, NULL);
                if (r == 0)
                        r = now < end_us ? libsystemd.sd_bus_wait(bus, end_us - now) : -ETIMEDOUT;
        }
        (void)libsystemd.sd_bus_close_unref(bus);
}

static bool is_in_scope(const char *own, const char *name)
{
        const char *last = strrchr(own, '/');
        size_t length = strlen(name);

        return strncmp(last + 1, name, length) == 0 && strcmp(last + 1 + length, ".scope") == 0;
}

/* --- the cgroup --- */

static bool make(const char *path)
{
        char kill[CGROUP_PATH_SIZE + 16];

        if (mkdir(path, 0755) < 0)
                return false;
        (void)setxattr(path, DELEGATED, "1", 1, 0);
        (void)snprintf(kill, sizeof(kill), "%s/cgroup.kill", path);
        if (access(kill, W_OK) == 0)
                return true;
        (void)rmdir(path);
        return false;
}

/* The kernel waits for all processors, which takes milliseconds. */
static bool enter(const char *path, pid_t pid)
{
        char number[16];

        (void)snprintf(number, sizeof(number), "%d", pid);
        return write_file(path, "cgroup.procs", number);
}

bool cgroup_plan(const char *name, char ret_path[CGROUP_PATH_SIZE])
{
        char own[CGROUP_PATH_SIZE];
        enum place place = find_own(own) ? find_place(own) : PLACE_NONE;

        if (place != PLACE_BELOW || snprintf(ret_path, CGROUP_PATH_SIZE, "%s/%s", own, name) >= CGROUP_PATH_SIZE)
                ret_path[0] = 0;
        return place == PLACE_SCOPE || *ret_path;
}

pid_t cgroup_fork(const char *path)
{
        int directory = make(path) ? open(path, O_PATH | O_DIRECTORY | O_CLOEXEC) : -1;
        struct clone_args args = { .flags = CLONE_INTO_CGROUP, .exit_signal = SIGCHLD, .cgroup = (unsigned long long)directory };
        long pid = directory >= 0 ? syscall(SYS_clone3, &args, sizeof(args)) : -1;

        if (directory >= 0)
                (void)close(directory);
        if (pid >= 0)
                return (pid_t)pid;
        /* A filter of system calls may forbid that one. */
        pid = fork();
        if (pid > 0)
                (void)enter(path, (pid_t)pid);
        return (pid_t)pid;
}

bool cgroup_make_in_scope(const char *name, const char *description, pid_t pid, pid_t companion, uint32_t patience_ms, char ret_path[CGROUP_PATH_SIZE])
{
        char own[CGROUP_PATH_SIZE];

        make_scope(name, description, pid, companion, bus_now_us() + (uint64_t)patience_ms * 1000);
        if (!find_own(own) || !is_in_scope(own, name) || snprintf(ret_path, CGROUP_PATH_SIZE, "%s/%s", own, name) >= CGROUP_PATH_SIZE || !make(ret_path))
                return false;
        if (enter(ret_path, pid))
                return true;
        (void)rmdir(ret_path);
        return false;
}

bool cgroup_is_empty(const char *path)
{
        char events[256];
        const char *populated;

        if (!*path)
                return true;
        if (read_file(path, "cgroup.events", events, sizeof(events)) < 0)
                return errno == ENOENT || errno == ENODEV;
        populated = strstr(events, "populated ");
        return populated && populated[strlen("populated ")] == '0';
}

void cgroup_kill(const char *path)
{
        if (!*path)
                return;
        (void)write_file(path, "cgroup.kill", "1");
        /* T22: that signals only the main thread of each process. On some kernels, a process survives if this thread has ended. */
        processes_kill(path + strlen(CGROUP_MOUNT));
}

static int remove_one(const char *path, const struct stat *info, int type, struct FTW *place)
{
        (void)info;
        (void)place;
        if (type == FTW_DP)
                (void)rmdir(path);
        return 0;
}

void cgroup_remove(const char *path)
{
        if (*path && rmdir(path) < 0 && errno != ENOENT)
                (void)nftw(path, remove_one, DEPTH_MAX, FTW_DEPTH | FTW_PHYS);
}
