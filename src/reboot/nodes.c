#include "nodes.h"

#include <glob.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/parse.h"
#include "report/members.h"

#define SOCKETS "/run/dlock/*.sock"
/* A node that has just started gets this time to catch up. */
#define CATCH_UP_MS 60000

static void free_handle(struct dlock **dlock)
{
        *dlock = dlock_free(*dlock);
}

/* --- which nodes are of this host --- */

/* The kernel sends to an address of its own host from that address, or from 127.0.0.1. Nothing is sent here. */
static bool is_own_address(const struct addrinfo *address)
{
        _cleanup_close_ int fd = socket(address->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
        char from_text[NI_MAXHOST], to_text[NI_MAXHOST];
        struct sockaddr_storage from;
        socklen_t size = sizeof(from);

        return fd >= 0 && connect(fd, address->ai_addr, address->ai_addrlen) == 0 &&
               getsockname(fd, (struct sockaddr *)&from, &size) == 0 &&
               getnameinfo((struct sockaddr *)&from, size, from_text, sizeof(from_text), NULL, 0, NI_NUMERICHOST) ==
                       0 &&
               getnameinfo(address->ai_addr, address->ai_addrlen, to_text, sizeof(to_text), NULL, 0, NI_NUMERICHOST) ==
                       0 &&
               (strcmp(from_text, to_text) == 0 || strcmp(from_text, "127.0.0.1") == 0);
}

enum place {
        ELSEWHERE,
        HERE,
        UNKNOWN /* the name in its address cannot be resolved */
};

static enum place find_node(const struct member *member)
{
        struct addrinfo *found = NULL, hints = { .ai_socktype = SOCK_DGRAM, .ai_flags = AI_NUMERICSERV };
        struct address address;
        bool is_own = false;

        if (strcmp(member->link.kind, "this-host") == 0)
                return HERE;
        /* 127.0.0.1 is the host of the node that answers. */
        if (!address_parse(member->address, 0, &address) || address_is_local(&address))
                return ELSEWHERE;
        if (getaddrinfo(address.host, "9", &hints, &found) != 0)
                return UNKNOWN;
        for (struct addrinfo *item = found; item && !is_own; item = item->ai_next)
                is_own = is_own_address(item);
        freeaddrinfo(found);
        return is_own ? HERE : ELSEWHERE;
}

/* Asks a node of this host. If none serves clients, such as a witness, asks the servers of client.ini, and the members
 * have no links. NULL: there is no answer. */
static struct members *read_nodes(char problem[HEALTH_TEXT_BYTES])
{
        _cleanup_(free_handle) struct dlock *dlock = NULL;
        _cleanup_answer_ struct dlock_answer *links = NULL;
        struct dlock_answer answer;
        struct members *members;
        int r;

        if (dlock_new(&dlock, "local", problem, HEALTH_TEXT_BYTES) < 0)
                return NULL;
        r = dlock_ask(dlock, &(struct dlock_request){ .operation = DLOCK_OP_LINKS }, &answer);
        links = dlock_answer_keep(dlock);
        if (r == 0 && answer.outcome == DLOCK_UNREACHABLE) {
                dlock = dlock_free(dlock);
                if (dlock_new(&dlock, NULL, problem, HEALTH_TEXT_BYTES) < 0)
                        return NULL;
        }
        if (r == 0 && (answer.outcome == DLOCK_YES || answer.outcome == DLOCK_UNREACHABLE))
                r = dlock_members(dlock, &answer);
        if (r < 0 || answer.outcome != DLOCK_YES) {
                (void)snprintf(problem, HEALTH_TEXT_BYTES, "no dlock node says which others are connected: %.160s",
                               r < 0 ? dlock_get_error(dlock) : answer.reason);
                return NULL;
        }
        members = members_take(dlock);
        members_add_links(members, links->size > 0 ? links->data : NULL);
        return members;
}

/* --- after a reboot --- */

/* Without a listener there is no node. */
static bool is_up_to_date(const char *socket, const char *lock, char problem[HEALTH_TEXT_BYTES])
{
        _cleanup_(free_handle) struct dlock *dlock = NULL;
        struct dlock_answer answer;

        if (dlock_new(&dlock, socket, problem, HEALTH_TEXT_BYTES) < 0)
                return false;
        if (dlock_set_timeout(dlock, CATCH_UP_MS) == 0 && dlock_check_consistent(dlock, lock, &answer) == 0 &&
            (answer.outcome == DLOCK_YES || answer.outcome == DLOCK_NO || answer.outcome == DLOCK_UNREACHABLE))
                return true;
        (void)snprintf(problem, HEALTH_TEXT_BYTES, "the dlock node at %.64s has not caught up", socket);
        return false;
}

static bool is_linked(char problem[HEALTH_TEXT_BYTES])
{
        _cleanup_members_ struct members *members = read_nodes(problem);

        for (size_t i = 0; members && i < members->count; i++) {
                const struct member *member = &members->all[i];

                if (!member->voter || member->linked || find_node(member) != HERE)
                        continue;
                (void)snprintf(problem, HEALTH_TEXT_BYTES,
                               "the dlock node %.64s of this host is not connected to the others", member->name);
                return false;
        }
        return members != NULL;
}

bool reboot_has_caught_up(const char *lock, char problem[HEALTH_TEXT_BYTES])
{
        bool is_good = true;
        glob_t sockets;

        if (glob(SOCKETS, 0, NULL, &sockets) == 0) {
                for (size_t i = 0; is_good && i < sockets.gl_pathc; i++)
                        is_good = is_up_to_date(sockets.gl_pathv[i], lock, problem);
                globfree(&sockets);
        }
        return is_good && is_linked(problem);
}

/* --- before a reboot --- */

/* A cluster of two voting nodes goes on with one of them, because a node that is stopped gives up its vote (M5). */
static bool is_majority(unsigned left, unsigned voters)
{
        return left >= voters / 2 + 1 || (voters == 2 && left == 1);
}

bool reboot_is_spared(unsigned others, char problem[HEALTH_TEXT_BYTES])
{
        _cleanup_members_ struct members *members = read_nodes(problem);
        unsigned voters = 0, here = 0, left = 0;

        for (size_t i = 0; members && i < members->count; i++) {
                const struct member *member = &members->all[i];
                enum place place = find_node(member);

                voters += member->voter != 0;
                here += member->voter && place == HERE;
                left += member->voter && member->linked && place != HERE;
                /* If no node of this host serves clients, this one may be its witness. */
                if (member->voter && place == UNKNOWN && !members->has_links) {
                        (void)snprintf(problem, HEALTH_TEXT_BYTES,
                                       "the dlock node %.64s may be on this host: cannot resolve its address %.100s",
                                       member->name, member->address);
                        return false;
                }
        }
        if (!members)
                return false;
        left -= left < others ? left : others;
        if (here == 0 || is_majority(left, voters))
                return true;
        (void)snprintf(problem, HEALTH_TEXT_BYTES,
                       "without this host, the cluster has no majority: %u of %u voting nodes are left", left, voters);
        return false;
}
