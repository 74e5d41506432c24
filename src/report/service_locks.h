/* service_locks.h - what the locks of a service mean: their names, their holders and their queues.
 *
 * A service runs on the host whose "hold unit", dlock-hold@NAME.service, holds its lock. The hold units of the other
 * hosts wait in the queue of that lock. Any other client is "foreign". A host is "unhealthy" if the service has failed
 * there. Two further locks carry the commands "dlockctl service move" and "dlockctl service stop".
 *
 * These functions only read answers, in which each row is a holder or a waiter. They send no request. */
#pragma once

#include <stdbool.h>

#include "format/hold_unit.h"
#include "format/note.h"
#include "format/rule.h"
#include "format/service_state.h"
#include "report/report.h"

/* The holder under this token shall give the service up, and the waiter with this client id shall get it. */
struct service_move {
        uint64_t token;
        char client[DLOCK_CLIENT_MAX + 1];
};

/* Returns the lock of dlock-hold@NAME.service, as systemd-escape(1) translates NAME: "my-app" gives "my/app", and
 * "my\x2dapp" gives "my-app". The text lives until the caller's PHRASE_SCOPE ends. Returns NULL if it is
 * no valid name. */
char *services_lock_of(const char *name);
/* Returns true if the client in this row is a hold unit, and its node vouches for that. */
bool services_is_hold(const struct dlock_row *row);
/* Returns true if the client claims to be a hold unit. That is enough for a list that people read. */
bool services_looks_like_hold(const struct dlock_row *row);
/* The state of a holder in the answer to a list or show. It is unknown if the node has no majority. */
void services_state_of(const struct dlock_answer *answer, size_t row, struct service_state *ret_state);
/* The node that gave this answer has not heard from a leader for so long that a holder may have stopped. */
bool services_is_stale(const struct dlock_answer *answer);

/* These functions take the answer to DLOCK_OP_QUEUE. A host that lacks a unit of the service counts for none of them.
 *
 * Returns true if a healthy host would take over the service now. Without only_healthy, an unhealthy host counts too,
 * unless it fails the check of --check-standbys. */
bool services_has_successor(const struct dlock_answer *queue, bool only_healthy);
/* Returns true if a host that passes the check of --check-standbys can get the lock. */
bool services_has_fit_waiter(const struct dlock_answer *queue);
/* Returns true if a healthy host can get the lock, and its last start has neither run out of time nor failed. */
bool services_has_untried_waiter(const struct dlock_answer *queue);
/* Returns true if the hold unit with this client id waits, and no foreign client is before it. */
bool services_can_reach(const struct dlock_answer *queue, const char *client);

/* Names the lock that "dlockctl service move" holds to ask for a move. False: the name would be too long. */
bool services_move_lock(const char *lock, char ret_lock[DLOCK_NAME_MAX + 1]);
/* Reads the move from the answer to DLOCK_OP_SHOW for that lock. False: root asks for no move. */
bool services_read_move(const struct dlock_answer *show, struct service_move *ret_move);
/* The lock that keeps the service of this hold unit stopped. False: it can have none. */
bool services_stop_lock(const char *hold, char ret_lock[DLOCK_NAME_MAX + 1]);
/* The row is of such a lock, and root holds it. */
bool services_is_stop(const struct dlock_row *row);
