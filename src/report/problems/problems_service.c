/* problems_service.c - gathers the evidence about a service, chooses one finding, and puts that into words. */
#include "report/problems/problems_service.h"

#include <inttypes.h>

#include "base/level.h"
#include "report/jobs/job_words.h"
#include "report/problems/problems_internal.h"
#include "report/services/service_crashes.h"
#include "report/services/service_words.h"

/* The stop of a service that has run is listed after this time, which is the default limit of systemd. */
#define SLOW_STOP_MS 90000

/* Worst first. */
enum finding {
        FINDING_FAILED_STOP, /* a host could not stop it cleanly */
        FINDING_WRONG_SETUP, /* it runs, but a host reports a mistake such as a missing unit */
        FINDING_CRASH_LOOP,  /* it has crashed three times (OUTAGE_LOOP_CRASHES), on whichever hosts */
        FINDING_UNRELIABLE,  /* its outages add up to five minutes out of ten */
        FINDING_TOO_EARLY,   /* there is no new problem, but an earlier one is not over either */
        FINDING_NONE,        /* none of these applies, so problems_service_now.c judges the present state */
};

/* What the hosts of the service warn of. */
struct warnings {
        enum { WARNS_OF_NOTHING, WARNS_OF_SETUP, WARNS_OF_STOP } worst;
        const char *command; /* the advice for the worst one */
        char *facts;         /* of all, each with ". " in front */
};

/* Its texts live until the caller's PHRASE_SCOPE ends. */
struct evidence {
        const struct service *service;
        const struct service_outage *outage;
        struct warnings warnings;
        struct crashes crashes;
        bool wants_ended_outage; /* one long outage is a problem even after its end */
};

/* --- the evidence --- */

static struct warnings collect_warnings(const struct service *service)
{
        struct warnings warnings = { .worst = WARNS_OF_NOTHING, .facts = "" };
        struct service_warning warning;
        size_t cursor = 0;

        while (service_next_warning(service, &cursor, &warning)) {
                if (warning.is_advice)
                        continue;
                /* The worst warning comes first. */
                if (warnings.worst == WARNS_OF_NOTHING) {
                        warnings.worst = warning.is_of_stop ? WARNS_OF_STOP : WARNS_OF_SETUP;
                        warnings.command = warning.command;
                }
                phrase_add(&warnings.facts, ". %s", warning.fact);
        }
        return warnings;
}

/* If a service is back after one long outage, people need not see a problem. But the alarm may have missed the whole
 * outage, so it asks for it with lists_past_outages.
 *
 * That needs version 1.7.0 on all hosts. An older alarm may have called the outage over already, and people would then
 * be told twice. */
static bool wants_ended_outage(const struct problems *problems)
{
        return problems->lists_past_outages && !problems_have_member_below(problems, LEVEL_1_7);
}

/* --- the choice --- */

enum stop_speed { STOP_NOT_REPORTED, STOP_QUICK, STOP_SLOW };

/* While a holder stops the service, it reports the "pace" of that stop, unless it is older than version 1.6.0. phase_ms
 * is the age of the stop. */
static enum stop_speed judge_stop(const struct service *service, const struct service_outage *outage)
{
        const struct service_host *bad_holder = problems_worst_holder(service);

        if (!bad_holder || bad_holder->state.pace == PACE_UNKNOWN)
                return STOP_NOT_REPORTED;
        if (bad_holder->state.pace == PACE_TIMELY && outage->phase_ms < SLOW_STOP_MS)
                return STOP_QUICK;
        return STOP_SLOW;
}

/* Returns true if the present state tells people more than earlier crashes and outages would. */
static bool present_outweighs_past(const struct service *service, const struct service_outage *outage)
{
        const struct service_host *bad_holder = problems_worst_holder(service);
        const bool is_failing = bad_holder && bad_holder->state.phase == SERVICE_FAILING;

        /* A person has stopped it, or another client has taken its lock. So no fault of its own keeps it down. */
        if (service_is_stopped_by_person(service) || service_has_foreign_holder(service))
                return true;
        /* The holder says which check fails, or what its stop waits for. */
        return is_failing || judge_stop(service, outage) == STOP_SLOW;
}

/* Short outages are a problem if they add up, even if the service runs at this moment (SAFETY.md O16). */
static bool is_unreliable(const struct evidence *evidence)
{
        const struct service_outage *outage = evidence->outage;
        const bool is_back = outage->last.availability == AVAILABILITY_UP;

        /* With several holders, the history mixes their states, so its sums mean nothing. */
        if (evidence->service->holders.count != 1)
                return false;
        switch (downtime_judge(&outage->downtime)) {
        case DOWNTIME_TOLERABLE:
        case DOWNTIME_PRESENT_OUTAGE: /* It alone is too long, so people are told about it instead. */
                break;
        case DOWNTIME_MOSTLY_ONE:
                return !is_back || evidence->wants_ended_outage;
        case DOWNTIME_SEVERAL:
                return true;
        }
        return false;
}

