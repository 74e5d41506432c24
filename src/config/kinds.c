#include "config/kinds.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/cleanup.h"
#include "base/name.h"
#include "base/text.h"
#include "config/reader.h"

/* The member of struct config that a row of keys.c points to. The kind of the row must fit the type of the member. */
#define MEMBER(type, config, key) ((type *)(void *)((char *)(config) + (key)->value.offset))
#define CONST_MEMBER(type, config, key) ((const type *)(const void *)((const char *)(config) + (key)->value.offset))

bool config_refuse(char wrong[CONFIG_WRONG_BYTES], const char *part, const char *why)
{
        (void)snprintf(wrong, CONFIG_WRONG_BYTES, "%.120s%s: %s%s", part, strlen(part) > 120 ? "..." : "", why, *why ? "; " : "");
        return false;
}

/* --- name ---------------------------------------------------------------- */

static bool name_parse(const struct config_key *key, const char *text, struct config *config, char wrong[CONFIG_WRONG_BYTES])
{
        if (!node_name_is_valid(text, strlen(text)))
                return config_refuse(wrong, text, "");
        (void)snprintf(MEMBER(char, config, key), key->value.size, "%s", text);
        return true;
}

const struct config_kind config_kind_name = { name_parse, NULL };

/* --- directory ----------------------------------------------------------- */

/* The state directory that systemd passes, or else the one that it would create for this node. */
static void directory_find(const struct config *config, char directory[sizeof(config->directory)])
{
        const char *given = getenv("STATE_DIRECTORY");

        if (given && *given)
                (void)snprintf(directory, sizeof(config->directory), "%.*s", (int)strcspn(given, ":"), given);   /* systemd.exec(5): a colon separates several */
        else if (config->role == CONFIG_LEADER)
                (void)snprintf(directory, sizeof(config->directory), "/var/lib/dlock/leader");
        else
                (void)snprintf(directory, sizeof(config->directory), "/var/lib/dlock/follower-%u", config->instance);
}

static bool directory_parse(const struct config_key *key, const char *text, struct config *config, char wrong[CONFIG_WRONG_BYTES])
{
        char found[sizeof(config->directory)];
        const char *directory = text;

        if (strcasecmp(text, "auto") == 0) {
                directory_find(config, found);
                directory = found;
                text = "$STATE_DIRECTORY";
        }
        if (directory[0] != '/' || strlen(directory) > CONFIG_DIRECTORY_BYTES_MAX)
                return config_refuse(wrong, text, "");
        if (strstr(directory, " ;") || strstr(directory, " #"))
                return config_refuse(wrong, text, "a space before ';' or '#' begins a comment");   /* config_print writes no quotes */
        (void)strcpy(MEMBER(char, config, key), directory);
        return true;
}

const struct config_kind config_kind_directory = { directory_parse, NULL };

/* --- addresses ----------------------------------------------------------- */

/* The generator copies paths into socket units, where other characters would need escapes. */
static bool path_is_plain(const char *path)
{
        for (; *path; path++)
                if (*path <= ' ' || *path > '~' || strchr("\"'\\,", *path))
                        return false;
        return true;
}

static bool address_take(const struct config_key *key, const char *text, struct address *ret_address, char wrong[CONFIG_WRONG_BYTES])
{
        struct address address;
        const char *why = ini_address(text, key->port, &address);

        if (why)
                return config_refuse(wrong, text, why);
        if (!key->numeric && address.kind == ADDRESS_UNIX)
                return config_refuse(wrong, text, "other hosts cannot reach a socket path");
        if (!key->numeric && address_is_any(&address))
                return config_refuse(wrong, text, "this is not the address of one host");
        if (key->numeric && !address_is_numeric(&address))
                return config_refuse(wrong, text, "");
        if (address.kind == ADDRESS_UNIX && !path_is_plain(address.host))
                return config_refuse(wrong, text, "a socket path here is ASCII without spaces, quotes, backslashes and commas");
        *ret_address = address;
        return true;
}

static bool address_equal(const struct address *a, const struct address *b)
{
        return a->kind == b->kind && a->port == b->port && strcmp(a->host, b->host) == 0;
}

