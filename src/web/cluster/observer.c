#include "web/cluster/observer.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "web/cluster/client_id.h"

static void observe(void *context)
{
        struct observer *observer = context;

        view_iterate(&observer->view);
        changes_take(observer);
}

static int get_timeout(const void *context)
{
        const struct observer *observer = context;

        return changes_get_timeout(&observer->changes);
}

int cluster_new_observed(struct cluster **ret_cluster, struct loop *loop, char *error, size_t error_size)
{
        struct observer *observer = alloc_zeroed(1, sizeof(*observer));
        char client[DLOCK_CLIENT_MAX + 1];
        const struct cluster_settings settings = {
                .client = client_id_for_reads(client),
                .clients_max = WEB_CLIENTS_MAX,
                .clients_of_one_max = WEB_CLIENTS_OF_ONE_MAX,
                .undos_of_one_max = WEB_UNDOS_OF_ONE_MAX,
                .is_same_user = client_id_same_user,
                .observe = observe,
                .get_timeout = get_timeout,
                .context = observer,
        };
        int r = cluster_new(&observer->cluster, loop, &settings, error, error_size);

        if (r < 0) {
                free(observer);
                return r;
        }
        *ret_cluster = observer->cluster;
        return 0;
}

struct cluster *cluster_free_observed(struct cluster *cluster)
{
        struct observer *observer;

        if (!cluster)
                return NULL;
        observer = cluster_get_context(cluster);
        changes_stop(&observer->changes);
        view_done(&observer->view);
        free(observer);
        return cluster_free(cluster);
}
