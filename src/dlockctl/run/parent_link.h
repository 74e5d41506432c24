/* parent_link.h - the guardian's end of its socket to the parent of "dlockctl run". run.h has the messages. */
#pragma once

#include "child.h"

/* The guardian sets the first three fields, and zeroes the others. Then only parent_link.c changes them. */
struct parent_link {
        const struct run_plan *plan;
        struct child *child; /* gets the signals that the parent passes on */
        int fd;              /* -1 once the parent is gone, so that poll(2) ignores it */

        enum {
                PARENT_PREPARING,
                PARENT_READY, /* it has agreed that the command begins */
                PARENT_GONE,
        } state;
        /* When the parent last passed on a signal that asks the run to end, such as SIGTERM. */
        enum { SIGNAL_NONE, SIGNAL_BEFORE_RELEASE, SIGNAL_DURING_RELEASE } stop_signal;
};

/* Handles the orders that have arrived, and notices the end of the parent. It does not wait. */
void parent_link_read(struct parent_link *parent);
/* Ignores a failure, because parent_link_read() notices a dead parent. */
void parent_link_send(const struct parent_link *parent, const struct run_report *report);
