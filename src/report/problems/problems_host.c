/* problems_host.c - turns the troubles that hosts report about themselves into problems. See trouble/README.md.
 *
 * The answer to DLOCK_OP_LINKS has a list of troubles for each member. Each trouble has a key, such as the name of a
 * unit, and becomes a problem with the subject "KEY/HOST".
 *
 * When a trouble is no longer listed, the alarm asks whether it has ended. The answer is a verdict
 * (SAFETY.md O7):
 * - VERDICT_WELL: it has ended, because its host has sent a complete list without it.
 * - VERDICT_UNKNOWN: nobody can tell, because that list is missing or was cut.
 * - VERDICT_GONE: its host has left the cluster.
 *
 * That verdict is the same for all unlisted troubles of a host. So problems_add_verdict stores it under the name of the
 * host, in the array problems->others. */
#include <string.h>

#include "base/text.h"
#include "format/job_unit.h"
#include "format/trouble.h"
#include "report/problems/problems_internal.h"

/* A host may have several nodes, and "dlockctl status" also looks at its own host. So a trouble can come twice. */
static bool is_listed(const struct problems *problems, enum problem_kind kind, const char *key, const char *subject)
{
        for (const struct problem *problem = problems->all; problem < problems->all + problems->count; problem++) {
                if (problem->topic == TOPIC_HOST && strcmp(problem->subject, subject) == 0)
                        return true;
                /* A host that waits for the lock of a service also reports a failed stop in the lock's queue. So that
                 * may be listed already, under the name of the service. */
                if (kind == PROBLEM_SERVICE_NOT_STOPPED && problem->kind == kind && strcmp(problem->subject, key) == 0)
                        return true;
        }
        return false;
}

/* A host with version 1.4.0 sometimes reports that a job could not start, although the job has run and failed. Its
 * reports about jobs have no kind. They are listed with may_heal, which keeps this alarm from sending them. */
static bool is_old_job_report(const struct trouble *trouble)
{
        return !*trouble->kind && text_after(trouble->key, JOB_UNIT_PREFIX);
}

static void add_troubles(struct problems *problems, const char *host, const char *list)
{
        struct trouble trouble;

        while (trouble_next(&list, &trouble)) {
                const char *subject = phrase("%s/%s", trouble.key, host);
                struct problem problem = PROBLEM(problem_kind_parse(trouble.kind), subject, trouble.command);

                problem.topic = TOPIC_HOST;
                problem.report = trouble.text;
                problem.since_wall_ms = trouble.since_wall_ms;
                problem.may_heal = is_old_job_report(&trouble);
                /* A duplicate is left out, but has not ended. So it gets a verdict of its own, which takes precedence
                 * over the verdict for its host. */
                if (is_listed(problems, problem.kind, trouble.key, problem.subject))
                        problems_add_verdict(problems, TOPIC_HOST, problem.subject, VERDICT_UNKNOWN);
                else
                        problems_add(problems, problem, "On %s, %s", host, trouble.text);
        }
}

/* The member's list is "" if it is not known, and has TROUBLE_KEY_MORE if it was cut. A guest gets no verdict: other
 * nodes do not take its list, so they could not tell whether its troubles have ended. */
static void add_report_of_member(struct problems *problems, const struct member *member, const char *links)
{
        const char *host = *member->link.host_name ? member->link.host_name : member->name;
        char list[TROUBLES_BYTES_MAX + 1];

        links_find_troubles(links, member->id, list, sizeof(list));
        const bool is_whole = *list && !strstr(list, "," TROUBLE_KEY_MORE ",");

        add_troubles(problems, host, list);
        if (!member->link.guest)
                problems_add_verdict(problems, TOPIC_HOST, host, is_whole ? VERDICT_WELL : VERDICT_UNKNOWN);
}

void problems_find_hosts(struct problems *problems, const char *links)
{
        /* seen[TOPIC] says that all subjects of a topic were checked. All hosts are checked if all members are. */
        problems->seen[TOPIC_HOST] = problems->seen[TOPIC_VOTER];
        if (problems->own_troubles)
                add_troubles(problems, problems->own_host, problems->own_troubles);
        for (size_t i = 0; problems->members && i < problems->members->count; i++)
                add_report_of_member(problems, &problems->members->all[i], links);
}

/* Looks up the verdict that was stored for the host in the subject "KEY/HOST". If there is none although all hosts were
 * checked, that host has left the cluster. */
enum problem_verdict problems_judge_unlisted_trouble(const struct problems *problems, const char *subject)
{
        const char *slash = strrchr(subject, '/'), *host = slash ? slash + 1 : "";
        enum problem_verdict verdict = problems->seen[TOPIC_HOST] ? VERDICT_GONE : VERDICT_UNKNOWN;

        /* A host has one verdict for each of its nodes. One complete list is enough, so stop at VERDICT_WELL. */
        for (size_t i = 0; i < problems->other_count && verdict != VERDICT_WELL; i++)
                if (problems->others[i].topic == TOPIC_HOST && strcmp(problems->others[i].name, host) == 0)
                        verdict = problems->others[i].verdict;
        return verdict;
}
