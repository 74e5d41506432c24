#include "obstacle.h"

#include <errno.h>
#include <string.h>

#include "base/diag.h"
#include "base/phrase.h"
#include "service/disk.h"
#include "trouble/report.h"
#include "users.h"

static const char *describe_obstacle(const struct obstacle *obstacle)
{
        const pid_t viewer = obstacle->disk.viewer; /* the first process that sees a mount of the disk */

        if (obstacle->probe_error != -EBUSY)
                return phrase("cannot be opened: %s", strerror(-obstacle->probe_error));
        if (obstacle->foreign)
                return phrase("is still mounted, because the host also has it as %s", obstacle->foreign);
        if (obstacle->user != 0)
                return phrase("is still mounted, because %s has a file or directory open there",
                              user_describe(obstacle->user));
        /* Process 1 has the mounts of the host. Any other viewer keeps a copy in its own mount namespace. */
        if (viewer > 1)
                return phrase("is still mounted, because %s has a mount of it", user_describe(viewer));
        if (viewer == 1)
                return "is still mounted, but no process has a file there. A loop device, a swap file, an NFS "
                       "export or another mount may use it";
        return "is still in use";
}

/* "unit" is that of the process that is in the way, or "". */
static void advise_command(struct systemd *systemd, const struct obstacle *obstacle, const char *unit,
                           char command[TROUBLE_COMMAND_BYTES])
{
        const char *foreign = obstacle->foreign;

        /* If the disk was mounted over a mount of the host, advise umount(8), which removes only the upper one.
         *
         * That advice is left out if the path might need quotes in a shell. Its unit then has a backslash. */
        if (foreign && disk_mount_is_covered(systemd, foreign) && !strchr(foreign, '\\'))
                (void)trouble_command("umount", unit_get(systemd, foreign, "Mount.Where"), command);
        else if (unit[0] != '\0')
                (void)trouble_command("systemctl stop", unit, command);
        else
                (void)trouble_command("lsblk", obstacle->disk.device, command);
}

void obstacle_report(struct systemd *systemd, const char *service, const struct obstacle *obstacle)
{
        static char logged[sizeof(((struct trouble *)NULL)->text)];
        const char *unit = user_find_unit(obstacle->user != 0 ? obstacle->user : obstacle->disk.viewer);
        const char *text =
                phrase("the disk %s of the service %s %s", obstacle->disk.device, service, describe_obstacle(obstacle));
        char command[TROUBLE_COMMAND_BYTES];

        advise_command(systemd, obstacle, unit, command);
        trouble_report((struct trouble_report){ .key = phrase("disk/%s", service),
                                                .kind = "service-not-stopped",
                                                .command = command },
                       "%s", text);
        if (strncmp(text, logged, sizeof(logged) - 1) != 0)
                diag_warning("%s: run \"%s\"", text, command);
        (void)snprintf(logged, sizeof(logged), "%s", text);
}
