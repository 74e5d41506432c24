/* known_cluster.c - decides which cluster a handle (a struct dlock) may talk to.
 *
 * If a new cluster answered at the address of an old one, it would grant locks that are still held in the old one.
 * So the library saves the id of the first cluster that answers at an address, in a file of the user. A handle that
 * has this address then expects that cluster, at all its addresses.
 *
 * There are two ways to change the cluster on purpose. A user can delete these files with "dlockctl forget-cluster".
 * And root can move the whole host to another cluster, which changes the host's "generation" and so hides the files.
 *
 * When a handle connects, it names the cluster that it expects, and a node of another cluster refuses it.
 * This file keeps these fields of the handle:
 *
 *   cluster          The cluster that it expects. With the null id, it accepts the first one that answers.
 *   cluster_kept     That cluster is saved in a file, and not only known in memory.
 *   generation       The host's generation at the time when the handle took that cluster.
 *   cluster_read     It has read the user's files.
 *   mixes_clusters   The files name different clusters for its addresses, so it must not connect.
 *
 * set_error() stores a message in the handle, and returns its second argument. */
#include <errno.h>
#include <string.h>

#include "format/dev_cluster.h"
#include "libdlock/internal.h"
#include "libdlock/saved_cluster.h"

/* A cluster of "dlockd --dev" is temporary, so it is not saved if the handle has only this one server. If the handle
 * has several servers, the cluster must be saved. Otherwise the client would move on to the next server when the
 * temporary node ends, and another cluster would grant the same locks again. */
static bool is_temporary(const struct dlock *dlock, struct id128 id)
{
        return dev_cluster_is_marked(id) && dlock->servers.wanted_count == 1;
}

/* --- before the handle connects --- */

static int load_cluster(struct dlock *dlock, char problem[STATE_ERROR_BYTES])
{
        dlock->generation = saved_cluster_read_generation(&dlock->servers);

        const int r = saved_cluster_read(&dlock->servers, dlock->generation, &dlock->cluster, problem);
        const bool has_one = r == 0;
        const bool has_several = r == -EXDEV;
        /* For a user who lacks permission, the handle knows its cluster only in memory. */
        const bool has_none = r == -ENOENT || r == -EACCES;

        if (!has_one && !has_several && !has_none)
                return r;

        dlock->cluster_kept = has_one;
        dlock->mixes_clusters = has_several;
        dlock->cluster_read = true;
        return 0;
}

/* Each request calls this, and the first one reads the files. Returns 0 or -errno. */
int identity_load_cluster(struct dlock *dlock)
{
        char problem[STATE_ERROR_BYTES];

        if (dlock->cluster_read)
                return 0;

        const int r = load_cluster(dlock, problem);
        if (r < 0)
                return set_error(dlock, r, "cannot read the cluster id of this user: %s", problem);

        return 0;
}

/* True if different clusters have answered at the handle's addresses. Before it returns true, it reads the files again,
 * because the user may have run "dlockctl forget-cluster" in the meantime. */
bool identity_mixes_clusters(struct dlock *dlock, char problem[STATE_ERROR_BYTES])
{
        if (dlock->mixes_clusters)
                (void)load_cluster(dlock, problem);
        return dlock->mixes_clusters;
}

/* --- when a node accepts the handle --- */

/* Saves the cluster "id" for the address to which the handle is connected. Returns the cluster that the handle must
 * expect. Normally that is "id", even if no file could be written. But if another process of this user has saved a
 * different cluster first, that one is returned. */
static struct id128 save_cluster(struct dlock *dlock, struct id128 id)
{
        struct id128 saved;

        dlock->generation = saved_cluster_read_generation(&dlock->servers);
        if (is_temporary(dlock, id))
                return id;
        if (saved_cluster_add(&dlock->link.address, dlock->generation, id, &saved) < 0)
                return id;

        dlock->cluster_kept = true;
        return saved;
}

/* Returns true if the handle may use the node's cluster "id". A handle that expects none yet adopts this one. */
bool identity_is_cluster(struct dlock *dlock, struct id128 id)
{
        if (id128_is_null(dlock->cluster)) {
                dlock->cluster = save_cluster(dlock, id);
                return id128_equal(dlock->cluster, id);
        }

        if (!id128_equal(dlock->cluster, id))
                return false;

        /* This address may have no file yet, but only the first connection writes one. A later connection may be needed
         * to renew a lease, and must not wait for the disk. */
        const bool is_first_connection = !dlock->was_welcomed;
        if (is_first_connection)
                (void)save_cluster(dlock, id);

        return true;
}