static bool addresses_parse(const struct config_key *key, const char *text, struct config *config, char wrong[CONFIG_WRONG_BYTES])
{
        struct config_addresses list = { .count = 0 };
        struct address address;
        char item[LIMIT_ADDRESS_BYTES];
        bool none = strcasecmp(text, "none") == 0;

        for (const char *cursor = text; !none && ini_list_next(&cursor, item, sizeof(item));) {
                if (!address_take(key, item, &address, wrong))
                        return false;
                for (size_t i = 0; i < list.count; i++)
                        if (address_equal(&list.items[i], &address))
                                return config_refuse(wrong, item, "this address is listed twice");
                if (list.count == key->value.max)
                        return config_refuse(wrong, item, "this is one address too many");
                list.items[list.count++] = address;
        }
        if (!none && list.count == 0)
                return config_refuse(wrong, text, "");
        *MEMBER(struct config_addresses, config, key) = list;
        return true;
}

static void addresses_format(const struct config_key *key, const struct config *config, char text[CONFIG_VALUE_BYTES])
{
        const struct config_addresses *list = CONST_MEMBER(struct config_addresses, config, key);
        char item[LIMIT_ADDRESS_BYTES + 16];

        (void)snprintf(text, CONFIG_VALUE_BYTES, "%s", list->count == 0 ? "none" : "");
        for (size_t i = 0; i < list->count; i++)
                text_add(text, CONFIG_VALUE_BYTES, "%s%s", i == 0 ? "" : ", ", address_format(&list->items[i], item));
}

const struct config_kind config_kind_addresses = { addresses_parse, addresses_format };

static bool is_list(const char *text)
{
        return *text != '/' && strpbrk(text, ",; \t");
}

static bool one_address_parse(const struct config_key *key, const char *text, struct config *config, char wrong[CONFIG_WRONG_BYTES])
{
        struct address address;

        if (is_list(text))
                return config_refuse(wrong, text, "this key takes one address; 0.0.0.0 or [::] stands for all of this host");
        if (!address_take(key, text, &address, wrong))
                return false;
        if (address.kind == ADDRESS_UNIX)
                return config_refuse(wrong, text, "other hosts cannot reach a socket path");
        *MEMBER(struct address, config, key) = address;
        return true;
}

static void one_address_format(const struct config_key *key, const struct config *config, char text[CONFIG_VALUE_BYTES])
{
        (void)address_format(CONST_MEMBER(struct address, config, key), text);
}

const struct config_kind config_kind_address = { one_address_parse, one_address_format };

static bool advertise_parse(const struct config_key *key, const char *text, struct config *config, char wrong[CONFIG_WRONG_BYTES])
{
        struct address address = { .kind = ADDRESS_TCP };
        bool none = strcasecmp(text, "none") == 0;

        if (is_list(text))
                return config_refuse(wrong, text, "this key takes one address");
        if (!none && !address_take(key, text, &address, wrong))
                return false;
        config->has_advertise = !none;
        config->advertise = address;
        return true;
}

static void advertise_format(_unused_ const struct config_key *key, const struct config *config, char text[CONFIG_VALUE_BYTES])
{
        if (config->has_advertise)
                (void)address_format(&config->advertise, text);
        else
                (void)snprintf(text, CONFIG_VALUE_BYTES, "none");
}

const struct config_kind config_kind_advertise = { advertise_parse, advertise_format };

/* --- allow_insecure ------------------------------------------------------ */

static bool insecure_parse(_unused_ const struct config_key *key, const char *text, struct config *config, char wrong[CONFIG_WRONG_BYTES])
{
        bool clients = strcasecmp(text, "clients") == 0, all = false;

        if (!clients && !parse_bool(text, &all))
                return config_refuse(wrong, text, "");
        config->allow_insecure = all;
        config->allow_insecure_clients = all || clients;
        return true;
}

static void insecure_format(_unused_ const struct config_key *key, const struct config *config, char text[CONFIG_VALUE_BYTES])
{
        const char *without_nodes = config->allow_insecure_clients ? "clients" : "no";

        (void)snprintf(text, CONFIG_VALUE_BYTES, "%s", config->allow_insecure ? "yes" : without_nodes);
}

const struct config_kind config_kind_insecure = { insecure_parse, insecure_format };
