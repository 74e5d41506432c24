#include "settings.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/limits.h"
#include "config/table.h"
#include "dlock.h"

#define MINUTES_OF_DAY (24 * 60)

/* Takes "HH:MM" off the text. */
static bool take_minute(const char **text, unsigned *ret_minute)
{
        const char *digits = *text;

        if (strspn(digits, "0123456789") != 2 || digits[2] != ':' || strspn(digits + 3, "0123456789") != 2)
                return false;
        *ret_minute = (unsigned)((digits[0] - '0') * 10 + digits[1] - '0') * 60 +
                      (unsigned)((digits[3] - '0') * 10 + digits[4] - '0');
        *text += 5;
        return digits[3] < '6' && *ret_minute < MINUTES_OF_DAY;
}

static bool take_window(const char *value, void *target)
{
        struct settings *settings = target;

        settings->has_window = strcasecmp(value, "any") != 0;
        if (!settings->has_window)
                return true;
        if (!take_minute(&value, &settings->window_begin) || *value++ != '-')
                return false;
        return take_minute(&value, &settings->window_end) && !*value && settings->window_begin != settings->window_end;
}

#define IN(member) .section = "reboot", VALUE_IN(struct settings, member)

static const struct value keys[] = {
        { "hosts", VALUE_NUMBER, IN(hosts), 1, DLOCK_SLOTS_MAX },
        { "window", VALUE_OWN, IN(has_window), .expected = "a time of the day such as 02:00-05:00, or any",
          .parse = take_window },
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

bool reboot_window_is_open(const struct settings *settings, unsigned minute)
{
        if (!settings->has_window)
                return true;
        if (settings->window_begin < settings->window_end)
                return minute >= settings->window_begin && minute < settings->window_end;
        return minute >= settings->window_begin || minute < settings->window_end;
}
