#include "strays.h"

#include "bad_stops.h"
#include "base/diag.h"

/* At most one message about strays is logged in this time. */
#define STRAY_LOG_MS 10000
/* The time between two attempts to unmount. Each failed attempt writes several lines to the journal. */
#define UNMOUNT_MS 1000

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

enum treatment { TREATMENT_NONE, TREATMENT_RESET, TREATMENT_STOP };

static enum treatment choose_treatment(const struct unit *unit, const struct unit *hold)
{
        switch (unit->phase) {
        case UNIT_INACTIVE:
        case UNIT_STOPPING:
                return TREATMENT_NONE;
        case UNIT_FAILED:
                /* A hold unit that is stopping may be keeping the lock because this unit's stop has failed, which
                 * systemd forgets at a reload. A reset would make it release the lock (ADD-ONS.md V10). */
                return hold->phase == UNIT_STOPPING ? TREATMENT_NONE : TREATMENT_RESET;
        case UNIT_STARTING:
        case UNIT_ACTIVE:
        case UNIT_RESTARTS:
                return unit->is_stop_job ? TREATMENT_NONE : TREATMENT_STOP;
        }
        abort();
}

static void stop_stray(struct strays *strays, const struct unit *unit, uint64_t now_ms)
{
        if (unit_is_kind(unit->name, ".mount")) {
                if (!may_try_unmount(strays, now_ms))
                        return;
                strays->unmount_tried_at_ms = now_ms;
        }
        log_stop(strays, unit, now_ms);
        systemd_stop(strays->systemd, unit->name);
}

void strays_stop_all(struct strays *strays, const struct group_snapshot *group, const char *failed_to_stop,
                     uint64_t now_ms)
{
        for (size_t i = 0; i < group->members.count; i++) {
                const struct unit *unit = &group->members.all[i];

                switch (choose_treatment(unit, &group->hold)) {
                case TREATMENT_NONE:
                        break;
                case TREATMENT_RESET:
                        bad_stops_reset_if_harmless(strays->systemd, unit, failed_to_stop);
                        break;
                case TREATMENT_STOP:
                        stop_stray(strays, unit, now_ms);
                        break;
                }
        }
}
