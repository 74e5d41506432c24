/* observer.c - creates dlock-web's handle of the cluster, and attaches the state that all HTTP clients share: the lists
 * of view.c, and the watch of changes.c. */
#include <stdlib.h>
#include <systemd/sd-id128.h>

#include "base/alloc.h"
#include "format/client_id.h"
#include "web/cluster/changes.h"
#include "web/cluster/view.h"
#include "web/limits.h"

/* The machine id must not appear in client ids. So it is hashed with this random constant. */
#define APPLICATION SD_ID128_MAKE(5b, 0c, 3e, 71, d2, 4a, 4f, 8e, 9b, 16, a7, e4, 08, 3d, 62, cf)

/* The context of the cluster. */
struct observer {
        struct cluster *cluster;
        struct view views[VIEW_KINDS];
        struct changes *changes;
};

uint32_t cluster_machine(void)
{
        /* Each request needs it, and the hash is slow. It stays null on a host without a machine id. */
        static sd_id128_t id;

        if (sd_id128_is_null(id))
                (void)sd_id128_get_machine_app_specific(APPLICATION, &id);
        return (uint32_t)id.bytes[0] << 24 | (uint32_t)id.bytes[1] << 16 | (uint32_t)id.bytes[2] << 8 | id.bytes[3];
}

/* gateway/cluster.c calls this each time that it has processed the connection for reads. It hands the cached list of
 * nodes and any new changes to those who wait for them. Returns the milliseconds until it must run again, or -1. */
static int observe(void *context)
{
        struct observer *observer = context;

        view_deliver_cached(&observer->views[VIEW_NODES]);
        changes_take(observer->changes);

        return changes_get_timeout(observer->changes);
}

int cluster_look(struct cluster *cluster, enum view_kind kind, cluster_view_handler handler, void *context,
                 struct cluster_look **ret_look)
{
        struct observer *observer = cluster_get_context(cluster);

        return view_add_look(&observer->views[kind], handler, context, ret_look);
}

struct cluster_subscription *cluster_subscribe(struct cluster *cluster, uint64_t after, cluster_change_handler handler,
                                               void (*on_gap)(uint64_t changes, void *context), void *context)
{
        struct observer *observer = cluster_get_context(cluster);

        return changes_subscribe(observer->changes, after, handler, on_gap, context);
}

int cluster_new_observed(struct cluster **ret_cluster, struct loop *loop)
{
        struct observer *observer = alloc_zeroed(1, sizeof(*observer));
        char client[DLOCK_CLIENT_MAX + 1];
        const struct cluster_settings settings = {
                .client = client_id_of_web(cluster_machine(), client),
                .calls_max = WEB_CALLS_MAX,
                .calls_of_one_max = WEB_CALLS_OF_ONE_MAX,
                .undos_of_one_max = WEB_UNDOS_OF_ONE_MAX,
                .is_same_user = client_id_same_user,
                .observe = observe,
                .context = observer,
        };
        int r = cluster_new(&observer->cluster, loop, &settings);

        if (r < 0) {
                free(observer);
                return r;
        }

        for (enum view_kind kind = 0; kind < VIEW_KINDS; kind++)
                view_init(&observer->views[kind], observer->cluster, kind);
        observer->changes = changes_new(observer->cluster);
        *ret_cluster = observer->cluster;
        return 0;
}

struct cluster *cluster_free_observed(struct cluster *cluster)
{
        if (!cluster)
                return NULL;
        struct observer *observer = cluster_get_context(cluster);
        changes_free(observer->changes);
        for (size_t i = 0; i < VIEW_KINDS; i++)
                view_done(&observer->views[i]);
        free(observer);
        return cluster_free(cluster);
}
