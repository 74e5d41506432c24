/* state_dir.c - checks the state directory before a join uses up its code, and fills it afterwards. See state_dir.h. */
#include "dlockd/join/state_dir.h"

#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/cleanup.h"
#include "base/os/file.h"
#include "base/os/retire_state.h"
#include "base/path.h"
#include "dlockd/daemon.h"
#include "dlockd/join/neighbour.h"

/* The files of an earlier node are moved to a directory with this word in its name. */
#define KEPT "before-join"

/* Prints the message, and returns EXIT_FAILURE. */
_printf_(1, 2) static int fail(const char *format, ...)
{
        va_list arguments;

        va_start(arguments, format);
        vwarnx(format, arguments);
        va_end(arguments);
        return EXIT_FAILURE;
}

int state_dir_find(const struct join *join, unsigned number, struct place *ret_place)
{
        char usual[CONFIG_PATH_BYTES], error[ERROR_BYTES];

        if (neighbour_settings(join, number, &ret_place->config, error) < 0)
                return fail("%s; correct it, and run this command again", error);
        ret_place->is_usual = strcmp(ret_place->config.directory, neighbour_usual_directory(join, number, usual)) == 0;
        return EXIT_SUCCESS;
}

/* --- before the code is used --- */

/* Checks a state directory that the settings name in place of the default one. If it exists, the join will not change
 * its owner, so the calling user must already have access. If it does not exist, root will create it later, so only its
 * file system has to be writable.
 *
 * The default directory needs no such check, because the join replaces it, or gives it to the user of the nodes. */
static int check_directory(const char *directory)
{
        char path[CONFIG_PATH_BYTES], *found = path;
        struct statvfs status;

        if (access(directory, R_OK | W_OK | X_OK) == 0)
                return EXIT_SUCCESS;
        if (errno != ENOENT)
                return fail(
                        "cannot use %s ([node] directory): %s; give it to the user of the nodes, and run this "
                        "command again",
                        directory, strerror(errno));
        (void)snprintf(path, sizeof(path), "%s", directory);
        /* Find the nearest parent directory that exists. */
        while (access(found, F_OK) < 0 && strlen(found) > 1)
                found = dirname(found);
        if (statvfs(found, &status) == 0 && !(status.f_flag & ST_RDONLY))
                return EXIT_SUCCESS;
        return fail("cannot create %s ([node] directory), because %s is read-only", directory, found);
}

/* The directory may still have the files of an earlier node, which the new node replaces. That is no obstacle, even if
 * the files are damaged, because the join moves them aside later. But the earlier node must not be running. If it
 * belongs to another cluster, neighbour_gives_way decides whether it may be replaced. */
int state_dir_check(const struct place *place, struct id128 cluster, const char *name)
{
        const char *path = place->config.directory;
        char command[DAEMON_REOPEN_BYTES];
        struct config config = place->config;
        struct neighbour found;

        if (!place->is_usual && check_directory(path) != EXIT_SUCCESS)
                return EXIT_FAILURE;
        /* A database stores the name of its node, and refuses to open if the settings have another name. The settings
         * may not have the new node's name yet, so try that name too. */
        if (neighbour_look(&config, &found) == NEIGHBOUR_UNREADABLE)
                (void)snprintf(config.name, sizeof(config.name), "%s", name);
        switch (neighbour_look(&config, &found)) {
        case NEIGHBOUR_NONE:
        case NEIGHBOUR_DAMAGED:
                return EXIT_SUCCESS;
        case NEIGHBOUR_UNREADABLE:
                return fail("%s", found.error);
        case NEIGHBOUR_MEMBER:
                if (neighbour_gives_way(&found, cluster))
                        return EXIT_SUCCESS;
                return fail(
                        "%s belongs to another cluster: if you do not need it, run \"%s\", "
                        "move the directory away, and run this command again",
                        path, neighbour_end_command(&place->config, command));
        case NEIGHBOUR_RUNS:
                return fail("%s is in use: run \"%s\", and this command again", path,
                            neighbour_end_command(&place->config, command));
        }
        abort();
}

/* --- after the cluster has admitted the node --- */

