/* problems_member.c - finds the problems of members: a full or hung disk, a missing link, or a node that is away.
 *
 * PROBLEM(kind, subject, advised command) makes a problem, and problems_add lists it. With may_heal, it may still end
 * by itself, so the alarm waits.
 *
 * The alarm also needs to know whether an earlier problem is over. So a member without a problem gets a verdict:
 * - VERDICT_WELL: it was seen to be well, so the problem is over.
 * - VERDICT_UNKNOWN: nobody can tell yet.
 * - VERDICT_GONE: it no longer counts.
 *
 * For the same purpose, problems->seen[TOPIC] says that all subjects of a topic were checked. */
#include <string.h>

#include "report/jobs/job_words.h"
#include "report/problems/problems_internal.h"

/* A "gap" is a pair of running voters without a link to each other. Short gaps are normal while a host goes down or
 * comes up, because the voters do not all notice that at once. So the alarm waits for this time. */
#define GAP_MS 60000
#define GAPS_SHOWN 3

/* --- disks --- */

static void judge_disk(struct problems *problems, const struct member *member)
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

/* A guest may report anything, so it must not raise an alarm. */
void problems_find_disks(struct problems *problems)
{
        for (size_t i = 0; i < problems->members->count; i++) {
                const struct member *member = &problems->members->all[i];

                if (member->link.guest)
                        continue;
                judge_disk(problems, member);
                if (!member_has_hung_disk(member))
                        problems_add_verdict(problems, TOPIC_WRITES, member->name,
                                             *member->link.writes ? VERDICT_WELL : VERDICT_UNKNOWN);
        }
}

/* --- the warnings of "dlockctl status" --- */

/* A node sees only the gaps of the voters that it reaches. So all gaps are one problem, which is over only for a node
 * that reaches all voters. */
static void judge_gaps(struct problems *problems, const char *gaps)
{
        struct problem problem = PROBLEM(PROBLEM_VOTERS_APART, PROBLEM_CLUSTER, "dlockctl status");
        const struct members *members = problems->members;
        const bool all_members_checked = problems->seen[TOPIC_VOTER];
        uint64_t apart_ms = 0; /* the age of the oldest gap */

        for (const struct member *member = members->all; member < members->all + members->count; member++)
                apart_ms = MAX(apart_ms, member->link.apart_ms);
        problems->seen[TOPIC_LINKS] = all_members_checked && apart_ms == 0 && !*members_name_missing(members);
        problem.since_wall_ms = problems_wall_ms_before(apart_ms);
        problem.may_heal = apart_ms < GAP_MS;
        if (*gaps)
                problems_add(problems, problem, "The voters %s; " MISSING_LINK_DANGER, gaps);
}

/* Each warning of "dlockctl status" that lasts is also a problem (SAFETY.md O15). */
void problems_find_warnings(struct problems *problems)
{
        struct member_warning warning;
        size_t gap_count = 0;
        char *gaps = "";

        for (size_t at = 0; members_next_warning(problems->members, &at, /* names_hosts= */ true, &warning);) {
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
        judge_gaps(problems, gaps);
}

/* --- members that are away --- */

/* link.absent_ms says for how long a member has been absent. A node of an old version does not send that time, and
 * link.knows_absence is then false.
 *
 * A voter is present if that time is 0, even if the answering node has no link to it. In all other cases, the member
 * must also be linked to that node, which member_answers tests. */
static enum problem_verdict judge_presence(const struct member *member)
{
        const bool time_decides = member->voter && member->link.knows_absence;

        if (time_decides ? member->link.absent_ms == 0 : member_answers(member))
                return VERDICT_WELL;
        return member->link.guest ? VERDICT_GONE : VERDICT_UNKNOWN;
}

/* A member that is absent for long is a problem even if it does not vote, because the clients of its host need it
 * (SAFETY.md O14). Only a guest may come and go.
 *
 * Returns false if it cannot judge: a voter is missing, and the answering node does not say for how long. */
bool problems_find_absence(struct problems *problems, const struct member *member)
{
        const uint64_t absent_ms = member->link.absent_ms;

        if (member->link.guest || absent_ms < LIMIT_AWAY_MS) {
                problems_add_verdict(problems, TOPIC_VOTER, member->name, judge_presence(member));
                return !member->voter || member->link.knows_absence || member_answers(member);
        }

        const bool has_announced_stop = member->away;
        const char *absence = member->linked ? "silent" : "away";
        const enum problem_kind kind = member->voter ? PROBLEM_VOTER_AWAY : PROBLEM_MEMBER_AWAY;
        struct problem problem = PROBLEM(kind, member->name, "dlockctl members");
        problem.since_wall_ms = problems_wall_ms_before(absent_ms);
        problems_add(problems, problem, "The %s %s has been %s for %s%s", member->voter ? "voter" : "node",
                     (problems->for_terminal ? members_label_as_name : members_label)(problems->members, member->name),
                     has_announced_stop ? "stopped" : absence, jobs_span(absent_ms),
                     member->voter ? "" : ", so its clients get no lock");
        return true;
}
