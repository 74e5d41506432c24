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
        uint64_t outlived_ms;                /* how long after the end of the command */
        bool has_cut_work;                   /* one of them was no idle helper, and there is no --ignore-leftovers */
};

/* Call it just before the command begins. */
void ending_record_start(const struct ending *ending);
void ending_record_failed_exec(const struct ending *ending);
/* Call it if the command has ended although the guardian did not stop it. It may wait briefly for the parent. */
void ending_record_own_end(struct ending *ending, struct parent_link *parent, uint64_t wait_until_ms);

/* Returns how long other processes may outlive the command. */
uint64_t ending_get_linger_ms(const struct run_plan *plan);
/* Call it before they are stopped. They have outlived the command by outlived_ms then. */
void ending_record_leftovers(struct ending *ending, uint64_t outlived_ms);
/* Returns true if work was cut short, and only the caller of dlockctl can be told. For a job, that is a problem. */
bool ending_must_tell_caller(const struct ending *ending);
/* Returns the exit status of dlockctl for a command that has ended by itself. */
int ending_get_exit_status(const struct ending *ending);
/* Returns a message about the leftovers, which needs no free(), or NULL. */
const char *ending_describe_leftovers(const struct ending *ending);
