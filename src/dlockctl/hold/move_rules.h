/* move_rules.h - decides whether the holder of a service's lock gives it up to a waiting host (ADD-ONS.md V6).
 *
 *   this host                                          gives the lock to
 *   has been asked to move the service                 the host that "dlockctl service move" has chosen
 *   fails the check of --check-standbys                a host that passes it
 *   lacks a unit of the service                        any host
 *   is drained                                         any host
 *   has a service that is down, 10 s after the grant   any host
 *   is unhealthy in another way                        a healthy host, unless it has a reason to stay
 *
 * A host that lacks a unit never counts as one that could get the lock.
 *
 * One row is enough. The reasons to stay keep a service that is unhealthy everywhere from moving in circles.
 *
 * A slow start limits the last row (ADD-ONS.md V37). Within --grace, the service stays. A start that is "prolonged",
 * because the last one here was interrupted, gives way only to an "untried" host: a healthy one whose last start has
 * neither run out of time nor failed. The others would only begin the same slow start again, or hand it back.
 *
 * The functions read no clock and ask nobody, so tests can run them in virtual time. */
#pragma once

#include "dlock.h"
#include "hold_standing.h"

/* This host at one moment. */
struct move_facts {
        /* Its health. If it is unhealthy, standing->mark has the kind and the age of the last reported failure. */
        const struct hold_standing *standing;
        uint64_t now_ms;
        uint64_t held_ms; /* the time since it got the lock; 0: the service has not been allowed to start yet */
};

/* It begins as all zero. */
struct move_memory {
        char target[DLOCK_CLIENT_MAX + 1]; /* the client id of the waiter that a person has chosen; "": none */

        /* The two reasons to stay. */
        uint64_t stay_until_ms;       /* it has just passed the lock on, and keeps it until then if it comes back */
        bool stays_with_failing_part; /* a part of the service fails here, but all other hosts were unhealthy too */
};

enum yield {
        YIELD_TO_NONE,
        YIELD_TO_UNTRIED,
        YIELD_TO_HEALTHY,
        YIELD_TO_ANY, /* the service must not or does not run here, so even an unhealthy host is worth a try */
};

/* Applies the last four rows of the table, without the reasons to stay. */
enum yield move_rules_choose_yield(const struct hold_standing *standing, uint64_t held_ms);
/* Returns false if no waiter can be better, so that the queue need not be read. */
bool move_rules_may_leave(const struct move_memory *memory, struct move_facts facts);
/* Applies the whole table. "queue" is the cluster's list of the waiters. */
bool move_rules_has_better_host(const struct move_memory *memory, struct move_facts facts,
                                const struct dlock_answer *queue);

/* Only these functions change the memory. */

void move_rules_set_target(struct move_memory *memory, const char *client);
/* Call this after each update of the standing. It drops the reasons to stay that no longer apply. */
void move_rules_note_standing(struct move_memory *memory, struct move_facts facts);
/* Call this when the host gives the lock up before it has started the service. */
void move_rules_note_pass(struct move_memory *memory, uint64_t now_ms);
/* Call this when the host keeps a running service, because this queue has no better host. */
void move_rules_note_stay(struct move_memory *memory, struct move_facts facts, const struct dlock_answer *queue);
