/* process.h - makes sure that only one process acts as each member (SAFETY.md P9).
 *
 * If somebody copies a state directory, as by cloning a virtual machine, two processes claim to be the same member.
 * Together they could vote twice in one term. So each start of dlockd picks a random number, called its "run id" (the
 * variable run). This node accepts only one run id for each member at a time.
 *
 * A process "asks" to be accepted by opening a link. If it is told to wait, it asks again later.
 *
 * When a process with another run id asks, it is either the member after a restart, or a copy. This node tells them
 * apart by the address. A process is "at home" if it is at the address that the log has for the member.
 * - A new process at home is accepted as soon as the link to the previous process has ended. If the previous process is
 *   still linked but is not at home, this node disconnects the previous process.
 * - A new process at another address must wait. If no process at home links in the meantime, this node assumes that the
 *   member has moved, and accepts the new process. */
#pragma once

#include "replica/replica.h"

/* A process that has asked while it was not the accepted one. It is remembered to measure how long it has waited. */
struct waiting_process {
        struct id128 run; /* null if there is none */
        uint64_t first_asked_ms;
        uint64_t last_asked_ms;
};

/* What this node knows of the processes of one member. Only process.c uses the fields. */
struct member_process {
        uint64_t node; /* the member's id; 0: this record is unused */
        bool has_accepted;
        struct id128 accepted_run; /* counts only with has_accepted */
        uint64_t unlinked_ms;      /* when the last link to the member ended */
        struct waiting_process waiter;
};

/* Call this when the last link to the member has ended. replica.h declares the other two functions. */
void replica_process_gone(struct replica *replica, uint64_t node);
