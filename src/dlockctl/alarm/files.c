#include "files.h"

#include <dirent.h>
#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#include "alarm.h"
#include "base/alloc.h"
#include "base/os/file.h"

const char *alarm_config_path(const char *directory, const char *name)
{
        return phrase("%s/%s%s%s", host_config_directory(), directory, name ? "/" : "", name ? name : "");
}

/* A test uses DLOCK_CONFIG_DIR to act as another host, which needs a state directory of its own. */
const char *alarm_state_path(const char *name)
{
        if (getenv("DLOCK_CONFIG_DIR"))
                return alarm_config_path("alarm-state", name);
        return phrase("/var/lib/dlock-alarm%s%s", name ? "/" : "", name ? name : "");
}

int alarm_write_private(const char *directory, const char *name, const char *text)
{
        int r = 0;

        if (mkdir(directory, 0700) == 0)
                r = file_sync_directory_of(directory);
        else if (chmod(directory, 0700) < 0)
                r = -errno;
        if (r == 0)
                r = file_replace(directory, name, text, strlen(text), 0600);
        return r < 0 ? tool_fail(EXIT_USAGE, "cannot write %s/%s: %s", directory, name, strerror(-r)) : EXIT_YES;
}

/* Leaves out hidden files, and the copies that editors and package tools make. */
static int is_wanted(const struct dirent *entry)
{
        const char *name = entry->d_name;

        return *name != '.' && name[strlen(name) - 1] != '~' && !strstr(name, ".dpkg-") && !strstr(name, ".ucf-");
}

const char *alarm_program_path(const char *program)
{
        return default_alarm_is(program) ? host_helper("alarm-mail") : alarm_config_path(ALARM_PROGRAMS, program);
}

static int list_default(const char ***ret_names)
{
        if (!default_alarm_can_send())
                return 0;
        *ret_names = (const char **)alloc_zeroed(2, sizeof(**ret_names));
        (*ret_names)[0] = ALARM_DEFAULT;
        return 1;
}

int alarm_list_programs(const char ***ret_names)
{
        const char *path = alarm_config_path(ALARM_PROGRAMS, NULL);
        _cleanup_free_ struct dirent **entries = NULL;
        int count = scandir(path, &entries, is_wanted, alphasort);

        if (count < 0 && errno != ENOENT)
                return tool_fail(-1, "%s cannot be read: %s", path, strerror(errno));
        if (count <= 0)
                return list_default(ret_names);
        *ret_names = (const char **)alloc_zeroed((size_t)count + 1, sizeof(**ret_names));
        for (int i = 0; i < count; i++) {
                (*ret_names)[i] = phrase("%s", entries[i]->d_name);
                free(entries[i]);
        }
        return count;
}
