/* dlock-address - keeps floating IP addresses on this host while the hold unit, dlock-hold@, has the lock of the
 * service.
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

struct addresses {
        struct floating all[FLOATING_MAX];
        size_t count;
};

/* Returns the deadline of the lease, or 0 if the lock is not held. */
static uint64_t read_deadline_ms(const char *record)
{
        uint64_t deadline_ms;
        _cleanup_fclose_ _unused_ FILE *file = record_open(record, &deadline_ms);
        return deadline_ms;
}

/* Returns the longest lifetime, in seconds, that an address can get now. It leaves a reserve, because a kernel timer
 * can be late by an eighth of its duration or by KERNEL_MS, whichever is more. */
static uint32_t lifetime_until(uint64_t deadline_ms)
{
        uint64_t now_ms = clock_boottime_ms(), left_ms = deadline_ms > now_ms ? deadline_ms - now_ms : 0;
        uint64_t late_ms = MAX(left_ms / 8, (uint64_t)KERNEL_MS);

        return left_ms > late_ms ? (uint32_t)((left_ms - late_ms) / 1000) : 0;
}

/* Returns true if the addresses should get their last lifetime now, which is one second. Lifetimes are whole seconds,
 * so lifetime_until rounds down, and loses up to a second. That is much for a short lease. Setting one more lifetime
 * shortly before the deadline wins most of that time back.
 *
 * A lifetime of 1000 ms is safe only while at least 1000 + KERNEL_MS remain until the deadline. That is 2000 ms. The
 * function returns true in a window just before that point, while between 2450 and 2050 ms remain.
 *
 * The window closes at 2050 ms, which is LOOK_MS / 4 early, to leave follow_deadline time to act. With less than 2000
 * ms left, follow_deadline would compute a lifetime of 0, and delete the address.
 *
 * The window is 2 * LOOK_MS wide. The caller tests it every LOOK_MS, so a test falls into the window even if the caller
 * is somewhat late. */
static bool is_last_lifetime_due(uint64_t deadline_ms)
{
        const uint64_t now_ms = clock_boottime_ms(), least_left_ms = 1000 + KERNEL_MS + LOOK_MS / 4;

        return deadline_ms > now_ms + least_left_ms && deadline_ms < now_ms + least_left_ms + 2 * (uint64_t)LOOK_MS;
}

/* Gives the address the longest lifetime that ends before the deadline, and announces the address. If that lifetime is
 * 0, it deletes the address instead. So a deadline of 0 always deletes it. Returns 0 or -errno. */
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

/* Keeps the addresses until a signal stops the program, and then returns true. After a failure, it logs the reason and
 * returns false. */
static bool keep_addresses(const struct addresses *addresses, const char *record)
{
        const struct timespec pause = { .tv_nsec = LOOK_MS * 1000000L };
        _cleanup_close_ int watch = interface_watch();
        uint64_t followed_ms = 0; /* the deadline from which the current lifetimes were computed */
        bool is_ready = false;
        sigset_t stop;

        if (watch < 0) {
                diag_error("cannot watch the addresses of this host: %s", strerror(-watch));
                return false;
        }
        (void)sigemptyset(&stop);
        (void)sigaddset(&stop, SIGTERM);
        (void)sigaddset(&stop, SIGINT);
        (void)sigprocmask(SIG_BLOCK, &stop, NULL);
        do {
                uint64_t deadline_ms = read_deadline_ms(record);

                /* While the host is suspended, the kernel's lifetimes stand still, but the lease runs on. So delete the
                 * addresses if the deadline has passed. */
                if (deadline_ms <= clock_boottime_ms())
                        deadline_ms = 0;
                /* There is nothing to do if no address was deleted, all were set for this deadline, and the last
                 * lifetime is not due. */
                if (!interface_lost_address(watch) && is_ready && deadline_ms == followed_ms &&
                    !is_last_lifetime_due(deadline_ms))
                        continue;
                /* If the lease is still valid, but the first lifetime would be 0, fail. Otherwise this unit would
                 * report that it is ready, and the service would start without its address. A deadline of 0 is no
                 * failure of this unit: it means that the host has no valid lease, and so must not have the address. */
                if (!is_ready && deadline_ms != 0 && lifetime_until(deadline_ms) == 0) {
                        diag_error("the lease ends too soon for an address: expected a --ttl of 4s or more");
                        return false;
                }
                if (!follow_all(addresses, deadline_ms))
                        return false;
                if (!is_ready)
                        (void)sd_notify(0, "READY=1");
                is_ready = true;
                followed_ms = deadline_ms;
        } while (sigtimedwait(&stop, NULL, &pause) < 0);
        return true;
}

/* The first argument is the path of the record, and the others are the addresses. With --delete in place of the path,
 * the program only deletes the addresses. */
int main(int argc, char **argv)
{
        bool only_deletes = argc > 1 && strcmp(argv[1], "--delete") == 0;
        struct addresses addresses = { 0 };

        if (argc < 3 || argc > 2 + FLOATING_MAX) {
                diag_error("expected the record of a hold, or --delete, and 1 to %d addresses", FLOATING_MAX);
                return EXIT_USAGE;
        }
        for (int i = 2; i < argc; i++) {
                struct floating *floating = addresses.all + addresses.count;
                const char *problem = floating_parse(argv[i], floating) ?: floating_find(floating);

                if (!problem) {
                        addresses.count++;
                } else if (!only_deletes) {
                        diag_error("cannot add the address %s: %s", argv[i], problem);
                        return EXIT_FAILURE;
                }
        }

        const bool succeeded = only_deletes || keep_addresses(&addresses, argv[1]);

        /* The deadline 0 deletes the addresses. That is done even if keep_addresses has failed. */
        return follow_all(&addresses, 0) && succeeded ? EXIT_SUCCESS : EXIT_FAILURE;
}
