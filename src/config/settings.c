#include "config/settings.h"

#include <assert.h>
#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#include "config/table.h"

struct loader {
        struct config_settings *settings;
        struct config *config;
};

/* --- one file ------------------------------------------------------------ */

static bool loader_value(void *user, unsigned line, const struct value *known, const char *value, char problem[READER_ERROR_BYTES])
{
        struct loader *loader = user;
        const struct config_key *key = config_key_find(loader->config->role, known->section, known->name);
        struct config_setting *setting = &loader->settings->items[key - config_keys];
        unsigned file = (unsigned)loader->settings->files;

        if (setting->line > 0 && setting->file == file)
                return ini_refuse(problem, "%s is set again after line %u: expected one value", known->name, setting->line);
        if (!config_key_apply(key, value, loader->config, problem))
                return false;
        *setting = (struct config_setting){ .file = file, .line = line };
        (void)snprintf(setting->text, sizeof(setting->text), "%s", value);
        return true;
}

static int loader_read(struct loader *loader, FILE *file, const char *path, char error[512])
{
        struct value keys[CONFIG_KEYS_MAX + 1] = { 0 }, *next = keys;
        int r;

        for (size_t i = 0; i < config_keys_count; i++)
                if (config_keys[i].defaults[loader->config->role])
                        *next++ = config_keys[i].value;
        assert(loader->settings->files < ARRAY_SIZE(loader->settings->paths));
        (void)snprintf(loader->settings->paths[loader->settings->files], CONFIG_PATH_BYTES, "%s", path);
        r = ini_read_table(file, path, (struct ini_table){ keys, ", ", loader_value, loader }, error);
        loader->settings->files++;
        return r;
}

/* A missing file is fine. A link to a missing one is an error. */
static int loader_read_path(struct loader *loader, const char *path, char error[512])
{
        struct stat status;
        int r;
        _cleanup_fclose_ FILE *file = ini_open(path, &r, error);

        if (!file)
                return r == -ENOENT && lstat(path, &status) < 0 ? 0 : r;
        return loader_read(loader, file, path, error);
}

/* --- keys against each other ---------------------------------------------- */

/* Names the line of the first key, or if no file has that, of the second. */
static int settings_refuse(const struct config_settings *settings, const void *first, const void *second, const struct config *config, const char *what, char error[512])
{
        const struct config_setting *setting = NULL;

        for (size_t i = 0; i < config_keys_count; i++)
                if ((const char *)config + config_keys[i].value.offset == first && settings->items[i].line > 0)
                        setting = &settings->items[i];
        for (size_t i = 0; i < config_keys_count && !setting; i++)
                if ((const char *)config + config_keys[i].value.offset == second && settings->items[i].line > 0)
                        setting = &settings->items[i];
        if (setting)
                (void)snprintf(error, 512, "%.300s:%u: %s", settings->paths[setting->file], setting->line, what);
        else
                (void)snprintf(error, 512, "%s", what);
        return -EINVAL;
}

static int check_numbers(const struct config_settings *settings, const struct config *config, char error[512])
{
        if (config->heartbeat_ms > config->timeout_ms / 3)
                return settings_refuse(settings, &config->heartbeat_ms, &config->timeout_ms, config,
                                       "heartbeat is more than a third of timeout: expected a shorter heartbeat or a longer timeout", error);
        if (config->min_voters > config->max_voters)
                return settings_refuse(settings, &config->min_voters, &config->max_voters, config,
                                       "min_voters is more than max_voters: expected a smaller min_voters or a larger max_voters", error);
        return 0;
}

/* Links between nodes are encrypted. Connections of clients are not. */
static int check_insecure(const struct config_settings *settings, const struct config *config, char error[512])
{
        char name[LIMIT_ADDRESS_BYTES + 16], what[512];

        for (size_t i = 0; i < config->clients.count && !config->allow_insecure_clients; i++) {
                if (address_is_local(&config->clients.items[i]))
                        continue;
                (void)snprintf(what, sizeof(what), "%s is not a loopback address, and TCP with clients is not encrypted: expected a loopback address, or allow_insecure = clients in [listen]",
                               address_format(&config->clients.items[i], name));
                return settings_refuse(settings, &config->clients, NULL, config, what, error);
        }
        return 0;
}

static int check_overlap(const struct config_settings *settings, const struct config *config, char error[512])
{
        char clients[LIMIT_ADDRESS_BYTES + 16], peers[LIMIT_ADDRESS_BYTES + 16];

        for (size_t i = 0; i < config->clients.count; i++)
                if (strcmp(address_format(&config->clients.items[i], clients), address_format(&config->peers, peers)) == 0)
                        return settings_refuse(settings, &config->peers, &config->clients, config,
                                               "peers and clients have the same address: expected two different ones", error);
        return 0;
}

