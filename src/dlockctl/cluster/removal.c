/* removal.c - counts the voters that a removal leaves, and prints its result for people. */
#include "removal.h"

#include <string.h>

#include "base/parse.h"
#include "base/text.h"
#include "dlockctl/host/units.h"

static struct outlook find_outlook(const struct members *members, const struct member *removed)
{
        struct outlook outlook = { 0 };
        bool has_full_voter = false;

        for (size_t i = 0; i < members->count; i++) {
                const struct member *other = &members->all[i];

                if (other == removed)
                        continue;
                if (other->voter) {
                        outlook.voters++;
                        if (member_answers(other))
                                outlook.connected_voters++;
                        if (!other->witness)
                                has_full_voter = true;
                } else if (member_answers(other) && !other->link.guest) {
                        outlook.has_successor = true;
                }
        }
        /* Witnesses serve no clients, so the cluster cannot work if only they are left to vote. */
        outlook.spare = has_full_voter ? members_spare(members, removed) : -1;
        return outlook;
}

static bool has_other_node_on(const char *host, const struct members *members, const struct member *removed)
{
        for (size_t i = 0; i < members->count; i++)
                if (&members->all[i] != removed && strcmp(members->all[i].link.host_name, host) == 0)
                        return true;
        return false;
}

struct removal removal_plan(const struct members *members, const char *name)
{
        const struct member *removed = members_find(members, name);
        struct removal removal = { .name = name, .member = removed, .outlook = find_outlook(members, removed) };

        if (!removed)
                return removal;

        /* A guest is not trusted to name its host. So locks and jobs know that host by the name of the node. */
        const char *host = removed->link.guest ? removed->name : removed->link.host_name;

        /* An unknown host name is "". Two of them are equal too, but prove nothing. */
        if (has_other_node_on(host, members, removed))
                removal.shares_host = removed->link.host_name[0] != '\0';
        else if (host[0] != '\0')
                removal.leaving_host = host;
        return removal;
}

bool removal_is_of_voter(const struct removal *removal)
{
        return removal->member && removal->member->voter;
}

const char *removal_describe_outlook(const struct outlook *outlook)
{
        char *text = phrase("%d of %d voters %s connected, and ", outlook->connected_voters, outlook->voters,
                            outlook->connected_voters == 1 ? "is" : "are");

        if (outlook->spare < 0)
                return phrase_add(&text, "the cluster cannot work");
        if (outlook->spare > 0)
                return phrase_add(&text, "%d more may fail without stopping the cluster", outlook->spare);
        return phrase_add(&text, "none may fail: the loss of one stops the cluster until %s",
                          outlook->has_successor ? "a learner gets the vote" : "more hosts join");
}

void removal_print_host(const struct member *member)
{
        if (member && member->host_text[0] != '\0')
                tool_say("The host of %s is %s.", member->name, member->host_text);
}

/* Prints nothing if the answering node does not know of the removal, as the removed node itself may not. */
static void print_remaining_members(const struct tool *tool, const char *removed)
{
        struct dlock_answer answer;
        size_t voters = 0;

        if (dlock_members(tool->dlock, &answer) < 0 || answer.outcome != DLOCK_YES)
                return;
        for (size_t i = 0; i < answer.count; i++) {
                if (strcmp(answer.members[i].name, removed) == 0)
                        return;
                if (answer.members[i].voter)
                        voters++;
        }
        (void)printf("; %zu member%s left, %zu of them voting", answer.count, answer.count == 1 ? "" : "s", voters);
}

/* The units can be named only for a node that is called leader or follower-N. They have the numbers 0 and N. */
static const char *describe_disable_command(const char *name)
{
        const char *digits = text_after(name, "follower-");
        char *command = "";
        uint64_t number;

        if (strcmp(name, "leader") == 0)
                return phrase("\"%s\"", units_add_to_command(0, &command));
        if (digits && parse_u64(digits, &number) && number < UNITS_NODES)
                return phrase("\"%s\"", units_add_to_command((unsigned)number, &command));
        return "\"systemctl disable --now\" for the node and its sockets";
}

static void print_next_steps(const struct removal *removal)
{
        if (removal->shares_host) {
                tool_say("On its host, run %s, or the next boot starts it again.",
                         describe_disable_command(removal->name));
                tool_say("That host has other nodes, which \"dlockctl leave\" would take out too.");
        } else {
                tool_say("On its host, run \"dlockctl leave\", or the next boot starts it again.");
        }
        tool_say("To let that host join again, run \"dlockctl invite\" on a member, and \"dlockctl join\" there.");
}

void removal_print_result(const struct tool *tool, const struct removal *removal, const char *note)
{
        (void)printf("%s is removed from the cluster", removal->name);
        print_remaining_members(tool, removal->name);
        if (note[0] != '\0')
                (void)printf(". %s", note);
        (void)printf(". It is cut off, and cannot come back with its key.\n");
        removal_print_host(removal->member);
        print_next_steps(removal);
        /* For a voter, the command has printed the outlook before the removal. */
        if (!removal_is_of_voter(removal) && removal->outlook.spare >= 0)
                tool_say("Now %s.", removal_describe_outlook(&removal->outlook));
}
