/* view.h - what a command knows about the services of the cluster.
 *
 * A service runs on the host that holds its lock. The other hosts that have it wait in the queue of that lock. A
 * "reading" is what a node has said about this at one time: for each service, the lists "holders" and "next".
 *
 * A new reading updates each struct service in place, so a pointer to one stays valid. A pointer to a holder or waiter
 * is good only until the next reading.
 *
 * A function that returns an int returns 0 (EXIT_YES), or the exit status after a message. */
#pragma once

#include "dlockctl/tool.h"
#include "files.h"

struct view {
        struct services *services; /* the last reading; view_close() frees it */
        const char *here;          /* the name of this host among holders and waiters */
        bool is_guest;             /* the node of this host is a guest */
        uint64_t voters;           /* of the cluster, when the view was opened */
};

/* Connects to a node. The view begins without services: name some with services_add(), or call view_fetch(). */
int view_open(struct tool *tool, struct view *ret_view);
void view_close(struct view *view);
#define _cleanup_view_ _cleanup_(view_close)

/* Completes the reading that has begun. Directly after view_open(), that finds and reads all services. */
int view_fetch(const struct tool *tool, struct view *view);
/* Makes a new reading of the services that the view has. */
int view_read(const struct tool *tool, struct view *view);
/* The same, but a node that lags must first catch up with the leader. */
int view_catch_up(const struct tool *tool, struct view *view, const char *lock);

/* Opens a view of one service, reads it as the leader has it, and returns it. Exits after a failure. */
const struct service *view_open_one(struct tool *tool, const struct setup *setup, struct view *ret_view);
/* The same, but it also exits if no service has this name. */
const struct service *view_open_known(struct tool *tool, const struct setup *setup, struct view *ret_view);
/* Returns the service of a view that has only one. */
const struct service *view_service(const struct view *view);

/* These search a list of holders or waiters, and return NULL if it has no such entry. */
const struct service_host *service_first_host(const struct service_hosts *hosts);
const struct service_host *service_find_host(const struct service_hosts *hosts, const char *name);
const struct service_host *view_find_here(const struct view *view, const struct service_hosts *hosts);
/* Returns the last entry of any host but this one. */
const struct service_host *view_find_other(const struct view *view, const struct service_hosts *hosts);
