#include "redis/access.h"

#include <grp.h>
#include <pwd.h>
#include <string.h>

#include "base/cleanup.h"
#include "net/owner.h"

#define GROUP "dlock-redis"

/* The database is read for each connection, so adduser needs no restart of any program. */
static bool is_member(const struct passwd *user)
{
        const struct group *group = getgrnam(GROUP);

        if (!group)
                return false;
        for (char **name = group->gr_mem; *name; name++)
                if (strcmp(*name, user->pw_name) == 0)
                        return true;
        return user->pw_gid == group->gr_gid;
}

bool access_allows(int fd, char *refusal, size_t refusal_size)
{
        const struct passwd *user;
        uid_t uid;

        if (owner_of_peer(fd, &uid) != OWNER_LOCAL) {
                (void)snprintf(refusal, refusal_size, "dlock-redis serves only users of its own host");
                return false;
        }
        if (uid == 0 || uid == geteuid())
                return true;
        user = getpwuid(uid);
        if (user && is_member(user))
                return true;
        if (user)
                (void)snprintf(refusal, refusal_size,
                               "%s is not in the group " GROUP ". Run as root: adduser %s " GROUP, user->pw_name,
                               user->pw_name);
        else
                (void)snprintf(refusal, refusal_size, "uid %u is not in the group " GROUP, (unsigned)uid);
        return false;
}