bool state_dir_can_be_renamed(const struct place *place)
{
        struct statx status;

        if (!place->is_usual)
                return false;
        /* If statx fails, the directory normally does not exist yet, and a rename can create it. */
        if (statx(AT_FDCWD, place->config.directory, AT_SYMLINK_NOFOLLOW, STATX_TYPE, &status) < 0)
                return true;

        const bool is_mount_point = status.stx_attributes & STATX_ATTR_MOUNT_ROOT;
        return S_ISDIR(status.stx_mode) && !is_mount_point;
}

/* Returns 0 or -errno. */
static int rename_keeping_earlier(const char *from, const char *to)
{
        char kept[RETIRE_STATE_PATH_BYTES];

        retire_state_name(to, ".", KEPT, kept);
        if (rename(from, to) == 0)
                return 0;
        if (errno != ENOTEMPTY && errno != EEXIST)
                return -errno;

        /* Both errors mean that the target has files. Move it aside, and try again. */
        if (rename(to, kept) < 0)
                return -errno;
        warnx("kept the earlier state directory as %s", kept);
        if (rename(from, to) < 0)
                return -errno;
        return 0;
}

int state_dir_rename(const struct place *place, const char *unfinished)
{
        const int r = rename_keeping_earlier(unfinished, place->config.directory);

        if (r < 0)
                return fail("cannot rename %s to %s: %s", unfinished, place->config.directory, strerror(-r));
        return EXIT_SUCCESS;
}

/* For "/srv/dlock/node", it creates "/srv" and "/srv/dlock". A failure shows when the directory itself is created. */
static void make_parents(const char *directory)
{
        char parent[CONFIG_PATH_BYTES];

        for (const char *slash = strchr(directory + 1, '/'); slash; slash = strchr(slash + 1, '/')) {
                if (slash[1] == '\0')
                        break;
                (void)snprintf(parent, sizeof(parent), "%.*s", (int)(slash - directory), directory);
                /* The chmod undoes the umask, so that the node's user can enter the parent. */
                if (mkdir(parent, 0755) == 0)
                        (void)chmod(parent, 0755);
        }
}

int state_dir_make(const struct place *place, const struct passwd *user)
{
        const char *directory = place->config.directory;

        make_parents(directory);
        const bool is_new = mkdir(directory, 0700) == 0;
        if (!is_new && errno != EEXIST)
                return fail("cannot create %s: %s", directory, strerror(errno));

        const bool may_change_owner = is_new || place->is_usual;
        if (!user || !may_change_owner)
                return EXIT_SUCCESS;
        if (lchown(directory, user->pw_uid, user->pw_gid) < 0)
                return fail("cannot give %s to the user %s: %s", directory, user->pw_name, strerror(errno));
        return EXIT_SUCCESS;
}

static int keep_earlier_files(const char *directory)
{
        char kept[RETIRE_STATE_PATH_BYTES];
        int r = retire_state_files(directory, KEPT, kept);

        if (r == 0)
                warnx("kept the earlier state directory as %s", kept);
        else if (r != -ENOENT)
                return fail("cannot move the earlier files in %s away: %s", directory, strerror(-r));
        return EXIT_SUCCESS;
}

/* Returns 0 or -errno. */
static int read_to_end(FILE *file, struct bytes *content)
{
        while (!feof(file)) {
                const size_t size = fread(bytes_reserve(content, BUFSIZ), 1, BUFSIZ, file);

                if (ferror(file))
                        return -errno;
                content->size += size;
        }
        return 0;
}

static int copy_file(const char *from, const char *to, const char *name)
{
        const char *path = PATH_IN(from, name);
        _cleanup_fclose_ FILE *file = fopen(path, "re");
        _cleanup_(bytes_done) struct bytes content = { 0 };

        if (!file)
                return fail("cannot copy %s to %s: %s", path, to, strerror(errno));

        int r = read_to_end(file, &content);
        if (r == 0)
                r = file_replace(to, name, content.data, content.size, 0600);
        if (r < 0)
                return fail("cannot copy %s to %s: %s", path, to, strerror(-r));
        return EXIT_SUCCESS;
}

int state_dir_fill(const struct place *place, const char *unfinished)
{
        /* "joined" is copied last, because that file marks the join as complete. */
        static const char *const names[] = { "dlock.db", "members", "node.key", "joined" };
        int r = keep_earlier_files(place->config.directory);

        store_prepare_directory(place->config.directory);
        for (size_t i = 0; i < ARRAY_SIZE(names) && r == EXIT_SUCCESS; i++)
                r = copy_file(unfinished, place->config.directory, names[i]);
        return r;
}
