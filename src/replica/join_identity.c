/* join_identity.c - lets a host that joins again keep its identity, which is the name of its node.
 *
 * A restore or a recovery makes a new cluster from the data of an old one, and the other hosts must join again. The
 * list configuration->revoked[] remembers two kinds of former members, the oldest first:
 * - A "left behind" member still belonged to the old cluster at its end. Its name is kept for its host.
 * - A "removed" member was taken out of the old or the new cluster. Its host has no claim to the name.
 *
 * For example, a recovery leaves web-2 behind. Its host joins again, and is named web-2. Later an operator removes it.
 * The list then has web-2 twice, and the newer element counts. */
#include "replica/join_identity.h"

#include <stdio.h>
#include <string.h>

#include "replica/internal.h"

/* entrance.host is a hash of the machine id and the IP address of a host that has joined with a code. */
bool join_is_same_host(const struct raft_revoked *former, const struct join_clues *candidate)
{
        return former->entrance.host != 0 && former->entrance.host == candidate->host_hash;
}

const struct raft_revoked *join_find_former_by_name(const struct raft_configuration *configuration, const char *name)
{
        for (size_t i = configuration->revoked_count; i-- > 0;)
                if (strcmp(configuration->revoked[i].name, name) == 0)
                        return &configuration->revoked[i];
        return NULL;
}

/* --- the name of an invited candidate ---
 *
 * Rules give rights to a host by the name of its node. So a host that was left behind should get its old name, and no
 * other host should get it by accident (SAFETY.md K7, G6). A candidate gets the first of these names that exists:
 *
 *   1. the name in its invite
 *   2. the name of an absent member that has signed its key, which is normally an earlier node of its host
 *   3. the name that is kept for its host
 *   4. the name that it asks for, if its invite leaves it the choice
 *   5. the free name with the lowest number, such as "follower-3" */

/* Only a removal revokes a key, so a member that was left behind is listed without one. */
static bool was_left_behind(const struct raft_revoked *former)
{
        return digest_is_null(&former->key);
}

static bool is_kept_name(const struct raft_configuration *configuration, const char *name)
{
        for (size_t i = 0; i < configuration->revoked_count; i++)
                if (was_left_behind(&configuration->revoked[i]) && strcmp(configuration->revoked[i].name, name) == 0)
                        return true;
        return false;
}

/* True if the newest former member with this name was removed. */
static bool is_name_of_removed(const struct raft_configuration *configuration, const char *name)
{
        const struct raft_revoked *former = join_find_former_by_name(configuration, name);

        return former && !was_left_behind(former);
}

static bool is_name_unclaimed(const struct replica *replica, const char *name)
{
        const struct raft_configuration *configuration = raft_configuration(replica->raft);

        if (raft_configuration_find_name(configuration, name) || is_kept_name(configuration, name))
                return false;
        /* A rule such as "@web-3" would give the candidate rights by accident (SAFETY.md G6). */
        return !lock_rules_single_out(lock_table_rules(replica->table), name);
}

/* The candidate sends one bit for each name "follower-N" that its host uses already. */
static bool host_has_follower(const struct join_clues *candidate, unsigned number)
{
        const unsigned bit = number - 1;

        return candidate->message->followers[bit / 8] & (1u << (bit % 8));
}

/* If the invite has a "stem", such as "web", the names are "web-1", "web-2" and so on. Otherwise they are "follower-1"
 * and so on. Returns false if no name is left. */
static bool choose_name(const struct replica *replica, const struct join_clues *candidate,
                        char name[LIMIT_NODE_NAME_BYTES + 1])
{
        const bool has_stem = candidate->invite->stem[0] != '\0';
        const char *stem = has_stem ? candidate->invite->stem : "follower";

        for (unsigned number = 1; number <= 8 * FOLLOWERS_BYTES; number++) {
                if (!has_stem && host_has_follower(candidate, number))
                        continue;
                (void)snprintf(name, LIMIT_NODE_NAME_BYTES + 1, "%s-%u", stem, number);
                if (is_name_unclaimed(replica, name))
                        return true;
        }
        return false;
}

