/* identity.c - who the client is. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/os/random.h"
#include "libdlock/internal.h"
#include "libdlock/state.h"

static void set_client(struct dlock *dlock, const struct client_id *client)
{
        dlock->client = *client;
        (void)strcpy(dlock->client_text, client->text);
        dlock->client_known = true;
        dlock->client_assign = false;
}

/* where: what to name when text is not an id. */
static int parse_client(struct dlock *dlock, const char *text, const char *where)
{
        struct client_id client;
        struct id128 uuid;
        char buffer[ID128_TEXT_BYTES];

        if (id128_parse(text, &uuid))
                text = id128_format(uuid, buffer);
        if (!client_id_set(&client, text, strlen(text)))
                return set_error(dlock, -EINVAL, "invalid %s: expected 1 to %d printable ASCII characters without spaces", where,
                                 LIMIT_CLIENT_ID_BYTES);
        set_client(dlock, &client);
        return 0;
}

static int load_kept_client(struct dlock *dlock)
{
        char problem[STATE_ERROR_BYTES], text[ID128_TEXT_BYTES];
        struct client_id client;
        struct id128 id;
        int r;

        r = state_read(STATE_CLIENT, &id, problem);
        if (r == -ENOENT)
                r = state_keep(STATE_CLIENT, id128_random(), &id, problem);
        /* F9: an id belongs to one user on one host, so the advice names both. It has at most 64 bytes. */
        if (r < 0)
                return set_error(dlock, r, "no client id: %.360s; each user on each host needs its own, from --client or this line: "
                                 "export DLOCK_CLIENT=$(id -u)@$(hostname | cut -c-53)", problem);
        (void)client_id_set(&client, id128_format(id, text), ID128_TEXT_BYTES - 1);
        set_client(dlock, &client);
        return 0;
}

int identity_load_client(struct dlock *dlock)
{
        const char *text = secure_getenv("DLOCK_CLIENT");

        if (dlock->client_known || dlock->client_assign)
                return 0;
        if (text && *text)
                return parse_client(dlock, text, "client id in DLOCK_CLIENT");
        return load_kept_client(dlock);
}

int dlock_set_client(struct dlock *dlock, const char *client)
{
        if (is_forked(dlock))
                return -ECHILD;
        if (dlock->submitted)
                return set_error(dlock, -EBUSY, "the client id cannot change after the first request");
        if (!client) {
                dlock->client_known = dlock->client_assign = false;
                return identity_load_client(dlock);
        }
        if (*client)
                return parse_client(dlock, client, "client id");
        dlock->client_known = false;
        dlock->client_assign = true;
        return 0;
}

const char *dlock_get_client(const struct dlock *dlock)
{
        return dlock->client_known ? dlock->client_text : NULL;
}
