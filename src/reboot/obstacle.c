/* obstacle.c - the check_ functions find an obstacle, and report nothing. update_report then acts on its kind.
 *
 * Each reboot_find_ function of health.h and nodes.h returns a reason for people, or NULL if it finds nothing. */
#include "obstacle.h"

#include <time.h>

#include "base/phrase.h"
#include "health.h"
#include "holders.h"
#include "need.h"
#include "nodes.h"
#include "status.h"

/* A unit or check may fail only for a moment, during a restart. So it is shown only after this time, which is longer
 * than the pause between two attempts to reboot. */
#define FAULT_MS 15000

enum obstacle_kind {
        OBSTACLE_NONE,      /* the report stays as it is, because the reboot itself may still fail */
        OBSTACLE_RACE,      /* something has changed during the checks: the report stays until the next ones */
        OBSTACLE_HARMLESS,  /* this host has no trouble: the report is withdrawn */
        OBSTACLE_TEMPORARY, /* reported if the reboot is overdue, and shown after the patience */
        OBSTACLE_FAULT,     /* reported if the reboot is overdue, and shown after FAULT_MS */
        OBSTACLE_PACKAGE,   /* it never passes by itself: always reported, and shown after the patience */
};

struct obstacle {
        enum obstacle_kind kind;
        const char *reason; /* NULL for OBSTACLE_NONE */
};

static const struct obstacle no_obstacle = { .kind = OBSTACLE_NONE };

/* --- finding an obstacle --- */

/* If something creates NEED_FILE_OF_PACKAGES at each boot, the host would reboot for ever. Returns a message in that
 * case, and otherwise NULL. */
static const char *find_reboot_loop(const struct this_host *self)
{
        unsigned count = record_futile_reboots(&self->record, need_find_time());

        if (count == 0)
                return NULL;
        return phrase("stops rebooting: " NEED_FILE_OF_PACKAGES
                      " is back after %u reboots in a row. Find what "
                      "creates it, and remove it; \"dlock-reboot now\" reboots all the same",
                      count);
}

static bool window_is_open(const struct settings *settings)
{
        time_t now = time(NULL);
        struct tm local;

        tzset(); /* the host may be in another time zone since this process began */
        return localtime_r(&now, &local) && window_is_open_at(&settings->window, &local);
}

static const char *describe_closed_window(const struct settings *settings)
{
        return phrase("waits for %s", window_describe_begin(&settings->window));
}

/* A host with an unfinished package may be unable to boot, so it must not reboot (ADD-ONS.md O19). */
static const char *find_unfinished_package(struct obstacle_memory *memory)
{
        /* Unfinished packages are normal while an installer runs, so they are not looked for then. But once an upgrade
         * has failed, the report must stay while apt tries again. */
        if (!memory->had_unfinished_package && reboot_find_installer())
                return NULL;

        const char *reason = reboot_find_unfinished_package();
        memory->had_unfinished_package = reason != NULL;
        return reason;
}

/* Checks whether this host itself is ready for a reboot. */
static struct obstacle check_this_host(const struct this_host *self, struct obstacle_memory *memory)
{
        const char *package = find_unfinished_package(memory);
        if (package)
                return (struct obstacle){ OBSTACLE_PACKAGE, package };

        const char *activity = reboot_find_activity();
        if (activity)
                return (struct obstacle){ OBSTACLE_TEMPORARY, activity };

        const char *fault = reboot_find_fault(CHECKS_DIRECTORY);
        if (fault)
                return (struct obstacle){ OBSTACLE_FAULT, fault };

        const char *lagging_node = reboot_find_lag(self->settings->lock);
        if (lagging_node)
                return (struct obstacle){ OBSTACLE_TEMPORARY, lagging_node };
        return no_obstacle;
}

/* Checks whether the other hosts allow a reboot. */
static struct obstacle check_other_hosts(const struct this_host *self, uint64_t token)
{
        struct holders holders;
        const char *complaint = NULL; /* says that another host is unhealthy after its reboot */
        const char *failure = holders_read_and_prune(self, &holders);

