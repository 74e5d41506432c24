#include "web/settings.h"

#include <errno.h>
#include <string.h>
#include <strings.h>

#include "config/table.h"

#define ITEM_BYTES 256

static bool is_host_name(const char *text)
{
        struct address address = { .kind = ADDRESS_TCP };

        (void)snprintf(address.host, sizeof(address.host), "%s", text);
        return *text != '/' && !strchr(text, ':') && address_is_plain(&address);
}

static bool is_prefix(const char *text)
{
        return strlen(text) < ITEM_BYTES - 1;
}

/* "none", or up to max items. */
static bool read_list(const char *value, char items[][ITEM_BYTES], size_t max, size_t *ret_count,
                      bool (*is_good)(const char *text))
{
        char item[ITEM_BYTES];

        *ret_count = 0;
        if (strcasecmp(value, "none") == 0)
                return true;
        while (ini_list_next(&value, item, sizeof(item))) {
                if (!*item)
                        continue;
                if (*ret_count == max || !is_good(item))
                        return false;
                (void)strcpy(items[(*ret_count)++], item);
        }
        return *ret_count > 0;
}

static bool read_remote(const char *text, void *target)
{
        struct web_settings *settings = target;
        bool all;

        if (!parse_bool(text, &all)) {
                settings->allow_remote = WEB_REMOTE_HEALTH;
                return strcasecmp(text, "health") == 0;
        }
        settings->allow_remote = all ? WEB_REMOTE_YES : WEB_REMOTE_NO;
        return true;
}

static bool read_hosts(const char *text, void *target)
{
        struct web_settings *settings = target;

        return read_list(text, settings->hosts, WEB_HOSTS_MAX, &settings->host_count, is_host_name);
}

static bool read_prefixes(const char *text, void *target)
{
        struct web_settings *settings = target;

        return read_list(text, settings->prefixes, WEB_PREFIXES_MAX, &settings->prefix_count, is_prefix);
}

#define UP_TO(count, items) .expected = "none, or up to " TEXT_OF(count) " " items ", separated by commas"

static const struct value keys[] = {
        { "allow_remote", .expected = "yes, no or health", .parse = read_remote, .section = "web" },
        { "hosts", UP_TO(WEB_HOSTS_MAX, "host names without ports"), .parse = read_hosts, .section = "web" },
        { "locks", UP_TO(WEB_PREFIXES_MAX, "prefixes of lock names"), .parse = read_prefixes, .section = "metrics" },
        { 0 },
};

static bool take_value(void *user, _unused_ unsigned line, const struct value *key, const char *text,
                       char problem[READER_ERROR_BYTES])
{
        char expected[VALUE_EXPECTED_BYTES];

        return value_parse(key, text, user) ||
               ini_refuse(problem, "%s = %.60s: expected %s", key->name, text, value_describe(key, expected));
}

int web_settings_load(struct web_settings *ret_settings, const char *path, bool is_required,
                      char error[READER_ERROR_BYTES])
{
        int r;
        _cleanup_fclose_ FILE *file = ini_open(path, &r, error);

        *ret_settings = (struct web_settings){ 0 };
        if (!file)
                return r == -ENOENT && !is_required ? 0 : r;
        return ini_read_table(file, path, (struct ini_table){ keys, " or ", take_value, ret_settings }, error);
}

static void print_list(FILE *file, const char *key, const char items[][ITEM_BYTES], size_t count)
{
        (void)fprintf(file, "%s = %s", key, count == 0 ? "none" : "");
        for (size_t i = 0; i < count; i++)
                (void)fprintf(file, "%s%s", i > 0 ? ", " : "", items[i]);
        (void)fprintf(file, "\n");
}

void web_settings_print(const struct web_settings *settings, FILE *file)
{
        static const char *const remote[] = { "no", "health", "yes" };

        (void)fprintf(file, "[web]\nallow_remote = %s\n", remote[settings->allow_remote]);
        print_list(file, "hosts", settings->hosts, settings->host_count);
        (void)fprintf(file, "\n[metrics]\n");
        print_list(file, "locks", settings->prefixes, settings->prefix_count);
}
