/* duration.c - guesses what a person meant by a duration. A bare number counts as seconds.
 *
 *   typed             it is      the guess
 *   --every daily     refused    --every 1d, or --at @daily
 *   --every 2months   refused    --every 60d
 *   --every 1,5H      refused    --every 1.5h
 *   --timeout 5000    refused    --timeout 5000ms
 *   --every 24        accepted   --every 24h, in a warning
 *
 * A guess is shown only if the option would accept it. A struct value has the option's name, and its range from min to
 * max in milliseconds. phrase() formats a string that nobody frees. */
#include "duration.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "base/parse.h"
#include "format/calendar.h"

#define DIGITS "0123456789"
#define SECOND_MS 1000
#define MINUTE_MS 60000
#define HOUR_MS 3600000
#define WEEK_MS (UINT64_C(7) * 24 * HOUR_MS)
#define COUNT_DIGITS_MAX 5
/* A bare number up to this one was probably meant as hours, and a higher one as minutes. */
#define HOURS_MAX 48

/* Words that people type for a time. They mean count times unit. */
struct span {
        const char *words; /* each has a space on both sides */
        unsigned count;
        const char *unit;
        const char *schedule; /* that means the same, or NULL */
};

static const struct span spans[] = {
        { .words = " minute minutely ", .count = 1, .unit = "min" },
        { .words = " hour hourly ", .count = 1, .unit = "h", .schedule = "@hourly" },
        { .words = " day daily night nightly midnight ", .count = 1, .unit = "d", .schedule = "@daily" },
        { .words = " week weekly wk wks ", .count = 1, .unit = "w", .schedule = "@weekly" },
        { .words = " fortnight fortnightly ", .count = 2, .unit = "w" },
        { .words = " month months monthly mo mon ", .count = 30, .unit = "d", .schedule = "@monthly" },
        { .words = " quarter quarterly ", .count = 90, .unit = "d" },
        { .words = " year years yearly annually y yr yrs ", .count = 365, .unit = "d", .schedule = "@yearly" },
};

/* Accepts "daily", " daily" and "@daily". Returns NULL for an unknown word. */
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

/* Such an option is about jobs or invites, where nobody thinks in seconds. */
static bool accepts_weeks(const struct value *value)
{
        return value->max >= WEEK_MS;
}

/* --- a duration that was refused --- */

/* Returns "1.5h" for "1,5H". */
static const char *normalize_spelling(const char *text)
{
        char *normal = phrase("%s", text);

        for (char *letter = normal; *letter != '\0'; letter++) {
                if (*letter == ',')
                        *letter = '.';
                else
                        *letter = (char)tolower((unsigned char)*letter);
        }

        return normal;
}

/* Returns 2 for "2months", and 1 for "monthly". */
static unsigned long read_count(const char *text)
{
        const size_t digits = strspn(text, DIGITS);

        if (digits == 0)
                return 1;
        /* A huge count could overflow later. It becomes 0, which no option with a minimum accepts. */
        if (digits > COUNT_DIGITS_MAX)
                return 0;

        return strtoul(text, NULL, 10);
}

struct guess {
        const char *duration; /* may be invalid too */
        const char *schedule; /* that means the same, or NULL */
};

static struct guess guess_duration(const struct value *value, const char *text)
{
        const char *unit = text + strspn(text, DIGITS);

        /* A bare number that was refused as seconds is probably too large, because it was meant as milliseconds. */
        if (unit[0] == '\0')
                return (struct guess){ .duration = phrase("%sms", text) };

        /* For systemd, "M" is a month. */
        if (strcmp(unit, "M") == 0 && accepts_weeks(value))
                unit = "month";

        const struct span *span = find_span(normalize_spelling(unit));
        if (!span)
                return (struct guess){ .duration = normalize_spelling(text) };

        const unsigned long count = read_count(text);
        return (struct guess){
                .duration = phrase("%lu%s", count * span->count, span->unit),
                .schedule = count == 1 ? span->schedule : NULL,
        };
}

static const char *format_guess(const struct command_option *option, const struct guess *guess)
{
        /* An option whose value may be left out takes it only after "=". */
        const char *separator = option->may_lack_value ? "=" : " ";
        char *text = phrase("--%s%s%s", option->value.name, separator, guess->duration);

        if (option->suggests_at && guess->schedule)
                phrase_add(&text, ", or --at %s", guess->schedule);

        return text;
}

const char *duration_hint(const struct command_option *option, const char *text)
{
        const struct guess guess = guess_duration(&option->value, text);
        const bool needs_quotes = strchr(guess.duration, ' ') != NULL;
        struct calendar schedule;

        if (is_in_range(&option->value, guess.duration) && !needs_quotes)
                return phrase("; did you mean %s?", format_guess(option, &guess));
        if (option->suggests_at && calendar_parse(text, &schedule, NULL))
                return phrase("; did you mean --at '%s'?", schedule.text);

        return "";
}

/* --- a bare number that was accepted --- */

/* The number was read as seconds, which are ms milliseconds. Returns it with a likelier unit, or NULL. */
static const char *guess_unit(const struct value *value, const char *number, uint64_t ms, const char *next_word)
{
        /* A number from 3600 on was probably computed as seconds. */
        if (ms >= HOUR_MS)
                return NULL;

        /* Less than a minute is very suspect, because cron starts nothing that often. The unit may have been typed as
         * the next word: in "--every 1 month backup", it becomes the lock's name. */
        if (ms < MINUTE_MS && next_word && isalpha((unsigned char)next_word[0])) {
                const struct guess joined = guess_duration(value, phrase("%s%s", number, next_word));

                if (is_in_range(value, joined.duration))
                        return joined.duration;
        }

        const char *unit = ms <= (uint64_t)HOURS_MAX * SECOND_MS ? "h" : "min";
        const char *duration = phrase("%s%s", number, unit);

        return is_in_range(value, duration) ? duration : NULL;
}

const char *duration_doubt(const struct value *value, const char *text, const char *next)
{
        const bool is_bare_number = strspn(text, DIGITS ". ") == strlen(text);
        uint64_t ms;

        /* An option that accepts 0 is a wait or a delay, for which seconds are usual. */
        if (value->min == 0 || !accepts_weeks(value))
                return NULL;
        if (!is_bare_number || !parse_duration_ms(text, &ms))
                return NULL;

        const char *meant = guess_unit(value, text, ms, next);
        const char *seconds = ms == SECOND_MS ? "second" : "seconds";
        char *warning = phrase("warning: --%s %s means %s %s", value->name, text, text, seconds);

        phrase_add(&warning, "; write --%s %ss for that", value->name, text);
        if (meant)
                phrase_add(&warning, ". Did you mean --%s %s?", value->name, meant);

        return warning;
}
