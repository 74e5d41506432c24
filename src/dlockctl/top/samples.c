#include "samples.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/phrase.h"

/* A line is "name{node=\"leader\",reason=\"held\"} 12", or the same without the second label. */
static bool read_line(const char *line, struct sample *ret_sample)
{
        const char *value = strstr(line, "} ");

        ret_sample->kind[0] = 0;
        const int fields = sscanf(line, "%63[a-zA-Z0-9_]{node=\"%*[^\"]\",%*[a-z]=\"%127[^\"]\"", ret_sample->name,
                                  ret_sample->kind);
        if (fields < 1 || !value || value > line + strcspn(line, "\n"))
                return false;
        ret_sample->value = strtod(value + 2, NULL);
        return true;
}

bool samples_next(const char **text, struct sample *ret_sample)
{
        while (**text) {
                const char *line = *text;

                *text += strcspn(line, "\n");
                *text += **text == '\n';
                if (*line != '#' && read_line(line, ret_sample))
                        return true;
        }
        return false;
}

/* Returns what follows the label in the text, up to one of the ends. */
static const char *find_after(const char *text, const char *label, const char *ends)
{
        const char *found = strstr(text, label);

        found = found ? found + strlen(label) : "";
        return phrase("%.*s", (int)strcspn(found, ends), found);
}

const char *samples_node(const char *text)
{
        return find_after(text, "{node=\"", "\"");
}

const char *samples_help(const char *text, const char *name)
{
        return find_after(text, phrase("# HELP %s ", name), "\n");
}

double samples_value(const char *text, const char *name)
{
        struct sample sample;

        while (samples_next(&text, &sample))
                if (!*sample.kind && strcmp(sample.name, name) == 0)
                        return sample.value;
        return 0;
}

void samples_read_histogram(const char *text, const char *name, struct samples_histogram *ret_histogram)
{
        const char *bucket = phrase("%s_bucket", name);
        struct sample sample;

        *ret_histogram = (struct samples_histogram){ .count = 0 };
        while (ret_histogram->count < HISTOGRAM_LIMITS_MAX && samples_next(&text, &sample))
                if (strcmp(sample.name, bucket) == 0) {
                        ret_histogram->limits[ret_histogram->count] = strtod(sample.kind, NULL); /* of "+Inf", too */
                        ret_histogram->totals[ret_histogram->count++] = sample.value;
                }
}

void samples_subtract(struct samples_histogram *histogram, const struct samples_histogram *earlier)
{
        for (size_t i = 0; i < histogram->count && i < earlier->count; i++)
                histogram->totals[i] -= earlier->totals[i];
}

double samples_percentile(const struct samples_histogram *histogram, unsigned percent)
{
        double all = histogram->count > 0 ? histogram->totals[histogram->count - 1] : 0;
        size_t i = 0;

        if (all <= 0)
                return NAN;
        while (histogram->totals[i] * 100 < all * percent)
                i++;
        return histogram->limits[i];
}
