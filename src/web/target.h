/* target.h - path and query of a request, decoded strictly. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

#define TARGET_VALUES_MAX 16

struct target {
        char *text;                          /* holds all others */
        const char *host;                    /* of "http://host/path", which replaces the header Host; NULL: there is none */
        const char *path;
        size_t count;
        struct {
                const char *key, *value;
        } values[TARGET_VALUES_MAX];
};

/* Accepts "/path?key=value&...", also behind "http://host" or "https://host", and "*". False: it is something else, has
 * more than TARGET_VALUES_MAX values, or stands for text that is not UTF-8 or has control characters.
 * Call target_done in both cases. */
bool target_parse(struct target *target, const char *text);
void target_done(struct target *target);
/* Appends the decoded query to text, as "?key=value&key". Cuts it to size. */
void target_append_query(const struct target *target, char *text, size_t size);
/* The first value of that key; NULL: there is none. */
const char *target_get(const struct target *target, const char *key);
