/* problems_member.c - finds the problems of members: a full or hung disk, a missing link, or a node that is away.
 *
 * One node has answered, and has described each member. member->linked says that the two are connected, and
 * member->link has what that member last reported. A "guest" is a member that is not trusted, and may come and go.
 *
 * The "alarm" mails each problem when it begins, and again when it is over. It waits while a problem has may_heal. A
 * missing problem does not prove an end, so a member without one gets a verdict:
 *
 * - VERDICT_WELL: it was seen to be well, so an earlier problem is over.
 * - VERDICT_UNKNOWN: nobody can tell yet.
 * - VERDICT_GONE: it no longer counts.
 *
 * PROBLEM takes the kind, the subject, and the command that people should try. problems_add copies all texts. */
#include <string.h>

#include "report/job_words.h"
#include "report/problems_internal.h"

/* A "gap" is a pair of running voters without a link to each other. Short gaps are normal while a host goes down or
 * comes up, because the voters do not all notice that at once. So the alarm waits for this time. */
#define GAP_MS 60000
#define GAPS_SHOWN 3

/* --- disks --- */

static void judge_free_space(struct problems *problems, const struct member *member)
{
        const struct problem problem = PROBLEM(PROBLEM_DISK_FULL, member->name, "df -h");
        const char *name = members_label(problems->members, member->name);

        if (strcmp(member->link.disk, "ok") == 0)
                problems_add_verdict(problems, TOPIC_DISK, member->name, VERDICT_WELL);
        else if (strcmp(member->link.disk, "low") != 0)
                problems_add_verdict(problems, TOPIC_DISK, member->name, VERDICT_UNKNOWN);
        else if (member->linked)
                problems_add(problems, problem, "The disk of %s is nearly full: free some space on that host", name);
        else
                problems_add(problems, problem, "The disk of %s was nearly full, and its node is away now", name);
}

/* link.writes is "ok", "hung", or "" if that is not known. problems_find_warnings lists a disk that hangs. */
static void judge_writes(struct problems *problems, const struct member *member)
{
        if (member->link.writes[0] == '\0')
                problems_add_verdict(problems, TOPIC_WRITES, member->name, VERDICT_UNKNOWN);
        else if (!member_has_hung_disk(member))
                problems_add_verdict(problems, TOPIC_WRITES, member->name, VERDICT_WELL);
}

/* A guest may report anything, so it must not raise an alarm. */
void problems_find_disks(struct problems *problems)
{
        for (size_t i = 0; i < problems->members->count; i++) {
                const struct member *member = &problems->members->all[i];

                if (member->link.guest)
                        continue;
                judge_free_space(problems, member);
                judge_writes(problems, member);
        }
}

/* --- the warnings of "dlockctl status" --- */

/* Returns the age of the oldest gap, or 0 if there is none. */
static uint64_t find_apart_ms(const struct members *members)
{
        uint64_t apart_ms = 0;

        for (size_t i = 0; i < members->count; i++)
                apart_ms = MAX(apart_ms, members->all[i].link.apart_ms);
        return apart_ms;
}

/* All gaps together are one problem, because each node may see other ones. */
static void add_gaps(struct problems *problems, const char *gaps)
{
        const uint64_t apart_ms = find_apart_ms(problems->members);
        struct problem problem = PROBLEM(PROBLEM_VOTERS_APART, PROBLEM_CLUSTER, "dlockctl status");

        problem.since_wall_ms = problems_wall_ms_before(apart_ms);
        problem.may_heal = apart_ms < GAP_MS;
        problems_add(problems, problem, "The voters %s; " MISSING_LINK_DANGER, gaps);
}

/* A node sees only the gaps of the voters that it reaches. */
static bool can_rule_out_gaps(const struct problems *problems)
{
        const bool were_all_members_checked = problems->seen[TOPIC_VOTER];
        const char *unreached_voters = members_name_missing(problems->members);

        return were_all_members_checked && unreached_voters[0] == '\0' && find_apart_ms(problems->members) == 0;
}

/* Each warning of "dlockctl status" that lasts is also a problem (ADD-ONS.md O15). */
void problems_find_warnings(struct problems *problems)
{
        struct member_warning warning;
        size_t cursor = 0, gap_count = 0;
        char *gaps = "";

        while (members_next_warning(problems->members, &cursor, /* names_hosts= */ true, &warning)) {
                switch (warning.kind) {
                case WARNING_GAP:
                        if (gap_count < GAPS_SHOWN)
                                phrase_join(&gaps, "; ", warning.text);
                        else if (gap_count == GAPS_SHOWN)
                                phrase_join(&gaps, "; ", "more links are missing");
                        gap_count++;
                        break;
                case WARNING_HUNG_DISK:
                        problems_add(problems, PROBLEM(PROBLEM_DISK_HUNG, warning.member->name, JOURNAL_COMMAND),
                                     "The disk of %s hangs, and finishes no write: check that host's storage",
                                     members_label(problems->members, warning.member->name));
                        break;
                }
        }
        if (gap_count > 0)
                add_gaps(problems, gaps);
        /* Only this lets the alarm call an earlier gap over. */
        problems->seen[TOPIC_LINKS] = can_rule_out_gaps(problems);
}

/* --- members that are away --- */

static bool is_present(const struct member *member)
{
        /* The links come with a second answer, which lacks a member that was removed in between. */
        const bool is_reported = member->link.id != 0;

        /* For a voter, the reported absence decides, even if the answering node has no link to it. */
        if (member->voter && is_reported)
                return member->link.absent_ms == 0;
        return member_answers(member);
}

static enum problem_verdict judge_presence(const struct member *member)
{
        if (is_present(member))
                return VERDICT_WELL;
        return member->link.guest ? VERDICT_GONE : VERDICT_UNKNOWN;
}

static const char *name_absence(const struct member *member)
{
        const bool has_announced_stop = member->away;

        if (has_announced_stop)
                return "stopped";
        return member->linked ? "silent" : "away";
}

/* A node may have the name "leader". For people, that name gets quotes, so that they do not take it for the role. */
static const char *label_member(const struct problems *problems, const struct member *member)
{
        if (problems->for_terminal)
                return members_label_as_name(problems->members, member->name);
        return members_label(problems->members, member->name);
}

/* A long absence is a problem even without a vote, because the clients of that host need their node
 * (ADD-ONS.md O14). */
static void add_long_absence(struct problems *problems, const struct member *member)
{
        const char *fact = phrase("%s has been %s for %s", label_member(problems, member), name_absence(member),
                                  jobs_span(member->link.absent_ms));
        const struct problem problem = {
                .kind = member->voter ? PROBLEM_VOTER_AWAY : PROBLEM_MEMBER_AWAY,
                .subject = member->name,
                .command = "dlockctl members",
                .since_wall_ms = problems_wall_ms_before(member->link.absent_ms),
                .harms = harms_of_degree(member->voter ? HARM_DOWN : HARM_FAILING),
        };

        if (member->voter)
                problems_add(problems, problem, "The voter %s", fact);
        else
                problems_add(problems, problem, "The node %s, so its clients get no lock", fact);
}

void problems_find_absence(struct problems *problems, const struct member *member)
{
        if (!member->link.guest && member->link.absent_ms >= LIMIT_AWAY_MS)
                add_long_absence(problems, member);
        else
                problems_add_verdict(problems, TOPIC_VOTER, member->name, judge_presence(member));
}
