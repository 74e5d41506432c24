/* marks.h - two files that tell a hold to give its service up. The first line of each is the reason.
 *
 *   /etc/dlock/drained       "dlockctl drain" writes it. It counts until "dlockctl undrain" deletes it.
 *   /run/dlock-check/NAME    dlock-check@NAME writes it after each failure. It counts for ten minutes. */
#pragma once

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>

#include "dlock.h"

#define MARK_DRAINED "drained"

struct mark {
        char reason[DLOCK_NOTE_MAX + 1];     /* may be "" */
        uint64_t age_ms;
};

const char *mark_drained_path(char path[PATH_MAX]);
/* name: of the service, without ".service". */
const char *mark_ill_path(const char *name, char path[PATH_MAX]);

bool mark_is_drained(struct mark *ret_mark);
/* unit: the unit of the hold, such as dlock-hold@app.service. */
bool mark_is_ill(const char *unit, struct mark *ret_mark);
