/* loss.h - after the loss of a lock, asks the cluster when another client can get it.
 * The work must get SIGKILL before that (ADD-ONS.md T21).
 *
 * The holder's own clock cannot tell that. It stands still while a hypervisor pauses the host, and a holder may hear of
 * "break --now" late. So the lock-delay may be over although the deadline of the lease seems far away. */
#pragma once

#include "lease.h"

#define LOSS_ASK_MS 200

/* It begins as all zero. */
struct loss {
        uint64_t token;
        uint32_t delay_ms;
        uint64_t request_id; /* the id of the request that has no answer yet; 0: none */
        uint64_t ask_at_ms;  /* when the next question is due */
        bool is_gone;        /* the cluster no longer lists the hold */
        uint64_t free_ms;    /* the end of the lock-delay; 0: not known */
};

/* Sends a question if one is due, and does not wait. Call it after each answer, and at least every LOSS_ASK_MS. */
void loss_ask(struct loss *loss, const struct lease *lease, uint64_t token);
/* Returns false if the answer belongs to another request. */
bool loss_hear(struct loss *loss, const struct dlock_answer *answer);
/* When the work must get SIGKILL, so that it is dead at the end of the lock-delay. UINT64_MAX: not known. */
uint64_t loss_kill_ms(const struct loss *loss, const struct lease_times *times);
