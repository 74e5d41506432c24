/* status_pauses.h - the lines of "dlockctl status" about paused services and jobs.
 *
 * A pause is no problem at first, and it silences the problems of its subject. So "No problems." alone would mislead.
 */
#pragma once

#include "report/problems.h"

/* Prints one line for each, behind the label. "problems" has been read. It asks the node again for each paused job. */
void status_print_pauses(struct dlock *dlock, const struct problems *problems, const char *label);