/* Returns true if the whole outage so far is one quick stop. */
static bool has_just_begun_to_stop(const struct service *service, const struct service_outage *outage)
{
        /* The last entry of the history stands for now. */
        const uint64_t outage_ms = time_between(outage->since_wall_ms, outage->last.wall_ms);

        return outage_ms <= outage->phase_ms && judge_stop(service, outage) == STOP_QUICK;
}

static enum finding choose_finding(const struct evidence *evidence)
{
        const struct service *service = evidence->service;
        const struct service_outage *outage = evidence->outage;
        const bool is_well = problems_service_is_well(service);

        if (evidence->warnings.worst == WARNS_OF_STOP)
                return FINDING_FAILED_STOP;
        /* A wrong setup is listed only while the service runs. */
        if (evidence->warnings.worst == WARNS_OF_SETUP && is_well)
                return FINDING_WRONG_SETUP;

        if (!present_outweighs_past(service, outage)) {
                if (evidence->crashes.count >= OUTAGE_LOOP_CRASHES)
                        return FINDING_CRASH_LOOP;
                if (is_unreliable(evidence))
                        return FINDING_UNRELIABLE;
                /* It runs, but may crash again. */
                if (is_well && evidence->crashes.count > 0)
                        return FINDING_TOO_EARLY;
        }

        /* It has only just recovered. */
        if (is_well && !service_is_stopped_by_person(service) && !outage_is_over(outage))
                return FINDING_TOO_EARLY;
        if (has_just_begun_to_stop(service, outage))
                return FINDING_TOO_EARLY;
        return FINDING_NONE;
}

/* --- the words. PROBLEM takes the kind, the subject, and the command that people should try --- */

static const char *journal_command(const struct service *service)
{
        return phrase("journalctl -n 50 -u %s", jobs_quote(phrase("%s.service", service->name)));
}

static void add_crash_loop(struct problems *problems, const struct service *service,
                           const struct service_outage *outage, struct crashes crashes)
{
        struct problem problem = PROBLEM(PROBLEM_SERVICE_CRASHING, service->name, journal_command(service));
        const char *last = crashes.last[0] != '\0' ? phrase(", the last with %s", crashes.last) : "";

        problem.since_wall_ms = crashes.since_wall_ms;
        /* At OUTAGE_LOOP_CRASHES the service moves, which may cure it. So may_heal lets the alarm wait for one more
         * crash, unless the service was already down for too long. */
        problem.may_heal =
                crashes.count == OUTAGE_LOOP_CRASHES && downtime_judge(&outage->downtime) == DOWNTIME_TOLERABLE;
        problems_add(problems, problem, "The service %s keeps crashing: %" PRIu64 " crashes (%s)%s", service->name,
                     crashes.count, crashes.where, last);
}

static void add_unreliable(struct problems *problems, const struct service *service,
                           const struct service_outage *outage)
{
        struct problem problem = PROBLEM(PROBLEM_SERVICE_UNRELIABLE, service->name, journal_command(service));

        problem.since_wall_ms = outage->downtime.first_wall_ms;
        problems_add(problems, problem,
                     "The service %s was down or failing for %" PRIu64 " minutes out of 10. %s has it now",
                     service->name, outage->downtime.worst_window_ms / 60000,
                     problems_name_host(service->holders.all->name));
}

void problems_find_service(struct problems *problems, const struct service *service, struct service_outage outage)
{
        /* The caller has replayed the history. Add the time from its last entry until now. */
        if (service->holders.count > 0)
                outage_follow_holder(&outage, problems_worst_holder(service) ?: service->holders.all);

        const struct evidence evidence = {
                .service = service,
                .outage = &outage,
                .warnings = collect_warnings(service),
                .crashes = service_count_crashes(service, &outage),
                .wants_ended_outage = wants_ended_outage(problems),
        };

        switch (choose_finding(&evidence)) {
        case FINDING_FAILED_STOP:
                problems_add(problems, PROBLEM(PROBLEM_SERVICE_NOT_STOPPED, service->name, evidence.warnings.command),
                             "The service %s has not stopped cleanly%s", service->name, evidence.warnings.facts);
                break;
        case FINDING_WRONG_SETUP:
                problems_add(problems, PROBLEM(PROBLEM_SERVICE_SETUP, service->name, evidence.warnings.command),
                             "The service %s is set up wrongly%s", service->name, evidence.warnings.facts);
                break;
        case FINDING_CRASH_LOOP:
                add_crash_loop(problems, service, &outage, evidence.crashes);
                break;
        case FINDING_UNRELIABLE:
                add_unreliable(problems, service, &outage);
                break;
        case FINDING_TOO_EARLY:
                problems_add_verdict(problems, TOPIC_SERVICE, service->name, VERDICT_UNKNOWN);
                break;
        case FINDING_NONE:
                problems_find_service_now(problems, service, &outage);
                break;
        }
}
