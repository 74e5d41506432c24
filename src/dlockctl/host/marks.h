/* marks.h - finds and reads the files of format/mark.h on this host. */
#pragma once

#include <stdbool.h>

#include "format/mark.h"

/* These two return a phrase. The others leave none behind, because a hold calls them for months. */
const char *mark_drained_path(void);
/* name: of the service, without ".service". suffix: "" for the mark, or such as MARK_STATE. */
const char *mark_path(const char *name, const char *suffix);
/* False: there is no such file. */
bool mark_read(const char *path, struct mark *ret_mark);

bool mark_is_drained(struct mark *ret_mark);
/* unit: the unit of the hold, such as dlock-hold@app.service. */
bool mark_is_unhealthy(const char *unit, struct mark *ret_mark);
bool mark_read_state(const char *unit, struct mark *ret_line);

/* Returns true if this host has the service, and "dlockctl service pause" has left it to a person. */
bool mark_is_paused(const char *service);
