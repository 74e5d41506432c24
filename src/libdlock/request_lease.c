/* request_lease.c - one function for each operation that begins, prolongs or ends a lease or a session.
 *
 * set_error() stores a message in the handle, and returns its second argument. */
#include "libdlock/request_lease.h"

#include <errno.h>
#include <stdlib.h>

/* --- single fields --- */

static int set_session(struct dlock *dlock, uint64_t session, struct request *request)
{
        if (session == 0)
                return set_error(dlock, -EINVAL, "missing session: expected the session's id, or the token of a lease");

        request->session = session;
        return 0;
}

static int set_ttl(struct dlock *dlock, uint32_t ttl_ms, struct request *request)
{
        if (ttl_ms < DLOCK_TTL_MIN || ttl_ms > DLOCK_TTL_MAX)
                return set_error(dlock, -EINVAL, "invalid time to live: expected %d ms to 24 hours", DLOCK_TTL_MIN);

        request->ttl_ms = ttl_ms;
        return 0;
}

static int set_lock_delay(struct dlock *dlock, const struct dlock_request *asked, struct request *request)
{
        if (asked->lock_delay_ms > DLOCK_LOCK_DELAY_MAX)
                return set_error(dlock, -EINVAL, "invalid lock-delay: expected up to %d min",
                                 DLOCK_LOCK_DELAY_MAX / 60000);
        if (asked->lock_delay_ms != 0 && asked->ttl_ms == 0)
                return set_error(dlock, -EINVAL, "lock-delay without a lease: expected a time to live for it");

        request->delay_ms = asked->lock_delay_ms;
        return 0;
}

/* A lock with N slots admits N holders at once. */
static int set_slots(struct dlock *dlock, const struct dlock_request *asked, struct request *request)
{
        if (asked->slots > DLOCK_SLOTS_MAX && asked->slots != DLOCK_SHARED)
                return set_error(dlock, -EINVAL, "invalid slots: expected 1 to %d, or DLOCK_SHARED", DLOCK_SLOTS_MAX);

        /* A lock with one slot is an exclusive lock, which the protocol writes as 0 slots. */
        request->slots = asked->slots == 1 ? 0 : (uint16_t)asked->slots;
        return 0;
}

/* It also checks that the fields which were set so far, such as slots and wait, fit a fixed lease. */
static int set_fixed_lease(struct dlock *dlock, const struct dlock_request *asked, struct request *request)
{
        const bool is_endless = asked->fixed_ms == DLOCK_FIXED_NEVER;

        if (asked->fixed_ms == 0 || (asked->fixed_ms > DLOCK_FIXED_MAX && !is_endless))
                return set_error(dlock, -EINVAL, "invalid time of a fixed lease: expected 1 ms to 40 days, or never");

        /* The protocol sends the time in ttl_ms. */
        request->fixed = true;
        request->ttl_ms = is_endless ? FIXED_NEVER : (uint32_t)asked->fixed_ms;

        if (asked->ttl_ms != 0 || !lock_fields_agree(&request->fields))
                return set_error(dlock, -EINVAL,
                                 "invalid fixed lease: expected no time to live, session, wait, slots or period");
        return 0;
}

/* --- sessions and extensions --- */

int request_set_open(struct dlock *dlock, const struct dlock_request *asked, struct request *request)
{
        const int r = set_ttl(dlock, asked->ttl_ms, request);
        if (r < 0)
                return r;

        return set_lock_delay(dlock, asked, request);
}

int request_set_renew(struct dlock *dlock, const struct dlock_request *asked, struct request *request)
{
        const int r = set_session(dlock, asked->session, request);
        if (r < 0)
                return r;

        /* A renewal need not name the time to live. */
        if (asked->ttl_ms == 0)
                return 0;

        return set_ttl(dlock, asked->ttl_ms, request);
}

