#include "redis/access.h"

#include <grp.h>
#include <linux/limits.h>
#include <pwd.h>
#include <string.h>
#include <sys/socket.h>

#include "base/cleanup.h"
#include "net/owner.h"

#define GROUP "dlock-redis"

static bool is_member(const struct passwd *user, const struct group *group)
{
        for (char **name = group->gr_mem; *name; name++)
                if (strcmp(*name, user->pw_name) == 0)
                        return true;
        return user->pw_gid == group->gr_gid;
}

/* A process can have the group although /etc/group does not list its user, as with DynamicUser= or in a container. The
 * kernel tells the groups of the client's process, but only on a Unix socket. */
static bool process_has_group(int fd, const struct group *group)
{
        static gid_t others[NGROUPS_MAX];
        struct ucred peer;
        socklen_t size = sizeof(others), peer_size = sizeof(peer);

        if (getsockopt(fd, SOL_SOCKET, SO_PEERGROUPS, others, &size) < 0)
                return false;
        for (size_t i = 0; i < size / sizeof(*others); i++)
                if (others[i] == group->gr_gid)
                        return true;
        return getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &peer_size) == 0 && peer.gid == group->gr_gid;
}

bool access_allows(int fd, char *refusal, size_t refusal_size)
{
        uid_t uid;

        if (owner_of_peer(fd, &uid) != OWNER_LOCAL) {
                (void)snprintf(refusal, refusal_size, "dlock-redis serves only users of its own host");
                return false;
        }
        if (uid == 0 || uid == geteuid())
                return true;
        const struct passwd *user = getpwuid(uid);
        /* The database is read for each connection, so adduser needs no restart of any program. */
        const struct group *group = getgrnam(GROUP);
        if (group && ((user && is_member(user, group)) || process_has_group(fd, group)))
                return true;
        if (user)
                (void)snprintf(refusal, refusal_size,
                               "%1$s is not in the group " GROUP ". Run as root: adduser %1$s " GROUP, user->pw_name);
        else
                (void)snprintf(refusal, refusal_size, "uid %u is not in the group " GROUP, (unsigned)uid);
        return false;
}
