#include "config/keys.h"

#include <assert.h>
#include <string.h>
#include <strings.h>

#include "base/cleanup.h"
#include "base/diag.h"
#include "config/kinds.h"
#include "config/table.h"

#define KEY(in, name, kind, member, ...) { name, kind, .section = in, VALUE_IN(struct config, member), __VA_ARGS__ }
#define BOTH(text) { text, text }
#define LIST_OF(count, items) .max = (count), "none, or up to " TEXT_OF(count) " " items ", separated by commas"
#define NAME_EXPECTED "1 to " TEXT_OF(LIMIT_NODE_NAME_BYTES) " letters, digits, '.', '_' and '-'"
#define DIRECTORY_EXPECTED "auto, or an absolute path of up to " TEXT_OF(CONFIG_DIRECTORY_BYTES_MAX) " bytes"
#define LEVEL_EXPECTED "error, warning, notice, info or debug"

static const char *const words_bootstrap[] = { "auto", "now", NULL };
static const char *const words_level[] = { "error", "warning", "notice", "info", "debug", NULL };

const struct config_key config_keys[] = {
        { KEY("node", "name", VALUE_TEXT, name, .expected = NAME_EXPECTED),
          "Name of this node in status lines and logs",
          { "leader", "follower-%i" }, &config_kind_name, .expands = true, .needs_restart = true },
        { KEY("node", "directory", VALUE_TEXT, directory, .expected = DIRECTORY_EXPECTED),
          "Directory of the database. auto: the unit's state directory in /var/lib/dlock",
          BOTH("auto"), &config_kind_directory, .expands = true, .needs_restart = true },
        { KEY("node", "witness", VALUE_FLAG, witness),
          "A witness votes and stores all locks, but serves no clients. This is fixed when the node joins",
          { NULL, "no" }, .needs_restart = true },

        { KEY("listen", "clients", VALUE_OWN, clients,
              LIST_OF(CONFIG_LISTEN_MAX, "socket paths and numeric addresses")),
          "Socket paths and IP addresses where clients connect, separated by commas",
          { "/run/dlock/leader.sock, 127.0.0.1:7401", "/run/dlock/follower-%i.sock, 127.77.0.%i:7401" },
          &config_kind_addresses, .port = INI_PORT_CLIENTS, .numeric = true, .expands = true, .needs_restart = true },
        { KEY("listen", "peers", VALUE_OWN, peers, .expected = "a numeric address, such as 127.0.0.1:7402"),
          "IP address and port where the other nodes connect", { "127.0.0.1:7402", "127.77.0.%i:7402" },
          &config_kind_address, .port = INI_PORT_PEERS, .numeric = true, .expands = true, .needs_restart = true },
        { KEY("listen", "allow_insecure", VALUE_OWN, allow_insecure, .expected = "no, clients or yes"),
          "clients: other hosts may use locks over unencrypted TCP. yes: they may also join without an invite",
          BOTH("no"), .kind = &config_kind_insecure },

        { KEY("peer", "advertise", VALUE_OWN, advertise, .expected = "none, or a host name or address"),
          "Host name or address that the other nodes use for this one. none: use peers",
          BOTH("none"), &config_kind_advertise, .port = INI_PORT_PEERS, .expands = true, .needs_restart = true },

        { KEY("cluster", "join", VALUE_OWN, join, LIST_OF(CONFIG_JOIN_MAX, "host names or addresses")),
          "Members to ask for admission at the first start. One that answers is enough",
          { "none", "127.0.0.1:7402" }, &config_kind_addresses, .port = INI_PORT_PEERS },
        { KEY("cluster", "bootstrap", VALUE_WORD, bootstrap_now, .expected = "auto or now", words_bootstrap),
          "When this node makes a new cluster. auto: if join is none and no member connects in 3 s. now: unless join finds one",
          .defaults = { "auto", NULL } },
        { KEY("cluster", "max_voters", VALUE_NUMBER, max_voters, 1, LIMIT_VOTERS),
          "Maximum number of voting nodes; further nodes replicate without a vote", .defaults = BOTH("5") },
        { KEY("cluster", "min_voters", VALUE_NUMBER, min_voters, 1, 2),
          "With 2, a cluster of two voters stops accepting changes when one of them stops, even cleanly",
          .defaults = BOTH("1") },

        { KEY("election", "timeout", VALUE_DURATION, timeout_ms, 100, 60000),
          "Time without contact to the leader after which a follower starts an election", .defaults = BOTH("1s") },
        { KEY("election", "heartbeat", VALUE_DURATION, heartbeat_ms, 10, 20000),
          "Interval of the leader's heartbeats. At most a third of timeout", .defaults = BOTH("100ms") },

        { KEY("log", "keep_entries", VALUE_NUMBER, keep_entries, 0, 100000000),
          "Log entries to keep for the history and for followers that were away", .defaults = BOTH("100000") },

        { KEY("diagnostics", "level", VALUE_WORD, log_level, DIAG_ERROR, .expected = LEVEL_EXPECTED, words_level),
          "Least urgent messages to write to the journal: error, warning, notice, info or debug",
          .defaults = BOTH("info") },
};
const size_t config_keys_count = ARRAY_SIZE(config_keys);
static_assert(ARRAY_SIZE(config_keys) <= CONFIG_KEYS_MAX, "struct config_settings has room for every row");