/* --- when a node refuses the handle, because it expects another cluster --- */

/* Versions up to 1.2.0 saved one "legacy cluster" for all addresses. That should not keep a user from trying a
 * temporary cluster. So a handle that no node has accepted yet switches to it. Returns true if it has done so. */
bool identity_accept_dev(struct dlock *dlock, struct id128 id)
{
        if (!is_temporary(dlock, id) || dlock->was_welcomed)
                return false;
        if (!dlock->cluster_kept || !saved_cluster_is_legacy(dlock->cluster))
                return false;

        dlock->cluster = id;
        dlock->cluster_kept = false;
        return true;
}

static bool may_change_cluster(const struct dlock *dlock, struct id128 generation)
{
        const bool has_host_moved = !id128_equal(generation, dlock->generation);

        /* A handle that is renewing a lease or a session always stays with its cluster. */
        if (holds_any(dlock))
                return false;

        /* A cluster that is known only in memory has no file that the user could delete. Only a move changes it. */
        return dlock->cluster_kept || has_host_moved;
}

static void change_cluster(struct dlock *dlock, struct id128 id)
{
        dlock->cluster = id;
        /* min_index is the highest log index that the handle has seen. It means nothing in another cluster's log. */
        dlock->min_index = 0;
}

/* A handle goes from one temporary cluster to the next, but never from or to a real one. */
bool identity_follow_dev(struct dlock *dlock, struct id128 id)
{
        const bool are_both_temporary = is_temporary(dlock, dlock->cluster) && is_temporary(dlock, id);

        /* A saved one was met through a list of servers, and only the user may forget it. */
        if (!are_both_temporary || dlock->cluster_kept || id128_equal(id, dlock->cluster))
                return false;

        change_cluster(dlock, id);
        return true;
}

/* The cluster may have been changed on purpose, so this reads the files again. Returns true if the handle now expects a
 * new cluster, or none. */
bool identity_reread_cluster(struct dlock *dlock)
{
        const struct id128 generation = saved_cluster_read_generation(&dlock->servers);
        struct id128 id = { 0 }; /* stays null if none is saved */
        char problem[STATE_ERROR_BYTES];

        if (!may_change_cluster(dlock, generation))
                return false;

        const int r = saved_cluster_read(&dlock->servers, generation, &id, problem);
        const bool has_one = r == 0;
        const bool never_had_permission = r == -EACCES && !dlock->cluster_kept;
        const bool has_none = r == -ENOENT || never_had_permission;

        /* Any other error does not prove that the user wants a change. */
        if (!has_one && !has_none)
                return false;
        if (id128_equal(id, dlock->cluster))
                return false;

        change_cluster(dlock, id);
        dlock->generation = generation;
        dlock->cluster_kept = has_one;
        return true;
}

/* --- the public functions of dlock.h --- */

int dlock_get_cluster(struct dlock *dlock, char *buffer, size_t size)
{
        char problem[STATE_ERROR_BYTES], text[ID128_TEXT_BYTES];
        struct id128 id;

        if (is_forked(dlock))
                return -ECHILD;
        if (size < ID128_TEXT_BYTES)
                return set_error(dlock, -EINVAL, "buffer too small for a cluster id: expected %d bytes",
                                 ID128_TEXT_BYTES);

        int r = saved_cluster_read(&dlock->servers, saved_cluster_read_generation(&dlock->servers), &id, problem);
        /* The user may have no cluster at the handle's addresses, or several. A handle that has made no request is
         * not tied to a cluster yet. So, as dlock.h promises, it reports the one that was saved last at any address. */
        if ((r == -ENOENT || r == -EXDEV) && !dlock->submitted)
                r = state_read_last_cluster(&id, problem);
        if (r < 0)
                return set_error(dlock, r, "%s", problem);
        (void)memcpy(buffer, id128_format(id, text), ID128_TEXT_BYTES);
        return 0;
}

int dlock_forget_cluster(struct dlock *dlock)
{
        char problem[STATE_ERROR_BYTES];

        if (is_forked(dlock))
                return -ECHILD;
        int r = state_forget(STATE_CLUSTER, problem); /* removes the old single file, and those of all addresses */
        if (r < 0)
                return set_error(dlock, r, "%s", problem);

        change_cluster(dlock, (struct id128){ 0 });
        dlock->cluster_read = true;

        /* The open connection still belongs to the old cluster. Close it, so that the next request begins with a hello
         * that names no cluster. */
        if (dlock->link.state != LINK_NONE) {
                request_requeue_sent(dlock);
                link_close(dlock);
        }
        return 0;
}
