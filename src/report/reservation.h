/* reservation.h - reserves a lock of dlock's own programs for their user, by a rule (ADD-ONS.md V30).
 *
 * Without a rule, any user can take the lock of a service, or that of the reboots, and so block them. No rule refuses
 * root. What becomes of the lock "shop/db" of the user dlock-hold depends on the rule that covers it so far:
 *
 *   none                         it gets the rule "dlock-hold", or "dlock-hold@*" if the cluster has a guest
 *   shop/db: anybody             that stays, because an administrator has chosen it for this very lock
 *   shop/: dlock-hold            that suffices
 *   shop/: @web1 alice           it gets the rule "dlock-hold@web1", so that nobody gains a right
 *   shop/: alice                 that stays, and keeps the hold units out
 *
 * For the user root, the first case always gives "root@*", and the last one gives "root".
 *
 * All returned strings are phrases (base/phrase.h). */
#pragma once

#include "dlock.h"
#include "report/rules.h"

enum reservation_outcome {
        RESERVATION_DONE,    /* the cluster has done or answered what was asked */
        RESERVATION_REFUSED, /* for example, because a guest cannot change rules */
        RESERVATION_UNKNOWN, /* the cluster has not answered, so another attempt may succeed */
};

struct reservation {
        enum reservation_outcome outcome;
        const char *failure; /* for people; nullptr with RESERVATION_DONE */
        bool has_set_rule;
};

/* Sets the rule for this user, if the table above asks for one. timeout_ms is for each request. */
struct reservation reservation_make(struct dlock *dlock, uint32_t timeout_ms, const char *lock, const char *user);
/* Returns whom the lock's own rule must admit, or "" if nothing is to be changed. */
const char *reservation_choose(const char *lock, const char *user, const struct reported_rule *covering,
                               bool has_guest);

/* If no rule covers the lock, the name and the users of *ret_rule are "". */
struct reservation reservation_read_rule(struct dlock *dlock, uint32_t timeout_ms, const char *lock,
                                         struct reported_rule *ret_rule);
/* An empty "who" removes the rule. */
struct reservation reservation_set_rule(struct dlock *dlock, uint32_t timeout_ms, const char *lock, const char *who);
/* Returns true if this word of a rule admits the user on some host. */
bool reservation_word_admits(const struct rule_word *word, const char *user);
