/* hold_get.h - acquires the lock for "dlockctl hold", however long that takes.
 *
 * Each host of a service runs that command, called the hold. All holds but one wait, perhaps for months. A hold makes
 * one "try" after another, and each has three steps:
 *
 * 1. It checks that this host may run the service at all.
 * 2. It sends a request, which waits in the lock's queue. The request shows other hosts how healthy this one is. So it
 *    is withdrawn if that changes, and the next try sends a new one.
 * 3. After the grant, it checks again, and either lets the service start or releases the lock (hold_grant.h).
 *
 * The tries end with the lock, a signal, the time limit of --wait, or an error that would come again. */
#pragma once

#include "format/service_state.h"
#include "wait_report.h"

/* The whole state of the command (hold.h). These fields matter here:
 *
 *   lease        sends the request; without a grant, lease.code has an exit status, and lease.text a message
 *   record       the lock, the client id and the token; also a file, from which others clean up after a crash
 *   standing     whether this host is healthy, unhealthy or drained
 *   bound        the systemd units that must stop before the lock is released
 *   stopped_by   the signal that has asked the hold to end, or 0; hold_wait() sleeps, and sets it
 *   request      the struct below, which only hold_get.c uses */
struct hold;

struct hold_request {
        char state[SERVICE_STATE_BYTES]; /* the state of the service, as the request shows it */
        bool is_outdated;                /* that state or the host's health has changed since */
        struct wait_report report;       /* tells people why the hold waits */
};

/* This stands in the place of an exit status if the process holds the lock, and goes on. */
#define HOLD_ACQUIRED (-1)

/* Returns HOLD_ACQUIRED when the lease is being renewed and the service may start. Otherwise it returns the exit
 * status, and has printed any message that is due. */
int hold_get(struct hold *hold);
/* Gives the hold a new client id, and replaces lease.dlock by a handle with that id. Returns 0, or the exit status
 * after a message. */
int hold_new_client(struct hold *hold);
/* The callback with which struct lease waits for an answer, in place of poll(2). lease->data is the struct hold. A
 * negative timeout means no limit. */
void hold_pause(struct lease *lease, int timeout_ms);
