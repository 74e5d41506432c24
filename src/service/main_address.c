/* dlock-address - keeps floating IP addresses on this host while the hold unit, dlock-hold@, has the lock of the
 * service.
 *
 *   dlock-address RECORD ADDRESS...     keeps the addresses until SIGTERM or SIGINT, and then deletes them
 *   dlock-address --delete ADDRESS...   only deletes them
 *
 * The hold unit writes the deadline of its lease into a file, called its record. This program gives each address a
 * lifetime that ends before that deadline. So the kernel deletes the address in time, even if all processes hang. This
 * example has a lease of 10 seconds:
 *
 *    0.0 s  the hold unit sends a renewal, which moves the deadline to 9.9 s
 *    0.2 s  this program reads the record, and sets a lifetime of 8 s
 *    7.8 s  without another renewal, it sets a last lifetime of 1 s
 *    8.8 s  that lifetime ends, and the kernel deletes the address by 9.8 s at the latest
 *   12.0 s  after the lock-delay, another host gets the lock */
#include <signal.h>
#include <string.h>
#include <systemd/sd-daemon.h>

#include "base/cleanup.h"
#include "base/diag.h"
#include "base/os/clock.h"
#include "interface.h"
#include "record.h"

#define LOOK_MS 200    /* how often it reads the record, and checks for deleted addresses */
#define KERNEL_MS 1000 /* the kernel may notice the end of a lifetime this much too late */
#define EXIT_USAGE 2
/* The deadline of a host that has no valid lease. It is in the past, so following it deletes the addresses. */
#define NO_LEASE 0

struct addresses {
        struct floating all[FLOATING_MAX];
        size_t count;
};

/* Returns the deadline of the lease, or NO_LEASE. */
static uint64_t read_deadline_ms(const char *record)
{
        uint64_t deadline_ms; /* it is 0 without a record */
        FILE *file = record_open(record, &deadline_ms);

        if (file)
                (void)fclose(file);
        /* While the host is suspended, the kernel's lifetimes stand still, but the lease runs on. So an address can
         * outlive the deadline, and must then be deleted. */
        if (deadline_ms <= clock_boottime_ms())
                return NO_LEASE;
        return deadline_ms;
}

static uint64_t find_time_left_ms(uint64_t deadline_ms)
{
        const uint64_t now_ms = clock_boottime_ms();

        return deadline_ms > now_ms ? deadline_ms - now_ms : 0;
}

/* Returns the longest lifetime, in seconds, that an address can get now. It leaves a reserve, because a kernel timer
 * can be late by an eighth of its duration or by KERNEL_MS, whichever is more. */
static uint32_t lifetime_until(uint64_t deadline_ms)
{
        const uint64_t left_ms = find_time_left_ms(deadline_ms);
        const uint64_t late_ms = MAX(left_ms / 8, (uint64_t)KERNEL_MS);

        return left_ms > late_ms ? (uint32_t)((left_ms - late_ms) / 1000) : 0;
}

/* Returns true if the addresses should get their last lifetime now, which is one second. Lifetimes are whole seconds,
 * so lifetime_until rounds down, and loses up to a second. That is much for a short lease. Setting one more lifetime
 * shortly before the deadline wins most of that time back. */
static bool is_last_lifetime_due(uint64_t deadline_ms)
{
        /* With less than 1000 + KERNEL_MS left, the address would be deleted instead. The rest is time to act. */
        const uint64_t least_left_ms = 1000 + KERNEL_MS + LOOK_MS / 4;
        /* The window lasts for two looks, so that one falls into it even if it is somewhat late. */
        const uint64_t most_left_ms = least_left_ms + 2 * (uint64_t)LOOK_MS;
        const uint64_t left_ms = find_time_left_ms(deadline_ms);

        return left_ms > least_left_ms && left_ms < most_left_ms;
}

/* Gives the address the longest lifetime that ends before the deadline, and announces the address. If that lifetime is
 * 0, it deletes the address instead. Returns 0 or -errno. */
static int follow_deadline(const struct floating *floating, uint64_t deadline_ms)
{
        uint32_t seconds;
        int r;

        /* If this process is paused between computing the lifetime and setting it, the lifetime ends too late. So
         * compute the lifetime again afterwards. If the result is now shorter than the lifetime that was set, set it
         * again. */
        do {
                seconds = lifetime_until(deadline_ms);
                r = seconds > 0 ? interface_add(floating, seconds) : interface_delete(floating);
        } while (r == 0 && lifetime_until(deadline_ms) < seconds);
        if (r < 0 || seconds == 0)
                return r;
        /* Announce the address after each renewal. An earlier announcement may have been lost, or the previous host of
         * the service may have woken from a pause and sent an outdated announcement. */
        r = interface_announce(floating);
        if (r < 0)
                diag_warning("cannot announce %s: %s", floating->text, strerror(-r));
        return 0;
}

