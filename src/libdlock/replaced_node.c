#include "libdlock/replaced_node.h"

#include <string.h>

#include "libdlock/internal.h"

#define REASON "the node for development was replaced, and its locks are gone"

static bool is_about_former_hold(const struct request *request)
{
        const bool names_hold = request->token != 0 || request->session != 0;

        /* A plain read changes nothing, so the new node may answer it. */
        return names_hold && (request_names_client(request) || request->awaits);
}

static void refuse(struct dlock *dlock, struct request *request)
{
        (void)strcpy(request->server, dlock->link.server);
        request->answer.cause = DLOCK_CAUSE_ENDED;
        request_finish(dlock, request, DLOCK_NO, REASON);
}

bool replaced_node_follow(struct dlock *dlock, struct id128 id)
{
        if (!identity_follow_dev(dlock, id))
                return false;

        holds_lose_all(dlock, REASON);
        request_requeue_sent(dlock);

        for (struct request *request = TAILQ_FIRST(&dlock->queued), *next; request; request = next) {
                next = TAILQ_NEXT(request, link);

                /* A request that goes on needs a new request id. The new node would answer "unknown" to the old one. */
                if (is_about_former_hold(request))
                        refuse(dlock, request);
                else if (!request->cancelling)
                        request_forget_copies(request);
        }
        return true;
}
