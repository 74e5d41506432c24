/* url.h - path and query of a request, decoded strictly. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

#define URL_VALUES_MAX 16

struct url {
        char *text;       /* holds all others */
        const char *host; /* of "http://host/path", which replaces the header Host; NULL: there is none */
        const char *path;
        bool has_too_many_values;
        size_t count;
        struct {
                const char *key, *value;
        } values[URL_VALUES_MAX];
};

/* Accepts "/path?key=value&...", also behind "http://host" or "https://host", and "*". False: it is something else, has
 * more than URL_VALUES_MAX values, or stands for text that is not UTF-8 or has control characters.
 * Call url_done in both cases. */
bool url_parse(struct url *url, const char *text);
void url_done(struct url *url);
/* Appends the decoded query to text, as "?key=value&key". Cuts it to size. */
void url_append_query(const struct url *url, char *text, size_t size);
/* The first value of that key; NULL: there is none. */
const char *url_get(const struct url *url, const char *key);
