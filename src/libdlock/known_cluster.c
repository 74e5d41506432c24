/* known_cluster.c - decides which cluster a handle (a struct dlock) may talk to.
 *
 * If a new cluster answered at the address of an old one, it would grant locks that are still held in the old one. So
 * the library writes a file for each user and address, with the id of the cluster that has answered there. A handle may
 * have several addresses. If a cluster is known for one of these addresses, the handle expects that cluster at all its
 * addresses. The usual sockets in /run/dlock count as one address.
 *
 * Root may move this host to another cluster on purpose, but cannot delete the files of all users. Instead, root
 * changes the host's "generation", an id in /etc/dlock/generation.
 *
 * Each file is looked up by a key. For a remote address, the key is just the address. For an address on this host, the
 * key is the address plus the generation. So after the generation has changed, no user finds the old files for this
 * host any more.
 *
 * The handle keeps what it knows in these fields:
 * - cluster: the cluster that it expects. With the null id, it accepts the first one that answers.
 * - cluster_read: it has read the user's files.
 * - cluster_kept: a file names its cluster. Otherwise it knows the cluster only from memory.
 * - was_welcomed: a node has accepted it at some time. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "format/dev_cluster.h"
#include "libdlock/internal.h"

/* Room for an address with its port, a space, and a generation. */
#define KEY_BYTES (LIMIT_ADDRESS_BYTES + 16 + ID128_TEXT_BYTES)

/* --- what the user remembers --- */

static bool is_on_this_host(const struct address *address)
{
        return address->kind == ADDRESS_UNIX || address_is_local(address);
}

/* Shortens "//" and "/./" to "/". It does not resolve symbolic links: if a link leads to another cluster tomorrow, the
 * library must still recognize the address, and notice the change. */
static void simplify_path(char *path)
{
        char *to = path;

        for (const char *from = path; *from; from++) {
                if (strncmp(from, "/./", 3) == 0)
                        from++;
                else if (strncmp(from, "//", 2) != 0)
                        *to++ = *from;
        }
        *to = 0;
}

/* Writes the address as text. All usual sockets in /run/dlock get the same text, "local". So does an address with an
 * empty path, which is how the server "local" is stored. */
static const char *format_address(const struct address *address, char text[KEY_BYTES])
{
        struct address simple = *address;

        simplify_path(simple.host);
        bool is_usual = text_after(simple.host, SERVERS_DIRECTORY "/") && servers_is_usual_socket(simple.host);
        if (*simple.host && !is_usual)
                return address_format(&simple, text);
        (void)snprintf(text, KEY_BYTES, "local");
        return text;
}

static const char *make_key(const struct address *address, struct id128 generation, char key[KEY_BYTES])
{
        char text[ID128_TEXT_BYTES];

        (void)format_address(address, key);
        if (is_on_this_host(address))
                text_add(key, KEY_BYTES, " %s", id128_format(generation, text));
        return key;
}

/* Returns the null id if the host has no generation, or if none of the handle's addresses is on this host. */
static struct id128 read_generation(const struct servers *servers)
{
        for (size_t i = 0; i < servers->wanted_count; i++)
                if (is_on_this_host(&servers->wanted[i]))
                        return state_read_generation();
        return (struct id128){ 0 };
}

/* Up to version 1.2.0, each user had a single file, with one cluster id and no address. The cluster in that old file is
 * called "unplaced". This function reads its id.
 *
 * A handle expects the unplaced cluster if none of the handle's addresses has a file yet. The exception is a handle
 * with an address on this host, if the host has a generation (see recall_cluster).
 *
 * Once the unplaced cluster has answered somewhere, its address is known, and the old file must be ignored. But the old
 * file cannot be deleted, because older programs still read it. So remember_cluster writes a marker file, whose key is
 * the cluster's id. If the marker exists, this function returns -ENOENT. */
static int recall_unplaced(struct id128 *ret_id, char problem[STATE_ERROR_BYTES])
{
        char key[ID128_TEXT_BYTES];
        struct id128 id, marker;
        int r = state_read(STATE_CLUSTER, &id, problem);

        if (r < 0)
                return r;
        if (state_read_cluster(id128_format(id, key), &marker, problem) == 0) {
                (void)snprintf(problem, STATE_ERROR_BYTES, "no cluster is known at these addresses");
                return -ENOENT;
        }
        *ret_id = id;
        return 0;
}

