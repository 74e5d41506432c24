/* join_setup.c - the ini file and the unit of a node that has joined. Repeated after an interruption, it does only what is missing. */
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/parse.h"
#include "fields.h"
#include "join.h"
#include "program.h"
#include "target.h"

static const char *place(const char *variable, const char *usual)
{
        const char *value = getenv(variable);

        return value && *value ? value : usual;
}

/* Both programs are installed in one place, such as /usr or /usr/local. */
const char *join_dlockd(void)
{
        static char path[PATH_MAX];
        ssize_t size = readlink("/proc/self/exe", path, sizeof(path) - 1);
        char *end = size > 0 ? strstr(path, "/bin/dlockctl") : NULL;

        if (end)
                (void)strcpy(end, "/sbin/dlockd");
        return place("DLOCK_DLOCKD", end && access(path, X_OK) == 0 ? path : "/usr/sbin/dlockd");
}

const char *join_systemctl(void)
{
        return place("DLOCK_SYSTEMCTL", "systemctl");
}

const char *join_config_directory(void)
{
        return place("DLOCK_CONFIG_DIR", "/etc/dlock");
}

const char *join_state_directory(void)
{
        return place("DLOCK_STATE_DIR", "/var/lib/dlock");
}

unsigned join_number(const struct join *join)
{
        return (unsigned)strtoul(join->number, NULL, 10);
}

static bool is_leader(const struct join *join)
{
        return strcmp(join->number, "0") == 0;
}

static bool is_witness(const struct join *join)
{
        return strcmp(join->role, "witness") == 0;
}

/* --- the ini file --- */

#define SETTINGS_BYTES 16384
#define MADE_BY_JOIN "; Made by dlockctl join. dlock.ini(5) has more settings.\n"

static const char *name_file(unsigned number, char path[JOIN_PATH_BYTES])
{
        if (number == 0)
                (void)snprintf(path, JOIN_PATH_BYTES, "%s/leader.ini", join_config_directory());
        else
                (void)snprintf(path, JOIN_PATH_BYTES, "%s/follower-%u.ini", join_config_directory(), number);
        return path;
}

/* *ret_text NULL: there is no such file. */
static int read_file(const char *path, char **ret_text)
{
        _cleanup_fclose_ FILE *file = fopen(path, "re");
        size_t size = 0;

        if (!file && errno == ENOENT)
                return EXIT_YES;
        if (!file || (getdelim(ret_text, &size, 0, file) < 0 && ferror(file)))
                return tool_fail(EXIT_USAGE, "cannot read %s: %s", path, strerror(errno));
        if (feof(file) && ftell(file) == 0)
                (*ret_text)[0] = 0;          /* it is empty */
        return EXIT_YES;
}

static int write_file(const char *path, const char *text)
{
        struct target target;
        int code;

        (void)umask(0022);                   /* nodes read their files as another user */
        code = target_begin(&target, path, TARGET_SHARED);
        if (code == EXIT_YES)
                code = target_write(&target, text, strlen(text));
        if (code == EXIT_YES)
                code = target_finish(&target);
        target_end(&target);
        return code;
}

/* The name that a node has without a setting. A node in the place of another one has that one's name. */
static bool has_usual_name(const struct join *join)
{
        char usual[sizeof(join->name)];

        (void)snprintf(usual, sizeof(usual), is_leader(join) ? "leader" : "follower-%s", join->number);
        return strcmp(join->name, usual) == 0;
}

/* A follower gets a file of its own. One that somebody else made stays as it is, and so do the other settings of one that a join made before. */
static char *wanted_text(const struct join *join, const char *before)
{
        _cleanup_free_ char *first = NULL, *second = NULL, *third = NULL;

        if (!is_leader(join) && before && strncmp(before, MADE_BY_JOIN, strlen(MADE_BY_JOIN)) != 0)
                return strdup(before);
        first = fields_set(before ? before : MADE_BY_JOIN, "listen", "peers", join->address);
        second = fields_set(first, "cluster", "join", join->join);
        third = has_usual_name(join) ? TAKE_POINTER(second) : fields_set(second, "node", "name", join->name);
        return is_leader(join) ? TAKE_POINTER(third) : fields_set(third, "node", "witness", is_witness(join) ? "yes" : "no");
}

static int write_settings(const struct join *join)
{
        char *before = NULL, *text = NULL;
        int code = read_file(join->file, &before);

        if (code == EXIT_YES)
                text = wanted_text(join, before);
        if (text && (!before || strcmp(before, text) != 0))
                code = write_file(join->file, text);
        free(before);
        free(text);
        return code;
}

