#include "at_needs.h"

#include "dlockctl/host/job_units.h"
#include "dlockctl/jobs/needs_own.h"
#include "dlockctl/unit_status.h"
#include "format/job_unit.h"

constexpr uint32_t ANSWER_MS = 2000;

struct at_needs at_needs_read(const struct run_plan *plan)
{
        PHRASE_SCOPE;

        if (!unit_status_is_job() || !job_has_units(plan->lock))
                return (struct at_needs){ .applies = false };
        return (struct at_needs){ .applies = true, .own = needs_own_read(plan->lock) };
}

struct step at_needs_check(const struct at_needs *needs, const struct start *start)
{
        const struct run_plan *plan = start->plan;
        struct needs_record stored;
        struct needs_list list;

        if (!needs->applies)
                return step_go();
        if (!needs_ask(start->lease->dlock, plan->lock, NEEDS_OF_THIS_NODE, ANSWER_MS, &list))
                return step_again(start_conclude_not_run(start, LEASE_EXIT_UNKNOWN, "no node tells what the job uses"));

        const char *lack = needs_own_find_lack(plan->lock, &needs->own, &list);

        if (!lack)
                return step_go();
        /* The cluster takes no record from a guest, so it cannot list this as a problem. A failed start is one. */
        if (!needs_find_record(&list, needs->own.host, &stored))
                return step_end(conclusion_make(unit_status_of_cause(JOB_UNIT_EXIT_NO_VARIABLES),
                                                "%s: not run on this host: %s", plan->label, lack));
        return step_again(conclusion_make(LEASE_EXIT_HELD, "%s: not run on this host: %s", plan->label, lack));
}
