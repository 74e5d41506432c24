#include "window.h"

#include <string.h>
#include <strings.h>

#include "base/phrase.h"

static constexpr unsigned DAYS_OF_WEEK = 7;
static constexpr unsigned MINUTES_OF_DAY = 24 * 60;
static constexpr size_t DAY_LETTERS = 3;

/* In the order of tm_wday. */
static const char *const day_names[DAYS_OF_WEEK] = { "Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat" };

/* --- parsing: each take_ function moves *text beyond what it has read --- */

static bool take_sign(const char **text, char sign)
{
        if (**text != sign)
                return false;
        (*text)++;
        return true;
}

static bool take_day(const char **text, unsigned *ret_day)
{
        for (unsigned day = 0; day < DAYS_OF_WEEK; day++) {
                if (strncasecmp(*text, day_names[day], DAY_LETTERS) == 0) {
                        *text += DAY_LETTERS;
                        *ret_day = day;
                        return true;
                }
        }
        return false;
}

/* Takes a list such as "Wed,Fri-Mon". A range may go over the end of the week. */
static bool take_days(const char **text, unsigned *ret_days)
{
        unsigned days = 0;

        do {
                unsigned day;

                if (!take_day(text, &day))
                        return false;

                unsigned last = day;

                if (take_sign(text, '-') && !take_day(text, &last))
                        return false;
                for (; day != last; day = (day + 1) % DAYS_OF_WEEK)
                        days |= 1U << day;
                days |= 1U << last;
        } while (take_sign(text, ','));

        *ret_days = days;
        return true;
}

/* Takes "HH:MM". */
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

static bool parse_times(const char *text, struct window *window)
{
        if (!take_minute(&text, &window->begin) || !take_sign(&text, '-') || !take_minute(&text, &window->end))
                return false;
        return text[0] == '\0' && window->begin != window->end;
}

static bool parse_days_and_times(const char *text, struct window *window)
{
        if (!take_days(&text, &window->days))
                return false;
        if (text[0] == '\0')
                return true;

        const size_t blanks = strspn(text, " \t");

        return blanks > 0 && parse_times(text + blanks, window);
}

bool window_parse(const char *text, struct window *ret_window)
{
        struct window window = {};
        const bool is_any = strcasecmp(text, "any") == 0;

        if (!is_any && !parse_times(text, &window) && !parse_days_and_times(text, &window))
                return false;
        *ret_window = window;
        return true;
}

/* --- whether it is open --- */

static bool opens_on(const struct window *window, unsigned day)
{
        return window->days == 0 || (window->days & (1U << day)) != 0;
}

bool window_is_open_at(const struct window *window, const struct tm *local)
{
        const unsigned today = (unsigned)local->tm_wday;
        const unsigned yesterday = (today + DAYS_OF_WEEK - 1) % DAYS_OF_WEEK;
        const unsigned minute = (unsigned)(local->tm_hour * 60 + local->tm_min);
        const bool has_opened_today = opens_on(window, today) && minute >= window->begin;

        if (window->begin < window->end)
                return has_opened_today && minute < window->end;
        /* "Fri 23:00-01:00" is open on Saturday at 00:30, and not on Friday at 00:30 (ADD-ONS.md L93). */
        return has_opened_today || (opens_on(window, yesterday) && minute < window->end);
}

/* --- texts --- */

static const char *format_minute(unsigned minute)
{
        return phrase("%02u:%02u", minute / 60, minute % 60);
}

/* The list begins with Monday. */
static const char *format_days(const struct window *window)
{
        char *text = "";

        for (unsigned day = 1; day <= DAYS_OF_WEEK; day++)
                if (opens_on(window, day % DAYS_OF_WEEK))
                        phrase_join(&text, ",", day_names[day % DAYS_OF_WEEK]);
        return text;
}

const char *window_describe_begin(const struct window *window)
{
        if (window->days == 0)
                return format_minute(window->begin);
        return phrase("%s %s", format_days(window), format_minute(window->begin));
}

const char *window_describe(const struct window *window)
{
        char *text = "";

        if (window->days != 0)
                phrase_add(&text, ", on %s", format_days(window));
        if (window->begin != window->end)
                phrase_add(&text, ", between %s and %s", format_minute(window->begin), format_minute(window->end));
        return text;
}
