/* protect.h - keeps other users from taking the lock of a service (ADD-ONS.md V30).
 *
 * Without a rule, any user can wait for that lock. When the service next stops or moves, the first waiter gets it, and
 * the service runs nowhere. So "service add" sets a rule that admits only the user of the hold units.
 * report/reservation.h has the cases.
 *
 * The texts go to standard error. */
#pragma once

#include "view.h"

#define HOLD_USER "dlock-hold"
/* An upgrade waits this long for each service while the cluster is down. */
#define PROTECT_ANSWER_MS 5000

/* Sets the rule if one is needed, and then returns true. After a failure it only warns, because an upgrade must go on
 * while the cluster is down. */
bool protect_lock(struct tool *tool, const struct setup *setup);
/* Says that this lock has just got its rule. */
void protect_tell_of_rule(const char *lock);
/* Exits with advice if this host is a guest that the lock's rule does not admit. A guest cannot change rules. */
void protect_refuse_excluded_guest(const struct tool *tool, const struct setup *setup, const struct view *view);
/* For the last host that removes a service: removes the lock's rule if it is the one that protect_lock() sets by
 * default.
 *
 * A host that is down may still have the service, and would start a second copy at its boot. So if a member is away,
 * the lock gets a rule that admits only root instead. A rule that an administrator has chosen must stay. In that case
 * this begins a "service stop" (stop_locks.h), and returns true. */
bool protect_end(const struct tool *tool, const struct setup *setup);
/* Returns the name of a member that is away, if protect_end() could not keep it out. Otherwise NULL. */
const char *protect_find_uncontrolled_host(const struct tool *tool, const struct setup *setup, const struct view *view);
/* Removes such a rule for root, because the service is added anew. An upgrade must not do that. */
void protect_reopen(const struct tool *tool, const struct setup *setup);
