/* at_skip.h - tells the user of "dlockctl run --at SCHEDULE" why the job is skipped. */
#pragma once

#include "at_due.h"

/* Takes a check with the verdict DUE_SKIP, and returns the exit status and the message. If the hosts seem to disagree
 * about the job, it also prints a warning. */
struct conclusion at_explain_skip(const struct run_plan *plan, const struct due_check *check);