/* The installed file sets clients to its default, so a witness ignores that. Other addresses are refused. */
static int take_clients_from_witness(const struct config_settings *settings, struct config *config, char error[512])
{
        const struct config_key *key = config_key_find(config->role, "listen", "clients");
        const char *text = settings->items[key - config_keys].text;

        if (!config->witness || config->clients.count == 0)
                return 0;
        if (strcmp(text, key->defaults[config->role]) != 0)
                return settings_refuse(settings, &config->clients, NULL, config,
                                       "clients has addresses, but a witness serves no clients: expected clients = none, or witness = no in [node]", error);
        config->clients.count = 0;
        return 0;
}

static int settings_check(const struct config_settings *settings, const struct config *config, char error[512])
{
        static int (*const checks[])(const struct config_settings *, const struct config *, char[512]) = {
                check_numbers, check_insecure, check_overlap,
        };
        int r = 0;

        for (size_t i = 0; i < ARRAY_SIZE(checks) && r == 0; i++)
                r = checks[i](settings, config, error);
        return r;
}

/* --- all files ------------------------------------------------------------- */

static int loader_begin(struct loader *loader, enum config_role role, unsigned instance, char error[512])
{
        if (role == CONFIG_FOLLOWER && (instance < 1 || instance > CONFIG_INSTANCE_MAX)) {
                (void)snprintf(error, 512, "invalid follower %u: expected a number from 1 to %d", instance, CONFIG_INSTANCE_MAX);
                return -EINVAL;
        }
        *loader->settings = (struct config_settings){ .files = 0 };
        *loader->config = (struct config){ .role = role, .instance = role == CONFIG_LEADER ? 0 : instance };
        for (size_t i = 0; i < config_keys_count; i++) {
                const char *text = config_keys[i].defaults[role];

                if (!text)
                        continue;
                (void)snprintf(loader->settings->items[i].text, sizeof(loader->settings->items[i].text), "%s", text);
                if (!config_key_apply(&config_keys[i], text, loader->config, error))
                        return -EINVAL;
        }
        return 0;
}

/* Checks the keys against each other, and hands the settings over if they are right. */
static int loader_end(struct loader *loader, struct config_settings *ret_settings, struct config *ret_config, char error[512])
{
        int r = take_clients_from_witness(loader->settings, loader->config, error);

        if (r == 0)
                r = settings_check(loader->settings, loader->config, error);
        if (r < 0)
                return r;
        *ret_settings = *loader->settings;
        *ret_config = *loader->config;
        return 0;
}

int config_settings_load(const char *directory, enum config_role role, unsigned instance, bool shared_only, struct config_settings *ret_settings,
                         struct config *ret_config, char error[512])
{
        struct config_settings settings;
        struct config config;
        struct loader loader = { &settings, &config };
        char path[CONFIG_PATH_BYTES - 64];
        int r;

        r = loader_begin(&loader, role, instance, error);
        if (r < 0)
                return r;
        (void)snprintf(path, sizeof(path), "%s/%s.ini", directory, role == CONFIG_LEADER ? "leader" : "follower");
        r = loader_read_path(&loader, path, error);
        if (r == 0 && role == CONFIG_FOLLOWER && !shared_only) {
                (void)snprintf(path, sizeof(path), "%s/follower-%u.ini", directory, instance);
                r = loader_read_path(&loader, path, error);
        }
        return r < 0 ? r : loader_end(&loader, ret_settings, ret_config, error);
}

int config_settings_try(const char *directory, unsigned instance, const char *own_path, char *own_text,
                        struct config *ret_config, char error[512])
{
        _cleanup_fclose_ FILE *own = fmemopen(own_text, strlen(own_text), "r");
        struct config_settings settings;
        struct config config;
        struct loader loader = { &settings, &config };
        char path[CONFIG_PATH_BYTES - 64];
        int r = loader_begin(&loader, instance == 0 ? CONFIG_LEADER : CONFIG_FOLLOWER, instance, error);

        if (!own)
                abort();
        (void)snprintf(path, sizeof(path), "%s/follower.ini", directory);
        if (r == 0 && instance != 0)
                r = loader_read_path(&loader, path, error);
        if (r == 0)
                r = loader_read(&loader, own, own_path, error);
        return r < 0 ? r : loader_end(&loader, &settings, ret_config, error);
}

int config_settings_load_stream(FILE *file, const char *path, enum config_role role, unsigned instance, struct config_settings *ret_settings,
                                struct config *ret_config, char error[512])
{
        struct config_settings settings;
        struct config config;
        struct loader loader = { &settings, &config };
        int r;

        r = loader_begin(&loader, role, instance, error);
        if (r == 0)
                r = loader_read(&loader, file, path, error);
        return r < 0 ? r : loader_end(&loader, ret_settings, ret_config, error);
}
