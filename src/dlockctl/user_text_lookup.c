/* user_text_lookup.c - asks this host or a node for the name of a user, and remembers it until dlockctl ends. */
#include "user_text_lookup.h"

#include <pwd.h>
#include <string.h>

#include "base/alloc.h"
#include "base/os/clock.h"
#include "format/requester.h"

/* The time limits for one lookup, and for all lookups of a command together. */
#define LOOKUP_MS 700
#define ALL_LOOKUPS_MS 3000

/* Debian gives these uids to the same users on all hosts. */
#define FIXED_UID_MAX 99
#define NOBODY_UID 65534

/* --- the handle --- */

static const struct tool *command_tool; /* NULL while lookups are off */
static struct dlock *lent_handle;       /* NULL outside of a loan */

void user_text_ask_servers(const struct tool *tool)
{
        command_tool = tool;
}

struct dlock_answer *user_text_begin_loan(struct dlock *dlock)
{
        lent_handle = dlock;
        return dlock_answer_keep(dlock);
}

void user_text_end_loan(struct dlock_answer **kept)
{
        lent_handle = NULL;
        (void)dlock_answer_free(*kept);
}

static struct dlock *make_handle(void)
{
        struct dlock *dlock = NULL;
        char error[ERROR_BYTES];

        if (tool_make_handle(command_tool, command_tool->client, &dlock, error, sizeof(error)) < 0)
                return NULL;

        return dlock;
}

struct dlock *user_text_open_handle(void)
{
        if (!command_tool)
                return NULL;

        struct dlock *dlock = lent_handle ? lent_handle : make_handle();
        if (dlock)
                (void)dlock_set_timeout(dlock, LOOKUP_MS);

        return dlock;
}

void user_text_close_handle(struct dlock *dlock)
{
        if (dlock != lent_handle) {
                (void)dlock_free(dlock);
                return;
        }

        const bool has_timeout_option = command_tool->timeout_ms != 0;
        (void)dlock_set_timeout(dlock, has_timeout_option ? command_tool->timeout_ms : DLOCK_TIMEOUT_DEFAULT);
}

/* --- the names --- */

struct entry {
        char key[USER_TEXT_SIZE]; /* "uid:1000@web1" */
        char name[80];            /* "" if none was found; that is remembered too */
};

static struct {
        struct entry *entries;
        size_t count, capacity;
        uint64_t spent_ms; /* on all lookups so far */
} cache;

static void fill_from_node(struct entry *entry)
{
        /* This request has its argument in the field "lock". */
        const struct dlock_request request = { .operation = DLOCK_OP_USER_NAME, .lock = entry->key };
        const uint64_t begin_ms = clock_monotonic_ms();
        struct dlock_answer answer;

        if (cache.spent_ms >= ALL_LOOKUPS_MS)
                return;

        struct dlock *dlock = user_text_open_handle();
        if (!dlock)
                return;

        if (dlock_ask(dlock, &request, &answer) == 0 && answer.outcome == DLOCK_YES && answer.data) {
                const char *line = answer.data;

                (void)snprintf(entry->name, sizeof(entry->name), "%.*s", (int)strcspn(line, "\n"), line);
        }

        user_text_close_handle(dlock);
        cache.spent_ms += clock_monotonic_ms() - begin_ms;
}

static void fill_from_this_host(struct entry *entry, uint32_t uid)
{
        const struct passwd *user = getpwuid((uid_t)uid);

        if (user)
                (void)snprintf(entry->name, sizeof(entry->name), "%s", user->pw_name);
}

static const struct entry *find_entry(const char *key)
{
        for (size_t i = 0; i < cache.count; i++)
                if (strcmp(cache.entries[i].key, key) == 0)
                        return &cache.entries[i];

        return NULL;
}

static const struct entry *add_entry(const char *key, uint32_t uid, const char *host)
{
        const bool is_same_everywhere = uid <= FIXED_UID_MAX || uid == NOBODY_UID;
        /* A marked host has no node to ask, such as the unverified "web1?", or "web1 (removed)". */
        const bool may_have_node = node_name_is_valid(host, strlen(host));
        struct entry entry = { .name = "" };

        (void)snprintf(entry.key, sizeof(entry.key), "%s", key);
        if (is_same_everywhere || strcmp(host, host_own_name()) == 0)
                fill_from_this_host(&entry, uid);
        else if (may_have_node)
                fill_from_node(&entry);

        ARRAY_RESERVE(cache.entries, cache.capacity, cache.count + 1);
        cache.entries[cache.count++] = entry;

        return &cache.entries[cache.count - 1];
}

const char *user_text_name(const char *user, const char *host)
{
        char key[USER_TEXT_SIZE];

        if (strcmp(user, PRINCIPAL_ROOT) == 0)
                return "root";
        /* Only a user of the form "uid:N" has a name to look up. A remote client over TCP has none. */
        if (!principal_is_local(user))
                return user;

        (void)snprintf(key, sizeof(key), "%s@%s", user, host);
        const struct entry *entry = find_entry(key);
        if (!entry)
                entry = add_entry(key, principal_uid(user), host);

        return entry->name[0] != '\0' ? entry->name : user;
}
