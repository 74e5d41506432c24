/* nodes.c - /health and /v1/nodes. */
#include <json-c/json.h>

#include "format/dev_cluster.h"
#include "report/json.h"
#include "report/no_leader.h"
#include "web/api/outcome.h"
#include "web/api/routes.h"
#include "web/cluster/cluster.h"

/* --- /health --- */

/* Why no lock can be acquired. NULL: locks can be acquired. */
static const char *find_obstacle(const struct cluster_view *view)
{
        const char *no_grants = view->members->no_grants;

        if (!view->status->status)
                return view->status->reason;
        if (!no_leader_is_member(view->status->status))
                return no_leader_explain(view->status->status, &members_none);
        if (!*view->status->status->leader)
                return "no majority: no lock can be acquired or released";
        return no_grants && *no_grants ? no_grants : NULL;
}

static void show_health(const struct cluster_view *view, void *context)
{
        PHRASE_SCOPE;
        const struct dlock_status *status = view->status->status;
        const char *obstacle = find_obstacle(view);

        server_json(context, obstacle ? 503 : 200,
                    JSON_OBJECT(JSON_BOOL("healthy", !obstacle), JSON_TEXT("leader", status ? status->leader : NULL),
                                JSON_TEXT("reason", obstacle)));
}

void health_answer(struct server_request *request)
{
        outcome_look(request, VIEW_NODES, show_health);
}

/* --- /v1/nodes --- */

static bool is_for_development(const struct dlock_status *status)
{
        struct id128 cluster;

        return id128_parse(status->cluster, &cluster) && dev_cluster_is_marked(cluster);
}

static void show_nodes(const struct cluster_view *view, void *context)
{
        /* These fields are only for dlockctl. */
        static const char *const unused[] = { "applied",     "log_first", "log_last",  "members",         "host",
                                              "leader_host", "guest",     "host_name", "leader_host_name" };

        if (!view->status->status) {
                outcome_answer(context, view->status);
                return;
        }
        struct json_object *object = tool_json_status(view->status, view->members);
        for (size_t i = 0; i < ARRAY_SIZE(unused); i++)
                json_object_object_del(object, unused[i]);
        /* may_fail says how many more voters may fail. In this answer it is always a number, even if the node is not
         * the leader. */
        json_object_object_add(object, "may_fail", json_object_new_int(MAX(members_spare(view->members, NULL), 0)));
        json_object_object_add(object, "development",
                               json_object_new_boolean(is_for_development(view->status->status)));
        struct json_object *nodes = json_object_new_array();
        for (size_t i = 0; i < view->members->count; i++) {
                struct json_object *node = tool_json_member(&view->members->all[i]);

                json_object_object_del(node, "key");
                json_object_object_del(node, "version");
                (void)json_object_array_add(nodes, node);
        }
        json_object_object_add(object, "nodes", nodes);
        server_json(context, 200, object);
}

void nodes_answer(struct server_request *request)
{
        outcome_look(request, VIEW_NODES, show_nodes);
}
