/* move.h - moves one service to a chosen host.
 *
 * For each service, a host runs a "hold unit", which holds the service's lock or waits in its queue. A struct view has
 * the last reading of that lock, and each view_read() updates its struct service in place. The list "next" has the
 * waiters. The list "holders" is sorted by token, which grows with each grant, so the newest holder is the last. There
 * are several only with --slots or --shared. */
#pragma once

#include "view.h"

struct move {
        const struct tool *tool;
        struct view *view;            /* of this one service, whose last reading has a holder */
        struct service_host from, to; /* copies of the old holder and the chosen waiter, from before the move */
        uint64_t begin_ms;            /* the result says how long the move has taken since then */
        bool accepts_any_host;        /* the user has named no host, so any but the old one will do */
};

/* Makes the move, and prints the result. Returns EXIT_YES if the service then runs on the wanted host, and otherwise
 * the exit status after a message. It never exits. */
int move_carry_out(const struct move *move);
