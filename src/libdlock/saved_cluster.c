/* saved_cluster.c - makes the key of an address, and reads and writes the cluster under it. */
#include "libdlock/saved_cluster.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/text.h"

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
        if (simple.host[0] != '\0' && !is_usual)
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

struct id128 saved_cluster_read_generation(const struct servers *servers)
{
        for (size_t i = 0; i < servers->wanted_count; i++)
                if (is_on_this_host(&servers->wanted[i]))
                        return state_read_generation();
        return (struct id128){ 0 };
}

/* --- the legacy cluster --- */

/* Returns -ENOENT if there is none, or if it is retired. */
static int read_legacy_cluster(struct id128 *ret_id, char problem[STATE_ERROR_BYTES])
{
        char key[ID128_TEXT_BYTES];
        struct id128 id, marker;
        int r = state_read(STATE_CLUSTER, &id, problem);

        if (r < 0)
                return r;

        const bool is_retired = state_read_cluster(id128_format(id, key), &marker, problem) == 0;
        if (is_retired) {
                (void)snprintf(problem, STATE_ERROR_BYTES, "no cluster is known at these addresses");
                return -ENOENT;
        }
        *ret_id = id;
        return 0;
}

bool saved_cluster_is_legacy(struct id128 id)
{
        char problem[STATE_ERROR_BYTES];
        struct id128 legacy;

        return read_legacy_cluster(&legacy, problem) == 0 && id128_equal(legacy, id);
}

static void retire_legacy_cluster(struct id128 id)
{
        char key[ID128_TEXT_BYTES], problem[STATE_ERROR_BYTES];
        struct id128 marker;

        (void)state_keep_cluster(id128_format(id, key), id, &marker, problem);
}

/* --- reading and saving --- */

static void describe_conflict(const struct address *one, const struct address *other, char problem[STATE_ERROR_BYTES])
{
        char one_text[KEY_BYTES], other_text[KEY_BYTES];

        (void)snprintf(problem, STATE_ERROR_BYTES,
                       "%.150s and %.150s have answered for different clusters: name the nodes of one "
                       "cluster, or run \"dlockctl forget-cluster\" if they are in one now",
                       format_address(one, one_text), format_address(other, other_text));
}

int saved_cluster_read(const struct servers *servers, struct id128 generation, struct id128 *ret_id,
                       char problem[STATE_ERROR_BYTES])
{
        const struct address *found_at = NULL;
        struct id128 found = { 0 };

        for (size_t i = 0; i < servers->wanted_count; i++) {
                const struct address *address = &servers->wanted[i];
                char key[KEY_BYTES];
                struct id128 id;

                const int r = state_read_cluster(make_key(address, generation, key), &id, problem);
                if (r == -ENOENT)
                        continue;
                if (r < 0)
                        return r;

                if (found_at && !id128_equal(id, found)) {
                        describe_conflict(found_at, address, problem);
                        return -EXDEV;
                }
                found_at = address;
                found = id;
        }

        if (found_at) {
                *ret_id = found;
                return 0;
        }

        /* A host with a generation has moved since the time of the legacy cluster. */
        if (!id128_is_null(generation))
                return -ENOENT;

        return read_legacy_cluster(ret_id, problem);
}

int saved_cluster_add(const struct address *address, struct id128 generation, struct id128 id, struct id128 *ret_saved)
{
        char key[KEY_BYTES], problem[STATE_ERROR_BYTES];
        struct id128 saved;

        int r = state_read_cluster(make_key(address, generation, key), &saved, problem);
        if (r < 0)
                r = state_keep_cluster(key, id, &saved, problem); /* if two processes race, both get the same id */
        if (r < 0)
                return r;

        if (saved_cluster_is_legacy(saved))
                retire_legacy_cluster(saved);

        *ret_saved = saved;
        return 0;
}
