#include "libdlock/state.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pwd.h>
#include <sha2.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/os/file.h"
#include "base/os/random.h"
#include "base/text.h"

/* In the place of a key: the newest file of any key. */
static const char any_key[] = "*";

struct place {
        char directory[PATH_MAX];
        char stem[NAME_MAX];                 /* the name of the file, without a key */
        char path[PATH_MAX + NAME_MAX + 1];
};

static int _printf_(3, 4) fail(int error, char text[STATE_ERROR_BYTES], const char *format, ...)
{
        va_list values;

        va_start(values, format);
        (void)vsnprintf(text, STATE_ERROR_BYTES, format, values);
        va_end(values);
        return error;
}

/* --- where --- */

static bool is_directory(const char *path, struct stat *ret_status)
{
        return path[0] == '/' && strlen(path) < PATH_MAX && stat(path, ret_status) == 0 && S_ISDIR(ret_status->st_mode);
}

/* A home that belongs to somebody else - sudo may leave the caller's - is not the place for this user's id. A home that is not
 * there is not made: many a service's user has /nonexistent on purpose. */
static bool home_of_user(char home[PATH_MAX])
{
        const char *text = secure_getenv("HOME");
        char buffer[4096];
        struct passwd user, *found = NULL;
        struct stat status;

        if (text && is_directory(text, &status) && status.st_uid == geteuid()) {
                (void)strcpy(home, text);
                return true;
        }
        if (getpwuid_r(geteuid(), &user, buffer, sizeof(buffer), &found) != 0 || !found || !is_directory(user.pw_dir, &status))
                return false;
        (void)strcpy(home, user.pw_dir);
        return true;
}

/* Part of the name of a file, so that several machines can share a home. A machine without an id, such as a bare chroot, is known by its host name. */
static void machine_name(char name[MACHINE_ID_BYTES + HOST_NAME_MAX + 8])
{
        char host[HOST_NAME_MAX + 1] = "";

        if (machine_get_id(name))
                return;
        (void)gethostname(host, sizeof(host) - 1);
        for (char *s = host; *s; s++)
                if (*s == '/' || *s <= ' ' || *s > '~')
                        *s = '_';
        (void)sprintf(name, "host-%s", host);
}

/* Returns the name of the next file that is called stem, with or without a key. */
static const char *next_file(DIR *directory, const char *stem)
{
        size_t size = strlen(stem);

        for (const struct dirent *item; (item = readdir(directory));)
                if (strncmp(item->d_name, stem, size) == 0 && (item->d_name[size] == 0 || item->d_name[size] == '@'))
                        return item->d_name;
        return NULL;
}

static void choose_newest(struct place *place)
{
        DIR *directory = opendir(place->directory);
        struct stat status;
        time_t newest = 0;

        if (!directory)
                return;
        for (const char *name; (name = next_file(directory, place->stem));) {
                if (fstatat(dirfd(directory), name, &status, 0) < 0 || status.st_mtime < newest)
                        continue;
                newest = status.st_mtime;
                (void)snprintf(place->path, sizeof(place->path), "%s/%s", place->directory, name);
        }
        (void)closedir(directory);
}

static int set_place(enum state_kind kind, const char *key, const char *state, struct place *place, char error[STATE_ERROR_BYTES])
{
        char name[MACHINE_ID_BYTES + HOST_NAME_MAX + 8], digest[SHA256_DIGEST_STRING_LENGTH];

        if (snprintf(place->directory, sizeof(place->directory), "%s/dlock", state) >= (int)sizeof(place->directory))
                return fail(-ENOENT, error, "the path of this user's home directory is too long");
        machine_name(name);
        (void)snprintf(place->stem, sizeof(place->stem), "%s-%s", kind == STATE_CLIENT ? "client" : "cluster", name);
        (void)snprintf(place->path, sizeof(place->path), "%s/%s", place->directory, place->stem);
        if (key == any_key)
                choose_newest(place);
        else if (key)
                text_add(place->path, sizeof(place->path), "@%.32s", SHA256Data((const uint8_t *)key, strlen(key), digest));
        return 0;
}

