#include "web/cluster/client_id.h"

#include <stdio.h>
#include <string.h>
#include <systemd/sd-id128.h>

#include "base/os/random.h"

/* Random once: the id of the machine itself is not for others. */
#define APPLICATION SD_ID128_MAKE(5b, 0c, 3e, 71, d2, 4a, 4f, 8e, 9b, 16, a7, e4, 08, 3d, 62, cf)

/* Of a renamed client id. One user could take a few in a hundred of the possible ids, so a second request nearly always
 * succeeds. */
#define RANDOM_BYTES 4

const char *client_id_for_reads(char client[DLOCK_CLIENT_MAX + 1])
{
        sd_id128_t machine = SD_ID128_NULL;

        (void)sd_id128_get_machine_app_specific(APPLICATION, &machine);
        (void)snprintf(client, DLOCK_CLIENT_MAX + 1, "web-%02x%02x%02x%02x", machine.bytes[0], machine.bytes[1],
                       machine.bytes[2], machine.bytes[3]);
        return client;
}

bool client_id_is_holder_name(const char *holder)
{
        size_t size = strspn(holder, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-");

        return size > 0 && size <= CLIENT_ID_HOLDER_MAX && !holder[size];
}

const char *client_id_of_holder(uid_t uid, const char *holder, char client[DLOCK_CLIENT_MAX + 1])
{
        char host[DLOCK_CLIENT_MAX + 1];

        (void)snprintf(client, DLOCK_CLIENT_MAX + 1, "%.12s-%u%s%.40s", client_id_for_reads(host), (unsigned)uid,
                       *holder ? "-" : "", holder);
        return client;
}

/* Bytes of "web-1a2b3c4d-1000" in a client id that begins so. */
static size_t user_bytes(const char *client)
{
        size_t size = strcspn(client, "-");

        for (unsigned part = 0; part < 2 && client[size]; part++) /* host and user */
                size += 1 + strcspn(client + size + 1, "-~");
        return size;
}

bool client_id_same_user(const char *client, const char *other)
{
        size_t size = user_bytes(client);

        return size == user_bytes(other) && strncmp(client, other, size) == 0;
}

bool client_id_is_of_user(uid_t uid, const char *client)
{
        char own[DLOCK_CLIENT_MAX + 1];

        return client_id_same_user(client_id_of_holder(uid, "", own), client);
}

bool client_id_randomize(char client[DLOCK_CLIENT_MAX + 1])
{
        static const char letters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._";
        size_t size = user_bytes(client);
        char holder[DLOCK_CLIENT_MAX + 1];
        uint64_t random = random_u64();

        if (client[size] == '~' || strlen(client) + !client[size] + RANDOM_BYTES > DLOCK_CLIENT_MAX)
                return false;
        (void)strcpy(holder, client[size] ? client + size + 1 : "");
        client[size++] = '~';
        for (unsigned i = 0; i < RANDOM_BYTES; i++, random /= 64)
                client[size++] = letters[random % 64];
        (void)strcpy(client + size, holder);
        return true;
}

bool client_id_matches(const char *owner, const char *client)
{
        size_t size = user_bytes(client);

        if (strcmp(owner, client) == 0)
                return true;
        return client_id_same_user(owner, client) && owner[size] == '~' && strlen(owner + size) > RANDOM_BYTES &&
               strcmp(owner + size + 1 + RANDOM_BYTES, client[size] ? client + size + 1 : "") == 0;
}