/* Finds the cluster that the user remembers for these servers. That may be the unplaced cluster. Returns 0, an error of
 * state_read, -ENOENT if no cluster is known for them, or -EXDEV if different clusters have answered at them. */
static int recall_cluster(const struct servers *servers, struct id128 generation, struct id128 *ret_id,
                          char problem[STATE_ERROR_BYTES])
{
        const struct address *known = NULL;
        char key[KEY_BYTES], other[KEY_BYTES];
        struct id128 cluster = { 0 }, id;

        for (size_t i = 0; i < servers->wanted_count; i++) {
                const struct address *address = &servers->wanted[i];
                int r = state_read_cluster(make_key(address, generation, key), &id, problem);

                if (r == -ENOENT)
                        continue;
                if (r < 0)
                        return r;
                if (known && !id128_equal(id, cluster)) {
                        (void)snprintf(problem, STATE_ERROR_BYTES,
                                       "%.150s and %.150s have answered for different clusters: name the nodes of one "
                                       "cluster, or run \"dlockctl forget-cluster\" if they are in one now",
                                       format_address(known, other), format_address(address, key));
                        return -EXDEV;
                }
                known = address;
                cluster = id;
        }
        /* No address has a file. Fall back on the single file of older versions, unless root has moved this host to
         * another cluster, which a generation shows. */
        if (!known)
                return id128_is_null(generation) ? recall_unplaced(ret_id, problem) : -ENOENT;
        *ret_id = cluster;
        return 0;
}

/* Records that the cluster "id" has answered at the address to which the handle is connected. Returns the cluster that
 * the handle must expect. Normally that is "id", even if no file could be written. But another process of this user may
 * have recorded a different cluster for the address first. That cluster is then returned. */
static struct id128 remember_cluster(struct dlock *dlock, struct id128 id)
{
        char key[KEY_BYTES], problem[STATE_ERROR_BYTES];
        struct id128 kept, unplaced, marker;

        dlock->generation = read_generation(&dlock->servers);
        /* A cluster of "dlockd --dev" is temporary, so it is not recorded if the handle has only this one server. If
         * the handle has several servers, the cluster must be recorded. Otherwise the client would move on to the next
         * server when the temporary node ends, and another cluster would grant the same locks again. */
        if (dev_cluster_is_marked(id) && dlock->servers.wanted_count == 1)
                return id;
        (void)make_key(&dlock->link.address, dlock->generation, key);
        if (state_read_cluster(key, &kept, problem) < 0 && state_keep_cluster(key, id, &kept, problem) < 0)
                return id;
        dlock->cluster_kept = true;
        /* If this was the unplaced cluster, write the marker file that recall_unplaced looks for. */
        if (recall_unplaced(&unplaced, problem) == 0 && id128_equal(unplaced, kept))
                (void)state_keep_cluster(id128_format(kept, key), kept, &marker, problem);
        return kept;
}

/* --- the handle --- */

/* Reads the user's files, and sets dlock->cluster to the cluster that the handle must expect. cluster_kept says that a
 * file names this cluster. If the files name different clusters for the handle's addresses, it sets mixes_clusters
 * instead. */
static int load_cluster(struct dlock *dlock, char problem[STATE_ERROR_BYTES])
{
        dlock->generation = read_generation(&dlock->servers);
        int r = recall_cluster(&dlock->servers, dlock->generation, &dlock->cluster, problem);
        /* -EACCES is no error: a user who may not read the files just remembers nothing between programs. */
        if (r < 0 && r != -ENOENT && r != -EACCES && r != -EXDEV)
                return r;
        dlock->cluster_kept = r == 0;
        dlock->mixes_clusters = r == -EXDEV;
        dlock->cluster_read = true;
        return 0;
}

int identity_load_cluster(struct dlock *dlock)
{
        char problem[STATE_ERROR_BYTES];
        int r = dlock->cluster_read ? 0 : load_cluster(dlock, problem);

        return r < 0 ? set_error(dlock, r, "cannot read the cluster id of this user: %s", problem) : 0;
}

/* True if different clusters have answered at the handle's addresses. Before it returns true, it reads the files again,
 * because the user may have run "dlockctl forget-cluster" in the meantime. */
