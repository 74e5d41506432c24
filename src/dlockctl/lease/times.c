#include "times.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define SERVICE_KILL_AFTER_MS_MAX 10000u
/* A job that runs every 10 minutes gets a lease of 1 minute. */
#define LEASES_PER_INTERVAL 10
#define JOB_TTL_MS_MAX UINT64_C(300000)
/* The cluster needs so long to replace its leader, with the default election timeout. */
#define ELECTION_MS 1500
/* TCP repeats a SYN after a second. An election and a renewal follow. */
#define RECONNECT_MS UINT64_C(1500)

/* --- services --- */

static uint32_t service_kill_after_ms(uint32_t ttl_ms)
{
        const uint32_t fifteen_percent_ms = ttl_ms / 20 * 3;

        return MIN(fifteen_percent_ms, SERVICE_KILL_AFTER_MS_MAX);
}

const char *times_write_ttl(uint32_t ttl_ms)
{
        if (ttl_ms % 1000 == 0)
                return phrase("%" PRIu32 "s", ttl_ms / 1000);
        return phrase("%" PRIu32 "ms", ttl_ms);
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

        const uint64_t number = strtoull(option + strlen("--ttl "), &unit, 10);

        if (number > DLOCK_TTL_MAX) /* in any unit; this also prevents an overflow */
                return 0;

        const uint64_t ttl_ms = unit[0] == 's' ? number * 1000 : number;

        if (ttl_ms < DLOCK_TTL_MIN || ttl_ms > DLOCK_TTL_MAX)
                return 0;
        return (uint32_t)ttl_ms;
}

/* Suppose that "service add" has written "--ttl 60s --kill-after 9000ms", and the administrator has since set
 * "--ttl 10s". The 9 s no longer fit. As nobody chose them, they are not refused, but become 1500 ms. */
static struct terms fit_kill_after(struct terms terms, const char *added_options)
{
        const uint32_t added_ms = service_kill_after_ms(times_read_service(added_options));
        const bool is_as_added = terms.kill_after_ms == added_ms;
        const bool is_too_long = terms.ttl_ms != 0 && added_ms > lease_most_grace(terms.ttl_ms);

        if (is_as_added && is_too_long)
                terms.kill_after_ms = service_kill_after_ms(terms.ttl_ms);
        return terms;
}

int times_plan_service(const struct terms *terms, const char *added_options, struct lease_times *ret_times)
{
        const struct terms fitted = fit_kill_after(*terms, added_options);
        const int code = lease_plan_times(&fitted, /* kills_at_once= */ false, ret_times);

        /* Without --lock-delay, the delay is the time to stop the holder plus a spare second. A service gets only the
         * time to stop, so that another host takes over sooner. */
        if (terms->lock_delay_ms < 0)
                ret_times->lock_delay_ms = MIN(ret_times->lock_delay_ms, ret_times->grace_ms + ret_times->margin_ms);
        return code;
}

/* --- jobs --- */

void times_lengthen_for_job(struct lease_times *times, uint64_t interval_ms, uint64_t late_after_ms)
{
        uint64_t shortest_ms = late_after_ms != 0 ? MIN(interval_ms, late_after_ms) : interval_ms;
        uint64_t ttl_ms = MIN(shortest_ms / LEASES_PER_INTERVAL, JOB_TTL_MS_MAX);

        times->ttl_ms = MAX(times->ttl_ms, (uint32_t)ttl_ms);
}

/* --- what a lease means in an outage --- */

static uint64_t round_down_to_seconds(uint64_t time_ms)
{
        return time_ms / 1000 * 1000;
}

static uint64_t round_up_to_seconds(uint64_t time_ms)
{
        return round_down_to_seconds(time_ms + 999);
}

/* Returns how long before the deadline the holder begins to give up. */
static uint64_t get_stop_ms(const struct lease_times *times)
{
        /* A service loses its floating address a little more than an eighth of the ttl before the deadline. A seventh
         * covers that. But it is always 1.05 s or more, so with a ttl below 7 s, the address has less time for the
         * retry than the processes have. */
        const uint64_t address_ms = times->ttl_ms / 7;
        const uint64_t processes_ms = (uint64_t)times->grace_ms + times->margin_ms;

        return MAX(processes_ms, address_ms);
}

/* At worst, the silence begins just before a renewal is due. After it, a retry must succeed before the stop would
 * begin. The rest of the lease is the silence that the holder survives. For a service with a ttl of 10 s:
 *
 *     | until the renewal | silence | retry | stop | clock drift |
 *     | 1.1 s             | 5.3 s   | 1.5 s | 2 s  | 0.1 s       | */
uint64_t times_silence_ms(const struct lease_times *times)
{
        const uint64_t ttl_ms = times->ttl_ms;
        const uint64_t renewal_ms = limit_renewal_ms(ttl_ms);
        const uint64_t renewal_jitter_ms = renewal_ms / 10;
        const uint64_t retry_ms = MAX(ttl_ms / 20, RECONNECT_MS);
        const uint64_t clock_drift_ms = ttl_ms / 100;
        const uint64_t needed_ms = renewal_ms + renewal_jitter_ms + retry_ms + get_stop_ms(times) + clock_drift_ms;

        if (needed_ms >= ttl_ms)
                return 0;
        return round_down_to_seconds(ttl_ms - needed_ms);
}

/* At worst, the lost host also had the cluster's leader. A new leader gives each lease its whole ttl again. */
uint64_t times_takeover_ms(const struct lease_times *times)
{
        return round_up_to_seconds((uint64_t)ELECTION_MS + times->ttl_ms + times->lock_delay_ms);
}

void times_tell(const struct lease_times *times, const char *subject, bool is_taken_over)
{
        PHRASE_SCOPE;
        const uint64_t silence_ms = times_silence_ms(times);
        const char *in_silence = "may stop at any silence of the cluster";
        const char *after_failure = "nobody repeats it";

        if (silence_ms > 0)
                in_silence = phrase("survives a silence of %s", words_duration(silence_ms));
        if (is_taken_over)
                after_failure = phrase("another can take over within %s", words_duration(times_takeover_ms(times)));
        tool_warn("with a lease of %s, %s %s; if its host fails, %s", words_duration(times->ttl_ms), subject,
                  in_silence, after_failure);
}
