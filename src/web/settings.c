/* settings.c - each key has a read_ function, which stores its value, or returns false if that is invalid. */
#include "web/settings.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "config/table.h"

static bool is_host_name(const char *text)
{
        struct address address = { .kind = ADDRESS_TCP };
        const bool is_path = text[0] == '/';
        const bool has_port = strchr(text, ':') != NULL;

        (void)snprintf(address.host, sizeof(address.host), "%s", text);
        return !is_path && !has_port && address_is_plain(&address);
}

/* Any text will do. But one that fills its buffer may have been cut off. */
static bool is_prefix(const char *text)
{
        return strlen(text) < WEB_ITEM_BYTES - 1;
}

/* Reads "none", or items with commas between them. */
static bool read_list(const char *text, bool (*is_valid)(const char *item), struct web_list *list)
{
        char item[WEB_ITEM_BYTES];

        list->count = 0;
        if (strcasecmp(text, "none") == 0)
                return true;

        while (ini_list_next(&text, item, sizeof(item))) {
                if (item[0] == '\0')
                        continue;
                if (list->count == WEB_LIST_MAX || !is_valid(item))
                        return false;

                (void)strcpy(list->items[list->count], item);
                list->count++;
        }
        return list->count > 0;
}

static bool read_remote(const char *text, void *target)
{
        struct web_settings *settings = target;
        bool is_yes;

        if (parse_bool(text, &is_yes))
                settings->allow_remote = is_yes ? WEB_REMOTE_YES : WEB_REMOTE_NO;
        else if (strcasecmp(text, "health") == 0)
                settings->allow_remote = WEB_REMOTE_HEALTH;
        else
                return false;

        return true;
}

static bool read_hosts(const char *text, void *target)
{
        struct web_settings *settings = target;

        return read_list(text, is_host_name, &settings->hosts);
}

static bool read_prefixes(const char *text, void *target)
{
        struct web_settings *settings = target;

        return read_list(text, is_prefix, &settings->prefixes);
}

#define LIST_OF(items) "none, or up to " TEXT_OF(WEB_LIST_MAX) " " items ", separated by commas"
#define LIST_OF_HOSTS LIST_OF("host names without ports")

static const struct value keys[] = {
        { .section = "web", .name = "allow_remote", .parse = read_remote, .expected = "yes, no or health" },
        { .section = "web", .name = "hosts", .parse = read_hosts, .expected = LIST_OF_HOSTS },
        { .section = "metrics",
          .name = "locks",
          .parse = read_prefixes,
          .expected = LIST_OF("prefixes of lock names") },
        { 0 },
};

static bool take_value(void *user, _unused_ unsigned line, const struct value *key, const char *text,
                       char problem[READER_ERROR_BYTES])
{
        char expected[VALUE_EXPECTED_BYTES];

        if (value_parse(key, text, user))
                return true;

        return ini_refuse(problem, "%s = %.60s: expected %s", key->name, text, value_describe(key, expected));
}

int web_settings_load(struct web_settings *ret_settings, const char *path, bool is_required,
                      char error[READER_ERROR_BYTES])
{
        const struct ini_table table = {
                .keys = keys, .before_last = " or ", .take = take_value, .user = ret_settings
        };
        int r;
        _cleanup_fclose_ FILE *file = ini_open(path, &r, error);

        *ret_settings = (struct web_settings){ 0 };
        if (!file)
                return r == -ENOENT && !is_required ? 0 : r;
        return ini_read_table(file, path, table, error);
}

int web_settings_read_variable(struct web_settings *settings, char error[READER_ERROR_BYTES])
{
        const char *text = getenv(WEB_HOSTS_VARIABLE);

        if (!text || text[0] == '\0')
                return 0;
        if (!read_hosts(text, settings)) {
                (void)snprintf(error, READER_ERROR_BYTES, "invalid " WEB_HOSTS_VARIABLE ": expected " LIST_OF_HOSTS);
                return -EINVAL;
        }
        settings->are_hosts_from_variable = true;
        return 0;
}

static void print_list(FILE *file, const char *key, const struct web_list *list)
{
        (void)fprintf(file, "%s = %s", key, list->count == 0 ? "none" : "");
        for (size_t i = 0; i < list->count; i++)
                (void)fprintf(file, "%s%s", i > 0 ? ", " : "", list->items[i]);
        (void)fprintf(file, "\n");
}

void web_settings_print(const struct web_settings *settings, FILE *file)
{
        static const char *const remote[] = {
                [WEB_REMOTE_NO] = "no",
                [WEB_REMOTE_HEALTH] = "health",
                [WEB_REMOTE_YES] = "yes",
        };

        (void)fprintf(file, "[web]\nallow_remote = %s\n", remote[settings->allow_remote]);
        print_list(file, "hosts", &settings->hosts);
        (void)fprintf(file, "\n[metrics]\n");
        print_list(file, "locks", &settings->prefixes);
}
