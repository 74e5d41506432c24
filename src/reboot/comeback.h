/* comeback.h - after its reboot, a host releases the reboot lock as soon as it is healthy.
 *
 * While it is unhealthy, it keeps the lock, so that one bad update cannot take all hosts down. It tells the others why
 * in a "complaint". That is a request in the lock's queue, with the reason as its note. */
#pragma once

#include "this_host.h"

/* It begins as all zero, and only comeback.c uses its field. */
struct comeback {
        char problem[DLOCK_NOTE_MAX + 1]; /* what the last check has found; "": nothing */
};

/* Checks the health once, and releases the hold with this token if all is well. Otherwise the caller must call it
 * again, and needs no pause before that. */
void comeback_release_if_healthy(struct comeback *comeback, const struct this_host *self, uint64_t token);
