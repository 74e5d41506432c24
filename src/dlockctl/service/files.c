/* files.c - the names of the units of a service, and their drop-ins. */
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <libgen.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "service.h"

#define DROP_IN "dlock.conf"
#define UNIT_LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789:-_.\\@"
/* The directory dlock-hold-boot@NAME.service.d must be a file name. */
#define NAME_BYTES_MAX 200

static bool set_name(struct setup *setup, const char *unit)
{
        static const char *const templates[PARTS] = { "", "dlock-hold@", "dlock-check@", "dlock-address@" };
        const char *dot = strrchr(unit, '.');
        size_t size = dot && strcmp(dot, ".service") == 0 ? (size_t)(dot - unit) : strlen(unit);

        if (size == 0 || size > NAME_BYTES_MAX || unit[strspn(unit, UNIT_LETTERS)] || strchr("-.@", unit[0]) ||
            strchr("-@", unit[size - 1]))
                return false;
        (void)snprintf(setup->name, sizeof(setup->name), "%.*s", (int)size, unit);
        for (enum part part = 0; part < PARTS; part++)
                (void)snprintf(setup->units[part], SERVICE_UNIT_BYTES, "%s%.200s.service", templates[part],
                               setup->name);
        links_recall(setup);
        return services_lock_of(setup->name, setup->lock);
}

/* "add" deletes the aliases of a unit together with its other links. People still use them. */
static void find_former_alias(struct setup *setup)
{
        struct setup other;
        glob_t found = { 0 };

        (void)glob(SERVICES_UNITS "/*.service.d/" DROP_IN, 0, NULL, &found);
        for (size_t i = 0; i < found.gl_pathc; i++) {
                char *unit = found.gl_pathv[i] + strlen(SERVICES_UNITS "/");

                unit[strlen(unit) - strlen(".d/" DROP_IN)] = 0;
                if (set_name(&other, unit) && links_have(&other, setup->units[PART_SERVICE])) {
                        *setup = other;
                        break;
                }
        }
        globfree(&found);
}

int setup_find(const char *typed, struct setup *ret_setup)
{
        const char *unit = ret_setup->units[PART_SERVICE];

        if (!set_name(ret_setup, typed))
                return tool_fail(EXIT_USAGE, "invalid unit %s: expected the name of a service, such as nginx", typed);
        if (!systemd_runs())
                return EXIT_YES;
        if (strcmp(systemctl_get(unit, "LoadState"), "not-found") == 0)
                find_former_alias(ret_setup);
        else if (!set_name(ret_setup, systemctl_get(unit, "Id")))
                return tool_fail(EXIT_USAGE, "cannot find out which unit %s is", typed);
        return EXIT_YES;
}

const char *setup_path(const struct setup *setup, enum part part, char path[PATH_MAX])
{
        (void)snprintf(path, PATH_MAX, SERVICES_UNITS "/%s.d/" DROP_IN, setup->units[part]);
        return path;
}

bool setup_read(const struct setup *setup, enum part part, char text[SERVICE_TEXT_BYTES])
{
        _cleanup_close_ int fd = open(setup_path(setup, part, (char[PATH_MAX]){ 0 }), O_RDONLY | O_CLOEXEC);
        ssize_t size = fd < 0 ? 0 : read(fd, text, SERVICE_TEXT_BYTES - 1);

        text[size > 0 ? size : 0] = 0;
        return fd >= 0;
}

int setup_write(const struct setup *setup, enum part part, const char *text)
{
        char path[PATH_MAX], copy[PATH_MAX];
        const char *directory;
        int r;

        (void)setup_path(setup, part, path);
        directory = dirname(strcpy(copy, path));
        if (!*text) {
                if (unlink(path) < 0 && errno != ENOENT)
                        return tool_fail(EXIT_USAGE, "cannot delete %s: %s", path, strerror(errno));
                (void)rmdir(directory);
                return EXIT_YES;
        }
        if (mkdir(directory, 0755) < 0 && errno != EEXIST)
                r = -errno;
        else
                r = file_replace(directory, DROP_IN, text, strlen(text), 0644);
        return r < 0 ? tool_fail(EXIT_USAGE, "cannot write %s: %s", path, strerror(-r)) : EXIT_YES;
}

void setup_sync(void)
{
        _cleanup_close_ int fd = open(SERVICES_UNITS, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

        if (fd >= 0)
                (void)syncfs(fd);
}