/* Root may have the environment of a user, as with sudo -E. It could write there, but then the user could not, and it would speak under the user's id. What root has kept
 * there before stays its own. */
static bool is_anothers(enum state_kind kind, const char *state, const struct place *place)
{
        char path[PATH_MAX];
        struct stat status;

        if (geteuid() != 0)
                return false;
        /* Root may read, and forget, which cluster the user knows: that is how an operator does it for a service. */
        if (stat(place->path, &status) == 0)
                return kind == STATE_CLIENT && status.st_uid != 0;
        (void)strcpy(path, state);
        /* What is not there would be made by the owner of what is above. */
        while (stat(path, &status) < 0 && strrchr(path, '/') > path)
                *strrchr(path, '/') = 0;
        return stat(path, &status) == 0 && status.st_uid != 0;
}

/* 0 or -ENOENT. */
static int find_place(enum state_kind kind, const char *key, struct place *place, char error[STATE_ERROR_BYTES])
{
        const char *state = secure_getenv("XDG_STATE_HOME");
        char home[PATH_MAX], below_home[PATH_MAX + sizeof("/.local/state")];

        if (state && state[0] == '/') {
                int r = set_place(kind, key, state, place, error);

                if (r < 0 || !is_anothers(kind, state, place))
                        return r;
        }
        if (!home_of_user(home))
                return fail(-ENOENT, error, "this user has no home directory of its own");
        (void)snprintf(below_home, sizeof(below_home), "%s/.local/state", home);
        return set_place(kind, key, below_home, place, error);
}

/* --- reading --- */

static int read_file(const char *path, struct id128 *ret_id, char error[STATE_ERROR_BYTES])
{
        _cleanup_close_ int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK);
        char text[64];
        ssize_t size;
        int r;

        if (fd < 0) {
                r = errno == ENOTDIR ? -ENOENT : -errno;
                return fail(r, error, "%s: %s", path, strerror(-r));
        }
        size = read(fd, text, sizeof(text) - 1);
        if (size < 0) {
                r = -errno;
                return fail(r, error, "%s: %s", path, strerror(-r));
        }
        text[size] = 0;
        if (size > 0 && text[size - 1] == '\n')
                text[size - 1] = 0;
        if (!id128_parse(text, ret_id) || id128_is_null(*ret_id))
                return fail(-EBADMSG, error, "invalid %s: expected a UUID on one line; remove the file to get a new one", path);
        return 0;
}

static int read_id(enum state_kind kind, const char *key, struct id128 *ret_id, char error[STATE_ERROR_BYTES])
{
        struct place place;
        int r = find_place(kind, key, &place, error);

        return r < 0 ? r : read_file(place.path, ret_id, error);
}

int state_read(enum state_kind kind, struct id128 *ret_id, char error[STATE_ERROR_BYTES])
{
        return read_id(kind, NULL, ret_id, error);
}

int state_read_cluster(const char *key, struct id128 *ret_id, char error[STATE_ERROR_BYTES])
{
        return read_id(STATE_CLUSTER, key, ret_id, error);
}

int state_read_last_cluster(struct id128 *ret_id, char error[STATE_ERROR_BYTES])
{
        return read_id(STATE_CLUSTER, any_key, ret_id, error);
}

struct id128 state_read_generation(void)
{
        const char *directory = secure_getenv("DLOCK_CONFIG_DIR");
        char path[PATH_MAX], error[STATE_ERROR_BYTES];
        struct id128 id = { 0 };

        (void)snprintf(path, sizeof(path), "%s/generation", directory && *directory ? directory : "/etc/dlock");
        (void)read_file(path, &id, error);
        return id;
}

/* --- writing --- */

