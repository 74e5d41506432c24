/* hold_state.h - publishes the state of a service, such as "starting", as a text on the service's lock.
 *
 * "dlockctl hold" has that lock. Another program, the "supervisor", watches the service, and writes its state to a
 * file. The hold passes each change on to the cluster, so that people can see it from any host. A hold without a
 * supervisor has no state until it stops.
 *
 * Nothing here waits. The caller offers the present state several times a second, so one that cannot be sent now needs
 * no queue. */
#pragma once

#include "bound_unit.h"
#include "dlock.h"
#include "format/service_state.h"

/* The whole state of the command (hold.h). Its field standing.service has the state from the supervisor's file. Its
 * field state_sender is the struct below, which only hold_state.c uses. */
struct hold;

/* What has become of the last request. Only one is under way at a time. */
enum state_request {
        STATE_NEVER_SENT,
        STATE_UNDER_WAY,
        STATE_STORED,
        STATE_IN_DOUBT, /* no clear answer came */
        STATE_REFUSED,
};

struct state_sender {
        enum state_request last;
        char text[SERVICE_STATE_BYTES]; /* the state in that request */
        uint64_t retry_at_ms;           /* for STATE_REFUSED */
};

/* Writes the state for the request for the lock, or "" without a supervisor, and returns text. The state is "starting",
 * so that nobody takes a fresh grant for a service that runs. */
const char *hold_format_request_state(const struct hold *hold, char text[SERVICE_STATE_BYTES]);
/* Offers the supervisor's state. */
void hold_tell_state(struct hold *hold);
/* Offers the state of a host that has the lock, but lacks a unit of the service. */
void hold_tell_barred(struct hold *hold);
/* Changes standing.service to "stopping", and offers that. "unit" is the one that the stop waits for. If it is NULL,
 * none is left, but systemd has not confirmed the stop yet. */
void hold_tell_stopping(struct hold *hold, const struct bound_unit *unit);
/* Takes any answer from the cluster, and ignores those to other requests. */
void hold_hear_of_state(struct hold *hold, const struct dlock_answer *answer);
/* An expired lock can carry no state. So this reports as a trouble of the host that the unit still runs. If unit is
 * NULL, the report names the hold's own unit. */
void hold_report_leftover(const struct hold *hold, const struct bound_unit *unit);
