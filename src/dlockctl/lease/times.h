/* times.h - the leases of services and jobs, and what a lease means in an outage. SAFETY.md derives these times. */
#pragma once

#include "lease.h"

#define TIMES_SERVICE_TTL_MS 10000

/* A phrase: "10s" or "4500ms". */
const char *times_write_ttl(uint32_t ttl_ms);
/* The options that "service add" gives to a hold in $SERVICE: "--ttl 10s --kill-after 1500ms". */
const char *times_write_service(uint32_t ttl_ms);
/* Finds the ttl of such options in a text. 0: it has none. */
uint32_t times_read_service(const char *text);
/* As lease_plan_times, for a service. added_options has the options that "service add" has written. "terms" has the
 * options in effect, which the administrator may have changed. */
int times_plan_service(const struct terms *terms, const char *added_options, struct lease_times *ret_times);

/* Lengthens the ttl of a job to fit the time to its next run. grace_ms and margin_ms do not change (SAFETY.md T11).
 * late_after_ms may be 0. */
void times_lengthen_for_job(struct lease_times *times, uint64_t interval_ms, uint64_t late_after_ms);

/* For so long the cluster may be silent, and the holder goes on. Whole seconds. */
uint64_t times_silence_ms(const struct lease_times *times);
/* From the loss of the holder's host until another host gets the lock. Whole seconds. */
uint64_t times_takeover_ms(const struct lease_times *times);
/* Says both on standard error. subject: such as "a run". Without is_taken_over, it promises no take-over. */
void times_tell(const struct lease_times *times, const char *subject, bool is_taken_over);