/* Goes on after a failure, but then returns false. */
static bool follow_all(const struct addresses *addresses, uint64_t deadline_ms)
{
        bool succeeded = true;

        for (size_t i = 0; i < addresses->count; i++) {
                int r = follow_deadline(addresses->all + i, deadline_ms);

                if (r < 0)
                        diag_error("cannot change the address %s: %s", addresses->all[i].text, strerror(-r));
                succeeded = succeeded && r == 0;
        }
        return succeeded;
}

static sigset_t block_stop_signals(void)
{
        sigset_t signals;

        (void)sigemptyset(&signals);
        (void)sigaddset(&signals, SIGTERM);
        (void)sigaddset(&signals, SIGINT);
        (void)sigprocmask(SIG_BLOCK, &signals, NULL);
        return signals;
}

/* Sleeps for LOOK_MS. Returns false if one of the signals has come. */
static bool wait_for_next_look(const sigset_t *stop_signals)
{
        const struct timespec pause = { .tv_nsec = LOOK_MS * 1000000L };

        return sigtimedwait(stop_signals, NULL, &pause) < 0;
}

/* Sets the first lifetimes, and tells systemd that the service can start. Returns false after a message. */
static bool become_ready(const struct addresses *addresses, uint64_t deadline_ms)
{
        /* The service would start without its address. NO_LEASE is no failure of this program, because the host then
         * must not have the address. */
        if (deadline_ms != NO_LEASE && lifetime_until(deadline_ms) == 0) {
                diag_error("the lease ends too soon for an address: expected a --ttl of 4s or more");
                return false;
        }
        if (!follow_all(addresses, deadline_ms))
                return false;
        (void)sd_notify(0, "READY=1");
        return true;
}

/* Keeps the addresses until a signal comes, and then returns true. Returns false after a message. */
static bool keep_addresses(const struct addresses *addresses, const char *record)
{
        _cleanup_close_ int watch = interface_watch();

        if (watch < 0) {
                diag_error("cannot watch the addresses of this host: %s", strerror(-watch));
                return false;
        }

        const sigset_t stop_signals = block_stop_signals();
        uint64_t followed_ms = read_deadline_ms(record); /* the deadline from which the lifetimes are computed */

        (void)interface_lost_address(watch); /* forget earlier deletions */
        if (!become_ready(addresses, followed_ms))
                return false;
        while (wait_for_next_look(&stop_signals)) {
                const uint64_t deadline_ms = read_deadline_ms(record);
                const bool has_lost_address = interface_lost_address(watch);

                if (has_lost_address || deadline_ms != followed_ms || is_last_lifetime_due(deadline_ms)) {
                        if (!follow_all(addresses, deadline_ms))
                                return false;
                        followed_ms = deadline_ms;
                }
        }
        return true;
}

/* --- the command line --- */

/* Parses an address, finds its network interface, and appends it to the list. Returns NULL, or why that has failed. */
static const char *append_address(struct addresses *addresses, const char *text)
{
        struct floating *floating = &addresses->all[addresses->count];
        const char *problem = floating_parse(text, floating);

        if (!problem)
                problem = floating_find(floating);
        if (!problem)
                addresses->count++;
        return problem;
}

static int run_delete(char **texts, int count)
{
        struct addresses addresses = { 0 };

        /* One bad address must not keep the others from being deleted. */
        for (int i = 0; i < count; i++)
                (void)append_address(&addresses, texts[i]);
        return follow_all(&addresses, NO_LEASE) ? EXIT_SUCCESS : EXIT_FAILURE;
}

static int run_keep(const char *record, char **texts, int count)
{
        struct addresses addresses = { 0 };

        for (int i = 0; i < count; i++) {
                const char *problem = append_address(&addresses, texts[i]);

                if (problem) {
                        diag_error("cannot add the address %s: %s", texts[i], problem);
                        return EXIT_FAILURE;
                }
        }

        const bool has_kept = keep_addresses(&addresses, record);
        const bool has_deleted = follow_all(&addresses, NO_LEASE);

        return has_kept && has_deleted ? EXIT_SUCCESS : EXIT_FAILURE;
}

int main(int argc, char **argv)
{
        const int count = argc - 2;

        if (count < 1 || count > FLOATING_MAX) {
                diag_error("expected the record of a hold, or --delete, and 1 to %d addresses", FLOATING_MAX);
                return EXIT_USAGE;
        }
        if (strcmp(argv[1], "--delete") == 0)
                return run_delete(argv + 2, count);
        return run_keep(argv[1], argv + 2, count);
}
