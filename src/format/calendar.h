/* calendar.h - the due times of a schedule that is written as in Debian's crontab(5).
 *
 * A struct calendar is a parsed schedule. For each of the five fields, "values" has a bit for each value that matches,
 * and "has_star" says whether the field begins with "*".
 *
 * Times are seconds since 1970. A schedule may begin with its zone, as in "CRON_TZ=Europe/Paris @daily". Otherwise the
 * zone is that of /etc/localtime, whatever TZ says.
 *
 * Daylight saving time makes the local clock skip or repeat some times. If the minute or the hour begins with "*", the
 * schedule is simply due whenever the clock shows a matching time. Any other schedule has fixed times of day. A
 * repeated 02:30 is then due only the first time, and a skipped 02:30 is due at 03:00. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/due.h"
#include "format/cron_syntax.h"

/* Returns false if the text is malformed, or the schedule never matches. "problem" then says so in one line, unless it
 * is NULL. */
bool calendar_parse(const char *text, struct calendar *ret_calendar, char problem[CALENDAR_PROBLEM_BYTES]);
/* Returns false if this host lacks the zone, so its due times would be those of UTC. "" is the zone of the host. */
bool calendar_check_zone(const char *zone, char problem[CALENDAR_PROBLEM_BYTES]);

/* The first due time after time_s, and the last one up to time_s. 0: there is none after 1970, or within 41 years. */
int64_t calendar_next(const struct calendar *calendar, int64_t time_s);
int64_t calendar_latest(const struct calendar *calendar, int64_t time_s);

/* The two texts are equal, or they are two spellings of one schedule. */
bool calendar_same_schedule(const char *one, const char *other);
/* True if the schedule is the same on all days, and a shift by these minutes gives the same due times. For example, two
 * hosts whose zones are 60 minutes apart agree on the due times of "@hourly". */
bool calendar_repeats_after(const struct calendar *calendar, int minutes);
/* Returns the zone's offsets from UTC in the next January and the next July after time_s. */
struct due_zone calendar_zone(const struct calendar *calendar, int64_t time_s);

/* Returns a bit for each minute of the hour, in UTC, at which the schedule can be due in the year after time_s. The
 * systemd timer of a job fires at these minutes. */
uint64_t calendar_utc_minutes(const struct calendar *calendar, int64_t time_s);
/* "Sun 2027-03-28 03:00 CEST". Returns buffer. */
const char *calendar_format(const struct calendar *calendar, int64_t time_s, char buffer[48]);
