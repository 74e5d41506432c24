/* client_id.c - makes and recognizes the client ids that dlock's own programs use.
 *
 * dlock-web acquires locks for its users, who may give a name for the "holder". The client id is then
 * "web-MACHINE-UID-HOLDER", such as "web-1a2b3c4d-1000-deploy".
 *
 * A client id belongs to the user who uses it first, and another user could take such an id in advance. dlock-web then
 * tries again with a "randomized" id, in which "~" and four random letters replace the dash before the holder:
 * "web-1a2b3c4d-1000~Xy3kdeploy". */
#include "format/client_id.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/os/random.h"
#include "base/parse.h"
#include "base/text.h"

#define REBOOT "reboot-"
#define REBOOT_NODE REBOOT "node-"
#define REDIS "redis-"
#define UNHEALTHY "ill-"
#define WEB "web-"
#define KEY_DIGITS 32
#define MACHINE_DIGITS 8
#define UID_DIGITS_MAX 10
#define HEX "0123456789abcdef"

/* The number of random letters. A user can occupy only a few percent of such ids, so a random one is nearly always
 * free. */
#define RANDOM_LETTERS 4

static bool has_hex_after(const char *client, const char *prefix, size_t digits)
{
        const char *rest = text_after(client, prefix);

        return rest && strspn(rest, HEX) >= digits;
}

bool client_id_is_generated(const char *client)
{
        static const char *const prefixes[] = { WEB, REDIS, REBOOT, REBOOT_NODE };
        struct id128 uuid;

        if (id128_parse(client, &uuid))
                return true;
        for (size_t i = 0; i < ARRAY_SIZE(prefixes); i++)
                if (has_hex_after(client, prefixes[i], 8))
                        return true;
        /* The prefix replaces four of the first eight digits of a UUID, so the length stays the same. */
        return has_hex_after(client, UNHEALTHY, 4) && strlen(client) == ID128_TEXT_BYTES - 1;
}

void client_id_of_hold(bool is_unhealthy, char client[ID128_TEXT_BYTES])
{
        (void)id128_format(id128_random(), client);
        if (is_unhealthy)
                memcpy(client, UNHEALTHY, sizeof(UNHEALTHY) - 1);
}

bool client_id_is_unhealthy(const char *client)
{
        return text_after(client, UNHEALTHY);
}

void client_id_of_redis(char client[CLIENT_ID_BYTES])
{
        (void)snprintf(client, CLIENT_ID_BYTES, REDIS "%016" PRIx64, random_u64());
}

void client_id_of_reboot(enum client_id_reboot source, const char *digits, char client[CLIENT_ID_BYTES])
{
        (void)snprintf(client, CLIENT_ID_BYTES, "%s%.*s", source == REBOOT_BY_KEY ? REBOOT_NODE : REBOOT, KEY_DIGITS,
                       digits);
}

enum client_id_reboot client_id_parse_reboot(const char *client)
{
        if (text_after(client, REBOOT_NODE) && strlen(client) == strlen(REBOOT_NODE) + KEY_DIGITS)
                return REBOOT_BY_KEY;
        return text_after(client, REBOOT) ? REBOOT_BY_MACHINE : REBOOT_NONE;
}

bool client_id_has_key(const char *client, const char *key)
{
        return client_id_parse_reboot(client) == REBOOT_BY_KEY && text_after(key, client + strlen(REBOOT_NODE));
}

/* --- the ids of dlock-web --- */

const char *client_id_of_web(uint32_t machine, char client[CLIENT_ID_BYTES])
{
        (void)snprintf(client, CLIENT_ID_BYTES, WEB "%08" PRIx32, machine);
        return client;
}

