/* service_holds.h - finds the few holds that tell of services and reboots among perhaps a million others.
 *
 * The lists of services and of problems are read every few seconds, so they must not look at each hold. The table has
 * an index of these "service holds", in which an ordinary hold takes no memory:
 *
 * - those of the units dlock-hold@ and dlock-reboot
 * - those that keep a service stopped
 *
 * A few others may be among them, so the client still judges each row.
 *
 * While another client holds the lock of a service, the service shows only in its queue. So a second index has the
 * waiters that are hold units. Both are derived from the table: they have no image, and no part in its sum. */
#pragma once

#include "lock/table.h"

/* As lock_table_next, but only for service holds, and for the holds of locks for which a hold unit waits. *view names
 * the hold to begin after, and gets the result. */
bool lock_table_next_of_services(const struct lock_table *table, const struct lock_name *prefix,
                                 struct lock_view *view);
/* The same, but for the holds of all locks with waiters too. */
bool lock_table_next_of_services_or_waited(const struct lock_table *table, const struct lock_name *prefix,
                                           struct lock_view *view);

/* The rest is internal to lock/. */
struct lock_record;
struct waiter_record;

/* Enters the hold into the index if it belongs there. Call it for a new hold, and for one with a new holder. */
void service_holds_enter(struct lock_table *table, struct lock_record *hold);
/* Takes the hold out of the index if it is there. */
void service_holds_forget(struct lock_table *table, struct lock_record *hold);
/* The same two for a waiter. Call them while it stands in all its queues. */
void service_holds_enter_waiter(struct lock_table *table, const struct waiter_record *waiter);
void service_holds_forget_waiter(struct lock_table *table, const struct waiter_record *waiter);
