/* dlock-generator - writes drop-ins for the systemd units from the ini files.
 *
 * See dlock-generator(8). It writes only below the first directory of its
 * arguments. For a file that dlockd would refuse, it writes one line to the log
 * and no drop-in. It exits with 0 even then: a mistake in /etc/dlock must not
 * show up as a broken boot. Tests set DLOCK_CONFIG_DIR. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/text.h"
#include "config/settings.h"

/* A unit, or a template and its instances. */
struct unit {
        const char *section, *key;
        const char *name, *suffix;           /* of the unit's name, before and after the instance */
        enum config_role role;
};

static const struct unit units[] = {
        { "listen", "clients", "dlock-leader", ".socket", CONFIG_LEADER },
        { "listen", "peers", "dlock-leader-peer", ".socket", CONFIG_LEADER },
        { "node", "directory", "dlock-leader", ".service", CONFIG_LEADER },
        { "listen", "clients", "dlock-follower@", ".socket", CONFIG_FOLLOWER },
        { "listen", "peers", "dlock-follower-peer@", ".socket", CONFIG_FOLLOWER },
        { "node", "directory", "dlock-follower@", ".service", CONFIG_FOLLOWER },
};

/* There is no journal yet when systemd runs generators, so messages go to the log of the kernel. Without systemd they go to stderr. */
static void _printf_(1, 2) say(const char *format, ...)
{
        char text[1024];
        _cleanup_close_ int fd = -1;
        va_list values;

        va_start(values, format);
        (void)vsnprintf(text, sizeof(text), format, values);
        va_end(values);
        if (getenv("SYSTEMD_SCOPE"))
                fd = open("/dev/kmsg", O_WRONLY | O_CLOEXEC | O_NOCTTY);
        if (fd < 0 || dprintf(fd, "<3>dlock-generator: %s\n", text) < 0)
                (void)fprintf(stderr, "dlock-generator: %s\n", text);
}

/* --- the text of a drop-in -------------------------------------------------- */

struct listen {
        char lines[CONFIG_VALUE_BYTES];
        struct config_addresses tcp;
};

static void listen_add(struct listen *listen, const char *address)
{
        text_add(listen->lines, sizeof(listen->lines), "ListenStream=%s\n", address);
}

/* systemd expands %i and %% as dlockd does, but needs a port. */
static void listen_add_item(struct listen *listen, const struct config *config, const struct config_key *key, const char *item)
{
        char expanded[1024], text[LIMIT_ADDRESS_BYTES + 16];
        struct address address;
        bool complete;

        complete = config_expand(config->role, config->instance, item, expanded, sizeof(expanded)) == NULL && address_parse(expanded, 0, &address);
        if ((complete || address_parse(expanded, key->port, &address)) && address.kind == ADDRESS_TCP)
                listen->tcp.items[listen->tcp.count++] = address;
        (void)snprintf(text, sizeof(text), complete ? "%s" : "%s:%u", item, (unsigned)key->port);
        listen_add(listen, text);
}

static void listen_take(struct listen *listen, const struct config *config, const struct config_key *key, const char *text)
{
        char item[LIMIT_ADDRESS_BYTES];

        *listen = (struct listen){ .lines = "" };
        if (strcasecmp(text, "none") == 0)
                return;
        for (const char *cursor = text; ini_list_next(&cursor, item, sizeof(item));)
                listen_add_item(listen, config, key, item);
}

/* A whole drop-in. */
struct text {
        char bytes[2 * CONFIG_VALUE_BYTES];
};

/* [::] also serves IPv4. If there is an IPv4 address with the same port, [::] must not, because then only one of them could be bound. */
static bool has_ipv4_beside_any(const struct config_addresses *tcp)
{
        for (size_t i = 0; i < tcp->count; i++)
                for (size_t j = 0; j < tcp->count; j++)
                        if (strchr(tcp->items[i].host, ':') && address_is_any(&tcp->items[i]) && !strchr(tcp->items[j].host, ':') &&
                            tcp->items[i].port == tcp->items[j].port)
                                return true;
        return false;
}

/* A socket unit needs an address. If there is none, a condition keeps the unit from starting. */
static void text_of_addresses(struct text *text, const struct config *config, const struct config_key *key, const char *value)
{
        struct listen listen;

        listen_take(&listen, config, key, value);
        if (!*listen.lines)
                (void)snprintf(text->bytes, sizeof(text->bytes), "[Unit]\nConditionPathExists=!/\n");
        else
                (void)snprintf(text->bytes, sizeof(text->bytes), "[Socket]\nListenStream=\n%sFreeBind=yes\nBindIPv6Only=%s\n", listen.lines,
                               has_ipv4_beside_any(&listen.tcp) ? "ipv6-only" : "default");
}

static char *append_escaped(char *end, const char *value)
{
        for (const char *cursor = value; *cursor; cursor++) {
                if (*cursor == '"' || *cursor == '\\')
                        *end++ = '\\';
                *end++ = *cursor;
        }
        return end;
}

/* A node that starts before its directory is mounted would find no database, and start as a new node. ReadWritePaths= is needed because the unit
 * has ProtectSystem=strict. With the '-', the service starts without the directory too, and reports that it is missing. */
static void text_of_directory(struct text *text, const char *value)
{
        char *end = text->bytes;

        if (strcasecmp(value, "auto") == 0) {
                text->bytes[0] = '\0';
                return;
        }
        end = append_escaped(stpcpy(end, "[Unit]\nRequiresMountsFor=\""), value);
        end = append_escaped(stpcpy(end, "\"\n[Service]\nReadWritePaths=\"-"), value);
        (void)strcpy(end, "\"\n");
}

