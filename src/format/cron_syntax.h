/* cron_syntax.h - reads the text of a schedule, as in Debian's crontab(5). calendar.h finds its due times.
 *
 *     schedule = [CRON_TZ=ZONE] (nickname | field field field field field)    CRON_TZ=Europe/Paris @daily
 *     field    = item[,item]...                                               mon-wed,sat
 *     item     = VALUE | range[/STEP]                                         8-18/2
 *     range    = * | VALUE-VALUE
 *
 * Each field becomes a set of bits: the hours "8-18/2" set the bits 8, 10, 12, 14, 16 and 18. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CALENDAR_TEXT_BYTES 256
#define CALENDAR_PROBLEM_BYTES 200
#define CALENDAR_ZONE_WORD "CRON_TZ="
#define CALENDAR_ZONE_BYTES 64

enum calendar_field {
        CALENDAR_MINUTE,
        CALENDAR_HOUR,
        CALENDAR_DAY,
        CALENDAR_MONTH,
        CALENDAR_WEEKDAY,
        CALENDAR_FIELDS,
};

struct calendar {
        char text[CALENDAR_TEXT_BYTES];     /* as it was given, with one space between the fields */
        uint64_t values[CALENDAR_FIELDS];   /* a bit for each value that matches; Sunday is 0 */
        bool has_star[CALENDAR_FIELDS];     /* the field begins with "*" */
        char own_zone[CALENDAR_ZONE_BYTES]; /* of CRON_TZ=; "": /etc/localtime */
        const char *zone;                   /* a value for TZ that overrides own_zone; normally NULL */
};

/* Returns false if the text is malformed. "problem" then names the field that is wrong, in one line. */
bool cron_syntax_parse(const char *text, struct calendar *ret_calendar, char problem[CALENDAR_PROBLEM_BYTES]);
/* Returns true if the text begins with a word of this size that can be the name of a time zone. */
bool cron_syntax_is_zone(const char *text, size_t size);
