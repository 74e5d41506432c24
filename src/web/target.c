#include "web/target.h"

#include <ctype.h>
#include <stdio.h>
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

static bool take_value(struct target *target, char *pair)
{
        char *value = strchrnul(pair, '=');

        if (target->count == TARGET_VALUES_MAX)
                return false;
        if (*value)
                *value++ = 0;
        target->values[target->count].key = pair;
        target->values[target->count++].value = value;
        return decode(pair, true) && decode(value, true);
}

/* Ends the host with a zero, and returns what follows it. */
static char *take_host(struct target *target)
{
        const char *start = strncasecmp(target->text, "https", 5) == 0 ? "https://" : "http://";
        size_t scheme = strlen(start), size;

        if (strncasecmp(target->text, start, scheme) != 0)
                return target->text;
        size = strcspn(target->text + scheme, "/?");
        (void)memmove(target->text, target->text + scheme, size);
        target->text[size] = 0;
        target->host = target->text;
        return target->text + scheme + size;
}

bool target_parse(struct target *target, const char *text)
{
        char *query, *path, *pair;

        *target = (struct target){ .text = alloc_text(text, strlen(text)) };
        query = path = take_host(target);
        (void)strsep(&query, "?");
        target->path = target->host && !*path ? "/" : path;
        if ((*target->path != '/' && strcmp(text, "*") != 0) || !decode(path, false))
                return false;
        while ((pair = strsep(&query, "&")))
                if (*pair && !take_value(target, pair))
                        return false;
        return true;
}

void target_done(struct target *target)
{
        free(target->text);
        *target = (struct target){ 0 };
}

void target_append_query(const struct target *target, char *text, size_t size)
{
        for (size_t i = 0; i < target->count; i++) {
                const char *value = target->values[i].value;

                text_add(text, size, "%c%s%s%s", i == 0 ? '?' : '&', target->values[i].key, *value ? "=" : "", value);
        }
}

const char *target_get(const struct target *target, const char *key)
{
        for (size_t i = 0; i < target->count; i++)
                if (strcmp(target->values[i].key, key) == 0)
                        return target->values[i].value;
        return NULL;
}