int request_set_close(struct dlock *dlock, const struct dlock_request *asked, struct request *request)
{
        return set_session(dlock, asked->session, request);
}

int request_set_extend(struct dlock *dlock, const struct dlock_request *asked, struct request *request)
{
        request->only_longer = asked->only_longer;
        return set_fixed_lease(dlock, asked, request);
}

/* --- the preempt --- */

static int set_lease_or_session(struct dlock *dlock, const struct dlock_request *asked, struct request *request)
{
        if (asked->session != 0 && asked->ttl_ms != 0)
                return set_error(dlock, -EINVAL, "conflicting session and time to live: expected only one of them");

        if (asked->ttl_ms != 0) {
                const int r = set_ttl(dlock, asked->ttl_ms, request);
                if (r < 0)
                        return r;
        }

        request->session = asked->session;
        return set_lock_delay(dlock, asked, request);
}

/* If a preempt waits or has "consistent" set, the lock must not stay held if the caller dies before it gets the answer.
 * So a lock that would never expire is first acquired as a lease. */
static bool needs_temporary_lease(const struct dlock_request *asked)
{
        const bool never_expires = asked->ttl_ms == 0 && asked->session == 0;

        return never_expires && (asked->wait_ms > 0 || asked->consistent);
}

static int compare_names(const void *a, const void *b)
{
        return lock_name_compare(a, b);
}

/* Copies the names of a preempt for several locks, in sorted order. request->name gets the first name in that order,
 * and request->further gets the others. request->asked_first has the name that the caller gave first. */
static int set_further_locks(struct dlock *dlock, const struct dlock_request *asked, struct request *request)
{
        struct lock_name names[DLOCK_LOCKS_MAX] = { request->name };
        const size_t count = asked->further_count + 1;

        if (asked->further_count >= DLOCK_LOCKS_MAX)
                return set_error(dlock, -EINVAL, "too many locks: expected up to %d at once", DLOCK_LOCKS_MAX);
        if (request->slots != 0 || request->period_ms != 0)
                return set_error(
                        dlock, -EINVAL,
                        "several locks with slots or a period: expected only exclusive locks without a period");

        for (size_t i = 1; i < count; i++)
                if (request_set_name(dlock, &names[i], asked->further[i - 1], "lock name", /* may_be_empty= */ false) <
                    0)
                        return -EINVAL;
        qsort(names, count, sizeof(names[0]), compare_names);

        request->asked_first = request->name;
        request->name = names[0];
        for (size_t i = 1; i < count; i++) {
                if (lock_name_equal(&names[i], &names[i - 1]))
                        return set_error(dlock, -EINVAL, "%s is named twice: expected each lock once", names[i].text);
                lock_name_put(&request->further_bytes, &names[i]);
        }

        /* The request owns further_bytes, and "further" only points into them. */
        request->further = (struct names_view){ .data = request->further_bytes.data,
                                                .size = (uint16_t)request->further_bytes.size,
                                                .count = (uint8_t)(count - 1) };
        return 0;
}

int request_set_preempt(struct dlock *dlock, const struct dlock_request *asked, struct request *request)
{
        request->wait_ms = asked->wait_ms;
        request->wait = asked->wait_ms > 0;

        int r = set_lease_or_session(dlock, asked, request);
        if (r < 0)
                return r;

        r = set_slots(dlock, asked, request);
        if (r < 0)
                return r;

        /* A lock with a period is granted only once in that time. */
        r = request_set_period(dlock, asked, request);
        if (r < 0)
                return r;

        if (asked->fixed_ms != 0) {
                r = set_fixed_lease(dlock, asked, request);
                if (r < 0)
                        return r;
        } else if (needs_temporary_lease(asked)) {
                request->ttl_ms = WAIT_TTL_MS;
                request->keeps = true; /* after the grant, the library sends a KEEP, which ends the time limit */
        }

        if (asked->further_count == 0)
                return 0;

        return set_further_locks(dlock, asked, request);
}