bool client_id_is_holder_name(const char *holder)
{
        size_t size = strspn(holder, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-");

        return size > 0 && size <= CLIENT_ID_HOLDER_MAX && !holder[size];
}

const char *client_id_of_holder(uint32_t machine, uint32_t uid, const char *holder, char client[CLIENT_ID_BYTES])
{
        (void)client_id_of_web(machine, client);
        return text_add(client, CLIENT_ID_BYTES, "-%" PRIu32 "%s%s", uid, *holder ? "-" : "", holder);
}

/* Returns "deploy" for "~Xy3kdeploy". Returns NULL if the text does not begin with "~" and enough letters. */
static const char *after_random_letters(const char *text)
{
        const char *letters = text_after(text, "~");

        if (!letters || strlen(letters) < RANDOM_LETTERS)
                return NULL;
        return letters + RANDOM_LETTERS;
}

/* Reads the uid at the beginning of the text. Returns what follows it, or NULL if there is no valid one. */
static const char *parse_uid(const char *text, uint32_t *ret_uid)
{
        const size_t size = MIN(strspn(text, "0123456789"), (size_t)UID_DIGITS_MAX);
        char digits[UID_DIGITS_MAX + 1] = "";
        uint64_t uid;

        (void)memcpy(digits, text, size);
        if (size == 0 || !parse_u64(digits, &uid) || uid > UINT32_MAX)
                return NULL;
        *ret_uid = (uint32_t)uid;
        return text + size;
}

const char *client_id_parse_holder(const char *client, uint32_t *ret_uid)
{
        if (!has_hex_after(client, WEB, MACHINE_DIGITS))
                return NULL;
        const char *uid = text_after(client + strlen(WEB) + MACHINE_DIGITS, "-");
        if (!uid)
                return NULL;
        const char *rest = parse_uid(uid, ret_uid);
        if (!rest)
                return NULL;

        switch (rest[0]) {
        case '\0':
                return "";
        case '-':
                return rest + 1;
        default:
                return after_random_letters(rest);
        }
}

/* Returns the size of the part that names the machine and the user, such as "web-1a2b3c4d-1000". */
static size_t user_part_size(const char *client)
{
        size_t size = strcspn(client, "-");

        for (unsigned part = 0; part < 2 && client[size]; part++) /* skip "-MACHINE", then "-UID" */
                size += 1 + strcspn(client + size + 1, "-~");
        return size;
}

/* Returns "deploy" for "web-1a2b3c4d-1000-deploy", and "" for an id without a holder. */
static const char *holder_part(const char *client)
{
        const char *separator = client + user_part_size(client);

        return *separator ? separator + 1 : "";
}

bool client_id_same_user(const char *client, const char *other)
{
        size_t size = user_part_size(client);

        return size == user_part_size(other) && strncmp(client, other, size) == 0;
}

bool client_id_is_of_user(uint32_t machine, uint32_t uid, const char *client)
{
        char own[CLIENT_ID_BYTES];

        return client_id_same_user(client_id_of_holder(machine, uid, "", own), client);
}

static bool is_randomized(const char *client)
{
        return client[user_part_size(client)] == '~';
}

static bool has_space_for_letters(const char *client)
{
        const size_t size = user_part_size(client) + strlen("~") + RANDOM_LETTERS + strlen(holder_part(client));

        return size <= LIMIT_CLIENT_ID_BYTES;
}

bool client_id_randomize(char client[CLIENT_ID_BYTES])
{
        static const char letters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._";
        size_t size = user_part_size(client);
        char holder[CLIENT_ID_BYTES];
        uint64_t random = random_u64();

        if (is_randomized(client) || !has_space_for_letters(client))
                return false;
        (void)strcpy(holder, holder_part(client));
        client[size++] = '~';
        for (unsigned i = 0; i < RANDOM_LETTERS; i++) {
                client[size++] = letters[random % strlen(letters)];
                random /= strlen(letters);
        }
        (void)strcpy(client + size, holder);
        return true;
}

bool client_id_matches(const char *owner, const char *client)
{
        if (strcmp(owner, client) == 0)
                return true;
        if (!client_id_same_user(owner, client))
                return false;

        const char *owners_holder = after_random_letters(owner + user_part_size(owner));
        return owners_holder && strcmp(owners_holder, holder_part(client)) == 0;
}

bool client_id_is_transient(const char *client)
{
        const char *holder = client_id_parse_holder(client, &(uint32_t){ 0 });

        if (!holder)
                return false;
        if (is_randomized(client))
                return true;

        /* Each user has only one id without a holder, so that is cheap to keep. An id without space for random letters
         * is kept too, because dlock-web would have no other one if another user took it. */
        return holder[0] != '\0' && has_space_for_letters(client);
}
