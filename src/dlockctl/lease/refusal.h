/* refusal.h - finds the exit status and the message for "dlockctl run" or "dlockctl hold" if the cluster says no.
 *
 * The cluster refuses a lock for one of these reasons:
 *
 * - Another client holds it, or is ahead in its queue.
 * - It is in its lock-delay: its holder has lost it, and gets some time to stop before anybody else may have it.
 * - It belongs to a job that runs only once in a period (--once-per), and has run in this one. The job is "skipped".
 *
 * The refusal itself has few details. So these functions ask the cluster for more, and do without if it is slow. They
 * return the message, and do not print it. */
#pragma once

#include "conclusion.h"
#include "lease_ask.h"

/* Takes the DLOCK_NO that has answered a request for the locks. The texts in that answer are invalid afterwards. */
struct conclusion refusal_explain(struct lease *lease, const struct dlock_answer *refusal);
/* Says that a job is skipped, and if possible when it can run again. The exit status is 0. */
struct conclusion refusal_explain_skip(struct lease *lease);
