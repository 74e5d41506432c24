/* orphans.c - reads all held locks, page by page, and picks those that a removed host leaves behind. */
#include "orphans.h"

#include <string.h>

#include "base/text.h"
#include "format/rule.h"
#include "report/json.h"

/* Stands in place of a host's name, and selects the holds that the cluster has marked when it removed a guest. */
#define REMOVED_GUESTS NULL

static bool is_orphaned(const struct dlock_row *hold, const char *host)
{
        if (hold->session != 0)
                return false;
        if (host == REMOVED_GUESTS)
                return hold->host_verified == DLOCK_HOST_REMOVED;
        /* The reserved locks are notes of dlock itself, which must outlast the host. */
        return hold->host_verified && strcmp(hold->host, host) == 0 && !text_after(hold->lock, RULE_RESERVED);
}

/* Returns a JSON array with the names of the orphaned locks of a host, or of REMOVED_GUESTS. */
static struct json_object *find_orphaned_locks(struct dlock *dlock, const char *host)
{
        struct dlock_request request = { .operation = DLOCK_OP_LIST, .after = "" };
        struct json_object *locks = json_object_new_array();
        struct dlock_answer answer;

        while (dlock_ask(dlock, &request, &answer) == 0 && answer.outcome == DLOCK_YES) {
                for (size_t i = 0; i < answer.count; i++)
                        if (is_orphaned(&answer.rows[i], host))
                                (void)json_object_array_add(locks, json_object_new_string(answer.rows[i].lock));
                if (!answer.more)
                        break;
                request.after = phrase("%s", answer.rows[answer.count - 1].lock);
                request.after_token = answer.rows[answer.count - 1].token;
        }
        return locks;
}

struct json_object *orphans_find_of_host(struct dlock *dlock, const char *host)
{
        return find_orphaned_locks(dlock, host);
}

struct json_object *orphans_find_of_guests(struct dlock *dlock)
{
        struct dlock_answer answer;

        /* A consistent read makes sure that the answering node has the marks. The lock's name does not matter. */
        if (dlock_check_consistent(dlock, "any", &answer) < 0 || answer.outcome > DLOCK_NO)
                return json_object_new_array();
        return find_orphaned_locks(dlock, REMOVED_GUESTS);
}

void orphans_print(struct json_object *locks)
{
        if (!locks || json_object_array_length(locks) == 0)
                return;
        tool_say("These locks have no lease, and their hosts were removed, so they stay held:");
        for (size_t i = 0; i < json_object_array_length(locks); i++)
                tool_say("  %s", json_object_get_string(json_object_array_get_idx(locks, i)));
        tool_say(
                "When nothing on those hosts needs them any more, "
                "free each with \"dlockctl break --reason TEXT NAME\".");
}
