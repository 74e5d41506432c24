/* upgrade.c - what older versions left behind.
 *
 * Version 1.1.0 took away the links that start a service at boot, and remembered each in the service's drop-in:
 *
 *   # Link: multi-user.target.wants/app.service -> /lib/systemd/system/app.service */
#include <errno.h>
#include <libgen.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "service.h"

#define HEAD "# Link: "
#define ARROW " -> "

/* 1.1.0 had systemctl disable such a unit, which also changed the links in /etc/rc?.d. */
static bool has_init_script(const struct setup *setup, const char *drop_in)
{
        char path[PATH_MAX];
        struct stat status;

        (void)snprintf(path, sizeof(path), SERVICES_UNITS "/%s", setup->units[PART_SERVICE]);
        if (!strstr(drop_in, HEAD) || strstr(drop_in, HEAD "dlock-hold@") ||
            (lstat(path, &status) == 0 && S_ISLNK(status.st_mode)))
                return false;
        (void)snprintf(path, sizeof(path), "/etc/init.d/%s", setup->name);
        return access(path, F_OK) == 0;
}

int upgrade_restore_links(const struct setup *setup)
{
        char text[SERVICE_TEXT_BYTES], path[PATH_MAX], directory[PATH_MAX];

        (void)drop_in_read(setup->units[PART_SERVICE], text);
        if (has_init_script(setup, text) && SYSTEMCTL("enable", "--no-reload", setup->units[PART_SERVICE]) != EXIT_YES)
                return EXIT_USAGE;
        FOREACH_LINE(line, text) {
                char *arrow = strstr(line, ARROW);

                if (strncmp(line, HEAD, strlen(HEAD)) != 0 || !arrow)
                        continue;
                *arrow = 0;
                (void)snprintf(path, sizeof(path), SERVICES_UNITS "/%s", line + strlen(HEAD));
                (void)mkdir(dirname(strcpy(directory, path)), 0755);
                if (symlink(arrow + strlen(ARROW), path) < 0 && errno != EEXIST)
                        return tool_fail(EXIT_USAGE, "cannot make %s: %s", path, strerror(errno));
        }
        return EXIT_YES;
}

bool upgrade_runs_old_program(const char *hold)
{
        char path[64], program[PATH_MAX] = "";

        (void)snprintf(path, sizeof(path), "/proc/%.20s/exe", systemctl_get(hold, "MainPID"));
        return readlink(path, program, sizeof(program) - 1) > 0 && strstr(program, " (deleted)");
}

int upgrade_replace_hold(const char *hold)
{
        if (!upgrade_runs_old_program(hold))
                return EXIT_YES;
        if (systemctl_is(hold, "activating"))
                return SYSTEMCTL("restart", "--no-block", hold);
        return systemctl_is(hold, "active") ? SYSTEMCTL("reload", hold) : EXIT_YES;
}
