#include "strays.h"

#include <string.h>

#include "base/diag.h"

/* At most one message about strays is logged in this time. */
#define STRAY_LOG_MS 10000
/* The time between two attempts to unmount. Each failed attempt writes several lines to the journal. */
#define UNMOUNT_MS 1000
/* The exit status of "dlockctl hold" after a lost lease. */
#define EXIT_LOST 120

/* Returns true if the unit's stop has failed. The supervisor remembers such a unit, because systemd may forget it. For
 * example, the next start may fail because the stop did not clean up. systemd then reports only the failed start. */
static bool has_failed_to_stop(const struct strays *strays, const struct unit *unit)
{
        if (strcmp(unit->name, strays->failed_to_stop) == 0)
                return unit->phase != UNIT_ACTIVE && unit->phase != UNIT_INACTIVE;
        return unit->phase == UNIT_FAILED && unit_stop_has_failed(strays->systemd, unit->name);
}

void strays_reset_failure(const struct strays *strays, const struct unit *unit)
{
        if (unit->phase == UNIT_FAILED && !has_failed_to_stop(strays, unit))
                systemd_reset_failed(strays->systemd, unit->name);
}

static bool may_try_unmount(const struct strays *strays, uint64_t now_ms)
{
        const uint64_t tried_at_ms = strays->unmount_tried_at_ms;
        /* All mounts of one pass over the group have the same now_ms, and are tried together. */
        const bool is_same_pass = now_ms == tried_at_ms;

        return tried_at_ms == 0 || is_same_pass || now_ms >= tried_at_ms + UNMOUNT_MS;
}

static void log_stop(struct strays *strays, const struct unit *unit, uint64_t now_ms)
{
        if (strays->logged_at_ms != 0 && now_ms - strays->logged_at_ms < STRAY_LOG_MS)
                return;
        diag_notice("stopping %s, because this host must not run %s now", unit->name, strays->names->service);
        strays->logged_at_ms = now_ms;
}

static void stop_or_reset(struct strays *strays, const struct unit *unit, uint64_t now_ms)
{
        strays_reset_failure(strays, unit);
        if (unit_is_off(unit) || unit->phase == UNIT_STOPPING || unit->is_stop_job)
                return;
        if (unit_is_kind(unit->name, ".mount")) {
                if (!may_try_unmount(strays, now_ms))
                        return;
                strays->unmount_tried_at_ms = now_ms;
        }
        log_stop(strays, unit, now_ms);
        systemd_stop(strays->systemd, unit->name);
}

void strays_stop_all(struct strays *strays, const struct units *members, uint64_t now_ms)
{
        for (size_t i = 0; i < members->count; i++)
                stop_or_reset(strays, &members->all[i], now_ms);
}

/* Resets dlock's own units: the hold unit, and the address unit dlock-address@. A lost lease can leave both failed, and
 * systemd then calls the whole host "degraded".
 *
 * If systemd is about to restart the address unit, this function stops that unit, to avoid a deadlock. The restart
 * would wait for the hold unit to start, while a hold unit of version 1.3.0 waits for the address unit to stop. */
static void reset_own_units(const struct strays *strays, const struct unit *hold)
{
        struct systemd *systemd = strays->systemd;
        struct unit address = { .phase = UNIT_INACTIVE };

        (void)strcpy(address.name, strays->names->address);
        if (strays->names->has_address)
                systemd_get_units(systemd, &address, 1);
        if (address.phase == UNIT_FAILED)
                systemd_reset_failed(systemd, address.name);
        if (address.phase == UNIT_RESTARTS)
                systemd_stop(systemd, address.name);
        if (hold->phase == UNIT_FAILED && unit_get_number(systemd, hold->name, "Service.ExecMainStatus") == EXIT_LOST)
                systemd_reset_failed(systemd, hold->name);
}

void strays_tidy_standby(struct strays *strays, const struct group_snapshot *group, uint64_t now_ms)
{
        const struct unit *hold = &group->hold;

        /* Cancel the start job of a hold unit that waits for the lock. The hold unit keeps waiting all the same. A job
         * that never ends would block the boot, apt and systemctl. */
        if (hold->phase == UNIT_STARTING && hold->is_start_job)
                systemd_cancel(strays->systemd, hold->job);
        for (size_t i = 0; i < group->members.count; i++) {
                const struct unit *unit = &group->members.all[i];

                /* While the hold unit is stopping, leave failed units to a person. The hold unit may be keeping the
                 * lock because a stop has failed, which systemd forgets at a reload. A reset would make it release the
                 * lock (SAFETY.md V10). */
                if (hold->phase == UNIT_STOPPING && unit->phase == UNIT_FAILED)
                        continue;
                stop_or_reset(strays, unit, now_ms);
        }
        reset_own_units(strays, hold);
}

struct bad_stops strays_find_bad_stops(struct strays *strays, const struct group_snapshot *group)
{
        const bool holds_lock = group->hold.phase == UNIT_ACTIVE;
        const bool group_may_run = holds_lock || group->hold.phase == UNIT_STOPPING;
        struct bad_stops found = { .failed = "", .stray = "", .late = "" };

        for (size_t i = 0; i < group->members.count; i++) {
                const struct unit *unit = &group->members.all[i];

                if (has_failed_to_stop(strays, unit))
                        found.failed = unit->name;
                if (group_may_run || unit_is_off(unit))
                        continue;
                found.stray = unit->name;
                if (unit_stops_by_command(strays->systemd, unit->name))
                        found.late = unit->name;
        }
        if (!strays->systemd->error)
                (void)strcpy(strays->failed_to_stop, found.failed);
        /* A failed stop does no harm on the host with the lock. It is only remembered for the time as a standby. */
        if (holds_lock)
                found.failed = "";
        return found;
}
