#include "attempt.h"

#include <errno.h>
#include <string.h>

#include "base/phrase.h"
#include "service/disk.h"

/* Stops the mount units in this list at once, and ignores their Before= and After= settings. Otherwise a shutdown could
 * deadlock: systemd would stop a mount that somebody made by hand only after the hold unit, while the hold unit waits
 * for that mount to stop. */
static void unmount_all(struct systemd *systemd, const char *units)
{
        /* The loop cuts a copy apart, because the caller may use the list again. */
        FOREACH_LINE(unit, phrase("%s", units))
                if (unit_is_kind(unit, ".mount"))
                        systemd_stop_now(systemd, unit);
}

/* Signals the users of the disk, and tries to unmount it. Returns a user that this call has found by searching /proc.
 * Returns 0 if it found none, or made no search. */
static pid_t end_users(const struct attempt *attempt, const struct file_system *disk)
{
        const struct users_pass pass = {
                .service = attempt->service,
                .group = &attempt->stop->group,
                .disk = disk,
                .urgency = attempt->urgency,
                .known = attempt->known,
        };
        /* After DISK_UNIT_HURRY, the service may still be stopping. The list is then empty, so the users are killed,
         * but nothing is unmounted yet. */
        const char *mounts =
                attempt->stop->stage == STAGE_UNMOUNT ? disk_list_mounts(attempt->systemd, disk->device) : "";

        /* Searching thousands of processes takes a good part of a second, which a short lease cannot spare. So first
         * signal the users from earlier searches. If one of them still uses the disk and has time left to obey SIGTERM,
         * wait for it, and make no search. */
        const bool has_known_user = users_signal_known(&pass);

        if (has_known_user && attempt->urgency == URGENCY_TERM)
                return 0;
        /* The known users have let go of the disk, or have just got SIGKILL. Try to unmount before the slow search,
         * because systemd may restart a killed user at once. */
        if (attempt->known->count > 0)
                unmount_all(attempt->systemd, mounts);

        const pid_t user = users_signal_all(&pass);

        /* Unmount, unless the search has found a user that still has time to obey SIGTERM. */
        if (user == 0 || attempt->urgency != URGENCY_TERM)
                unmount_all(attempt->systemd, mounts);
        return user;
}

struct obstacle attempt_free_disk(const struct attempt *attempt, const char *mount)
{
        struct systemd *systemd = attempt->systemd;
        const char *device = disk_of_mount(systemd, mount);
        struct obstacle found = { .disk.device = device };

        if (device)
                found.probe_error = disk_probe(device);
        if (found.probe_error == -EBUSY)
                found.foreign = disk_find_foreign(systemd, mount);
        /* Stop the mounts that require this one, such as a mount on one of its subdirectories. */
        if (attempt->stop->stage == STAGE_UNMOUNT)
                unmount_all(attempt->systemd, unit_get(systemd, mount, "RequiredBy"));
        if (found.probe_error != -EBUSY)
                return found;
        /* If the host or another service may have the same disk mounted, its users must be left alone. */
        if (found.foreign || systemd->error)
                return found;
        if (file_system_find(device, &found.disk))
                found.user = end_users(attempt, &found.disk);
        return found;
}
