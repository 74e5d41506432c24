#include "lease.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <string.h>
#include <sys/timerfd.h>
#include <syslog.h>
#include <time.h>
#include <unistd.h>

#include "base/os/journal.h"
#include "base/os/random.h"
#include "base/sanitize.h"
#include "base/text.h"
#include "dlockctl/host/host.h"
#include "dlockctl/user_text.h"

#define TTL_MS 30000
/* Limits for a long ttl. If an operator broke the lock, another client may hold it before the processes have stopped. */
#define GRACE_MS_MAX 10000
#define MARGIN_MS_MAX 5000

/* --- times --- */

/* The stop takes at most the last third of the lease: ttl * 0.99 - stop > ttl * 2 / 3. A ttl of 30 s has a margin of 1.5 s, which leaves up to 8.1 s for the grace:
 * 29.7 - 8.1 - 1.5 = 20.1 s. */
static uint64_t margin_of(uint64_t ttl_ms)
{
        return ttl_ms / 20 < MARGIN_MS_MAX ? ttl_ms / 20 : MARGIN_MS_MAX;
}

uint64_t lease_most_grace(uint64_t ttl_ms)
{
        return (ttl_ms * 97 - 1) / 300 - margin_of(ttl_ms);
}

/* Rounded up to whole seconds. */
static uint64_t least_ttl(uint64_t grace_ms)
{
        uint64_t ttl_ms = (grace_ms * 300 / 97 / 1000 + 1) * 1000;

        while (lease_most_grace(ttl_ms) < grace_ms)
                ttl_ms += 1000;
        return ttl_ms;
}

int lease_plan_times(const struct terms *terms, bool kills_at_once, struct lease_times *ret_times)
{
        uint64_t ttl_ms = terms->ttl_ms ? terms->ttl_ms : TTL_MS, usual_ms = ttl_ms / 5 < GRACE_MS_MAX ? ttl_ms / 5 : GRACE_MS_MAX;
        uint64_t grace_ms = terms->kill_after_ms >= 0 ? (uint64_t)terms->kill_after_ms : usual_ms;
        char grace[48], ttl[48], most[48], least[48];

        *ret_times = (struct lease_times){ .ttl_ms = (uint32_t)ttl_ms, .lock_delay_ms = terms_lock_delay_ms(terms, ttl_ms, grace_ms + margin_of(ttl_ms)), .grace_ms = (uint32_t)grace_ms, .margin_ms = (uint32_t)margin_of(ttl_ms) };
        if (grace_ms <= lease_most_grace(ttl_ms) || kills_at_once)
                return 0;
        return tool_fail(LEASE_EXIT_FAILED, "invalid --kill-after %s: expected up to %s with --ttl %s, or --ttl %s or more", tool_duration(grace_ms, grace), tool_duration(lease_most_grace(ttl_ms), most),
                         tool_duration(ttl_ms, ttl), tool_duration(least_ttl(grace_ms), least));
}

int lease_new_timer(void)
{
        int fd = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK);

        return fd < 0 ? -errno : fd;
}

void lease_set_timer(int timer, uint64_t at_ms)
{
        const struct itimerspec at = { .it_value = { .tv_sec = (time_t)(at_ms / 1000), .tv_nsec = (long)(at_ms % 1000) * 1000000 + 1 } };

        (void)timerfd_settime(timer, TFD_TIMER_ABSTIME, &at, NULL);
}

/* --- jobs --- */

/* The high half of this byte is the version of a UUID. */
#define VERSION_BYTE 6

void lease_make_client(bool is_job, char client[ID128_TEXT_BYTES])
{
        struct id128 id = id128_random();

        if (is_job)
                id.bytes[VERSION_BYTE] = (uint8_t)((id.bytes[VERSION_BYTE] & 0x0f) | 0x80);
        (void)id128_format(id, client);
}

bool lease_is_of_job(const char *client)
{
        struct id128 id;

        return client && id128_parse(client, &id) && id.bytes[VERSION_BYTE] >> 4 == 8;
}

bool lease_is_heard(void)
{
        return isatty(STDERR_FILENO) || journal_has_stderr();
}

bool lease_is_silent(const struct terms *terms)
{
        return terms->has_alarm && !lease_is_heard();
}

void lease_log_quietly(const struct tool *tool, char *text)
{
        sanitize_text(text);
        if (!tool->quiet && lease_is_heard())
                (void)tool_fail(0, "%s", text);
        else
                syslog(LOG_USER | LOG_INFO, "%s", text);
}

/* --- who holds it --- */

const char *lease_compare_slots(uint32_t asked, uint32_t held, char text[LEASE_SLOTS_BYTES])
{
        text[0] = 0;
        if (asked <= 1 || held <= 1 || asked == held)
                return text;
        if (asked == DLOCK_SHARED || held == DLOCK_SHARED)
                text_add(text, LEASE_SLOTS_BYTES, "the modes differ: ");
        else
                text_add(text, LEASE_SLOTS_BYTES, "the numbers of slots differ: ");
        text_add(text, LEASE_SLOTS_BYTES, asked == DLOCK_SHARED ? "you ask with --shared" : "you ask with --slots %" PRIu32, asked);
        text_add(text, LEASE_SLOTS_BYTES, held == DLOCK_SHARED ? ", and it is held with --shared" : ", and it is held with --slots %" PRIu32, held);
        return text_add(text, LEASE_SLOTS_BYTES, ". All holders must give the same");
}

/* A lock can outlast the process that acquired it, and only the host of that process can see whether it still runs. */
static bool is_running_here(const struct dlock_row *row)
{
        return strcmp(row->host, host_own_name()) == 0 && (kill((pid_t)row->pid, 0) == 0 || errno == EPERM);
}

void lease_tell_holder(const char *lock, const struct dlock_row *row, uint32_t slots, char *text, size_t size)
{
        char held[48], mode[24], others[32], who[USER_TEXT_SIZE], host[USER_TEXT_SIZE], differ[LEASE_SLOTS_BYTES];
        bool together = row->holders > 1, on_terminal = isatty(STDOUT_FILENO) && isatty(STDERR_FILENO);

        (void)snprintf(text, size, "%s is held%s by %s%s%s", lock, tool_mode(row->slots, mode),
                       user_text_format(*row->user ? row->user : row->owner, user_text_host(row->host, row->host_verified, host), who), *row->unit ? ", unit " : "", row->unit);
        if (row->pid != 0 && (!on_terminal || is_running_here(row)))
                text_add(text, size, ", process %" PRIu32, row->pid);
        text_add(text, size, "%s%s, %sfor %s", together ? "," : "", tool_others(row->holders, others), together ? "the first " : "", tool_duration(row->held_ms, held));
        /* A client that could share the lock with its holders is refused because others wait for it already. */
        if (row->slots != 0 && row->waiting > 0)
                text_add(text, size, "; %" PRIu32 " client%s for it", row->waiting, row->waiting > 1 ? "s wait" : " waits");
        if (*row->note)
                text_add(text, size, ": %s", row->note);
        if (*lease_compare_slots(slots, row->slots, differ))
                text_add(text, size, "; %s", differ);
}
