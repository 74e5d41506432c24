#include "report/problems_service_warnings.h"

#include "report/problems_internal.h"
#include "report/service_words.h"

struct warnings {
        unsigned harms;
        const char *command; /* the advice for the worst one */
        char *facts;         /* of all, each with ". " in front */
};

static struct warnings collect_warnings(const struct service *service)
{
        struct warnings warnings = { .facts = "" };
        struct service_warning warning;
        size_t cursor = 0;

        while (service_next_warning(service, &cursor, &warning)) {
                if (warning.is_advice)
                        continue;
                /* The worst warning comes first. */
                if (!warnings.command)
                        warnings.command = warning.command;
                warnings.harms |= warning.is_of_stop ? HARM_UNSTOPPED : HARM_SETUP;
                if (warning.is_of_gate)
                        warnings.harms |= HARM_UNGUARDED;
                phrase_add(&warnings.facts, ". %s", warning.fact);
        }
        return warnings;
}

/* Makes a problem of the warnings. If the service's health needs a person too, the sentence ends with that. */
static struct service_judgement put_warnings_first(const struct service *service, enum problem_kind kind,
                                                   const char *words, struct warnings warnings,
                                                   struct service_judgement health)
{
        struct problem problem = PROBLEM(kind, service->name, warnings.command);
        char *sentence = phrase("The service %s %s%s", service->name, words, warnings.facts);

        if (health.verdict == VERDICT_LASTS && !health.problem.may_heal) {
                phrase_add(&sentence, ". %s", health.problem.sentence);
                problem.harms = health.problem.harms;
        }
        problem.harms.said |= warnings.harms;
        problem.harms.lasting |= warnings.harms;
        /* While the service moves, hosts leave the queue with their warnings. So those end only in calm times. */
        if (health.verdict == VERDICT_WELL)
                problem.harms.ended = ~warnings.harms;
        return problems_make_judgement(problem, sentence);
}

static struct service_judgement put_health_first(struct problem problem, struct warnings warnings)
{
        problem.harms.said |= warnings.harms;
        problem.harms.lasting |= warnings.harms;
        return problems_make_judgement(problem, phrase("%s%s", problem.sentence, warnings.facts));
}

struct service_judgement problems_join_warnings(const struct service *service, struct service_judgement health)
{
        const struct warnings warnings = collect_warnings(service);
        const bool is_well = problems_service_is_well(service);
        const bool needs_person = health.verdict == VERDICT_LASTS && !health.problem.may_heal;

        if (warnings.harms == 0)
                return health;
        if (warnings.harms & HARM_UNSTOPPED)
                return put_warnings_first(service, PROBLEM_SERVICE_NOT_STOPPED, "has not stopped cleanly", warnings,
                                          health);
        if (needs_person)
                return put_health_first(health.problem, warnings);
        if (is_well)
                return put_warnings_first(service, PROBLEM_SERVICE_SETUP, "is set up wrongly", warnings, health);
        return health;
}
