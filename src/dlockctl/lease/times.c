/* times.c - the lease times of services and jobs, and which outages they survive.
 *
 * A holder that cannot renew must stop its work before the lease ends. It sends SIGTERM, and SIGKILL after the time of
 * --kill-after (times->grace_ms). Then times->margin_ms is left until the deadline. */
#include "times.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define SERVICE_KILL_AFTER_MS_MAX 10000u
/* A job that runs every 10 minutes gets a lease of 1 minute. */
#define LEASES_PER_INTERVAL 10
#define JOB_TTL_MS_MAX UINT64_C(300000)
/* With the default election timeout. */
#define ELECTION_MS 1500
/* TCP repeats a SYN after a second. An election and a renewal follow. */
#define RECONNECT_MS UINT64_C(1500)

static uint32_t service_kill_after_ms(uint32_t ttl_ms)
{
        const uint32_t fifteen_percent_ms = ttl_ms / 20 * 3;

        return MIN(fifteen_percent_ms, SERVICE_KILL_AFTER_MS_MAX);
}

const char *times_write_ttl(uint32_t ttl_ms)
{
        return ttl_ms % 1000 == 0 ? phrase("%" PRIu32 "s", ttl_ms / 1000) : phrase("%" PRIu32 "ms", ttl_ms);
}

const char *times_write_service(uint32_t ttl_ms)
{
        return phrase("--ttl %s --kill-after %" PRIu32 "ms", times_write_ttl(ttl_ms), service_kill_after_ms(ttl_ms));
}

uint32_t times_read_service(const char *text)
{
        const char *option = strstr(text, "--ttl ");
        char *unit;

        if (!option)
                return 0;

        uint64_t number = strtoull(option + strlen("--ttl "), &unit, 10);

        if (*unit == 's' && number <= DLOCK_TTL_MAX)
                number *= 1000;
        return number >= DLOCK_TTL_MIN && number <= DLOCK_TTL_MAX ? (uint32_t)number : 0;
}

int times_plan_service(const struct terms *terms, const char *added_options, struct lease_times *ret_times)
{
        const uint32_t added_kill_after_ms = service_kill_after_ms(times_read_service(added_options));
        struct terms fitted = *terms;
        const bool is_too_long = terms->ttl_ms != 0 && added_kill_after_ms > lease_most_grace(terms->ttl_ms);

        /* "service add" has written this --kill-after, and the administrator has since set a --ttl that is too short
         * for it. That is not refused: the time is computed again for the new ttl. */
        if (terms->kill_after_ms == added_kill_after_ms && is_too_long)
                fitted.kill_after_ms = service_kill_after_ms(terms->ttl_ms);

        const int code = lease_plan_times(&fitted, /* kills_at_once= */ false, ret_times);

        /* Without --lock-delay, the delay is the time to stop the holder plus a spare second. A service gets only the
         * time to stop, so that another host takes over sooner. */
        if (terms->lock_delay_ms < 0)
                ret_times->lock_delay_ms = MIN(ret_times->lock_delay_ms, ret_times->grace_ms + ret_times->margin_ms);
        return code;
}

void times_lengthen_for_job(struct lease_times *times, uint64_t interval_ms, uint64_t late_after_ms)
{
        uint64_t shortest_ms = late_after_ms != 0 ? MIN(interval_ms, late_after_ms) : interval_ms;
        uint64_t ttl_ms = MIN(shortest_ms / LEASES_PER_INTERVAL, JOB_TTL_MS_MAX);

        times->ttl_ms = MAX(times->ttl_ms, (uint32_t)ttl_ms);
}

/* At worst, the silence begins just before a renewal is due. After the silence, the holder needs time to retry, for
 * which this allows a twentieth of the ttl or a new connection. The retry must succeed before the stop would begin. The
 * rest of the lease is the silence that it survives. */
uint64_t times_silence_ms(const struct lease_times *times)
{
        uint64_t ttl_ms = times->ttl_ms, clock_drift_ms = ttl_ms / 100, retry_ms = MAX(ttl_ms / 20, RECONNECT_MS);
        uint64_t renewal_ms = limit_renewal_ms(ttl_ms), renewal_jitter_ms = renewal_ms / 10;
        /* A service loses its floating address a little more than an eighth of the ttl before the deadline. A seventh
         * covers that. */
        uint64_t address_reserve_ms = ttl_ms / 7;
        uint64_t stop_ms = MAX((uint64_t)times->grace_ms + times->margin_ms, address_reserve_ms);
        uint64_t needed_ms = renewal_ms + renewal_jitter_ms + retry_ms + stop_ms + clock_drift_ms;

        return (ttl_ms - MIN(needed_ms, ttl_ms)) / 1000 * 1000;
}

uint64_t times_takeover_ms(const struct lease_times *times)
{
        return ((uint64_t)ELECTION_MS + times->ttl_ms + times->lock_delay_ms + 999) / 1000 * 1000;
}

void times_tell(const struct lease_times *times, const char *subject, bool is_taken_over)
{
        PHRASE_SCOPE;
        uint64_t silence_ms = times_silence_ms(times);
        const char *survives = silence_ms > 0 ? phrase("survives a silence of %s", words_duration(silence_ms))
                                              : "may stop at any silence of the cluster";

        tool_warn("with a lease of %s, %s %s; if its host fails, %s", words_duration(times->ttl_ms), subject, survives,
                  is_taken_over ? phrase("another can take over within %s", words_duration(times_takeover_ms(times)))
                                : "nobody repeats it");
}
