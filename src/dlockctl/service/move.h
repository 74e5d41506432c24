/* move.h - moves one service to a chosen host.
 *
 * For each service, a host runs a "hold unit", which holds the service's lock or waits in its queue. A struct view has
 * the last reading of that lock, and each view_read() updates its struct service in place. The list "next" has the
 * waiters. The list "holders" is sorted by token, which grows with each grant, so the newest holder is the last. There
 * are several only with --slots or --shared. */
#pragma once

#include "view.h"

/* Moves the one service of the view from a holder to a waiter of its last reading, and prints the result. Returns
 * EXIT_YES if the service then runs on that host, and otherwise the exit status after a message. It never exits. */
int move_between_hosts(const struct tool *tool, struct view *view, const struct service_host *from,
                       const struct service_host *to);
