/* neighbour.c - examines the nodes of this host. Most functions try each node number in turn, load the settings of that
 * node, and look into its database. See neighbour.h. */
#include "dlockd/join/neighbour.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/path.h"
#include "format/lineage.h"

char *neighbour_usual_directory(const struct join *join, unsigned number, char path[CONFIG_PATH_BYTES])
{
        if (number == 0)
                (void)snprintf(path, CONFIG_PATH_BYTES, "%s/leader", join->state_directory);
        else
                (void)snprintf(path, CONFIG_PATH_BYTES, "%s/follower-%u", join->state_directory, number);
        return path;
}

int neighbour_settings(const struct join *join, unsigned number, struct config *ret_config, char error[ERROR_BYTES])
{
        *ret_config = (struct config){ .role = number == 0 ? CONFIG_LEADER : CONFIG_FOLLOWER, .instance = number };
        /* config_load takes the default state directory from this variable, which systemd sets for a real node. */
        (void)setenv("STATE_DIRECTORY", neighbour_usual_directory(join, number, ret_config->directory), 1);
        const int r = config_load(join->config_directory, ret_config->role, number, ret_config, error);
        (void)unsetenv("STATE_DIRECTORY");
        return r;
}

/* store_load calls this when it has read the node's identity, and before it reads the locks and the log. Those are not
 * needed here. The callback returns NULL to go on, or else its reason to stop. */
static const char *keep_identity_and_stop(void *context, const struct store_content *content)
{
        struct neighbour *found = context;

        *found = (struct neighbour){ .has_identity = true, .identity = content->identity };
        return "it was only looked at";
}

enum neighbour_kind neighbour_look(const struct config *config, struct neighbour *ret_found)
{
        const struct store_loader loader = { .context = ret_found, .begin = keep_identity_and_stop };
        struct store_content content;
        struct store *store;

        ret_found->has_identity = false;
        if (access(PATH_IN(config->directory, "dlock.db"), F_OK) < 0 && errno == ENOENT)
                return NEIGHBOUR_NONE;
        int r = store_open(config->directory, config->name, &daemon_kinds, &store, ret_found->error);
        if (r == -EBUSY)
                return NEIGHBOUR_RUNS;
        if (r < 0)
                return r == -EBADMSG ? NEIGHBOUR_DAMAGED : NEIGHBOUR_UNREADABLE;

        /* The load always ends early, so has_identity says whether it has worked. */
        r = store_load(store, &loader, &content, ret_found->error);
        (void)store_close(store);
        if (!ret_found->has_identity)
                return r == -EIO ? NEIGHBOUR_UNREADABLE : NEIGHBOUR_DAMAGED;
        /* A node gets its id when it becomes a member. */
        return ret_found->identity.node != 0 ? NEIGHBOUR_MEMBER : NEIGHBOUR_NONE;
}

/* Loads the settings of the node with this number into *ret_config, and inspects its database. */
static enum neighbour_kind look_at(const struct join *join, unsigned number, struct config *ret_config,
                                   struct neighbour *ret_found)
{
        (void)neighbour_settings(join, number, ret_config, ret_found->error);
        return neighbour_look(ret_config, ret_found);
}

bool neighbour_gives_way(const struct neighbour *member, struct id128 cluster)
{
        return id128_equal(member->identity.cluster, cluster) || lineage_replaces(cluster, member->identity.cluster);
}

bool neighbour_earlier_name(const struct join *join, struct id128 cluster, char ret_name[LIMIT_NODE_NAME_BYTES + 1])
{
        struct neighbour found;
        struct config config;

        for (unsigned number = 0; number <= CONFIG_INSTANCE_MAX; number++)
                if (look_at(join, number, &config, &found) == NEIGHBOUR_MEMBER &&
                    lineage_replaces(cluster, found.identity.cluster)) {
                        memcpy(ret_name, config.name, sizeof(config.name));
                        return true;
                }
        return false;
}

/* Returns true if the node has no database that is worth keeping. */
static bool lacks_data(enum neighbour_kind kind)
{
        return kind == NEIGHBOUR_NONE || kind == NEIGHBOUR_DAMAGED;
}

/* Returns true if a new node of this cluster may take the number. *ret_config gets the settings for that number. */
static bool may_take(const struct join *join, struct id128 cluster, unsigned number, struct config *ret_config)
{
        struct neighbour found;
        const enum neighbour_kind kind = look_at(join, number, ret_config, &found);

        return lacks_data(kind) || (kind == NEIGHBOUR_MEMBER && neighbour_gives_way(&found, cluster));
}

static void mark_as_taken(uint8_t followers[FOLLOWERS_BYTES], unsigned number)
{
        const unsigned bit = number - 1;

        followers[bit / 8] |= (uint8_t)(1u << (bit % 8));
}

void neighbour_followers(const struct join *join, struct id128 cluster, uint8_t ret_followers[FOLLOWERS_BYTES])
{
        struct config config;
        bool has_free_number = false;

        memset(ret_followers, 0, FOLLOWERS_BYTES);
        for (unsigned number = 1; number <= 8 * FOLLOWERS_BYTES; number++) {
                if (number <= CONFIG_INSTANCE_MAX && may_take(join, cluster, number, &config))
                        has_free_number = true;
                else
                        mark_as_taken(ret_followers, number);
        }
        /* All numbers seem to be in use if the settings give all followers the same directory. The cluster would then
         * refuse the join, and the message would not show the cause. So report all numbers as available. The cluster
         * then proposes a name for the node, and state_dir_check says what is wrong with the directory. */
        if (!has_free_number)
                memset(ret_followers, 0, FOLLOWERS_BYTES);
}

/* Returns true if a node that joins with this code replaces the neighbour with this kind of database and this key. */
static bool is_replaced_by(const struct invite_code *code, enum neighbour_kind kind, const struct tls_key *key)
{
        if (invite_code_is_for_successor(code->secret))
                return invite_code_replaces(code->secret, tls_key_digest(key));
        return lacks_data(kind);
}

struct tls_key *neighbour_former_key(const struct join *join, const struct invite_code *code)
{
        struct neighbour found;
        struct config config;
        struct tls_key *key;

        for (unsigned number = 0; number <= CONFIG_INSTANCE_MAX; number++) {
                enum neighbour_kind kind = look_at(join, number, &config, &found);

                if (tls_key_load(PATH_IN(config.directory, "node.key"), &key) < 0)
                        continue;
                if (is_replaced_by(code, kind, key))
                        return key;
                (void)tls_key_free(key);
        }
        return NULL;
}

unsigned neighbour_number_for(const struct join *join, struct id128 cluster, const char *name)
{
        struct config config;
        struct neighbour found;
        unsigned lowest = 0;

        for (unsigned number = 1; number <= CONFIG_INSTANCE_MAX; number++) {
                if (may_take(join, cluster, number, &config) && strcmp(config.name, name) == 0)
                        return number;
                /* This is the second choice. A member with another name keeps its number, even if it would give way. */
                if (lowest == 0 && lacks_data(look_at(join, number, &config, &found)))
                        lowest = number;
        }
        return lowest;
}

char *neighbour_end_command(const struct config *config, char text[DAEMON_REOPEN_BYTES])
{
        char unit[DAEMON_UNIT_BYTES], peer[DAEMON_UNIT_BYTES];

        (void)daemon_unit(config, "", unit);
        (void)snprintf(text, DAEMON_REOPEN_BYTES, "systemctl disable --now %s.socket %s.socket %s.service", unit,
                       daemon_unit(config, "-peer", peer), unit);
        return text;
}