/* Returns the newest former member with this machine id, or NULL. If members with different names had the id, their
 * hosts are clones that cannot be told apart, and the result is NULL too. */
static const struct raft_revoked *find_by_machine(const struct raft_configuration *configuration, uint32_t machine)
{
        const struct raft_revoked *found = NULL;

        for (size_t i = 0; i < configuration->revoked_count; i++) {
                if (configuration->revoked[i].users.machine != machine)
                        continue;
                if (found && strcmp(found->name, configuration->revoked[i].name) != 0)
                        return NULL;
                found = &configuration->revoked[i];
        }
        return found;
}

/* Returns the newest former member that ran on the candidate's host, or NULL if none is known. */
static const struct raft_revoked *find_former_member(const struct raft_configuration *configuration,
                                                     const struct join_clues *candidate)
{
        for (size_t i = configuration->revoked_count; i-- > 0;)
                if (join_is_same_host(&configuration->revoked[i], candidate))
                        return &configuration->revoked[i];

        /* The host that founded the cluster has never joined, so only its machine id is known. That is weak evidence.
         * It does not count for a guest, which could claim any id, or for a candidate that asks for a name itself. */
        if (candidate->message->machine == 0 || candidate->invite->guest || candidate->message->wants_name)
                return NULL;
        return find_by_machine(configuration, candidate->message->machine);
}

/* Returns the name that is kept for the candidate's host, or NULL if there is none or a member has it now
 * (SAFETY.md K7). */
static const char *find_kept_name(const struct raft_configuration *configuration, const struct join_clues *candidate)
{
        const struct raft_revoked *former = find_former_member(configuration, candidate);

        if (!former || !was_left_behind(former))
                return NULL;
        /* A host of the old cluster may have joined again, and have been removed later. It then loses its name. */
        if (is_name_of_removed(configuration, former->name) ||
            raft_configuration_find_name(configuration, former->name))
                return NULL;
        return former->name;
}

/* Returns the name from the cases 1 to 3, or NULL. */
static const char *find_given_name(const struct raft_configuration *configuration, const struct join_clues *candidate,
                                   const struct raft_member *absent_signer)
{
        if (candidate->invite->name[0] != '\0')
                return candidate->invite->name;
        return absent_signer ? absent_signer->name : find_kept_name(configuration, candidate);
}

static bool may_have_wanted_name(const struct raft_configuration *configuration, const struct join_clues *candidate)
{
        const char *name = candidate->message->name;

        /* A candidate asks twice: first for an offer, and then to be admitted. In the first request, a host asks for
         * its old name automatically. A removed web-2 must not regain its name and its rights in that way
         * (SAFETY.md K7). The second request is not checked, because its name is the offered one, or one that a person
         * has configured. */
        if (candidate->message->wants_offer && is_name_of_removed(configuration, name))
                return false;
        return !raft_configuration_find_name(configuration, name);
}

struct join_name join_name_invited(const struct replica *replica, const struct join_clues *candidate,
                                   const struct raft_member *absent_signer)
{
        const struct raft_configuration *configuration = raft_configuration(replica->raft);
        const char *given = find_given_name(configuration, candidate, absent_signer);
        struct join_name name = { .outcome = JOIN_OK };

        if (given) {
                memcpy(name.text, given, sizeof(name.text));
                return name;
        }

        /* A guest may not choose its name, because that name is shown as the host of its users. */
        name.may_choose = !candidate->invite->guest && candidate->invite->stem[0] == '\0';
        if (name.may_choose && candidate->message->wants_name) {
                memcpy(name.text, candidate->message->name, sizeof(name.text));
                name.outcome = may_have_wanted_name(configuration, candidate) ? JOIN_OK : JOIN_NAME_TAKEN;
                return name;
        }

        if (!choose_name(replica, candidate, name.text))
                name.outcome = JOIN_CLUSTER_FULL;
        return name;
}
