#include "web/http/url.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/alloc.h"
#include "base/name.h"
#include "base/text.h"

static int hex_digit(char c)
{
        if (!isxdigit((unsigned char)c))
                return -1;
        return c <= '9' ? c - '0' : (c | 0x20) - 'a' + 10;
}

/* In place. plus: '+' stands for a space, as in a query. */
static bool decode(char *text, bool plus)
{
        char *to = text;

        for (const char *from = text; *from; from++) {
                char c = plus && *from == '+' ? ' ' : *from;

                if (c == '%') {
                        int high = hex_digit(from[1]), low = high < 0 ? -1 : hex_digit(from[2]);

                        if (low < 0 || high + low == 0)
                                return false;
                        c = (char)(16 * high + low);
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

/* Ends the host with a zero, and returns what follows it. */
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
        char *query, *path, *pair;

        *url = (struct url){ .text = alloc_text(text, strlen(text)) };
        query = path = take_host(url);
        (void)strsep(&query, "?");
        url->path = url->host && !*path ? "/" : path;
        if ((*url->path != '/' && strcmp(text, "*") != 0) || !decode(path, false))
                return false;
        while ((pair = strsep(&query, "&")))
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
