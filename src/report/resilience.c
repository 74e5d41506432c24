#include "report/resilience.h"

#include <string.h>

#include "report/members.h"

bool member_has_hung_disk(const struct member *member)
{
        return strcmp(member->link.writes, "hung") == 0;
}

bool member_is_damaged(const struct member *member)
{
        return strcmp(member->link.map_fault, "damaged") == 0;
}

bool member_is_shutting_down(const struct member *member)
{
        return member->link.shuts_down && member_answers(member);
}

bool member_is_working(const struct member *member)
{
        /* It still votes, but may end at any moment. So no other host may go on its account (SAFETY.md M13). */
        if (member->link.shuts_down)
                return false;
        return member->voter && member_answers(member) && !member_has_hung_disk(member) && !member_is_damaged(member);
}

/* --- warnings --- */

/* link.apart has the ids of the running voters that a member cannot reach. */
static bool are_apart(const struct member *one, const struct member *other)
{
        if (!one->voter || !other->voter)
                return false;
        for (size_t i = 0; i < LIMIT_VOTERS; i++)
                if (one->link.apart[i] == other->id)
                        return true;
        return false;
}

static const char *describe_gap(const struct member *one, const struct member *other, bool names_hosts)
{
        char text[MISSING_LINK_TEXT_BYTES];

        (void)missing_link_describe(one->name, one->address, other->name, other->address, text);
        if (names_hosts && *one->link.host_name && *other->link.host_name)
                return phrase("%s (the hosts %s and %s)", text, one->link.host_name, other->link.host_name);
        return phrase("%s", text);
}

/* A cursor first walks through a square table that has a row and a column for each member, and then through the
 * members. With three members, the positions 0 to 8 are pairs that may be gaps, and 9 to 11 are members whose disk may
 * hang. */
static size_t count_pairs(const struct members *members)
{
        return members->count * members->count;
}

const char *members_next_gap(const struct members *members, size_t *at, bool names_hosts)
{
        while (*at < count_pairs(members)) {
                const size_t row = *at / members->count;
                const size_t column = *at % members->count;

                ++*at;
                /* Each pair is in the table twice, so only one half is used. */
                if (row < column && are_apart(&members->all[row], &members->all[column]))
                        return describe_gap(&members->all[row], &members->all[column], names_hosts);
        }
        return NULL;
}

/* The cursor must have passed all pairs. Returns NULL after the last member. */
static const struct member *next_hung_disk(const struct members *members, size_t *at)
{
        const size_t pairs = count_pairs(members);

        while (*at < pairs + members->count) {
                const struct member *member = &members->all[*at - pairs];

                ++*at;
                /* A guest is a member that is not trusted, so its report is ignored. */
                if (member_has_hung_disk(member) && !member->link.guest)
                        return member;
        }
        return NULL;
}

bool members_next_warning(const struct members *members, size_t *at, bool names_hosts,
                          struct member_warning *ret_warning)
{
        const char *gap = members_next_gap(members, at, names_hosts);
        if (gap) {
                *ret_warning = (struct member_warning){ .kind = WARNING_GAP, .text = gap };
                return true;
        }

        const struct member *member = next_hung_disk(members, at);
        if (!member)
                return false;
        *ret_warning = (struct member_warning){
                .kind = WARNING_HUNG_DISK,
                .member = member,
                .text = phrase("the disk of %s hangs", members_label(members, member->name)),
        };
        return true;
}

/* --- how many voters may fail --- */

static bool is_working_except(const struct member *member, const struct member *without)
{
        return member != without && member_is_working(member);
}

static int count_voters(const struct members *members, const struct member *without)
{
        int voters = 0;

        for (size_t i = 0; i < members->count; i++)
                if (members->all[i].voter && &members->all[i] != without)
                        voters++;
        return voters;
}

/* Counts the working voters that would vote for this candidate: itself, and all that it reaches. */
static int count_votes(const struct members *members, const struct member *without, const struct member *candidate)
{
        int votes = 0;

        for (size_t i = 0; i < members->count; i++)
                if (is_working_except(&members->all[i], without) && !are_apart(candidate, &members->all[i]))
                        votes++;
        return votes;
}

/* Returns true if a leader can still be elected after this number of voters has failed, whichever they are.
 *
 * Each failure may cost a candidate one vote. A candidate is "strong" if it keeps a majority even so. The failures may
 * also hit the strong candidates themselves, so there must be more of those than failures. */
static bool survives(const struct members *members, const struct member *without, int failures)
{
        const int majority = count_voters(members, without) / 2 + 1;
        int strong_candidates = 0;

        for (size_t i = 0; i < members->count; i++) {
                const struct member *candidate = &members->all[i];

                if (!is_working_except(candidate, without))
                        continue;
                if (count_votes(members, without, candidate) - failures >= majority)
                        strong_candidates++;
        }
        return strong_candidates > failures;
}

int members_spare(const struct members *members, const struct member *without)
{
        int spare = -1;

        while (survives(members, without, spare + 1))
                spare++;
        return spare;
}
