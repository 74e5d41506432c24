/* history_since.c - the times that "dlockctl history --since" takes. */
#include <string.h>
#include <time.h>

#include "base/os/clock.h"
#include "base/parse.h"
#include "locks.h"

/* "2h", and as for journalctl "-2h" or "2h ago". */
static bool parse_age(const char *text, uint64_t *ret_ms)
{
        size_t size = strlen(text);

        if (*text == '-')
                return parse_duration_ms(text + 1, ret_ms);
        if (size > 4 && strcmp(text + size - 4, " ago") == 0)
                size -= 4;
        return size < 64 && parse_duration_ms(phrase("%.*s", (int)size, text), ret_ms);
}

/* Local time. Without a date it is of today, and without a time it is midnight. */
static bool parse_moment(const char *text, time_t now, time_t *ret_time)
{
        static const char *const formats[] = {
                "%Y-%m-%d %H:%M:%S", "%Y-%m-%dT%H:%M:%S", "%Y-%m-%d %H:%M", "%Y-%m-%dT%H:%M",
                "%Y-%m-%d",          "%H:%M:%S",          "%H:%M",          "today",
                "yesterday"
        };
        bool is_yesterday = strcmp(text, "yesterday") == 0;

        for (size_t i = 0; i < ARRAY_SIZE(formats); i++) {
                struct tm fields;

                (void)localtime_r(&now, &fields);
                fields.tm_hour = fields.tm_min = fields.tm_sec = 0;
                fields.tm_isdst = -1;
                const char *end = strptime(text, formats[i], &fields);
                if (!end || *end)
                        continue;
                const int month = fields.tm_mon;
                fields.tm_mday -= is_yesterday;
                *ret_time = mktime(&fields);
                return is_yesterday || fields.tm_mon == month; /* there is no 30th of February */
        }
        return false;
}

bool history_parse_since(const char *text, uint64_t *ret_wall_ms)
{
        uint64_t now_ms = clock_wall_ms(), age_ms, since_ms;
        time_t moment;

        if (parse_age(text, &age_ms))
                since_ms = now_ms - MIN(age_ms, now_ms);
        else if (parse_moment(text, (time_t)(now_ms / 1000), &moment))
                since_ms = moment > 0 ? (uint64_t)moment * 1000 : 0;
        else
                return false;
        /* 0 would mean that --since was not given. */
        *ret_wall_ms = MAX(since_ms, (uint64_t)1);
        return true;
}
