/* wait_reason.h - prints why a request of dlockctl has no answer yet.
 *
 * From time to time during a wait, waiting.c takes a "look": it asks a node to show the lock (DLOCK_OP_SHOW). The
 * answer names the holder, or shows that the cluster has no leader. What is printed depends on who reads it:
 *
 * - A person at a terminal is told of the holder and of trouble in the cluster.
 * - The log of a service, or of a job that may repeat a failed run, gets only the holder (waiting->tells_at_once).
 * - Any other script is told of the holder only if it has made one of two mistakes. Either it has acquired the lock
 *   itself with "dlockctl lock", or it wants to share the lock, but gives other --slots than the holders.
 *
 * A reason is printed only when it changes, and never with --quiet. For that, these functions update last_reason and
 * lost_token of struct waiting. They only read its other fields, such as the options (tool, terms). */
#pragma once

#include "waiting.h"

enum next_look {
        LOOK_AGAIN_LATER,
        LOOK_AT_NEXT_LOCK, /* this lock is free, so another lock of the same request must be the cause */
        LOOK_NO_MORE,
};

/* Takes the answer to a look. */
enum next_look wait_reason_explain(struct waiting *waiting, const struct dlock_answer *shown);
/* Prints "waiting: TEXT", unless that is the last reason again. */
void wait_reason_print(struct waiting *waiting, const char *text);
