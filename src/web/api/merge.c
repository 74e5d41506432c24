#include "web/api/merge.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "format/line.h"

#define HELP "# HELP "

/* --- several nodes --- */

/* A metric in the text of a node. */
struct metric {
        const char *name; /* in its line of help, which comes first */
        const char *samples, *end;
};

static const char *next_line(const char *text)
{
        text += strcspn(text, "\n");
        return *text ? text + 1 : text;
}

/* Reads the metric at *text, or the next one, and moves *text behind it. False: there is none any more. */
static bool next_metric(const char **text, struct metric *ret_metric)
{
        const char *begin = strstr(*text, HELP), *next;

        if (!begin)
                return false;
        next = strstr(begin + strlen(HELP), "\n" HELP);
        ret_metric->end = next ? next + 1 : begin + strlen(begin);
        ret_metric->name = begin + strlen(HELP);
        ret_metric->samples = begin;
        while (ret_metric->samples < ret_metric->end && *ret_metric->samples == '#')
                ret_metric->samples = next_line(ret_metric->samples);
        *text = ret_metric->end;
        return true;
}

static bool find_metric(const char *text, const struct metric *wanted, struct metric *ret_metric)
{
        size_t size = strcspn(wanted->name, " \n");

        while (next_metric(&text, ret_metric))
                if (strcspn(ret_metric->name, " \n") == size && memcmp(ret_metric->name, wanted->name, size) == 0)
                        return true;
        return false;
}

static bool is_in_one_of(const char *const texts[], size_t count, const struct metric *wanted)
{
        struct metric found;

        for (size_t i = 0; i < count; i++)
                if (find_metric(texts[i], wanted, &found))
                        return true;
        return false;
}

void merge_texts(struct bytes *out, const char *const texts[], size_t count)
{
        struct metric metric, other;

        for (size_t i = 0; i < count; i++) {
                const char *text = texts[i];

                while (next_metric(&text, &metric)) {
                        const char *begin = metric.name - strlen(HELP);

                        /* The first text that has a metric writes its help, followed by the samples from all later
                         * texts. */
                        if (is_in_one_of(texts, i, &metric))
                                continue;
                        bytes_put(out, begin, (size_t)(metric.end - begin));
                        for (size_t k = i + 1; k < count; k++)
                                if (find_metric(texts[k], &metric, &other))
                                        bytes_put(out, other.samples, (size_t)(other.end - other.samples));
                }
        }
}

/* --- locks --- */

void merge_put_value(struct bytes *out, const char *before, const char *text)
{
        line_printf(out, "%s\"", before);
        for (; *text; text++)
                if (*text == '\n')
                        line_put(out, "\\n");
                else if (*text == '\\' || *text == '"')
                        line_printf(out, "\\%c", *text);
                else
                        bytes_put(out, text, 1);
        line_put(out, "\"");
}

void merge_put_count(struct bytes *out, const char *metric, const char *lock, uint32_t count)
{
        line_put(out, metric);
        merge_put_value(out, "{lock=", lock);
        line_printf(out, "} %" PRIu32 "\n", count);
}

void merge_put_seconds(struct bytes *out, const char *metric, const char *lock, uint64_t ms)
{
        line_put(out, metric);
        merge_put_value(out, "{lock=", lock);
        line_printf(out, "} %" PRIu64 ".%03" PRIu64 "\n", ms / 1000, ms % 1000);
}

void merge_add_lock(struct merge_locks *locks, const struct dlock_row *row)
{
        if (strcmp(locks->last, row->lock) == 0)
                return;
        if (locks->count == MERGE_LOCKS_MAX) {
                locks->lacks_some = true;
                return;
        }
        (void)snprintf(locks->last, sizeof(locks->last), "%s", row->lock);
        locks->count++;
        merge_put_seconds(&locks->held, "dlock_lock_held_seconds", row->lock, row->held_ms);
        merge_put_count(&locks->holders, "dlock_lock_holders", row->lock, row->holders);
        merge_put_count(&locks->waiters, "dlock_lock_waiters", row->lock, row->waiting);
}

void merge_put_metric(struct bytes *out, const char *name, const char *help, struct bytes *samples)
{
        line_printf(out, HELP "%s %s\n# TYPE %s gauge\n", name, help, name);
        bytes_put(out, samples->data, samples->size);
        bytes_done(samples);
}

void merge_put_locks(struct bytes *out, struct merge_locks *locks)
{
        merge_put_metric(out, "dlock_lock_held_seconds",
                         "Time since the oldest holder got the lock. Missing while the lock is free.", &locks->held);
        merge_put_metric(out, "dlock_lock_holders", "Holders of the lock.", &locks->holders);
        merge_put_metric(out, "dlock_lock_waiters", "Waiters of the lock.", &locks->waiters);
        merge_put_metric(out, "dlock_locks_left_out", "1 if some locks with the prefixes in web.ini are missing here.",
                         &(struct bytes){ 0 });
        line_put(out, locks->lacks_some ? "dlock_locks_left_out 1\n" : "dlock_locks_left_out 0\n");
}

void merge_free_locks(struct merge_locks *locks)
{
        bytes_done(&locks->held);
        bytes_done(&locks->holders);
        bytes_done(&locks->waiters);
}
