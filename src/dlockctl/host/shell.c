/* shell.c - keeps a command from ending the user's own shell, if that uses the disk of a service that will stop.
 *
 * When a service stops, its unit dlock-disk@ (the guard) ends all other processes that use its disks. */
#include "shell.h"

#include <signal.h>
#include <string.h>

#include "base/os/tree_process.h"
#include "dlockctl/tool.h"
#include "service/disk.h"
#include "service/guard/file_system.h"

#define SYSTEMD_MS 10000

/* Returns the oldest ancestor of this process that the guard would end to free this mount, or 0. */
static pid_t find_caller(struct systemd *systemd, const char *mount)
{
        const char *device = unit_is_kind(mount, ".mount") ? disk_of_mount(systemd, mount) : NULL;
        struct file_system system;
        pid_t found = 0;

        if (!device || disk_find_foreign(systemd, mount) || !file_system_find(device, &system))
                return 0;
        for (pid_t pid = getppid(); pid > 1; pid = tree_get_parent(pid))
                if (file_system_is_used_by(&system, pid))
                        found = pid;
        return found;
}

void shell_check_disks(const char *service)
{
        _cleanup_(systemd_done) struct systemd systemd = { .patience_ms = SYSTEMD_MS };

        /* This file exists only on the host that runs the service. */
        if (access(phrase(GROUP_GATE, service), F_OK) < 0)
                return;
        FOREACH_LINE(mount, unit_get(&systemd, phrase(DISK_UNIT_PREFIX "%s.service", service), "UpheldBy")) {
                pid_t caller = find_caller(&systemd, mount);

                if (caller == 0)
                        continue;
                if (isatty(STDIN_FILENO) || isatty(STDERR_FILENO))
                        tool_die(EXIT_USAGE,
                                 "this would end your shell (process %d), because it uses %s, the disk of %s: "
                                 "type \"cd /\" in that shell, and run this command again",
                                 caller, unit_get(&systemd, mount, "Mount.Where"), service);
                /* The guard will signal the caller, and sudo(8) or timeout(1) would pass that signal on to this
                 * process. */
                (void)signal(SIGTERM, SIG_IGN);
                (void)signal(SIGHUP, SIG_IGN);
        }
}
