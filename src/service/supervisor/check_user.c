#include "check_user.h"

#include <errno.h>
#include <grp.h>
#include <linux/capability.h>
#include <pwd.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>

#include "base/alloc.h"
#include "base/parse.h"
#include "bus/systemd.h"

#define GROUPS_MAX 256

static const struct passwd *find_user(const char *name)
{
        uint64_t number;

        if (parse_u64(name, &number) && number < UINT32_MAX)
                return getpwuid((uid_t)number);
        return getpwnam(name);
}

static bool find_group(const char *name, gid_t *ret_gid)
{
        const struct group *entry = getgrnam(name);
        uint64_t number;

        if (entry) {
                *ret_gid = entry->gr_gid;
                return true;
        }
        if (!parse_u64(name, &number) || number >= UINT32_MAX)
                return false;
        *ret_gid = (gid_t)number;
        return true;
}

/* Gives the process the groups of this user, and the extra ones, which are one on each line. */
static int change_groups(const char *user, gid_t gid, const char *extra)
{
        _cleanup_free_ char *names = alloc_text(extra, strlen(extra));
        gid_t groups[GROUPS_MAX];
        int count = GROUPS_MAX;

        if (getgrouplist(user, gid, groups, &count) < 0)
                return -ENOENT;
        FOREACH_LINE(name, names) {
                if (count == GROUPS_MAX || !find_group(name, &groups[count]))
                        return -ENOENT;
                count++;
        }
        if (setgroups((size_t)count, groups) < 0 || setresgid(gid, gid, gid) < 0)
                return -errno;
        return 0;
}

static int change_user(const struct check_user *user)
{
        const struct passwd *entry = find_user(user->user);

        if (!entry)
                return -ENOENT;

        const uid_t uid = entry->pw_uid;
        gid_t gid = entry->pw_gid;

        if (user->group[0] != '\0' && !find_group(user->group, &gid))
                return -ENOENT;

        /* The groups come first, because only root can change them. */
        const int r = change_groups(entry->pw_name, gid, user->groups);

        if (r < 0)
                return r;
        if (setresuid(uid, uid, uid) < 0)
                return -errno;
        return 0;
}

/* Changes the user, and drops all capabilities. A process that runs as root would normally regain its capabilities at
 * exec, but no_new_privs prevents that. PR_SET_DUMPABLE keeps the command from tracing this child, or reading its
 * memory, which is a copy of the supervisor's. */
int check_user_become(const struct check_user *user)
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
