/* times.h - chooses the leases of services and jobs, and tells what a lease means in an outage.
 *
 * A lease is a lock that ends ttl_ms after its last renewal. A holder that cannot renew must stop its work before that
 * deadline. struct lease_times has the steps, of which grace_ms is the option --kill-after:
 *
 *     SIGTERM -- grace_ms --> SIGKILL -- margin_ms --> deadline -- lock_delay_ms --> another host gets the lock
 *
 * So a long lease survives a long "silence", in which the cluster does not answer. With a short one, another host takes
 * over sooner. ADD-ONS.md derives these times. Returned strings come from phrase(), and need no free(). */
#pragma once

#include "lease.h"

#define TIMES_SERVICE_TTL_MS 10000

/* Returns a text such as "10s" or "4500ms". */
const char *times_write_ttl(uint32_t ttl_ms);
/* Returns the options that "service add" writes into $SERVICE: "--ttl 10s --kill-after 1500ms". */
const char *times_write_service(uint32_t ttl_ms);
/* Finds the ttl of such options in a text. Returns 0 if it has no valid one. */
uint32_t times_read_service(const char *text);
/* Computes the times of a service. added_options are those that "service add" has written, and "terms" those in effect,
 * which the administrator may have changed. Returns 0, or the exit status after a message. */
int times_plan_service(const struct terms *terms, const char *added_options, struct lease_times *ret_times);

/* Lengthens the ttl of a job to fit the time to its next run. grace_ms and margin_ms do not change (ADD-ONS.md T11).
 * late_after_ms may be 0. */
void times_lengthen_for_job(struct lease_times *times, uint64_t interval_ms, uint64_t late_after_ms);

/* Returns the longest silence that the holder surely survives. */
uint64_t times_silence_ms(const struct lease_times *times);
/* Returns the time from the loss of the holder's host until another host gets the lock. */
uint64_t times_takeover_ms(const struct lease_times *times);
/* Says both on standard error. subject: such as "a run". Without is_taken_over, it promises no take-over. */
void times_tell(const struct lease_times *times, const char *subject, bool is_taken_over);
