/* duration.c - guesses what a person meant by a duration. A bare number counts as seconds, so "--every 24" is valid
 * but suspect, and "--every daily" is refused. A guess is shown only if the option would accept it. */
#include "duration.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "base/parse.h"
#include "format/calendar.h"

#define DIGITS "0123456789"
/* A number of seconds below this is suspect, because cron starts nothing more often. */
#define MINUTE_MS 60000
#define COUNT_DIGITS_MAX 5
/* A bare number up to this one was probably meant as hours, and a higher one as minutes. */
#define HOURS_MAX 48
/* An option that accepts a week or more is about jobs or invites, where nobody thinks in seconds. */
#define WEEK_MS (UINT64_C(7) * 86400000)

/* Words that people type for a time, each with a space on both sides. They mean count times unit. */
static const struct span {
        const char *words;
        unsigned count;
        const char *unit, *schedule;
} spans[] = {
        { " minute minutely ", 1, "min", NULL },
        { " hour hourly ", 1, "h", "@hourly" },
        { " day daily night nightly midnight ", 1, "d", "@daily" },
        { " week weekly wk wks ", 1, "w", "@weekly" },
        { " fortnight fortnightly ", 2, "w", NULL },
        { " month months monthly mo mon ", 30, "d", "@monthly" },
        { " quarter quarterly ", 90, "d", NULL },
        { " year years yearly annually y yr yrs ", 365, "d", "@yearly" },
};

static const struct span *find_span(const char *word)
{
        const char *spaced = phrase(" %s ", word + strspn(word, " @"));

        for (size_t i = 0; i < ARRAY_SIZE(spans); i++)
                if (strstr(spans[i].words, spaced))
                        return &spans[i];
        return NULL;
}

static bool is_in_range(const struct value *value, const char *text)
{
        uint64_t ms;

        return parse_duration_ms(text, &ms) && ms >= value->min && ms <= value->max;
}

struct guess {
        const char *duration; /* that the text may stand for */
        const char *schedule; /* that means the same; NULL: none does */
};

static struct guess guess_duration(const struct value *value, const char *text)
{
        size_t digits = strspn(text, DIGITS);
        /* "hourly" has no number, and means one hour. */
        unsigned long count = digits == 0 ? 1 : strtoul(text, NULL, 10);
        char *plain = phrase("%s", text);

        /* A bare number that was refused as seconds is probably too large, because it was meant as milliseconds. */
        if (!text[digits])
                return (struct guess){ .duration = phrase("%sms", text) };
        for (char *letter = plain; *letter; letter++)
                *letter = (char)(*letter == ',' ? '.' : tolower((unsigned char)*letter));
        /* A huge count could overflow below. It becomes 0, which no option with a minimum accepts. */
        if (digits > COUNT_DIGITS_MAX)
                count = 0;
        /* For systemd, "M" is a month. */
        const struct span *span =
                find_span(strcmp(text + digits, "M") == 0 && value->max >= WEEK_MS ? "month" : plain + digits);
        if (!span)
                return (struct guess){ .duration = plain };
        return (struct guess){ phrase("%lu%s", count * span->count, span->unit), count == 1 ? span->schedule : NULL };
}

const char *duration_hint(const struct command_option *option, const char *text)
{
        const struct value *value = &option->value;
        const struct guess meant = guess_duration(value, text);
        struct calendar calendar;

        if (is_in_range(value, meant.duration) && !strchr(meant.duration, ' '))
                return phrase("; did you mean --%s%s%s%s?", value->name, option->may_lack_value ? "=" : " ",
                              meant.duration,
                              option->suggests_at && meant.schedule ? phrase(", or --at %s", meant.schedule) : "");
        if (option->suggests_at && calendar_parse(text, &calendar, NULL))
                return phrase("; did you mean --at '%s'?", calendar.text);
        return "";
}

const char *duration_doubt(const struct value *value, const char *text, const char *next)
{
        const char *meant = "";
        /* An option that accepts 0 is a wait or a delay, for which seconds are usual. */
        const bool takes_long_times = value->min > 0 && value->max >= WEEK_MS;
        const bool has_unit = text[strspn(text, DIGITS ". ")] != 0;
        uint64_t ms;

        if (!takes_long_times || has_unit || !parse_duration_ms(text, &ms))
                return NULL;
        /* The unit may have been typed as the next word. In "--every 1 month backup", it would become the lock's
         * name. */
        if (ms < MINUTE_MS && next && isalpha((unsigned char)*next))
                meant = guess_duration(value, phrase("%s%s", text, next)).duration;
        const double typed_number = (double)ms / 1000;
        if (!is_in_range(value, meant))
                meant = phrase("%s%s", text, typed_number <= HOURS_MAX ? "h" : "min");
        /* A number from 3600 on was probably computed as seconds. */
        const bool has_guess = is_in_range(value, meant) && typed_number < 3600;
        return phrase("warning: --%s %s means %s second%s; write --%s %ss for that%s", value->name, text, text,
                      ms == 1000 ? "" : "s", value->name, text,
                      has_guess ? phrase(". Did you mean --%s %s?", value->name, meant) : "");
}
