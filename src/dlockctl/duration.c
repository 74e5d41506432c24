#include "duration.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/parse.h"
#include "base/text.h"
#include "format/calendar.h"

#define WORD_BYTES 64
#define DIGITS "0123456789"
/* Cron starts nothing more often than this. */
#define MINUTE_MS 60000
/* Options that accept so much are about jobs and invites, where nobody thinks in seconds. */
#define WEEK_MS (UINT64_C(7) * 86400000)

/* Each word has a space on both sides. */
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
        char spaced[WORD_BYTES + 2] = "";

        text_add(spaced, sizeof(spaced), " %s ", word + strspn(word, " @"));
        for (size_t i = 0; i < ARRAY_SIZE(spans); i++)
                if (strstr(spans[i].words, spaced))
                        return &spans[i];
        return NULL;
}

static bool fits(const struct value *value, const char *text)
{
        uint64_t ms;

        return parse_duration_ms(text, &ms) && ms >= value->min && ms <= value->max;
}

/* Writes a duration that the text may stand for. Returns the schedule that means the same, or NULL. */
static const char *guess(const struct value *value, const char *text, char meant[WORD_BYTES])
{
        size_t digits = strspn(text, DIGITS);
        unsigned long count = digits > 0 && digits < 6 ? strtoul(text, NULL, 10) : digits == 0;
        const struct span *span;

        (void)snprintf(meant, WORD_BYTES, "%s", text);
        for (char *letter = meant; *letter; letter++)
                *letter = (char)(*letter == ',' ? '.' : tolower((unsigned char)*letter));
        if (digits >= strlen(meant)) {
                text_add(meant, WORD_BYTES, "ms");
                return NULL;
        }
        /* For systemd, "M" is a month. */
        span = find_span(strcmp(text + digits, "M") == 0 && value->max >= WEEK_MS ? "month" : meant + digits);
        if (!span)
                return NULL;
        (void)snprintf(meant, WORD_BYTES, "%lu%s", count * span->count, span->unit);
        return count == 1 ? span->schedule : NULL;
}

const char *duration_hint(const struct command_option *option, const char *text, char hint[DURATION_HINT_BYTES])
{
        const struct value *value = &option->value;
        char meant[WORD_BYTES], problem[CALENDAR_PROBLEM_BYTES];
        const char *schedule = guess(value, text, meant);
        struct calendar calendar;

        hint[0] = 0;
        if (fits(value, meant) && !strchr(meant, ' '))
                text_add(hint, DURATION_HINT_BYTES, "; did you mean --%s%s%s", value->name,
                         option->may_lack_value ? "=" : " ", meant);
        if (option->suggests_at && schedule && *hint)
                text_add(hint, DURATION_HINT_BYTES, ", or --at %s", schedule);
        else if (option->suggests_at && !*hint && calendar_parse(text, &calendar, problem))
                text_add(hint, DURATION_HINT_BYTES, "; did you mean --at '%s'", calendar.text);
        return text_add(hint, DURATION_HINT_BYTES, "%s", *hint ? "?" : "");
}

void duration_doubt(const struct value *value, const char *text, const char *next, struct duration_doubt *doubt)
{
        char both[WORD_BYTES] = "", meant[WORD_BYTES] = "";
        uint64_t ms;

        if (value->min == 0 || value->max < WEEK_MS || text[strspn(text, DIGITS ". ")] || !parse_duration_ms(text, &ms))
                return;
        /* In "--every 1 month backup", the lock is called month. */
        if (ms < MINUTE_MS && next && isalpha((unsigned char)*next))
                (void)guess(value, text_add(both, sizeof(both), "%s%s", text, next), meant);
        if (!fits(value, meant))
                (void)snprintf(meant, sizeof(meant), "%s%s", text, ms <= 48000 ? "h" : "min");
        doubt->text[0] = 0;
        text_add(doubt->text, sizeof(doubt->text), "warning: --%s %s means %s second%s; write --%s %ss for that",
                 value->name, text, text, ms == 1000 ? "" : "s", value->name, text);
        if (fits(value, meant) && ms < 3600000)
                text_add(doubt->text, sizeof(doubt->text), ". Did you mean --%s %s?", value->name, meant);
}

void duration_warn(const struct duration_doubt *doubt)
{
        if (*doubt->text)
                (void)tool_fail(0, "%s", doubt->text);
}
