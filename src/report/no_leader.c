#include "no_leader.h"

#include <string.h>

#include "base/text.h"

static const struct member *find_doubter(const struct members *members, const char *doubt)
{
        for (const struct member *member = members->all; member < members->all + members->count; member++)
                if (member->voter && member->linked && strcmp(member->link.doubt, doubt) == 0)
                        return member;
        return NULL;
}

static void advise_start(const struct members *members, char text[NO_LEADER_TEXT_BYTES])
{
        char label[MEMBER_LABEL_BYTES];

        for (const struct member *member = members->all; member < members->all + members->count; member++)
                if (member->voter && !member->linked)
                        text_add(text, NO_LEADER_TEXT_BYTES, " Start %s.", members_label(members, member->name, label));
}

bool no_leader_explain(const struct members *members, char text[NO_LEADER_TEXT_BYTES])
{
        const struct member *copy = find_doubter(members, "copy"), *set_back = find_doubter(members, "set-back");
        char label[MEMBER_LABEL_BYTES];
        int voters = 0, linked = 0;

        for (const struct member *member = members->all; member < members->all + members->count; member++) {
                if (member->leader)
                        return false;
                voters += member->voter != 0;
                linked += member->voter && member->linked;
        }
        if (linked <= voters / 2)
                return false;
        *text = 0;
        text_add(text, NO_LEADER_TEXT_BYTES, "%d of %d voters are connected, but ", linked, voters);
        if (copy)
                text_add(
                        text, NO_LEADER_TEXT_BYTES,
                        "the state directory of %s is a copy, which may be old. That node votes only after it has heard all other voters.",
                        members_label(members, copy->name, label));
        else if (set_back)
                text_add(
                        text, NO_LEADER_TEXT_BYTES,
                        "%s was set back to an older copy. That node votes only for a node that has the entries it lost.",
                        members_label(members, set_back->name, label));
        else
                text_add(
                        text, NO_LEADER_TEXT_BYTES,
                        "they have not elected a leader yet. If this lasts, look for a slow disk or other errors in the journal of each node.");
        advise_start(members, text);
        if (copy)
                text_add(
                        text, NO_LEADER_TEXT_BYTES,
                        " If you know that the copy is the newest, remove the file \"origin\" from that directory, and restart that node.");
        return true;
}
