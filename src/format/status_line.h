/* status_line.h - what a node tells systemd. "dlockctl join" reads it, because a witness has no socket for clients.
 *
 *     joining a cluster: REMARK
 *     leader, term 3, commit 40
 *     follower, term 3, commit 40, leader web1; REMARK
 *     learner, term 3, commit 40, no majority */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/limits.h"

#define STATUS_LINE_BYTES 512

struct status_line {
        enum { STATUS_OTHER, STATUS_JOINING, STATUS_LEADER, STATUS_FOLLOWER, STATUS_LEARNER } role;
        uint64_t term, commit;
        bool has_majority;
        char leader[LIMIT_NODE_NAME_BYTES + 1];
        const char *remark; /* may be "". With STATUS_OTHER, it is the whole line */
};

/* Returns text. */
const char *status_line_format(const struct status_line *line, char text[STATUS_LINE_BYTES]);
/* Accepts any text. The remark points into it. */
struct status_line status_line_parse(const char *text);
