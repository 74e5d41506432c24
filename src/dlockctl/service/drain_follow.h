/* drain_follow.h - the second half of "dlockctl drain": watches the services leave this host.
 *
 * For each service, a host runs a "hold unit", which holds the service's lock or waits in its queue. The drain has
 * written a file, the "mark". Each hold unit of this host sees it, and gives its service up or leaves the queue. */
#pragma once

#include "view.h"

struct drain {
        const struct tool *tool;
        struct view *view; /* the last reading of all services, each with its "holders" and its waiters ("next") */
        uint64_t begin_ms; /* when the command began */
        bool has_new_mark; /* this command has written the mark, and has not just found it */
};

/* Polls the cluster, and prints one result for each service that this host has held. The view must have a reading from
 * before the mark was written.
 *
 * Returns EXIT_YES if they all run elsewhere, and EXIT_NO if one does not. Any other status means that the cluster has
 * stopped answering, and a message has said so. It never exits. */
int drain_follow(const struct drain *drain);

/* Returns the name of the service's hold unit, which the caller does not free. */
const char *drain_hold_unit(const struct service *service);
