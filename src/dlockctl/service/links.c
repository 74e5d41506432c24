/* links.c - takes away the links that start a unit at boot, and puts them back.
 *
 * The drop-in of the service remembers each link in a comment:
 *
 *   # Link: multi-user.target.wants/app.service -> /lib/systemd/system/app.service
 *
 * "systemctl enable" would restore only the usual links, and "disable" would delete a unit file that is a link.
 * So they are used only for a unit with an init script: an upgrade of its package looks at the links in /etc/rc?.d. */
#include <errno.h>
#include <glob.h>
#include <libgen.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/text.h"
#include "service.h"

#define HEAD "# Link: "
#define ARROW " -> "

struct link {
        char path[PATH_MAX], target[PATH_MAX];
};

/* Reads the next link, and moves *text behind it. */
static bool next_link(const char **text, struct link *ret_link)
{
        const char *path = strstr(*text, HEAD), *arrow = path ? strstr(path, ARROW) : NULL, *target;

        if (!arrow)
                return false;
        path += strlen(HEAD);
        target = arrow + strlen(ARROW);
        *text = target + strcspn(target, "\n");
        (void)snprintf(ret_link->path, PATH_MAX, SERVICES_UNITS "/%.*s", (int)(arrow - path), path);
        (void)snprintf(ret_link->target, PATH_MAX, "%.*s", (int)(*text - target), target);
        return true;
}

static void remember(struct setup *setup, const char *path, const char *target)
{
        text_add(setup->links, sizeof(setup->links), HEAD "%s" ARROW "%s\n", path + strlen(SERVICES_UNITS "/"), target);
}

void links_recall(struct setup *setup)
{
        char text[SERVICE_TEXT_BYTES];
        struct link link;

        *setup->links = 0;
        (void)setup_read(setup, PART_SERVICE, text);
        for (const char *at = text; next_link(&at, &link);)
                remember(setup, link.path, link.target);
}

bool links_have(const struct setup *setup, const char *path)
{
        char start[PATH_MAX];

        (void)snprintf(start, sizeof(start), HEAD "%s", path);
        return strstr(setup->links, start) != NULL;
}

static bool is_named(const char *path, const char *unit)
{
        const char *slash = strrchr(path, '/');

        return strcmp(slash ? slash + 1 : path, unit) == 0;
}

static bool is_unit_file(const struct setup *setup, const char *path)
{
        return strcmp(path + strlen(SERVICES_UNITS "/"), setup->units[PART_SERVICE]) == 0;
}

int links_collect(struct setup *setup)
{
        const char *unit = setup->units[PART_SERVICE];
        char target[PATH_MAX];
        glob_t found = { 0 };

        (void)glob(SERVICES_UNITS "/{*.wants/,*.requires/,*.upholds/,}*.service", GLOB_BRACE, NULL, &found);
        for (size_t i = 0; i < found.gl_pathc; i++) {
                const char *path = found.gl_pathv[i];
                ssize_t size = readlink(path, target, sizeof(target) - 1);

                if (size <= 0 || is_unit_file(setup, path) || links_have(setup, path + strlen(SERVICES_UNITS "/")))
                        continue;
                target[size] = 0;
                if ((is_named(path, unit) || is_named(target, unit)) && !strchr(path, '\n') && !strchr(target, '\n'))
                        remember(setup, path, target);
        }
        globfree(&found);
        if (strlen(setup->links) > SERVICE_TEXT_BYTES / 2)
                return tool_fail(EXIT_USAGE, "too many links in " SERVICES_UNITS " name %s", unit);
        return EXIT_YES;
}

static bool needs_systemctl(const struct setup *setup)
{
        char path[PATH_MAX];
        struct stat status;

        (void)snprintf(path, sizeof(path), SERVICES_UNITS "/%s", setup->units[PART_SERVICE]);
        if (!*setup->links || links_have(setup, "dlock-hold@") ||
            (lstat(path, &status) == 0 && S_ISLNK(status.st_mode)))
                return false;
        (void)snprintf(path, sizeof(path), "/etc/init.d/%s", setup->name);
        return access(path, F_OK) == 0;
}

int links_disable(const struct setup *setup)
{
        int code = needs_systemctl(setup) ? SYSTEMCTL("disable", "--no-reload", setup->units[PART_SERVICE]) : 0;
        struct link link;

        for (const char *at = setup->links; code == EXIT_YES && next_link(&at, &link);)
                if (unlink(link.path) < 0 && errno != ENOENT)
                        code = tool_fail(EXIT_USAGE, "cannot delete %s: %s", link.path, strerror(errno));
        return code;
}

int links_restore(const struct setup *setup)
{
        int code = needs_systemctl(setup) ? SYSTEMCTL("enable", "--no-reload", setup->units[PART_SERVICE]) : 0;
        char directory[PATH_MAX];
        struct link link;

        for (const char *at = setup->links; code == EXIT_YES && next_link(&at, &link);) {
                (void)mkdir(dirname(strcpy(directory, link.path)), 0755);
                if (symlink(link.target, link.path) < 0 && errno != EEXIST)
                        code = tool_fail(EXIT_USAGE, "cannot make %s: %s", link.path, strerror(errno));
        }
        return code;
}
