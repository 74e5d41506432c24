#include "settings.h"

#include <errno.h>
#include <stdio.h>

#include "base/limits.h"
#include "config/table.h"
#include "dlock.h"

static bool take_window(const char *value, void *target)
{
        struct settings *settings = target;

        return window_parse(value, &settings->window);
}

#define IN(member) .section = "reboot", VALUE_IN(struct settings, member)

static const struct value keys[] = {
        { "hosts", VALUE_NUMBER, IN(hosts), 1, DLOCK_SLOTS_MAX },
        { "window", VALUE_OWN, IN(window), .expected = WINDOW_EXPECTED, .parse = take_window },
        { "patience", VALUE_DURATION, IN(patience_ms), 1, UINT64_MAX, "a time such as 30min" },
        { "lock", VALUE_TEXT, IN(lock), 1, DLOCK_NAME_MAX, "the name of a lock" },
        { 0 },
};

static bool take_value(void *user, _unused_ unsigned line, const struct value *key, const char *text,
                       char problem[READER_ERROR_BYTES])
{
        char expected[VALUE_EXPECTED_BYTES];

        return value_parse(key, text, user) ||
               ini_refuse(problem, "invalid %s \"%.60s\": expected %s", key->name, text, value_describe(key, expected));
}

int reboot_settings_load(const char *path, struct settings *ret_settings, char error[SETTINGS_ERROR_BYTES])
{
        struct settings settings = { .lock = "reboot", .hosts = 1, .patience_ms = LIMIT_REBOOT_PATIENCE_MS };
        int r;
        _cleanup_fclose_ FILE *file = ini_open(path, &r, error);

        if (!file && r != -ENOENT)
                return r;
        r = file ? ini_read_table(file, path, (struct ini_table){ keys, " or ", take_value, &settings }, error) : 0;
        if (r == 0)
                *ret_settings = settings;
        return r;
}