const struct config_key *config_key_find(enum config_role role, const char *section, const char *name)
{
        for (size_t i = 0; i < config_keys_count; i++)
                if (config_keys[i].defaults[role] && strcasecmp(config_keys[i].value.section, section) == 0 &&
                    strcasecmp(config_keys[i].value.name, name) == 0)
                        return &config_keys[i];
        return NULL;
}

const char *config_expand(enum config_role role, unsigned instance, const char *text, char *expanded, size_t capacity)
{
        size_t used = 0;

        for (const char *s = text; *s; s++) {
                if (used + 8 > capacity)
                        return "expected a shorter value";
                if (*s != '%') {
                        expanded[used++] = *s;
                        continue;
                }
                s++;
                if (*s == '%')
                        expanded[used++] = '%';
                else if (*s == 'i' && role == CONFIG_FOLLOWER)
                        used += (size_t)snprintf(expanded + used, capacity - used, "%u", instance);
                else
                        return role == CONFIG_FOLLOWER ? "expected %% for a percent sign, or %i for the instance" : "expected %% for a percent sign";
        }
        expanded[used] = '\0';
        return NULL;
}

bool config_key_apply(const struct config_key *key, const char *text, struct config *config, char problem[512])
{
        char expanded[CONFIG_VALUE_BYTES], wrong[CONFIG_WRONG_BYTES], accepted[VALUE_EXPECTED_BYTES];
        const char *why = key->expands ? config_expand(config->role, config->instance, text, expanded, sizeof(expanded)) : NULL;

        if (why)
                return ini_refuse(problem, "invalid %s %.200s: %s", key->value.name, text, why);
        if (key->expands)
                text = expanded;
        (void)config_refuse(wrong, text, "");        /* a kind may say more */
        if (key->kind ? key->kind->parse(key, text, config, wrong) : value_parse(&key->value, text, config))
                return true;
        return ini_refuse(problem, "invalid %s %sexpected %s", key->value.name, wrong,
                          value_describe(&key->value, accepted));
}

/* Doubles each '%', so that config_expand gives the same text again. */
static void escape_percent(char text[CONFIG_VALUE_BYTES])
{
        char plain[CONFIG_VALUE_BYTES];
        size_t used = 0;

        memcpy(plain, text, CONFIG_VALUE_BYTES);
        for (const char *s = plain; *s && used + 3 < CONFIG_VALUE_BYTES; s++) {
                text[used++] = *s;
                if (*s == '%')
                        text[used++] = '%';
        }
        text[used] = '\0';
}

void config_key_format(const struct config_key *key, const struct config *config, char text[CONFIG_VALUE_BYTES])
{
        if (key->kind && key->kind->format)
                key->kind->format(key, config, text);
        else
                value_format(&key->value, config, text, CONFIG_VALUE_BYTES);
        if (key->expands)
                escape_percent(text);
}
