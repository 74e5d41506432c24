/* ended.c - to free the disk of a stopped service, dlock-disk signals all processes that use it (struct users). That
 * can take down an unrelated system service. This file polls such a service, and reports a trouble while it is down. */
#include "ended.h"

#include <poll.h>
#include <string.h>

#include "base/os/clock.h"
#include "base/phrase.h"
#include "base/text.h"
#include "format/job_unit.h"
#include "trouble/report.h"

#define UNIT_PREFIX "dlock-ended@"
#define POLL_MS 1000
/* If the service keeps running for this time, the signal has only ended one of its children, such as a job of cron. */
#define SURVIVES_MS 30000
/* A service that was down is well again when it has run for this time. The runs in a crash loop are shorter. */
#define STEADY_MS 3000

/* Login sessions are left out, because nobody restarts them. So are dlock's jobs, which report their own failures. */
static bool is_system_service(const char *unit)
{
        return unit_is_kind(unit, ".service") && !text_after(unit, "user@") && !text_after(unit, "ssh@") &&
               !text_after(unit, "sshd@") && !text_after(unit, JOB_UNIT_PREFIX);
}

void ended_start_units(struct systemd *systemd, const struct users *users)
{
        for (const struct user *user = users->all; user < users->all + users->count; user++) {
                bool is_repeated = user > users->all && strcmp(user->unit, user[-1].unit) == 0;

                /* Only a service with a lasting unit file (FragmentPath) can be started again. */
                if (!is_repeated && is_system_service(user->unit) && *unit_get(systemd, user->unit, "FragmentPath") &&
                    !unit_get_number(systemd, user->unit, "Transient"))
                        systemd_restart(systemd, phrase(UNIT_PREFIX "%s", user->unit));
        }
}

void ended_report(struct systemd *systemd, const char *service)
{
        uint64_t begin_ms = clock_monotonic_ms(), well_at_ms = begin_ms + SURVIVES_MS;
        char command[TROUBLE_COMMAND_BYTES];
        const struct trouble_report report = {
                .key = phrase("ended/%s", service),
                .command = trouble_command("systemctl stop", phrase(UNIT_PREFIX "%s", service), command),
                .after_ms = STEADY_MS + 3 * POLL_MS,
        };
        struct unit unit = { 0 };

        (void)snprintf(unit.name, sizeof(unit.name), "%s", service);
        for (;; (void)poll(NULL, 0, POLL_MS)) {

                systemd_retry(systemd);
                systemd_get_units(systemd, &unit, 1);

                bool runs = unit.phase == UNIT_ACTIVE || unit.phase == UNIT_STARTING;
                /* A short task may have started and finished since the last poll. That counts as running again. */
                bool has_run = unit.phase == UNIT_INACTIVE &&
                               unit_get_number(systemd, service, "InactiveExitTimestampMonotonic") / 1000 > begin_ms;

                if (!systemd->error && (has_run || (runs && clock_monotonic_ms() >= well_at_ms)))
                        return;
                if (systemd->error || runs)
                        continue;
                well_at_ms = clock_monotonic_ms() + STEADY_MS;
                trouble_report(report,
                               "%s is down: dlock has ended it, because it kept the disk of a stopped service busy. "
                               "Move its files off that disk and start it. The printed command, on that host, only "
                               "dismisses this problem",
                               service);
        }
}
