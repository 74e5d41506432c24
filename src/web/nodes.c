/* nodes.c - /health and /v1/nodes. */
#include <json-c/json.h>
#include <stdlib.h>
#include <string.h>

#include "base/parse.h"
#include "report/json.h"
#include "report/links.h"
#include "web/cluster.h"
#include "web/outcome.h"
#include "web/routes.h"

static void on_gone(struct server_request *request, void *context)
{
        (void)request;
        (void)cluster_forget(context);
}

static void look(struct server_request *request, cluster_view_handler handler)
{
        struct cluster_call *call;
        int r = cluster_look(request->cluster, handler, request, &call);

        if (r < 0) {
                outcome_failed(request, r);
                return;
        }
        request->gone = on_gone;
        request->context = call;
}

/* --- /health --- */

static void show_health(const struct cluster_view *view, void *context)
{
        const struct dlock_status *status = view->status->status;
        struct json_object *object = json_object_new_object();
        bool is_healthy = status && *status->leader;

        json_object_object_add(object, "healthy", json_object_new_boolean(is_healthy));
        json_object_object_add(object, "leader", tool_json_text(is_healthy ? status->leader : NULL));
        json_object_object_add(object, "reason", tool_json_text(is_healthy ? NULL : status ? "no majority: no lock can be acquired or released" : view->status->reason));
        server_json(context, is_healthy ? 200 : 503, object);
}

void health_answer(struct server_request *request)
{
        look(request, show_health);
}

/* --- /v1/nodes --- */

static struct json_object *host_of(const struct dlock_member *member)
{
        struct address address;

        return address_parse(member->address, 1, &address) && address.kind == ADDRESS_TCP ? json_object_new_string(address.host) : NULL;
}

/* Only the leader knows how far the others are behind. */
static bool is_lag_known(const struct dlock_answer *members)
{
        for (size_t i = 0; i < members->count; i++)
                if (members->members[i].leader)
                        return members->members[i].match != 0;
        return false;
}

static struct json_object *describe(const struct dlock_answer *members, const struct dlock_member *member, const char *links)
{
        struct json_object *object = json_object_new_object();
        uint64_t behind = members->index > member->match ? members->index - member->match : 0;
        struct member_link link;

        links_find(links, member->id, &link);
        json_object_object_add(object, "name", json_object_new_string(member->name));
        json_object_object_add(object, "id", json_object_new_uint64(member->id));
        json_object_object_add(object, "role", json_object_new_string(member->leader ? "leader" : member->voter ? "voter" : "learner"));
        json_object_object_add(object, "state", json_object_new_string(member->linked ? "connected" : member->away ? "stopped" : "not connected"));
        json_object_object_add(object, "behind", is_lag_known(members) && member->match != 0 ? json_object_new_uint64(behind) : NULL);
        json_object_object_add(object, "host", host_of(member));
        json_object_object_add(object, "address", tool_json_text(member->address));
        json_object_object_add(object, "witness", json_object_new_boolean(member->witness));
        json_object_object_add(object, "preferred", json_object_new_boolean(member->preferred));
        json_object_object_add(object, "level", tool_json_token(member->level));
        json_object_object_add(object, "link", tool_json_text(link.kind));
        json_object_object_add(object, "guest", json_object_new_boolean(link.guest));
        return object;
}

static struct json_object *list_members(const struct cluster_view *view, struct json_object **ret_connected)
{
        const struct dlock_answer *members = view->members;
        struct json_object *list = json_object_new_array();
        int connected = 0;

        for (size_t i = 0; i < members->count; i++) {
                (void)json_object_array_add(list, describe(members, &members->members[i], view->links));
                connected += members->members[i].voter && members->members[i].linked;
        }
        *ret_connected = is_lag_known(members) ? json_object_new_int(connected) : NULL;
        return list;
}

static struct json_object *list_warnings(const struct cluster_view *view)
{
        struct json_object *list = json_object_new_array();
        char text[GAP_TEXT_BYTES];

        for (size_t at = 0; links_next_gap(view->members, view->links, &at, text);)
                (void)json_object_array_add(list, json_object_new_string(text));
        return list;
}

static void show_nodes(const struct cluster_view *view, void *context)
{
        const struct dlock_status *status = view->status->status;
        struct json_object *object, *nodes, *connected;
        int spare;

        if (!status) {
                outcome_answer(context, view->status);
                return;
        }
        object = json_object_new_object();
        nodes = list_members(view, &connected);
        json_object_object_add(object, "cluster", tool_json_text(status->cluster));
        json_object_object_add(object, "node", tool_json_text(status->node));
        json_object_object_add(object, "role", json_object_new_string(status->role));
        json_object_object_add(object, "leader", tool_json_text(status->leader));
        json_object_object_add(object, "leader_age_ms", tool_json_age(status->leader_age_ms));
        json_object_object_add(object, "majority", json_object_new_boolean(*status->leader != 0));
        json_object_object_add(object, "voters", json_object_new_uint64(status->voters));
        json_object_object_add(object, "voters_connected", connected);
        spare = links_spare(view->members, view->links, NULL);
        json_object_object_add(object, "may_fail", json_object_new_int(spare > 0 ? spare : 0));
        json_object_object_add(object, "warnings", list_warnings(view));
        json_object_object_add(object, "no_grants", tool_json_text(view->members->outcome == DLOCK_YES ? view->members->reason : NULL));
        json_object_object_add(object, "term", json_object_new_uint64(status->term));
        json_object_object_add(object, "commit", json_object_new_uint64(status->commit));
        json_object_object_add(object, "locks", json_object_new_uint64(status->locks));
        json_object_object_add(object, "version", json_object_new_string(status->version));
        json_object_object_add(object, "server", tool_json_text(view->status->server));
        json_object_object_add(object, "nodes", nodes);
        server_json(context, 200, object);
}

void nodes_answer(struct server_request *request)
{
        look(request, show_nodes);
}
