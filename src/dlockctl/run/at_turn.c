#include "at_turn.h"

#include "dlockctl/jobs/hosts.h"

enum turn at_choose_turn(const struct run_plan *plan, const struct due_check *check, bool is_retry)
{
        const bool awaits_first_run = check->verdict == DUE_FIRST;
        const bool is_blocked = awaits_first_run && (check->job.due.is_running || check->lacks_leader);

        if (is_blocked) {
                /* The request will most likely be refused, and a later attempt has the delay. */
                if (!plan->options->standby)
                        return TURN_ASK_NOW;
                /* A standby does not keep asking, because it could win at the moment when the block ends. */
                if (is_retry)
                        return TURN_DO_NOT_ASK;
                /* It does ask once, so that the refusal gives it an exit status and a message. But without a leader,
                 * that request may be granted after the election, so it needs the delay. */
                if (!check->lacks_leader)
                        return TURN_ASK_NOW;
        }
        /* A person has allowed an extra run. With "dlockctl job run", that person has also chosen the host. */
        if (check->job.due.may_repeat)
                return TURN_ASK_NOW;
        return TURN_ASK_AFTER_DELAY;
}

uint64_t at_get_delay_ms(const struct start *start, const struct due_check *check)
{
        return hosts_delay_ms(start->lease->dlock, &check->job, start->plan->options->standby);
}
