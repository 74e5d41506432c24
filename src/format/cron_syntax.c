#include "format/cron_syntax.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/cleanup.h"
#include "base/parse.h"
#include "base/sanitize.h"
#include "base/text.h"

#define ZONE_LETTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789/_+-"
#define BIT(number) (UINT64_C(1) << (number))

/* Writes the problem as printf does, makes it fit for a terminal, and yields false. */
#define refuse(problem, ...) \
        ((void)snprintf(problem, CALENDAR_PROBLEM_BYTES, __VA_ARGS__), sanitize_text(problem), false)

static const struct field {
        const char *name;
        uint64_t low, high;
        const char *names; /* three letters for each value, from low on */
        const char *expected;
} fields[CALENDAR_FIELDS] = {
        { "minute", 0, 59, "", "0 to 59" },
        { "hour", 0, 23, "", "0 to 23" },
        { "day of month", 1, 31, "", "1 to 31" },
        { "month", 1, 12, "janfebmaraprmayjunjulaugsepoctnovdec", "1 to 12, or jan to dec" },
        { "day of week", 0, 7, "sunmontuewedthufrisat", "0 to 7, or sun to sat" },
};

static const struct {
        const char *name, *fields;
} nicknames[] = {
        { "@hourly", "0 * * * *" },   { "@daily", "0 0 * * *" },   { "@midnight", "0 0 * * *" },
        { "@weekly", "0 0 * * 0" },   { "@monthly", "0 0 1 * *" }, { "@yearly", "0 0 1 1 *" },
        { "@annually", "0 0 1 1 *" },
};

/* --- one item --- */

/* The parts of FIRST[-LAST][/STEP]. A missing part is NULL. */
struct item {
        const char *first, *last, *step;
};

/* Ends the text at the separator, and returns what followed it. Returns NULL if there is no separator. */
static char *cut_at(char *text, char separator)
{
        char *found = strchr(text, separator);

        if (!found)
                return NULL;
        *found = '\0';
        return found + 1;
}

static struct item split_item(char *text)
{
        const char *step = cut_at(text, '/');
        const char *last = cut_at(text, '-');

        return (struct item){ .first = text, .last = last, .step = step };
}

static bool parse_name(const struct field *field, const char *text, uint64_t *ret_value)
{
        if (strlen(text) != 3)
                return false;
        for (size_t i = 0; i < strlen(field->names) / 3; i++)
                if (strncasecmp(text, field->names + 3 * i, 3) == 0) {
                        *ret_value = field->low + i;
                        return true;
                }
        return false;
}

static bool parse_value(const struct field *field, const char *text, uint64_t *ret_value)
{
        if (parse_name(field, text, ret_value))
                return true;
        return parse_u64(text, ret_value) && *ret_value >= field->low && *ret_value <= field->high;
}

/* Adds the bits of an item to *values. Returns NULL, or says what was expected instead. */
static const char *add_item(const struct field *field, struct item item, uint64_t *values)
{
        const bool is_star = strcmp(item.first, "*") == 0 && !item.last;
        uint64_t first = field->low, last = field->high, step = 1;

        if (!is_star) {
                if (!parse_value(field, item.first, &first))
                        return field->expected;
                last = first;
        }
        if (item.last && !parse_value(field, item.last, &last))
                return field->expected;
        if (first > last && field == &fields[CALENDAR_WEEKDAY])
                return "a range that rises; Sunday is 0 or 7";
        if (first > last)
                return "a range that rises";
        if (item.step) {
                if (!is_star && !item.last)
                        return "* or a range before the step";
                if (!parse_u64(item.step, &step) || step == 0 || step > INT32_MAX)
                        return "a step of 1 or more";
        }
        for (uint64_t value = first; value <= last; value += step)
                *values |= BIT(value);
        return NULL;
}

/* --- the fields --- */

static bool parse_field(const struct field *field, const char *text, uint64_t *values, char *problem)
{
        char copy[CALENDAR_TEXT_BYTES]; /* It is cut up, while a problem quotes the whole text. */
        char *rest = strcpy(copy, text);

        while (rest) {
                const struct item item = split_item(strsep(&rest, ","));
                const char *expected = add_item(field, item, values);

                if (expected)
                        return refuse(problem, "invalid %s \"%.80s\": expected %s", field->name, text, expected);
        }
        return true;
}

/* The text is shorter than CALENDAR_TEXT_BYTES, and has one space between its words. */
static bool parse_fields(const char *text, struct calendar *calendar, char *problem)
{
        char copy[CALENDAR_TEXT_BYTES];
        char *rest = strcpy(copy, text);

        for (size_t i = 0; i < CALENDAR_FIELDS; i++) {
                const char *word = strsep(&rest, " ");

                if (!word || word[0] == '\0')
                        return refuse(problem,
                                      "the %s is missing: expected five fields in quotes, such as '30 2 * * *'",
                                      fields[i].name);
                calendar->has_star[i] = word[0] == '*';
                if (!parse_field(&fields[i], word, &calendar->values[i], problem))
                        return false;
        }
        if (rest)
                return refuse(problem, "\"%.80s\" follows the day of week: expected five fields", rest);
        /* Both 0 and 7 mean Sunday. */
        if (calendar->values[CALENDAR_WEEKDAY] & BIT(7))
                calendar->values[CALENDAR_WEEKDAY] |= BIT(0);
        return true;
}

/* --- the whole text --- */

/* Copies the text with exactly one space between its words, and none around them. */
static void normalize_spaces(const char *text, char copy[CALENDAR_TEXT_BYTES])
{
        const char *separator = "";

        copy[0] = '\0';
        text += strspn(text, " \t");
        while (*text != '\0') {
                const int size = (int)strcspn(text, " \t");

                text_add(copy, CALENDAR_TEXT_BYTES, "%s%.*s", separator, size, text);
                separator = " ";
                text += size;
                text += strspn(text, " \t");
        }
}

/* Any other text is returned as it is. */
static const char *expand_nickname(const char *text)
{
        for (size_t i = 0; i < ARRAY_SIZE(nicknames); i++)
                if (strcmp(text, nicknames[i].name) == 0)
                        return nicknames[i].fields;
        return text;
}

bool cron_syntax_is_zone(const char *text, size_t size)
{
        return size > 0 && size < CALENDAR_ZONE_BYTES && *text != '/' && strspn(text, ZONE_LETTERS) == size;
}

bool cron_syntax_parse(const char *text, struct calendar *ret_calendar, char problem[CALENDAR_PROBLEM_BYTES])
{
        struct calendar calendar = { .zone = NULL };

        if (strlen(text) >= sizeof(calendar.text))
                return refuse(problem, "it is too long: expected up to %zu bytes", sizeof(calendar.text) - 1);
        normalize_spaces(text, calendar.text);

        const char *schedule = calendar.text;
        const char *zone = text_after(schedule, CALENDAR_ZONE_WORD);
        if (zone) {
                size_t size = strcspn(zone, " ");

                if (!cron_syntax_is_zone(zone, size))
                        return refuse(problem, "invalid time zone: expected a name such as Europe/Paris");
                (void)memcpy(calendar.own_zone, zone, size);
                schedule = zone + size + strspn(zone + size, " ");
        }

        schedule = expand_nickname(schedule);
        if (*schedule == '@')
                return refuse(problem,
                              "\"%.80s\" has no due times: expected @hourly, @daily, @weekly, @monthly or @yearly",
                              schedule);
        if (!parse_fields(schedule, &calendar, problem))
                return false;
        *ret_calendar = calendar;
        return true;
}
