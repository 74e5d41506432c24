#include "links.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

const char *links_ask(struct dlock *dlock)
{
        struct dlock_answer answer;

        if (dlock_ask(dlock, &(struct dlock_request){ .operation = DLOCK_OP_LINKS }, &answer) < 0)
                return NULL;
        return answer.outcome == DLOCK_YES ? answer.data : NULL;
}

/* Older nodes end the line before the version. */
static void read_line(const char *line, struct member_link *link)
{
        char text[512], role[8], apart[256] = "", *next = apart;

        (void)snprintf(text, sizeof(text), "%.*s", (int)strcspn(line, "\n"), line);
        if (sscanf(text, " %15s %64s %7s %31s %255s", link->kind, link->key, role, link->version, apart) < 3)
                return;
        link->guest = strcmp(role, "guest") == 0;
        if (strcmp(link->key, "-") == 0)
                link->key[0] = 0;
        if (strcmp(link->version, "-") == 0)
                link->version[0] = 0;
        for (size_t i = 0; i < LIMIT_VOTERS && *next; i++)
                link->apart[i] = strtoull(next + (*next == ','), &next, 10);
}

bool links_next(const char **links, struct member_link *ret_link)
{
        char *rest;

        *ret_link = (struct member_link){ .id = 0 };
        if (!*links || !**links)
                return false;
        ret_link->id = strtoull(*links, &rest, 10);
        read_line(rest, ret_link);
        rest += strcspn(rest, "\n");
        *links = rest + (*rest == '\n');
        return true;
}

void links_find(const char *links, uint64_t member, struct member_link *ret_link)
{
        while (links_next(&links, ret_link) && ret_link->id != member)
                ;
}
