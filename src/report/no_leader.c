/* no_leader.c - explains to people why a node cannot get a change committed. status->leader is "" in that case.
 *
 * The node may be an "outsider", which has not joined a cluster yet (it is "idle") or was removed. The cluster may
 * "stall", as when a disk hangs. Or a voter may withhold its vote, because it runs on a copy of its database. */
#include "no_leader.h"

#include <string.h>

/* Finds a connected voter that withholds its vote for this reason: "copy" if its database may be out of date, or
 * "set-back" if it is known to have lost entries. */
static const struct member *find_abstainer(const struct members *members, const char *doubt)
{
        for (const struct member *member = members->all; member < members->all + members->count; member++)
                if (member->voter && member->linked && strcmp(member->link.doubt, doubt) == 0)
                        return member;
        return NULL;
}

bool no_leader_is_member(const struct dlock_status *status)
{
        return strcmp(status->role, "joining") != 0 && strcmp(status->role, "removed") != 0;
}

/* Only DLOCK_OP_LINKS tells whether an idle node needs an invite. A node whose status has no systemd unit may be too
 * old to answer that request. */
bool no_leader_may_need_invite(const struct dlock_status *status)
{
        return strcmp(status->role, "joining") == 0 && *status->unit;
}

const char *no_leader_describe_outsider(const struct dlock_status *status, const struct members *members)
{
        if (members->needs_invite)
                return phrase(
                        "The node %1$s is idle, because its state directory is empty: "
                        "run \"dlockctl invite %1$s\" on a member, "
                        "and the printed \"dlockctl join\" on this host",
                        status->node);
        if (strcmp(status->role, "removed") == 0)
                return phrase("The node %s was removed from its cluster", status->node);
        return phrase("The node %s is idle: it has not joined a cluster, and its journal says why", status->node);
}

/* For the unit dlock-follower@1, the command names dlock-follower@1.socket, dlock-follower-peer@1.socket and
 * dlock-follower@1.service. */
const char *no_leader_find_end_command(const struct dlock_status *status)
{
        const char *unit = status->unit;
        int stem = (int)strcspn(unit, "@");

        if (!*unit)
                return NULL;
        return phrase("systemctl disable --now %s.socket %.*s-peer%s.socket %s.service", unit, stem, unit, unit + stem,
                      unit);
}

static const char *explain_outsider(const struct dlock_status *status, const struct members *members)
{
        const char *command = members->needs_invite ? NULL : no_leader_find_end_command(status);
        char *text = phrase("%s.", no_leader_describe_outsider(status, members));

        return command ? phrase_add(&text, " To end it, run this on its host: %s", command) : text;
}

const char *no_leader_find_stall(const struct dlock_status *status, const struct members *members)
{
        const struct member *leader = NULL;
        char *text = "";

        for (const struct member *member = members->all; member < members->all + members->count; member++) {
                if (member->leader)
                        leader = member;
                /* A member without a vote matters only if it is the node that was asked. */
                if (!member->voter && strcmp(member->name, status->node) != 0)
                        continue;
                if (member_has_hung_disk(member))
                        phrase_join(&text, ", and ",
                                    phrase("the disk of %s hangs", members_label(members, member->name)));
                else if (member_is_damaged(member))
                        phrase_join(&text, ", and ",
                                    phrase("the map of %s is damaged", members_label(members, member->name)));
        }
        if (*text)
                return text;
        return leader ? phrase("%s leads, but no change is completed", members_label(members, leader->name)) : NULL;
}

const char *no_leader_find_old_voters(const struct members *members)
{
        char *names = "";

        for (const struct member *member = members->all; member < members->all + members->count; member++)
                if (member->voter && member->link.is_too_old)
                        phrase_join(&names, ", ", members_label(members, member->name));
        if (names[0] == '\0')
                return NULL;
        return phrase(
                "These voters run a version before 1.11.0, which cannot work with this one: %s. "
                "Upgrade dlock-server on all hosts now",
                names);
}

struct voter_count {
        int all, linked;
};

static struct voter_count count_voters(const struct members *members)
{
        struct voter_count count = { 0 };

        for (size_t i = 0; i < members->count; i++) {
                if (!members->all[i].voter)
                        continue;
                count.all++;
                if (member_answers(&members->all[i]))
                        count.linked++;
        }
        return count;
}

/* Enough voters are connected. This returns the first cause that applies, as the end of a sentence. */
static const char *describe_cause(const struct dlock_status *status, const struct members *members)
{
        const struct member *copy = find_abstainer(members, "copy");
        if (copy)
                return phrase(
                        "the state directory of %s is a copy, which may be old. "
                        "That node votes only after it has heard all other voters.",
                        members_label(members, copy->name));

        const struct member *set_back = find_abstainer(members, "set-back");
        if (set_back)
                return phrase(
                        "%s was rolled back to an older copy. "
                        "That node votes only for a node that has the entries it lost.",
                        members_label(members, set_back->name));

        const char *stall = no_leader_find_stall(status, members);
        if (stall)
                return phrase("%s. The journal of each node tells more.", stall);
        return "they have not elected a leader yet. "
               "If this lasts, look for a slow disk or other errors in the journal of each node.";
}

/* Returns sentences that each begin with a space, or "". */
static const char *describe_remedies(const struct members *members)
{
        char *text = "";

        for (const struct member *member = members->all; member < members->all + members->count; member++)
                if (member->voter && !member->linked)
                        phrase_add(&text, " %s %s.", member->link.is_too_old ? "Upgrade" : "Start",
                                   members_label(members, member->name));
        if (find_abstainer(members, "copy"))
                phrase_add(&text,
                           " If you know that the copy is the newest, "
                           "remove the file \"origin\" from that directory, and restart that node.");
        return text;
}

const char *no_leader_explain(const struct dlock_status *status, const struct members *members)
{
        const bool has_majority = status->leader[0] != '\0';
        const struct voter_count voters = count_voters(members);

        if (has_majority)
                return NULL;
        if (!no_leader_is_member(status))
                return explain_outsider(status, members);
        if (voters.linked <= voters.all / 2) {
                const char *old_voters = no_leader_find_old_voters(members);

                return old_voters ? phrase("%s.", old_voters) : NULL;
        }
        return phrase("%d of %d voters are connected, but %s%s", voters.linked, voters.all,
                      describe_cause(status, members), describe_remedies(members));
}