/* --- files -------------------------------------------------------------------- */

#define DROP_IN "50-dlock.conf"

/* Writes UNIT.d/50-dlock.conf in directory, which exists. */
static void write_drop_in(const char *directory, const char *unit, const char *source, const struct text *text)
{
        char path[CONFIG_PATH_BYTES];
        _cleanup_fclose_ FILE *file = NULL;

        if (snprintf(path, sizeof(path), "%s/%s.d", directory, unit) >= (int)sizeof(path) - (int)sizeof("/" DROP_IN)) {
                say("%s: the path is too long", directory);
                return;
        }
        if (mkdir(path, 0755) < 0 && errno != EEXIST) {
                say("cannot create %s: %s", path, strerror(errno));
                return;
        }
        (void)strcat(path, "/" DROP_IN);
        file = fopen(path, "we");
        if (!file) {
                say("cannot write %s: %s", path, strerror(errno));
                return;
        }
        (void)fprintf(file, "# Made by dlock-generator from %s.\n%s", source, text->bytes);
        if (fflush(file) != 0 || ferror(file))
                say("cannot write %s: %s", path, strerror(errno));
}

static bool is_of_instance(const char *path)
{
        const char *slash = strrchr(path, '/');

        return slash && strncmp(slash, "/follower-", strlen("/follower-")) == 0;
}

/* The setting that a drop-in comes from: that of key, or witness if that decides about the clients. */
static const struct config_setting *deciding(const struct config_settings *settings, const struct config *config, const struct config_key *key)
{
        const struct config_key *witness = config_key_find(config->role, "node", "witness");
        const struct config_setting *setting = &settings->items[key - config_keys], *other = witness ? &settings->items[witness - config_keys] : setting;
        bool of_clients = strcmp(key->value.name, "clients") == 0;

        if (!of_clients || other->line == 0)
                return setting;
        return config->witness || setting->line == 0 || setting->file < other->file ? other : setting;
}

/* Writes the drop-ins for the settings of one role, or of one follower. */
static void make_units(const char *directory, const struct config_settings *settings, const struct config *config, bool instance_only)
{
        for (size_t i = 0; i < ARRAY_SIZE(units); i++) {
                const struct config_key *key = config_key_find(config->role, units[i].section, units[i].key);
                const struct config_setting *by = deciding(settings, config, key);
                const char *value = settings->items[key - config_keys].text;
                char unit[128], number[16] = "";
                static struct text text;

                if (config->witness && strcmp(key->value.name, "clients") == 0)
                        value = "none";
                if (units[i].role != config->role || by->line == 0 || (instance_only && !is_of_instance(settings->paths[by->file])))
                        continue;
                if (!instance_only && strcmp(value, key->defaults[config->role]) == 0)
                        continue;
                if (instance_only)
                        (void)snprintf(number, sizeof(number), "%u", config->instance);
                (void)snprintf(unit, sizeof(unit), "%s%s%s", units[i].name, number, units[i].suffix);
                if (strcmp(units[i].section, "listen") == 0)
                        text_of_addresses(&text, config, key, value);
                else
                        text_of_directory(&text, value);
                write_drop_in(directory, unit, settings->paths[by->file], &text);
        }
}

static void make_role(const char *directory, const char *config_directory, enum config_role role, unsigned instance, bool shared_only)
{
        static struct config_settings settings;
        struct config config;
        char error[512];

        if (config_settings_load(config_directory, role, instance, shared_only, &settings, &config, error) < 0)
                say("%s; the units keep their default addresses and directories", error);
        else
                make_units(directory, &settings, &config, role == CONFIG_FOLLOWER && !shared_only);
}

/* The N of follower-N.ini. 0 for other names. */
static unsigned instance_of(const char *name)
{
        static const char prefix[] = "follower-", suffix[] = ".ini";
        size_t size = strlen(name);
        char number[8];
        uint64_t value;

        if (strncmp(name, prefix, sizeof(prefix) - 1) != 0 || size < sizeof(prefix) + sizeof(suffix) - 1 ||
            strcmp(name + size - (sizeof(suffix) - 1), suffix) != 0 || size - sizeof(prefix) - sizeof(suffix) + 2 >= sizeof(number))
                return 0;
        (void)snprintf(number, sizeof(number), "%.*s", (int)(size - (sizeof(prefix) - 1) - (sizeof(suffix) - 1)), name + sizeof(prefix) - 1);
        if (number[0] == '0' || !parse_u64(number, &value) || value > CONFIG_INSTANCE_MAX)
                return 0;
        return (unsigned)value;
}

int main(int argc, char **argv)
{
        const char *directory = argc > 1 ? argv[1] : "/tmp", *config_directory = getenv("DLOCK_CONFIG_DIR");
        const struct dirent *entry;
        DIR *files;

        if (argc != 2 && argc != 4) {
                (void)fputs("Usage: dlock-generator NORMAL-DIR [EARLY-DIR LATE-DIR]; see dlock-generator(8)\n", stderr);
                return EXIT_FAILURE;
        }
        if (!config_directory)
                config_directory = "/etc/dlock";
        make_role(directory, config_directory, CONFIG_LEADER, 0, false);
        make_role(directory, config_directory, CONFIG_FOLLOWER, 1, true);
        files = opendir(config_directory);
        while (files && (entry = readdir(files)))
                if (instance_of(entry->d_name) != 0)
                        make_role(directory, config_directory, CONFIG_FOLLOWER, instance_of(entry->d_name), false);
        if (files)
                (void)closedir(files);
        return EXIT_SUCCESS;
}
