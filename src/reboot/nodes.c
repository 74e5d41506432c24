/* nodes.c - finds out which members of the cluster run on this host. Before a reboot, it checks that the other members
 * keep a majority. After a reboot, it checks that those of this host have caught up. */
#include "nodes.h"

#include <glob.h>
#include <netdb.h>
#include <string.h>
#include <sys/socket.h>

#include "base/cleanup.h"
#include "base/parse.h"
#include "base/phrase.h"
#include "report/members.h"

#define SOCKETS "/run/dlock/*.sock"
/* A node that has just started gets this time to catch up. */
#define CATCH_UP_MS 60000

/* Replaces *dlock by a handle for these servers, or for those of client.ini if "servers" is NULL. Returns the text of
 * an error, or NULL. */
static const char *open_handle(struct dlock **dlock, const char *servers)
{
        char error[256];

        *dlock = dlock_free(*dlock);
        return dlock_new(dlock, servers, error, sizeof(error)) < 0 ? phrase("%s", error) : NULL;
}

/* --- which nodes are of this host --- */

/* Connecting a UDP socket sends nothing, but makes the kernel choose a source address. If the destination is on this
 * host, the source is that same address, or 127.0.0.1. */
static bool is_own_address(const struct addrinfo *address)
{
        _cleanup_close_ int fd = socket(address->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
        char from_text[NI_MAXHOST], to_text[NI_MAXHOST];
        struct sockaddr_storage from;
        socklen_t size = sizeof(from);

        return fd >= 0 && connect(fd, address->ai_addr, address->ai_addrlen) == 0 &&
               getsockname(fd, (struct sockaddr *)&from, &size) == 0 &&
               getnameinfo((struct sockaddr *)&from, size, from_text, NI_MAXHOST, NULL, 0, NI_NUMERICHOST) == 0 &&
               getnameinfo(address->ai_addr, address->ai_addrlen, to_text, NI_MAXHOST, NULL, 0, NI_NUMERICHOST) == 0 &&
               (strcmp(from_text, to_text) == 0 || strcmp(from_text, "127.0.0.1") == 0);
}

enum place {
        ELSEWHERE,
        HERE,
        UNKNOWN /* the name in its address cannot be resolved */
};

static enum place locate_node(const struct member *member)
{
        struct addrinfo *found = NULL, hints = { .ai_socktype = SOCK_DGRAM, .ai_flags = AI_NUMERICSERV };
        struct address address;
        bool is_own = false;

        if (strcmp(member->link.kind, "this-host") == 0)
                return HERE;
        /* A member with a loopback address runs beside the node that has answered. Its link is not "this-host", so that
         * is another host. */
        if (!address_parse(member->address, 0, &address) || address_is_local(&address))
                return ELSEWHERE;
        /* Any port will do, because nothing is sent. 9 is that of the service "discard". */
        if (getaddrinfo(address.host, "9", &hints, &found) != 0)
                return UNKNOWN;
        for (struct addrinfo *item = found; item && !is_own; item = item->ai_next)
                is_own = is_own_address(item);
        freeaddrinfo(found);
        return is_own ? HERE : ELSEWHERE;
}

/* The handle is connected to a node on another host. That node's list of links is still useful, because it says which
 * disks hang. But the kind "this-host" would mean the wrong host, so the kinds are erased. */
static void add_links_of_other_host(struct members *members, struct dlock *dlock)
{
        members_ask_links(members, dlock);
        for (size_t i = 0; i < members->count; i++)
                members->all[i].link.kind[0] = 0;
        members->has_links = false;
}

/* Reads the members and their links from a node of this host. If none can be reached, as on a host that has only a
 * witness, it asks the servers of client.ini, and members->has_links is false. Returns NULL if nobody answers, and
 * *ret_problem then says why. */
static struct members *read_members(const char **ret_problem)
{
        _cleanup_dlock_ struct dlock *dlock = NULL;
        struct dlock_answer answer;

        *ret_problem = open_handle(&dlock, "local");
        if (*ret_problem)
                return NULL;

        int r = dlock_ask(dlock, &(struct dlock_request){ .operation = DLOCK_OP_LINKS }, &answer);
        _cleanup_answer_ struct dlock_answer *links = dlock_answer_keep(dlock); /* empty without a local node */
        const bool has_local_node = r == 0 && answer.outcome == DLOCK_YES;
        const bool needs_other_host = r == 0 && answer.outcome == DLOCK_UNREACHABLE;

        if (needs_other_host)
                *ret_problem = open_handle(&dlock, NULL);
        if (*ret_problem)
                return NULL;
        if (has_local_node || needs_other_host)
                r = dlock_members(dlock, &answer);
        /* If either request has failed, r and the answer are from that one. */
        if (r < 0 || answer.outcome != DLOCK_YES) {
                *ret_problem = phrase("no dlock node says which others are connected: %.160s",
                                      r < 0 ? dlock_get_error(dlock) : answer.reason);
                return NULL;
        }
        struct members *members = members_take(dlock);
        if (links->size > 0)
                members_add_links(members, links->data);
        else
                add_links_of_other_host(members, dlock);
        return members;
}

/* --- after a reboot --- */

/* A node answers a consistent read only when it has caught up. DLOCK_UNREACHABLE means that no node listens on this
 * socket, so there is none to wait for. */
static const char *check_caught_up(const char *socket, const char *lock)
{
        _cleanup_dlock_ struct dlock *dlock = NULL;
        const char *problem = open_handle(&dlock, socket);
        struct dlock_answer answer;

        if (problem)
                return problem;
        if (dlock_set_timeout(dlock, CATCH_UP_MS) == 0 && dlock_check_consistent(dlock, lock, &answer) == 0 &&
            (answer.outcome == DLOCK_YES || answer.outcome == DLOCK_NO || answer.outcome == DLOCK_UNREACHABLE))
                return NULL;
        return phrase("the dlock node at %.64s has not caught up", socket);
}

static const char *check_own_voters_linked(void)
{
        const char *problem;
        _cleanup_members_ struct members *members = read_members(&problem);

        for (size_t i = 0; members && i < members->count; i++) {
                const struct member *member = &members->all[i];

                if (member->voter && !member->linked && locate_node(member) == HERE)
                        return phrase("the dlock node %.64s of this host is not connected to the others", member->name);
        }
        return problem;
}

const char *reboot_find_lag(const char *lock)
{
        const char *problem = NULL;
        _cleanup_(globfree) glob_t sockets = { 0 };

        if (glob(SOCKETS, 0, NULL, &sockets) == 0)
                for (size_t i = 0; !problem && i < sockets.gl_pathc; i++)
                        problem = check_caught_up(sockets.gl_pathv[i], lock);
        return problem ? problem : check_own_voters_linked();
}

/* --- before a reboot --- */

/* A cluster of two voting nodes goes on with one of them, because a node that is stopped gives up its vote (M5). */
static bool is_majority(unsigned left, unsigned voters)
{
        return left >= voters / 2 + 1 || (voters == 2 && left == 1);
}

const char *reboot_find_danger(unsigned others)
{
        const char *problem;
        _cleanup_members_ struct members *members = read_members(&problem);
        unsigned voters = 0, here = 0, left = 0;

        for (size_t i = 0; members && i < members->count; i++) {
                const struct member *member = &members->all[i];
                enum place place = locate_node(member);

                voters += member->voter != 0;
                here += member->voter && place == HERE;
                left += member_is_working(member) && place != HERE; /* only voters count as working */
                /* The list came from another host, so only the address could tell whether this voter runs here. */
                if (member->voter && place == UNKNOWN && !members->has_links)
                        return phrase("the dlock node %.64s may be on this host: cannot resolve its address %.100s",
                                      member->name, member->address);
        }
        if (!members)
                return problem;
        left -= MIN(left, others);
        if (here == 0 || is_majority(left, voters))
                return NULL;
        return phrase("without this host, the cluster has no majority: %u of %u voting nodes are left", left, voters);
}
