/* ending.h - records how the command of "dlockctl run" has ended, and what it has left behind.
 *
 * The release of a job's lock tells the cluster the result of the run, which is its ending. If the guardian dies,
 * another process sends that release. So the ending is in shared memory (plan->shared), and is right at each moment:
 *
 *     RUN_END_UNUSED    before the command begins, and after its exec has failed
 *     RUN_END_STOPPED   while it runs, after dlockctl has stopped it, and if a signal has killed it and the parent
 *     RUN_END_EXITED    after it has ended in any other way */
#pragma once

#include "parent_link.h"

/* The caller sets the first three fields, and zeroes the others. */
struct ending {
        const struct run_plan *plan;
        struct child *child;
        bool is_recorded; /* the command is a job, whose ending the cluster records */

        const char *note;                    /* a remark for that record, or NULL; it needs no free() */
        char leftovers[RUN_LEFTOVERS_BYTES]; /* the names of the processes that had to be stopped */
};

/* Call it just before the command begins. */
void ending_record_start(const struct ending *ending);
void ending_record_failed_exec(const struct ending *ending);
/* Call it if the command has ended although the guardian did not stop it. It may wait briefly for the parent. */
void ending_record_own_end(struct ending *ending, struct parent_link *parent, uint64_t wait_until_ms);

/* Returns how long other processes may outlive the command. */
uint64_t ending_get_linger_ms(const struct run_plan *plan);
/* Call it before they are stopped, when that time is over. */
void ending_record_leftovers(struct ending *ending);
/* Returns a message about them, which needs no free(), or NULL. */
const char *ending_describe_leftovers(const struct ending *ending);
