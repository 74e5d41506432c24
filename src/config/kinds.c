#include "config/kinds.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/cleanup.h"
#include "base/diag.h"
#include "base/name.h"
#include "config/reader.h"

/* The member of struct config that a row of keys.c points to. The kind of the row must fit the type of the member. */
#define MEMBER(type, config, key) ((type *)(void *)((char *)(config) + (key)->offset))
#define CONST_MEMBER(type, config, key) ((const type *)(const void *)((const char *)(config) + (key)->offset))

/* Shows the wrong part of a value, and the reason if the accepted values do not make it clear. Returns false. */
static bool refuse(char wrong[CONFIG_WRONG_BYTES], const char *part, const char *why)
{
        (void)snprintf(wrong, CONFIG_WRONG_BYTES, "%.120s%s: %s%s", part, strlen(part) > 120 ? "..." : "", why, *why ? "; " : "");
        return false;
}

/* --- name ---------------------------------------------------------------- */

static bool name_parse(const struct config_key *key, const char *text, struct config *config, char wrong[CONFIG_WRONG_BYTES])
{
        if (!node_name_is_valid(text, strlen(text)))
                return refuse(wrong, text, "");
        (void)snprintf(MEMBER(char, config, key), key->size, "%s", text);
        return true;
}

static void text_format(const struct config_key *key, const struct config *config, char text[CONFIG_VALUE_BYTES])
{
        (void)snprintf(text, CONFIG_VALUE_BYTES, "%s", CONST_MEMBER(char, config, key));
}

static void name_describe(_unused_ const struct config_key *key, char text[256])
{
        (void)snprintf(text, 256, "1 to %d letters, digits, '.', '_' and '-'", LIMIT_NODE_NAME_BYTES);
}

const struct config_kind config_kind_name = { name_parse, text_format, name_describe };

/* --- directory ----------------------------------------------------------- */

/* SQLite accepts file names of up to 512 bytes, and appends suffixes to that of the database. */
#define DIRECTORY_BYTES_MAX 480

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
        if (directory[0] != '/' || strlen(directory) > DIRECTORY_BYTES_MAX)
                return refuse(wrong, text, "");
        if (strstr(directory, " ;") || strstr(directory, " #"))
                return refuse(wrong, text, "a space before ';' or '#' begins a comment");   /* config_print writes no quotes */
        (void)strcpy(MEMBER(char, config, key), directory);
        return true;
}

static void directory_describe(_unused_ const struct config_key *key, char text[256])
{
        (void)snprintf(text, 256, "auto, or an absolute path of up to %d bytes", DIRECTORY_BYTES_MAX);
}

const struct config_kind config_kind_directory = { directory_parse, text_format, directory_describe };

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
                return refuse(wrong, text, why);
        if (!key->numeric && address.kind == ADDRESS_UNIX)
                return refuse(wrong, text, "other hosts cannot reach a socket path");
        if (!key->numeric && address_is_any(&address))
                return refuse(wrong, text, "this is not the address of one host");
        if (key->numeric && !address_is_numeric(&address))
                return refuse(wrong, text, "");
        if (address.kind == ADDRESS_UNIX && !path_is_plain(address.host))
                return refuse(wrong, text, "a socket path here is ASCII without spaces, quotes, backslashes and commas");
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
                                return refuse(wrong, item, "this address is there twice");
                if (list.count == key->maximum)
                        return refuse(wrong, item, "this is one address too many");
                list.items[list.count++] = address;
        }
        if (!none && list.count == 0)
                return refuse(wrong, text, "");
        *MEMBER(struct config_addresses, config, key) = list;
        return true;
}

static void addresses_format(const struct config_key *key, const struct config *config, char text[CONFIG_VALUE_BYTES])
{
        const struct config_addresses *list = CONST_MEMBER(struct config_addresses, config, key);
        char item[LIMIT_ADDRESS_BYTES + 16];
        size_t used = 0;

        (void)snprintf(text, CONFIG_VALUE_BYTES, "none");
        for (size_t i = 0; i < list->count; i++)
                used += (size_t)snprintf(text + used, CONFIG_VALUE_BYTES - used, "%s%s", i == 0 ? "" : ", ", address_format(&list->items[i], item));
}

static void addresses_describe(const struct config_key *key, char text[256])
{
        (void)snprintf(text, 256, "none, or up to %u %s, separated by commas", (unsigned)key->maximum,
                       key->numeric ? "socket paths and numeric addresses" : "host names or addresses");
}

const struct config_kind config_kind_addresses = { addresses_parse, addresses_format, addresses_describe };

static bool is_list(const char *text)
{
        return *text != '/' && strpbrk(text, ",; \t");
}

static bool one_address_parse(const struct config_key *key, const char *text, struct config *config, char wrong[CONFIG_WRONG_BYTES])
{
        struct address address;

        if (is_list(text))
                return refuse(wrong, text, "this key takes one address; 0.0.0.0 or [::] stands for all of this host");
        if (!address_take(key, text, &address, wrong))
                return false;
        if (address.kind == ADDRESS_UNIX)
                return refuse(wrong, text, "other hosts cannot reach a socket path");
        *MEMBER(struct address, config, key) = address;
        return true;
}

static void one_address_format(const struct config_key *key, const struct config *config, char text[CONFIG_VALUE_BYTES])
{
        (void)address_format(CONST_MEMBER(struct address, config, key), text);
}

static void one_address_describe(const struct config_key *key, char text[256])
{
        (void)snprintf(text, 256, "a numeric address, such as 127.0.0.1:%u", (unsigned)key->port);
}

const struct config_kind config_kind_address = { one_address_parse, one_address_format, one_address_describe };

