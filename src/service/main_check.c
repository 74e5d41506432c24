/* dlock-check - finds out whether a service is ill on this host.
 *
 * Usage: dlock-check DIRECTORY NAME. $CHECK is a shell command, or empty. $EVERY and $GRACE are durations.
 *
 * While NAME.service is ill, the file DIRECTORY/NAME says why. dlock-hold@ reads the file, and gives the lock up. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <string.h>
#include <systemd/sd-bus.h>

#include "base/child.h"
#include "base/clock.h"
#include "base/diag.h"
#include "base/file.h"
#include "base/parse.h"
#include "base/plain.h"

#define FAILURES_MIN 3                       /* in a row */
#define STARTING_MS 1000                     /* between two runs in the grace, so that a success ends it early */
#define TIME_MS_MAX 86400000
#define SYSTEMD_US 2000000                   /* for an answer */
#define REASON_BYTES 512
#define EXIT_USAGE 2

enum verdict {
        VERDICT_UNKNOWN,                     /* no command, and the unit is stopped or starts */
        VERDICT_WELL,
        VERDICT_FAILS,                       /* the service may still be starting */
        VERDICT_DEAD,                        /* systemd has given the unit up, so waiting does not help */
};

struct check {
        const char *directory, *name, *command;
        uint64_t every_ms;
        uint64_t count_from_ms;              /* failures before this time do not count */
        unsigned failures;                   /* in a row, up to FAILURES_MIN */
        sd_bus *bus;
        char reason[REASON_BYTES];           /* of the last failure */
};

/* Asks about PREFIXNAME.service. */
static enum verdict judge_unit(struct check *check, const char *prefix)
{
        _cleanup_(sd_bus_message_unrefp) sd_bus_message *reply = NULL;
        const char *active, *sub;
        char unit[NAME_MAX + 1];
        uint32_t job;

        if (!check->bus && sd_bus_open_system(&check->bus) >= 0)
                (void)sd_bus_set_method_call_timeout(check->bus, SYSTEMD_US);
        (void)snprintf(unit, sizeof(unit), "%s%s.service", prefix, check->name);
        if (!check->bus ||
            sd_bus_call_method(check->bus, "org.freedesktop.systemd1", "/org/freedesktop/systemd1",
                               "org.freedesktop.systemd1.Manager", "ListUnitsByNames", NULL, &reply,
                               "as", 1, unit) < 0 ||
            sd_bus_message_read(reply, "a(ssssssouso)", 1, NULL, NULL, NULL, &active, &sub, NULL, NULL, &job, NULL,
                                NULL) < 0) {
                check->bus = sd_bus_close_unref(check->bus);
                return VERDICT_UNKNOWN;
        }
        if (strcmp(active, "failed") != 0 && strcmp(sub, "auto-restart") != 0)
                return strcmp(active, "active") == 0 ? VERDICT_WELL : VERDICT_UNKNOWN;
        (void)snprintf(check->reason, sizeof(check->reason), "%s has failed", unit);
        return strcmp(active, "failed") == 0 && job == 0 ? VERDICT_DEAD : VERDICT_FAILS;
}

static enum verdict judge_command(struct check *check)
{
        char last[CHILD_LINE_BYTES];
        int r = child_run((const char *const[]){ "/bin/sh", "-c", check->command, NULL }, (int)check->every_ms, last);

        if (r == 0)
                return VERDICT_WELL;
        plain_make(last);
        if (r > 0)
                (void)snprintf(check->reason, REASON_BYTES, "the check exited with %d%s%s", r, *last ? ": " : "", last);
        else if (r == -ETIMEDOUT)
                (void)strcpy(check->reason, "the check timed out");
        else if (r == -ECANCELED)
                (void)strcpy(check->reason, "the check was killed");
        else
                (void)snprintf(check->reason, REASON_BYTES, "the check cannot start: %s", strerror(-r));
        return VERDICT_FAILS;
}

static enum verdict judge(struct check *check)
{
        enum verdict service = judge_unit(check, "");

        if (service >= VERDICT_FAILS)
                return service;
        if (judge_unit(check, "dlock-address@") >= VERDICT_FAILS)
                return VERDICT_FAILS;
        return *check->command ? judge_command(check) : service;
}

static void note_success(struct check *check)
{
        _cleanup_close_ int directory = open(check->directory, O_PATH | O_CLOEXEC);

        if (unlinkat(directory, check->name, 0) == 0 || check->failures > 0)
                diag_notice("%s is well again", check->name);
        check->failures = 0;
        check->count_from_ms = 0;
}

/* Each failure writes the file again, because the hold ignores an old one. */
static void note_failure(struct check *check)
{
        char line[REASON_BYTES + 1];
        int r, size;

        if (check->failures < FAILURES_MIN)
                diag_warning("failure %u of %d: %s", ++check->failures, FAILURES_MIN, check->reason);
        if (check->failures < FAILURES_MIN)
                return;
        size = snprintf(line, sizeof(line), "%s\n", check->reason);
        r = file_replace(check->directory, check->name, line, (size_t)size, 0644);
        if (r < 0)
                diag_error("cannot write %s/%s: %s", check->directory, check->name, strerror(-r));
}

static bool read_time(const char *variable, uint64_t least_ms, uint64_t *ret_ms)
{
        const char *text = getenv(variable);

        if (text && parse_duration_ms(text, ret_ms) && *ret_ms >= least_ms && *ret_ms <= TIME_MS_MAX)
                return true;
        diag_error("invalid %s: expected a duration from %ums to 24h, such as 5s", variable, (unsigned)least_ms);
        return false;
}

int main(int argc, char **argv)
{
        const char *command = getenv("CHECK");
        struct check check = { .command = command ? command : "" };
        uint64_t grace_ms;

        if (argc != 3) {
                diag_error("expected a directory and the name of a service");
                return EXIT_USAGE;
        }
        if (!read_time("EVERY", 100, &check.every_ms) || !read_time("GRACE", 0, &grace_ms))
                return EXIT_USAGE;
        check.directory = argv[1];
        check.name = argv[2];
        check.count_from_ms = clock_monotonic_ms() + grace_ms;
        for (;;) {
                uint64_t begin_ms = clock_monotonic_ms(), every_ms = check.every_ms, taken_ms;
                enum verdict verdict = judge(&check);

                if (verdict == VERDICT_WELL)
                        note_success(&check);
                else if (verdict == VERDICT_DEAD || (verdict == VERDICT_FAILS && begin_ms >= check.count_from_ms))
                        note_failure(&check);
                if (begin_ms < check.count_from_ms && check.failures == 0 && every_ms > STARTING_MS)
                        every_ms = STARTING_MS;
                taken_ms = clock_monotonic_ms() - begin_ms;
                (void)poll(NULL, 0, (int)(every_ms - MIN(taken_ms, every_ms)));
        }
}
