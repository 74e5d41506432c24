/* window.h - the setting "window", which says when a reboot may begin: "any", "04:00-06:00", "Mon-Thu 04:00-06:00" or
 * "Sat,Sun". All times are local. The returned texts are phrases. */
#pragma once

#include <time.h>

#define WINDOW_EXPECTED "days or times such as Sat,Sun or 02:00-05:00 or Mon-Thu 02:00-05:00, or any"

/* All zero: it is always open. */
struct window {
        unsigned days; /* a bit for each day on which it opens, with Sunday as bit 0; 0: each day */
        /* Minutes of the day. An end before the begin is on the next day. If both are 0, it lasts the whole day. */
        unsigned begin, end;
};

/* Returns false if the text is invalid. */
bool window_parse(const char *text, struct window *ret_window);
bool window_is_open_at(const struct window *window, const struct tm *local);
/* Returns a text such as "04:00" or "Sat,Sun 04:00". */
const char *window_describe_begin(const struct window *window);
/* Returns the end of a sentence, such as ", on Sat,Sun, between 04:00 and 06:00", or "" if it is always open. */
const char *window_describe(const struct window *window);
