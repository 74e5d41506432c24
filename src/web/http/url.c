#include "web/http/url.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/alloc.h"
#include "base/name.h"
#include "base/text.h"

/* Decodes in place. In a query, '+' stands for a space. False: an escape is wrong, or the result is not clean UTF-8. */
static bool decode(char *text, bool is_query)
{
        char *to = text;

        for (const char *from = text; *from; from++) {
                char c = is_query && *from == '+' ? ' ' : *from;

                if (c == '%') {
                        if (!isxdigit((unsigned char)from[1]) || !isxdigit((unsigned char)from[2]) ||
                            text_after(from, "%00"))
                                return false;
                        c = (char)strtoul((char[]){ from[1], from[2], 0 }, NULL, 16);
                        from += 2;
                }
                *to++ = c;
        }
        *to = 0;
        return name_is_clean_utf8(text, (size_t)(to - text));
}

static bool take_value(struct url *url, char *pair)
{
        char *value = strchrnul(pair, '=');

        url->has_too_many_values = url->count == URL_VALUES_MAX;
        if (url->has_too_many_values)
                return false;
        if (*value)
                *value++ = 0;
        url->values[url->count].key = pair;
        url->values[url->count++].value = value;
        return decode(pair, true) && decode(value, true);
}

/* If the text begins with "http://HOST" or "https://HOST", this sets url->host. Returns the rest of the text. */
static char *take_host(struct url *url)
{
        const char *start = strncasecmp(url->text, "https", 5) == 0 ? "https://" : "http://";
        size_t scheme = strlen(start), size;

        if (strncasecmp(url->text, start, scheme) != 0)
                return url->text;
        size = strcspn(url->text + scheme, "/?");
        (void)memmove(url->text, url->text + scheme, size);
        url->text[size] = 0;
        url->host = url->text;
        return url->text + scheme + size;
}

bool url_parse(struct url *url, const char *text)
{
        *url = (struct url){ .text = alloc_text(text, strlen(text)) };
        char *path = take_host(url), *query = path;
        (void)strsep(&query, "?");
        url->path = url->host && !*path ? "/" : path;
        if ((*url->path != '/' && strcmp(text, "*") != 0) || !decode(path, false))
                return false;
        for (char *pair; (pair = strsep(&query, "&"));)
                if (*pair && !take_value(url, pair))
                        return false;
        return true;
}

void url_done(struct url *url)
{
        free(url->text);
        *url = (struct url){ 0 };
}

void url_append_query(const struct url *url, char *text, size_t size)
{
        for (size_t i = 0; i < url->count; i++) {
                const char *value = url->values[i].value;

                text_add(text, size, "%c%s%s%s", i == 0 ? '?' : '&', url->values[i].key, *value ? "=" : "", value);
        }
}

const char *url_get(const struct url *url, const char *key)
{
        for (size_t i = 0; i < url->count; i++)
                if (strcmp(url->values[i].key, key) == 0)
                        return url->values[i].value;
        return NULL;
}
