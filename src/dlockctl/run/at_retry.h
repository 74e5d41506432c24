/* at_retry.h - spreads the tries of "dlockctl run --at --until-success" (ADD-ONS.md L50).
 *
 * A due time has three tries. If the job's target is down for a moment, quick tries would all fail. So a try that
 * follows a failure of the command waits: a minute for the second try, and three more for the third. No try waits after
 * a run that was lost or stopped, because another host may well succeed at once.
 *
 * The pause shrinks if the next due time is near. Suppose that a job runs each minute, and fails after 3 s:
 *
 *   0:03   57 s are left. Two more tries need 6 s, and the other 51 s give three pauses of 17 s
 *   0:23   37 s are left. One more try needs 3 s, and the other 34 s give two pauses of 17 s
 *   0:43   the last try has ended, and one pause is left to spare */
#pragma once

#include "report/jobs.h"

/* Takes a job whose verdict is DUE_RETRY. Returns how long its next try must still wait. The pause counts from the
 * recorded failure, so all hosts agree, whenever they have started. */
uint64_t at_retry_get_wait_ms(const struct job *job, const struct due_start *times);
