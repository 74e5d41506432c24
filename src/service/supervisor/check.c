/* check.c - forks a child that gives up its privileges, runs the command, and writes the result into a pipe.
 *
 * The command runs as the same user as that child, so it could stop or kill the child. The calling process, the parent,
 * therefore enforces its own time limit, and treats the text from the pipe as untrusted. */
#include "check.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <linux/capability.h>
#include <pwd.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include "base/alloc.h"
#include "base/os/child.h"
#include "base/os/clock.h"
#include "base/parse.h"
#include "base/sanitize.h"
#include "bus/systemd.h"

#define GROUPS_MAX 256
/* The parent waits this much longer than the command's time limit, so that the child has time to kill a command that
 * runs too long. */
#define SPARE_MS 3000
/* In the child, this descriptor is the pipe to the parent. The child writes PASSED into it, or the reason for a
 * failure. */
#define RESULT_FD 3
#define PASSED "passed"

static bool find_group(const char *name, gid_t *ret_gid)
{
        const struct group *entry = getgrnam(name);
        uint64_t number = entry ? entry->gr_gid : 0;

        if (!entry && (!parse_u64(name, &number) || number >= UINT32_MAX))
                return false;
        *ret_gid = (gid_t)number;
        return true;
}

static int change_user(const struct check_user *user)
{
        _cleanup_free_ char *names = alloc_text(user->groups, strlen(user->groups));
        gid_t gid, groups[GROUPS_MAX];
        int count = GROUPS_MAX;
        uint64_t number;

        const struct passwd *entry =
                parse_u64(user->user, &number) && number < UINT32_MAX ? getpwuid((uid_t)number) : getpwnam(user->user);

        if (!entry)
                return -ENOENT;

        const uid_t uid = entry->pw_uid;

        gid = entry->pw_gid;
        if ((*user->group && !find_group(user->group, &gid)) || getgrouplist(entry->pw_name, gid, groups, &count) < 0)
                return -ENOENT;
        FOREACH_LINE(name, names)
                if (count == GROUPS_MAX || !find_group(name, &groups[count++]))
                        return -ENOENT;
        if (setgroups((size_t)count, groups) < 0 || setresgid(gid, gid, gid) < 0 || setresuid(uid, uid, uid) < 0)
                return -errno;
        return 0;
}

/* Changes the user, and drops all capabilities. A process that runs as root would normally regain its capabilities at
 * exec, but no_new_privs prevents that. PR_SET_DUMPABLE keeps the command from tracing this child, or reading its
 * memory, which is a copy of the supervisor's. */
static int drop_privileges(const struct check_user *user)
{
        struct __user_cap_header_struct header = { .version = _LINUX_CAPABILITY_VERSION_3 };
        struct __user_cap_data_struct none[_LINUX_CAPABILITY_U32S_3] = { 0 };
        int r = geteuid() == 0 ? change_user(user) : 0;

        if (r < 0)
                return r;
        if (syscall(SYS_capset, &header, none) < 0 || prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) < 0 ||
            prctl(PR_SET_DUMPABLE, 0, 0, 0, 0) < 0)
                return -errno;
        return 0;
}

/* Runs in the child. If a signal ends the command (-ECANCELED), the child writes nothing. check_finish then reads an
 * empty pipe, and reports that the check was killed. */
static void run_command(const char *command, uint64_t limit_ms, const struct check_user *user)
{
        char last[CHILD_LINE_BYTES];
        int r = drop_privileges(user);

        if (r < 0) {
                (void)dprintf(RESULT_FD, "the check cannot run as the user %s: %s", user->user, strerror(-r));
                return;
        }
        /* The socket for sd_notify(3) belongs to the supervisor, so do not pass it on to the command. */
        (void)unsetenv("NOTIFY_SOCKET");
        r = child_run((const char *const[]){ "/bin/sh", "-c", command, NULL }, (int)limit_ms, last);
        if (r == 0)
                (void)dprintf(RESULT_FD, PASSED);
        else if (r > 0)
                (void)dprintf(RESULT_FD, "the check exited with %d%s%s", r, *last ? ": " : "", last);
        else if (r == -ETIMEDOUT)
                (void)dprintf(RESULT_FD, "the check timed out");
        else if (r != -ECANCELED)
                (void)dprintf(RESULT_FD, "the check cannot start: %s", strerror(-r));
}

void check_start(struct check *check, const char *command, uint64_t limit_ms, const struct check_user *user)
{
        int ends[2] = { -1, -1 };

        *check = (struct check){ .end_ms = clock_monotonic_ms() + limit_ms + SPARE_MS };
        check->pid = pipe2(ends, O_CLOEXEC | O_NONBLOCK) < 0 ? -1 : fork();
        if (check->pid == 0) {
                /* Move the pipe to RESULT_FD, and close all higher descriptors. Above all, the check must not inherit
                 * the connection to systemd, which has root's rights. */
                if (dup2(ends[1], RESULT_FD) < 0 || fcntl(RESULT_FD, F_SETFD, FD_CLOEXEC) < 0)
                        _exit(EXIT_FAILURE);
                closefrom(RESULT_FD + 1);
                run_command(command, limit_ms, user);
                _exit(EXIT_SUCCESS);
        }
        check->result = ends[0];
        cleanup_close(&ends[1]);
}

bool check_finish(struct check *check, char result[CHECK_RESULT_BYTES])
{
        /* The pipe does not block. So size is negative while the child runs and has written nothing. It is 0 if the
         * child has ended without a result, or if no child was forked. */
        ssize_t size = check->pid > 0 ? read(check->result, result, CHECK_RESULT_BYTES - 1) : 0;

        if (check->pid == 0 || (size < 0 && clock_monotonic_ms() < check->end_ms))
                return false;
        if (size > 0)
                result[size] = 0;
        else if (check->pid < 0)
                (void)strcpy(result, "the check cannot start: there are too many processes or files");
        else
                (void)strcpy(result, size < 0 ? "the check timed out" : "the check was killed");
        sanitize_text(result);
        if (strcmp(result, PASSED) == 0)
                *result = 0;
        /* After a timeout the child is still there, and may even be stopped. Kill it in any case, so that waitpid does
         * not block. */
        if (check->pid > 0 && kill(check->pid, SIGKILL) == 0)
                (void)waitpid(check->pid, NULL, 0);
        cleanup_close(&check->result);
        *check = (struct check){ .result = -1 };
        return true;
}