bool identity_mixes_clusters(struct dlock *dlock, char problem[STATE_ERROR_BYTES])
{
        if (dlock->mixes_clusters)
                (void)load_cluster(dlock, problem);
        return dlock->mixes_clusters;
}

/* Called when a node has refused the handle, because the handle expects another cluster. Reads the user's files again,
 * because they may have changed. Returns true if the handle now expects a different cluster than before, or none. */
bool identity_reread_cluster(struct dlock *dlock)
{
        struct id128 generation = read_generation(&dlock->servers), id = { 0 };
        char problem[STATE_ERROR_BYTES];

        /* If the handle's cluster was never saved, a missing file does not mean that the user ran "dlockctl
         * forget-cluster". Only a new generation then shows that the cluster was changed on purpose. */
        const bool may_have_changed = dlock->cluster_kept || !id128_equal(generation, dlock->generation);

        /* A handle that is renewing a lease or a session always stays with its cluster. */
        if (holds_any(dlock) || !may_have_changed)
                return false;
        int r = recall_cluster(&dlock->servers, generation, &id, problem);
        /* Some users may not read the files, so their handles never have cluster_kept. Such a handle gets here only if
         * root has moved the host to another cluster, and it must follow. If no cluster is known, "id" stays null, and
         * the handle accepts the next cluster that answers. */
        bool knows_none = r == -ENOENT || (r == -EACCES && !dlock->cluster_kept);
        if ((r < 0 && !knows_none) || id128_equal(id, dlock->cluster))
                return false;
        dlock->cluster = id;
        dlock->generation = generation;
        dlock->cluster_kept = r == 0;
        /* min_index is the highest log index that the handle has seen. It means nothing in another cluster's log. */
        dlock->min_index = 0;
        return true;
}

/* Called when a node of the cluster "id" has refused the handle. The handle may expect another cluster only because of
 * the old file, which names no address (see recall_unplaced). That file should not keep a user from trying "dlockd
 * --dev".
 *
 * So if "id" is such a temporary cluster, the handle expects it in the place of the unplaced one, and the result is
 * true. This is allowed only if the handle has a single address, and no node has accepted the handle yet. */
bool identity_accept_dev(struct dlock *dlock, struct id128 id)
{
        char problem[STATE_ERROR_BYTES];
        struct id128 unplaced;

        if (!dev_cluster_is_marked(id) || dlock->was_welcomed || dlock->servers.wanted_count != 1)
                return false;
        if (!dlock->cluster_kept || recall_unplaced(&unplaced, problem) < 0 || !id128_equal(unplaced, dlock->cluster))
                return false;
        dlock->cluster = id;
        dlock->cluster_kept = false;
        return true;
}

/* True if "id" is the cluster that the handle expects. A handle that expects no cluster yet records "id", and expects
 * it from now on. */
bool identity_is_cluster(struct dlock *dlock, struct id128 id)
{
        /* If the handle expects a cluster already, only its first connection writes a file. A later connection may be
         * needed to renew a lease, and must not wait for the disk. */
        if (id128_is_null(dlock->cluster))
                dlock->cluster = remember_cluster(dlock, id);
        else if (!dlock->was_welcomed && id128_equal(dlock->cluster, id))
                (void)remember_cluster(dlock, id);
        return id128_equal(dlock->cluster, id);
}

int dlock_get_cluster(struct dlock *dlock, char *buffer, size_t size)
{
        char problem[STATE_ERROR_BYTES], text[ID128_TEXT_BYTES];
        struct id128 id;

        if (is_forked(dlock))
                return -ECHILD;
        if (size < ID128_TEXT_BYTES)
                return set_error(dlock, -EINVAL, "buffer too small for a cluster id: expected %d bytes",
                                 ID128_TEXT_BYTES);
        int r = recall_cluster(&dlock->servers, read_generation(&dlock->servers), &id, problem);
        /* These two errors mean that the user knows no cluster at the handle's addresses, or several. If the handle has
         * made no request yet, report the cluster that this user has recorded last, at any address. */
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
        dlock->cluster = (struct id128){ 0 };
        dlock->cluster_read = true;
        dlock->min_index = 0;
        /* The open connection still belongs to the old cluster. Close it, so that the next request begins with a hello
         * that names no cluster. */
        if (dlock->link.state != LINK_NONE) {
                request_requeue_sent(dlock);
                link_close(dlock);
        }
        return 0;
}