static bool has_address(const struct join *join, const char *text)
{
        char peers[LIMIT_ADDRESS_BYTES + 1];
        struct address own, other;

        (void)fields_get(text, "peers", peers, sizeof(peers));
        peers[strcspn(peers, " \t\r")] = 0;
        return address_parse(join->address, 0, &own) && address_parse(peers, JOIN_PORT, &other) && own.port == other.port &&
               !address_is_local(&other) && (address_is_any(&other) || strcmp(own.host, other.host) == 0);
}

/* Somebody may start the other node by hand, and its socket would keep this one from starting. It gets its default
 * address. The file of a follower that somebody else made stays as it is. */
int join_take_address(const struct join *join, unsigned number)
{
        _cleanup_free_ char *before = NULL, *text = NULL;
        char path[JOIN_PATH_BYTES], loopback[32];
        int code = read_file(name_file(number, path), &before);

        if (!before || !has_address(join, before) || (number > 0 && strncmp(before, MADE_BY_JOIN, strlen(MADE_BY_JOIN)) != 0))
                return code;
        (void)snprintf(loopback, sizeof(loopback), "127.%d.0.%u:%d", number > 0 ? 77 : 0, number > 0 ? number : 1, JOIN_PORT);
        text = fields_set(before, "listen", "peers", loopback);
        return write_file(path, text);
}

/* As dlockd understands the files, with all defaults. Sets the socket for clients. */
static int read_settings(struct join *join, char text[SETTINGS_BYTES])
{
        char directory[JOIN_PATH_BYTES];
        char *follower[] = { (char *)join_dlockd(), directory, "--check-config", "follower", join->number, NULL };
        char *leader[] = { (char *)join_dlockd(), directory, "--check-config", "leader", NULL };
        int r;

        (void)snprintf(directory, sizeof(directory), "--config-dir=%s", join_config_directory());
        r = program_run(is_leader(join) ? leader : follower, NULL, text, SETTINGS_BYTES);
        if (r != 0)
                return tool_fail(EXIT_USAGE, "%s has joined, but its settings are wrong: correct them, and run this command again", join->name);
        (void)fields_get(text, "directory", join->directory, sizeof(join->directory));
        (void)fields_get(text, "clients", join->socket, sizeof(join->socket));
        join->socket[join->socket[0] == '/' ? strcspn(join->socket, ",") : 0] = 0;
        return EXIT_YES;
}

static int check_settings(struct join *join)
{
        char text[SETTINGS_BYTES], peers[LIMIT_ADDRESS_BYTES + 1], members[4096], witness[8];
        int code = read_settings(join, text);

        if (code != EXIT_YES)
                return code;
        (void)fields_get(text, "peers", peers, sizeof(peers));
        (void)fields_get(text, "join", members, sizeof(members));
        (void)fields_get(text, "witness", witness, sizeof(witness));
        if (strcmp(peers, join->address) != 0 || strcmp(members, join->join) != 0 || (strcmp(witness, "yes") == 0) != is_witness(join))
                return tool_fail(EXIT_USAGE, "%s has other settings: expected peers = %s, join = %s%s; correct it, or move it away, and run this command again", join->file,
                                 join->address, join->join, is_witness(join) ? " and witness = yes" : "");
        return EXIT_YES;
}

/* --- the unit --- */

static int run_systemctl(const struct join *join, char *const argv[])
{
        int r = program_run(argv, NULL, NULL, 0);

        if (r < 0)
                return tool_fail(EXIT_USAGE, "%s has joined, but cannot be started: %s: %s", join->name, argv[0], strerror(-r));
        if (r != 0)
                return tool_fail(EXIT_USAGE, "%s has joined, but \"systemctl %s\" failed: \"journalctl -u %s\" may say why; then run this command again", join->name, argv[2], join->unit);
        return EXIT_YES;
}

/* Sockets that are open keep their old address. A node that runs already has the new one. */
int join_start(struct join *join)
{
        char *systemctl = (char *)join_systemctl();
        int code = run_systemctl(join, (char *[]){ systemctl, "--quiet", "daemon-reload", NULL });

        if (code != EXIT_YES)
                return code;
        if (program_run((char *[]){ systemctl, "--quiet", "is-active", join->unit, NULL }, NULL, NULL, 0) != 0)
                code = units_stop(join_number(join));
        return code == EXIT_YES ? run_systemctl(join, (char *[]){ systemctl, "--quiet", "enable", "--now", join->unit, NULL }) : code;
}

static void name_unit(struct join *join)
{
        (void)snprintf(join->unit, sizeof(join->unit), "%s", units_of(join_number(join)).service);
}

int join_find_unit(struct join *join)
{
        char text[SETTINGS_BYTES];

        name_unit(join);
        return read_settings(join, text);
}

int join_set_up(struct join *join)
{
        int code;

        name_unit(join);
        (void)name_file(join_number(join), join->file);
        code = write_settings(join);
        return code == EXIT_YES ? check_settings(join) : code;
}