static int make_one_directory(const char *path)
{
        struct stat status;
        int r;

        if (mkdir(path, 0700) < 0) {
                r = -errno;
                /* Read-only file systems say so also of what is there. */
                return r == -EEXIST || (stat(path, &status) == 0 && S_ISDIR(status.st_mode)) ? 0 : r;
        }
        (void)file_sync_directory_of(path);
        return 0;
}

/* As mkdir -p; the XDG rules want 0700 for what is new. */
static int make_directory(const char *directory)
{
        char path[PATH_MAX];
        int r = 0;

        (void)strcpy(path, directory);
        for (char *slash = strchr(path + 1, '/'); r == 0 && slash; slash = strchr(slash + 1, '/')) {
                *slash = 0;
                r = make_one_directory(path);
                *slash = '/';
        }
        return r < 0 ? r : make_one_directory(path);
}

/* Names the finished file; -EEXIST: somebody else's was there first. */
static int publish(const char *temporary, const char *path)
{
        if (renameat2(AT_FDCWD, temporary, AT_FDCWD, path, RENAME_NOREPLACE) == 0)
                return 0;
        if (errno != EINVAL && errno != ENOSYS)
                return -errno;
        /* Network file systems know no such rename, but links. */
        if (link(temporary, path) < 0)
                return -errno;
        (void)unlink(temporary);
        return 0;
}

static int write_file(const struct place *place, struct id128 id)
{
        char temporary[PATH_MAX + 64], text[ID128_TEXT_BYTES + 1], random[ID128_TEXT_BYTES];
        _cleanup_close_ int fd = -1;
        int r;

        (void)snprintf(temporary, sizeof(temporary), "%s/.new-%s", place->directory, id128_format(id128_random(), random));
        (void)id128_format(id, text);
        text[ID128_TEXT_BYTES - 1] = '\n';
        fd = open(temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC | O_NOCTTY, 0600);
        if (fd < 0)
                return -errno;
        r = file_write(fd, text, ID128_TEXT_BYTES);
        if (r == 0)
                r = fsync(fd) < 0 ? -errno : publish(temporary, place->path);
        if (r < 0)
                (void)unlink(temporary);
        return r;
}

static int keep_id(enum state_kind kind, const char *key, struct id128 id, struct id128 *ret_id, char error[STATE_ERROR_BYTES])
{
        struct place place;
        int r;

        r = find_place(kind, key, &place, error);
        if (r < 0)
                return r;
        r = make_directory(place.directory);
        if (r == 0)
                r = write_file(&place, id);
        if (r < 0 && r != -EEXIST)
                return fail(r, error, "%s cannot be written: %s", place.path, strerror(-r));
        /* Whoever was first: nobody uses an id that a power cut could take away. */
        (void)file_sync_directory_of(place.path);
        return read_file(place.path, ret_id, error);
}

int state_keep(enum state_kind kind, struct id128 id, struct id128 *ret_id, char error[STATE_ERROR_BYTES])
{
        return keep_id(kind, NULL, id, ret_id, error);
}

int state_keep_cluster(const char *key, struct id128 id, struct id128 *ret_id, char error[STATE_ERROR_BYTES])
{
        return keep_id(STATE_CLUSTER, key, id, ret_id, error);
}

int state_forget(enum state_kind kind, char error[STATE_ERROR_BYTES])
{
        struct place place;
        DIR *directory;
        int r = find_place(kind, any_key, &place, error);

        if (r == -ENOENT)
                return 0;
        directory = opendir(place.directory);
        if (!directory && (errno == ENOENT || errno == ENOTDIR))
                return 0;
        if (!directory)
                return fail(-errno, error, "%s cannot be read: %m", place.directory);
        for (const char *name; (name = next_file(directory, place.stem));)
                if (unlinkat(dirfd(directory), name, 0) < 0 && errno != ENOENT)
                        r = fail(-errno, error, "%s/%s cannot be removed: %m", place.directory, name);
        (void)fsync(dirfd(directory));
        (void)closedir(directory);
        return r;
}
