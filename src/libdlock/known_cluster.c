/* known_cluster.c - decides which cluster a handle (a struct dlock) may talk to.
 *
 * If a new cluster answered at the address of an old one, it would grant locks that are still held in the old one.
 * So the library saves the id of the first cluster that answers at an address, in a file of the user. A handle that
 * has this address then expects that cluster, at all its addresses.
 *
 * There are two ways to change the cluster on purpose. A user can delete these files with "dlockctl forget-cluster".
 * And root can move the whole host to another cluster, which changes the host's "generation", an id in
 * /etc/dlock/generation. The generation is part of the key under which an address on this host is saved. So after a
 * move, no user finds the old files any more.
 *
 * The handle has these fields:
 * - cluster: the cluster that it expects. With the null id, it accepts the first one that answers.
 * - cluster_read: it has read the user's files.
 * - cluster_kept: its cluster is saved in a file, and not only known in memory.
 * - was_welcomed: a node has accepted it at some time. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "format/dev_cluster.h"
#include "libdlock/internal.h"

/* Room for an address with its port, a space, and a generation. */
#define KEY_BYTES (LIMIT_ADDRESS_BYTES + 16 + ID128_TEXT_BYTES)

/* --- the key of an address --- */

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

/* --- the legacy cluster --- */

/* Up to version 1.2.0, each user had a single file, with a cluster id but no address. This "legacy cluster" is
 * expected at any address, until it has answered at one and is saved there. The old file must be ignored from then
 * on, but older programs still need it. So a marker file, whose key is the cluster's id, retires it.
 *
 * This reads the legacy cluster. It returns -ENOENT if there is none, or if it is retired. */
static int read_legacy_cluster(struct id128 *ret_id, char problem[STATE_ERROR_BYTES])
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

static bool is_legacy_cluster(struct id128 id)
{
        char problem[STATE_ERROR_BYTES];
        struct id128 legacy;

        return read_legacy_cluster(&legacy, problem) == 0 && id128_equal(legacy, id);
}

/* Called when a node of the cluster "id" has refused the handle. The legacy cluster should not keep a user from trying
 * the temporary cluster of "dlockd --dev". So a new handle with a single address switches from the former to the
 * latter. Returns true if it has done so. */
bool identity_accept_dev(struct dlock *dlock, struct id128 id)
{
        if (!dev_cluster_is_marked(id) || dlock->was_welcomed || dlock->servers.wanted_count != 1)
                return false;
        if (!dlock->cluster_kept || !is_legacy_cluster(dlock->cluster))
                return false;
        dlock->cluster = id;
        dlock->cluster_kept = false;
        return true;
}

/* --- reading and saving --- */

/* Reads the cluster that is saved for these servers. Returns 0, -ENOENT if there is none, -EXDEV if their addresses
 * have different clusters, or the error of a file. */
static int read_saved_cluster(const struct servers *servers, struct id128 generation, struct id128 *ret_id,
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
        /* If no address has a file, the legacy cluster applies. But a host with a generation has moved since then. */
        if (!known)
                return id128_is_null(generation) ? read_legacy_cluster(ret_id, problem) : -ENOENT;
        *ret_id = cluster;
        return 0;
}

/* Saves the cluster "id" for the address to which the handle is connected. Returns the cluster that the handle must
 * expect. Normally that is "id", even if no file could be written. But if another process of this user has saved a
 * different cluster first, that one is returned. */
static struct id128 save_cluster(struct dlock *dlock, struct id128 id)
{
        char key[KEY_BYTES], problem[STATE_ERROR_BYTES];
        struct id128 saved, marker;

        dlock->generation = read_generation(&dlock->servers);
        /* A cluster of "dlockd --dev" is temporary, so it is not saved if the handle has only this one server. If
         * the handle has several servers, the cluster must be saved. Otherwise the client would move on to the next
         * server when the temporary node ends, and another cluster would grant the same locks again. */
        if (dev_cluster_is_marked(id) && dlock->servers.wanted_count == 1)
                return id;
        (void)make_key(&dlock->link.address, dlock->generation, key);
        if (state_read_cluster(key, &saved, problem) < 0 && state_keep_cluster(key, id, &saved, problem) < 0)
                return id;
        dlock->cluster_kept = true;
        /* The legacy cluster has an address now, so write the marker that retires the old file. */
        if (is_legacy_cluster(saved))
                (void)state_keep_cluster(id128_format(saved, key), saved, &marker, problem);
        return saved;
}

/* --- the handle --- */

/* Sets the cluster that the handle expects from the user's files. If they name different clusters for the handle's
 * addresses, this sets mixes_clusters instead. */
static int load_cluster(struct dlock *dlock, char problem[STATE_ERROR_BYTES])
{
        dlock->generation = read_generation(&dlock->servers);
        int r = read_saved_cluster(&dlock->servers, dlock->generation, &dlock->cluster, problem);
        /* -EACCES is no error: for a user who lacks permission, the handle knows its cluster only in memory. */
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

/* Called when a node has refused the handle, because the handle expects another cluster. The cluster may have been
 * changed on purpose, so this reads the files again. Returns true if the handle now expects a new cluster, or none. */
bool identity_reread_cluster(struct dlock *dlock)
{
        struct id128 generation = read_generation(&dlock->servers), id = { 0 };
        const bool has_host_moved = !id128_equal(generation, dlock->generation);
        char problem[STATE_ERROR_BYTES];

        /* A handle that is renewing a lease or a session always stays with its cluster. */
        if (holds_any(dlock))
                return false;
        /* A cluster that is known only in memory has no file that the user could delete. Only a move changes it. */
        if (!dlock->cluster_kept && !has_host_moved)
                return false;

        const int r = read_saved_cluster(&dlock->servers, generation, &id, problem);
        /* Two errors just mean that no cluster is saved: there is no file, or the user has lacked permission all along.
         * "id" then stays null, so the handle accepts the next cluster that answers. */
        const bool is_conclusive = r == 0 || r == -ENOENT || (r == -EACCES && !dlock->cluster_kept);
        if (!is_conclusive || id128_equal(id, dlock->cluster))
                return false;
        dlock->cluster = id;
        dlock->generation = generation;
        dlock->cluster_kept = r == 0;
        /* min_index is the highest log index that the handle has seen. It means nothing in another cluster's log. */
        dlock->min_index = 0;
        return true;
}

/* Called when a node of the cluster "id" has accepted the handle. A handle that expects no cluster yet adopts this
 * one, and saves it. Returns true if "id" is then the expected cluster. */
bool identity_is_cluster(struct dlock *dlock, struct id128 id)
{
        /* If the handle expects a cluster already, only its first connection writes a file. A later connection may be
         * needed to renew a lease, and must not wait for the disk. */
        if (id128_is_null(dlock->cluster))
                dlock->cluster = save_cluster(dlock, id);
        else if (!dlock->was_welcomed && id128_equal(dlock->cluster, id))
                (void)save_cluster(dlock, id);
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
        int r = read_saved_cluster(&dlock->servers, read_generation(&dlock->servers), &id, problem);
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