        if (!failure)
                failure = holders_find_complaint(self, &complaint);
        if (failure) {
                status_show(failure); /* now, because releasing the lock will wait for the cluster */
                return (struct obstacle){ OBSTACLE_TEMPORARY, failure };
        }
        if (holders.late_message) /* the late host is listed as a problem of its own */
                return (struct obstacle){ OBSTACLE_HARMLESS, holders.late_message };
        if (holders.own_token != token)
                return (struct obstacle){ OBSTACLE_RACE, "the turn of this host was taken away" };
        if (complaint)
                return (struct obstacle){ OBSTACLE_TEMPORARY, complaint };

        /* If another host has the only turn, its node may be down right now. So this host checks the majority only when
         * its own turn has come. */
        if (self->settings->hosts == 1 && holders.hosts_ahead > 0)
                return no_obstacle;
        const char *danger = reboot_find_danger(holders.hosts_ahead);
        if (danger)
                return (struct obstacle){ OBSTACLE_TEMPORARY, danger };
        return no_obstacle;
}

/* Runs the checks while the window is open, and returns the first obstacle. */
static struct obstacle check_inside_window(const struct this_host *self, uint64_t token, struct obstacle_memory *memory)
{
        struct obstacle obstacle = check_this_host(self, memory);

        if (obstacle.kind == OBSTACLE_NONE)
                obstacle = check_other_hosts(self, token);
        if (obstacle.kind != OBSTACLE_NONE)
                return obstacle;

        /* These checks can take minutes, so the window may have closed, or other work may have begun. */
        if (!window_is_open(self->settings))
                return (struct obstacle){ OBSTACLE_RACE, describe_closed_window(self->settings) };
        const char *reason = reboot_find_activity();
        if (reason)
                return (struct obstacle){ OBSTACLE_RACE, reason };

        const char *running_job = job_wait_check(&memory->job_wait, self);
        if (running_job)
                return (struct obstacle){ OBSTACLE_HARMLESS, running_job };
        return no_obstacle;
}

/* No reboot may begin while the window is closed. But if an obstacle is reported, the checks go on, so that the report
 * ends when the obstacle does. */
static struct obstacle check_outside_window(const struct this_host *self, struct obstacle_memory *memory,
                                            const struct stall *stall)
{
        const struct obstacle only_window = { OBSTACLE_HARMLESS, "the window is closed" };

        if (!stall->is_reported)
                return only_window;
        const struct obstacle own = check_this_host(self, memory);
        if (own.kind != OBSTACLE_NONE)
                return own;
        const char *danger = reboot_find_danger(/* others= */ 0);
        return danger ? (struct obstacle){ OBSTACLE_TEMPORARY, danger } : only_window;
}

/* --- the report --- */

static void update_report(struct stall *stall, struct obstacle obstacle, uint64_t patience_ms)
{
        switch (obstacle.kind) {
        case OBSTACLE_NONE:
        case OBSTACLE_RACE:
                break;
        case OBSTACLE_HARMLESS:
                stall_withdraw(stall);
                break;
        case OBSTACLE_TEMPORARY:
                stall_report_if_overdue(stall, obstacle.reason, patience_ms);
                break;
        case OBSTACLE_FAULT:
                stall_report_if_overdue(stall, obstacle.reason, FAULT_MS);
                break;
        case OBSTACLE_PACKAGE:
                stall_report_package(stall, obstacle.reason, patience_ms);
                break;
        }
}

const char *obstacle_check_and_report(const struct this_host *self, uint64_t token, struct obstacle_memory *memory,
                                      struct stall *stall)
{
        const char *loop = find_reboot_loop(self);

        /* A loop needs a person, so it is shown at once, at any time of the day. */
        if (loop) {
                stall_report_stop("reboots are stopped, because it needs another one after each boot");
                return loop;
        }
        if (!window_is_open(self->settings)) {
                update_report(stall, check_outside_window(self, memory, stall), self->settings->patience_ms);
                /* The window may have opened meanwhile, but only the checks inside it can allow a reboot. */
                return describe_closed_window(self->settings);
        }
        const struct obstacle obstacle = check_inside_window(self, token, memory);
        update_report(stall, obstacle, self->settings->patience_ms);
        return obstacle.reason;
}
