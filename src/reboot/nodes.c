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

static bool format_address(const struct sockaddr *address, socklen_t size, char text[NI_MAXHOST])
{
        return getnameinfo(address, size, text, NI_MAXHOST, NULL, 0, NI_NUMERICHOST) == 0;
}

/* Connecting a UDP socket sends nothing, but makes the kernel choose a source address. If the destination is on this
 * host, the source is that same address, or 127.0.0.1. */
static bool is_own_address(const struct addrinfo *address)
{
        _cleanup_close_ int fd = socket(address->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
        char from_text[NI_MAXHOST], to_text[NI_MAXHOST];
        struct sockaddr_storage from;
        socklen_t size = sizeof(from);

        if (fd < 0 || connect(fd, address->ai_addr, address->ai_addrlen) < 0)
                return false;
        if (getsockname(fd, (struct sockaddr *)&from, &size) < 0)
                return false;
        if (!format_address((struct sockaddr *)&from, size, from_text) ||
            !format_address(address->ai_addr, address->ai_addrlen, to_text))
                return false;
        return strcmp(from_text, to_text) == 0 || strcmp(from_text, "127.0.0.1") == 0;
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

/* Takes the results of a request that has not got a yes. */
static const char *describe_failure(struct dlock *dlock, int r, const struct dlock_answer *answer)
{
        const char *reason = r < 0 ? dlock_get_error(dlock) : answer->reason;

        return phrase("no dlock node says which others are connected: %.160s", reason);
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

        if (r == 0 && answer.outcome == DLOCK_UNREACHABLE)
                *ret_problem = open_handle(&dlock, /* servers= */ NULL);
        else if (r < 0 || answer.outcome != DLOCK_YES)
                *ret_problem = describe_failure(dlock, r, &answer);
        if (*ret_problem)
                return NULL;

        r = dlock_members(dlock, &answer);
        if (r < 0 || answer.outcome != DLOCK_YES) {
                *ret_problem = describe_failure(dlock, r, &answer);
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

        if (!members)
                return problem;
        for (size_t i = 0; i < members->count; i++) {
                const struct member *member = &members->all[i];

                if (member->voter && !member->linked && locate_node(member) == HERE)
                        return phrase("the dlock node %.64s of this host is not connected to the others", member->name);
        }
        return NULL;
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

/* A cluster of two voting nodes goes on with one of them, because a node that is stopped gives up its vote
 * (SAFETY.md M5). */
static bool is_majority(unsigned left, unsigned voters)
{
        return left >= voters / 2 + 1 || (voters == 2 && left == 1);
}

const char *reboot_find_danger(unsigned others)
{
        const char *problem;
        _cleanup_members_ struct members *members = read_members(&problem);
        unsigned voters = 0, voters_here = 0, working_elsewhere = 0;

        if (!members)
                return problem;
        for (size_t i = 0; i < members->count; i++) {
                const struct member *member = &members->all[i];
                const enum place place = locate_node(member);

                if (!member->voter)
                        continue;
                /* The list came from another host, so only the address could tell whether this voter runs here. */
                if (place == UNKNOWN && !members->has_links)
                        return phrase("the dlock node %.64s may be on this host: cannot resolve its address %.100s",
                                      member->name, member->address);
                voters++;
                if (place == HERE)
                        voters_here++;
                else if (member_is_working(member))
                        working_elsewhere++;
        }

        const unsigned left = working_elsewhere - MIN(working_elsewhere, others);
        if (voters_here == 0 || is_majority(left, voters))
                return NULL;
        return phrase("without this host, the cluster has no majority: %u of %u voting nodes are left", left, voters);
}
