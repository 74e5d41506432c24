/* marks.h - the files that a hold reads. Two of them tell it to give its service up, and begin with the reason.
 *
 *   /etc/dlock/drained           "dlockctl drain" writes it. It counts until "dlockctl undrain" deletes it.
 *   /run/dlock-check/NAME        the supervisor writes it after each failure. It counts for ten minutes.
 *   /run/dlock-check/NAME.state  the supervisor writes the state of the service here. */
#pragma once

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>

#include "dlock.h"

#define MARK_DRAINED "drained"

struct mark {
        char reason[DLOCK_NOTE_MAX + 1]; /* the first line; may be "" */
        bool is_down;                    /* the service does not run at all */
        bool is_of_part;                 /* only a part of it fails */
        uint64_t age_ms;
};

const char *mark_drained_path(char path[PATH_MAX]);
/* name: of the service, without ".service". suffix: "" for the mark, or such as ".state". */
const char *mark_path(const char *name, const char *suffix, char path[PATH_MAX]);
/* False: there is no such file. */
bool mark_read(const char *path, struct mark *ret_mark);

bool mark_is_drained(struct mark *ret_mark);
/* unit: the unit of the hold, such as dlock-hold@app.service. */
bool mark_is_unhealthy(const char *unit, struct mark *ret_mark);
bool mark_read_state(const char *unit, struct mark *ret_line);
