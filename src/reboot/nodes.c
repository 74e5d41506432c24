/* nodes.c - finds out which members of the cluster run on this host. Before a reboot, it checks that the other members
 * keep a majority. After a reboot, it checks that those of this host have caught up. */
#include "nodes.h"

#include <glob.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/phrase.h"
#include "place.h"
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

/* The members of the cluster, as one node sees them. */
struct view {
        struct members *members;
        bool is_from_this_host; /* that node runs here */
};

static void view_done(struct view *view)
{
        members_free(&view->members);
}

static enum place locate_node(const struct view *view, const struct member *member)
{
        const bool is_beside_answering_node = strcmp(member->link.kind, "this-host") == 0;

        if (view->is_from_this_host && is_beside_answering_node)
                return PLACE_HERE;
        return place_of_address(member->address);
}

/* Takes the results of a request that has not got a yes. */
static const char *describe_failure(struct dlock *dlock, int r, const struct dlock_answer *answer)
{
        const char *reason = r < 0 ? dlock_get_error(dlock) : answer->reason;

        return phrase("no dlock node says which others are connected: %.160s", reason);
}

/* Asks a node of this host. If none can be reached, as on a host that has only a witness, it asks the servers of
 * client.ini. Returns NULL after it has filled in the view, and otherwise says what failed. */
static const char *read_view(struct view *ret_view)
{
        _cleanup_dlock_ struct dlock *dlock = NULL;
        struct dlock_answer answer;
        const char *failure = open_handle(&dlock, "local");

        if (failure)
                return failure;

        /* The "links" say how the node is connected to each member, and whose disk hangs. */
        int r = dlock_ask(dlock, &(struct dlock_request){ .operation = DLOCK_OP_LINKS }, &answer);
        _cleanup_answer_ struct dlock_answer *local_links = dlock_answer_keep(dlock); /* empty without a local node */

        if (r == 0 && answer.outcome == DLOCK_UNREACHABLE)
                failure = open_handle(&dlock, /* servers= */ NULL);
        else if (r < 0 || answer.outcome != DLOCK_YES)
                failure = describe_failure(dlock, r, &answer);
        if (failure)
                return failure;

        r = dlock_members(dlock, &answer);
        if (r < 0 || answer.outcome != DLOCK_YES)
                return describe_failure(dlock, r, &answer);

        ret_view->members = members_take(dlock);
        ret_view->is_from_this_host = local_links->size > 0;
        if (ret_view->is_from_this_host)
                members_add_links(ret_view->members, local_links->data);
        else
                members_ask_links(ret_view->members, dlock);
        return NULL;
}

/* --- after a reboot --- */

/* A node answers a consistent read only when it has caught up. DLOCK_UNREACHABLE means that no node listens on this
 * socket, so there is none to wait for. */
static bool is_current_or_absent(struct dlock *dlock, const char *lock)
{
        struct dlock_answer answer;

        if (dlock_set_timeout(dlock, CATCH_UP_MS) != 0)
                return false;
        if (dlock_check_consistent(dlock, lock, &answer) != 0)
                return false;
        return answer.outcome == DLOCK_YES || answer.outcome == DLOCK_NO || answer.outcome == DLOCK_UNREACHABLE;
}

static const char *check_caught_up(const char *socket, const char *lock)
{
        _cleanup_dlock_ struct dlock *dlock = NULL;
        const char *problem = open_handle(&dlock, socket);

        if (problem)
                return problem;
        if (is_current_or_absent(dlock, lock))
                return NULL;
        return phrase("the dlock node at %.64s has not caught up", socket);
}

static const char *check_own_voters_linked(void)
{
        _cleanup_(view_done) struct view view = { 0 };
        const char *failure = read_view(&view);

        if (!view.members)
                return failure;
        for (size_t i = 0; i < view.members->count; i++) {
                const struct member *member = &view.members->all[i];

                if (member->voter && !member->linked && locate_node(&view, member) == PLACE_HERE)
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
        _cleanup_(view_done) struct view view = { 0 };
        const char *failure = read_view(&view);
        unsigned voters = 0, voters_here = 0, working_elsewhere = 0;

        if (!view.members)
                return failure;
        for (size_t i = 0; i < view.members->count; i++) {
                const struct member *member = &view.members->all[i];
                const enum place place = locate_node(&view, member);

                if (!member->voter)
                        continue;
                /* The list came from another host, so only the address could tell whether this voter runs here. */
                if (place == PLACE_UNKNOWN && !view.is_from_this_host)
                        return phrase("the dlock node %.64s may be on this host: cannot resolve its address %.100s",
                                      member->name, member->address);
                voters++;
                if (place == PLACE_HERE)
                        voters_here++;
                else if (member_is_working(member))
                        working_elsewhere++;
        }

        /* Each other host that reboots is assumed to take one working voter with it. */
        const unsigned left = working_elsewhere - MIN(working_elsewhere, others);
        if (voters_here == 0 || is_majority(left, voters))
                return NULL;
        return phrase("without this host, the cluster has no majority: %u of %u voting nodes are left", left, voters);
}