static bool advertise_parse(const struct config_key *key, const char *text, struct config *config, char wrong[CONFIG_WRONG_BYTES])
{
        struct address address = { .kind = ADDRESS_TCP };
        bool none = strcasecmp(text, "none") == 0;

        if (is_list(text))
                return refuse(wrong, text, "this key takes one address");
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

static void advertise_describe(_unused_ const struct config_key *key, char text[256])
{
        (void)snprintf(text, 256, "none, or a host name or address");
}

const struct config_kind config_kind_advertise = { advertise_parse, advertise_format, advertise_describe };

/* --- choices ------------------------------------------------------------- */

static bool word_find(const struct config_key *key, const char *text, unsigned *ret_index)
{
        for (unsigned i = 0; key->words[i]; i++)
                if (strcasecmp(key->words[i], text) == 0) {
                        *ret_index = i;
                        return true;
                }
        return false;
}

static void words_describe(const struct config_key *key, char text[256])
{
        size_t used = 0;

        for (size_t i = 0; key->words[i]; i++)
                used += (size_t)snprintf(text + used, 256 - used, "%s%s", i == 0 ? "" : key->words[i + 1] ? ", " : " or ", key->words[i]);
}

static bool flag_parse(const struct config_key *key, const char *text, struct config *config, char wrong[CONFIG_WRONG_BYTES])
{
        return parse_bool(text, MEMBER(bool, config, key)) || refuse(wrong, text, "");
}

static void flag_format(const struct config_key *key, const struct config *config, char text[CONFIG_VALUE_BYTES])
{
        (void)snprintf(text, CONFIG_VALUE_BYTES, "%s", *CONST_MEMBER(bool, config, key) ? "yes" : "no");
}

static void flag_describe(_unused_ const struct config_key *key, char text[256])
{
        (void)snprintf(text, 256, "yes or no");
}

const struct config_kind config_kind_flag = { flag_parse, flag_format, flag_describe };

static bool choice_parse(const struct config_key *key, const char *text, struct config *config, char wrong[CONFIG_WRONG_BYTES])
{
        unsigned index;

        if (!word_find(key, text, &index))
                return refuse(wrong, text, "");
        *MEMBER(bool, config, key) = index == 1;
        return true;
}

static void choice_format(const struct config_key *key, const struct config *config, char text[CONFIG_VALUE_BYTES])
{
        (void)snprintf(text, CONFIG_VALUE_BYTES, "%s", key->words[*CONST_MEMBER(bool, config, key) ? 1 : 0]);
}

const struct config_kind config_kind_choice = { choice_parse, choice_format, words_describe };

static bool level_parse(const struct config_key *key, const char *text, struct config *config, char wrong[CONFIG_WRONG_BYTES])
{
        unsigned index;

        if (!word_find(key, text, &index))
                return refuse(wrong, text, "");
        *MEMBER(unsigned, config, key) = DIAG_ERROR + index;
        return true;
}

static void level_format(const struct config_key *key, const struct config *config, char text[CONFIG_VALUE_BYTES])
{
        (void)snprintf(text, CONFIG_VALUE_BYTES, "%s", key->words[*CONST_MEMBER(unsigned, config, key) - DIAG_ERROR]);
}

const struct config_kind config_kind_level = { level_parse, level_format, words_describe };

/* --- numbers ------------------------------------------------------------- */

static void number_store(const struct config_key *key, uint64_t value, struct config *config)
{
        if (key->size == sizeof(uint64_t))
                *MEMBER(uint64_t, config, key) = value;
        else
                *MEMBER(unsigned, config, key) = (unsigned)value;
}

static bool number_parse(const struct config_key *key, const char *text, struct config *config, char wrong[CONFIG_WRONG_BYTES])
{
        uint64_t value;

        if (!parse_u64(text, &value) || value < key->minimum || value > key->maximum)
                return refuse(wrong, text, "");
        number_store(key, value, config);
        return true;
}

static void number_format(const struct config_key *key, const struct config *config, char text[CONFIG_VALUE_BYTES])
{
        uint64_t value = key->size == sizeof(uint64_t) ? *CONST_MEMBER(uint64_t, config, key) : *CONST_MEMBER(unsigned, config, key);

        (void)snprintf(text, CONFIG_VALUE_BYTES, "%llu", (unsigned long long)value);
}

static void number_describe(const struct config_key *key, char text[256])
{
        (void)snprintf(text, 256, "a number from %llu to %llu", (unsigned long long)key->minimum, (unsigned long long)key->maximum);
}

const struct config_kind config_kind_number = { number_parse, number_format, number_describe };

static const char *duration_print(uint64_t ms, char text[32])
{
        bool seconds = ms > 0 && ms % 1000 == 0;

        (void)snprintf(text, 32, "%llu%s", (unsigned long long)(seconds ? ms / 1000 : ms), seconds ? "s" : "ms");
        return text;
}

static bool duration_parse(const struct config_key *key, const char *text, struct config *config, char wrong[CONFIG_WRONG_BYTES])
{
        uint64_t ms;

        if (!parse_duration_ms(text, &ms) || ms < key->minimum || ms > key->maximum)
                return refuse(wrong, text, "");
        number_store(key, ms, config);
        return true;
}

static void duration_format(const struct config_key *key, const struct config *config, char text[CONFIG_VALUE_BYTES])
{
        (void)duration_print(*CONST_MEMBER(uint64_t, config, key), text);
}

static void duration_describe(const struct config_key *key, char text[256])
{
        char minimum[32], maximum[32];

        (void)snprintf(text, 256, "a duration from %s to %s", duration_print(key->minimum, minimum), duration_print(key->maximum, maximum));
}

const struct config_kind config_kind_duration = { duration_parse, duration_format, duration_describe };
