#include "format/requester.h"

#include <stdio.h>
#include <string.h>

#include "base/text.h"

#define ON " on "
#define COLON ": "
#define EVICTED_BY " evicted by "

void requester_add(char *text, size_t size, const char *principal, const struct holder *holder, bool doubts_host)
{
        text_add(text, size, "%.*s", (int)principal_user_size(principal), principal);
        if (*holder->host)
                text_add(text, size, ON "%s%s", holder->host, doubts_host ? "?" : "");
        if (*holder->note)
                text_add(text, size, COLON "%s", holder->note);
}

static bool copy_part(char place[80], const char *begin, const char *end)
{
        return snprintf(place, 80, "%.*s", (int)(end - begin), begin) < 80;
}

bool requester_parse(const char *text, struct requester *ret_who)
{
        const char *colon = strstr(text, COLON), *end = colon ? colon : text + strlen(text), *on = strstr(text, ON);

        if (!principal_is_local(text) && !text_after(text, PRINCIPAL_TCP))
                return false;
        *ret_who = (struct requester){ .note = colon ? colon + strlen(COLON) : "" };
        if (!on || on > end)
                return copy_part(ret_who->user, text, end);
        return copy_part(ret_who->user, text, on) && copy_part(ret_who->host, on + strlen(ON), end);
}

bool requester_find_operator(const char *kind, const char *detail, struct requester *ret_who)
{
        const char *evicted_by = strcmp(kind, "evict") == 0 ? strstr(detail, EVICTED_BY) : NULL;

        if (evicted_by)
                return requester_parse(evicted_by + strlen(EVICTED_BY), ret_who);
        if (strcmp(kind, "break") != 0)
                return false;
        return requester_parse(text_after(detail, "at once, ") ?: detail, ret_who);
}

const char *requester_find(const char *text, struct requester *ret_who)
{
        const char *begin = strstr(text, PRINCIPAL_UID);
        char *digits = stpcpy(ret_who->user, PRINCIPAL_UID);

        if (begin && (sscanf(begin, PRINCIPAL_UID "%10[0-9]" ON "%79[^:, ]", digits, ret_who->host) == 2 ||
                      sscanf(begin, PRINCIPAL_UID "%10[0-9]@%79[^:, ]", digits, ret_who->host) == 2))
                return begin;
        return NULL;
}
