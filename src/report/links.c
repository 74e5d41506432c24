#include "links.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Nodes of an older version take the question for malformed. */
#define LEVEL 3

bool links_are_known(const struct dlock_answer *members)
{
        for (size_t i = 0; i < members->count; i++)
                if (members->members[i].level != 0 && members->members[i].level < LEVEL)
                        return false;
        return members->count > 0;
}

char *links_ask(struct dlock *dlock)
{
        struct dlock_answer answer;

        if (dlock_ask(dlock, &(struct dlock_request){ .operation = DLOCK_OP_LINKS }, &answer) < 0 || answer.outcome != DLOCK_YES || !answer.data)
                return NULL;
        return strdup(answer.data);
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

void links_find(const char *links, uint64_t member, struct member_link *ret_link)
{
        char *rest;

        *ret_link = (struct member_link){ .guest = false };
        for (const char *line = links; line && *line; line = strchr(line, '\n')) {
                line += *line == '\n';
                if (strtoull(line, &rest, 10) == member) {
                        read_line(rest, ret_link);
                        return;
                }
        }
}

bool links_are_apart(const char *links, const struct dlock_member *one, const struct dlock_member *other)
{
        struct member_link link;

        if (!one->voter || !other->voter)
                return false;
        links_find(links, one->id, &link);
        for (size_t i = 0; i < LIMIT_VOTERS; i++)
                if (link.apart[i] == other->id)
                        return true;
        return false;
}

bool links_next_gap(const struct dlock_answer *members, const char *links, size_t *at, char text[GAP_TEXT_BYTES])
{
        while (*at < members->count * members->count) {
                const struct dlock_member *one = &members->members[*at / members->count];
                const struct dlock_member *other = &members->members[*at % members->count];

                ++*at;
                if (one < other && links_are_apart(links, one, other)) {
                        (void)gap_describe(one->name, one->address, other->name, other->address, text);
                        return true;
                }
        }
        return false;
}

static bool counts(const struct dlock_member *member, const struct dlock_member *without)
{
        return member != without && member->voter && member->linked;
}

/* How many voters reach at least so many voters, themselves included. */
static int count_reaching(const struct dlock_answer *members, const char *links, const struct dlock_member *without, int least)
{
        const struct dlock_member *all = members->members;
        int found = 0;

        for (size_t i = 0; i < members->count; i++) {
                int reached = 0;

                for (size_t k = 0; k < members->count && counts(&all[i], without); k++)
                        reached += counts(&all[k], without) && !links_are_apart(links, &all[i], &all[k]);
                found += reached >= least;
        }
        return found;
}

/* After n failures, a voter that reached a majority and n more can lead. If there are n + 1 such voters, one is left. */
int links_spare(const struct dlock_answer *members, const char *links, const struct dlock_member *without)
{
        int voters = 0, failed = 0;

        for (size_t i = 0; i < members->count; i++)
                voters += members->members[i].voter && &members->members[i] != without;
        while (count_reaching(members, links, without, voters / 2 + 1 + failed) > failed)
                failed++;
        return failed - 1;
}
