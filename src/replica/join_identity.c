/* join_identity.c - lets a host that joins again keep its identity: the name of its node, and the ids of its users.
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
static bool is_same_host(const struct raft_revoked *former, const struct join_clues *candidate)
{
        return former->entrance.host != 0 && former->entrance.host == candidate->host_hash;
}

/* Returns the newest former member with this name, or NULL. */
static const struct raft_revoked *find_by_name(const struct raft_configuration *configuration, const char *name)
{
        for (size_t i = configuration->revoked_count; i-- > 0;)
                if (strcmp(configuration->revoked[i].name, name) == 0)
                        return &configuration->revoked[i];
        return NULL;
}

/* --- the name of an invited candidate ---
 *
 * Rules give rights to a host by the name of its node. So a host that was left behind should get its old name, and no
 * other host should get it by accident (SAFETY.md K7, G6). */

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
        const struct raft_revoked *former = find_by_name(configuration, name);

        return former && !was_left_behind(former);
}

/* Chooses a name with the lowest free number. If the invite has a "stem", such as "web", the names are "web-1", "web-2"
 * and so on. Otherwise they are "follower-1" and so on. Returns false if no name is left.
 *
 * It also skips a name to which a rule gives rights, as "@web-3" does, because the candidate would get those rights by
 * accident (SAFETY.md G6). */
static bool choose_name(const struct replica *replica, const struct join_clues *candidate,
                        char name[LIMIT_NODE_NAME_BYTES + 1])
{
        const struct raft_configuration *configuration = raft_configuration(replica->raft);
        const bool has_stem = candidate->invite->stem[0] != '\0';
        const char *stem = has_stem ? candidate->invite->stem : "follower";

        for (unsigned i = 0; i < 8 * FOLLOWERS_BYTES; i++) {
                /* The candidate sends one bit for each name "follower-N" that its host uses already. */
                bool is_used_on_host = candidate->message->followers[i / 8] & (1u << (i % 8));

                if (!has_stem && is_used_on_host)
                        continue;
                (void)snprintf(name, LIMIT_NODE_NAME_BYTES + 1, "%s-%u", stem, i + 1);
                if (!raft_configuration_find_name(configuration, name) && !is_kept_name(configuration, name) &&
                    !lock_rules_single_out(lock_table_rules(replica->table), name))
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
                if (is_same_host(&configuration->revoked[i], candidate))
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

/* Returns the name that the candidate must take, or NULL. A signer is normally an earlier node of the same host. */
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

        name.outcome = choose_name(replica, candidate, name.text) ? JOIN_OK : JOIN_CLUSTER_FULL;
        return name;
}

/* --- the ids of the candidate's users ---
 *
 * Locks belong to a user of one host. That host is known by its machine id (users.machine), or, if its node is a guest,
 * by a "guest id" (users.guest). The candidate takes over the ids of the earlier members on its host, so that the users
 * there keep their locks (SAFETY.md K5). raft_member_guest() returns the guest id of a member. */

/* True if no member has this guest id, apart from the one that is being replaced. */
static bool is_guest_id_free(const struct raft_configuration *configuration, uint64_t guest_id,
                             const struct raft_member *replaced)
{
        for (size_t i = 0; i < configuration->count; i++)
                if (&configuration->members[i] != replaced && raft_member_guest(&configuration->members[i]) == guest_id)
                        return false;
        return true;
}

/* Copies the two ids of an earlier member into *users. The candidate keeps the first free guest id that it is offered.
 * It gets the machine id only if it reports the same one itself. */
static void take_over_ids(const struct raft_configuration *configuration, const struct join_clues *candidate,
                          const struct raft_member *replaced, uint64_t guest_id, uint32_t machine_id,
                          struct raft_users *users)
{
        if (users->guest == 0 && is_guest_id_free(configuration, guest_id, replaced))
                users->guest = guest_id;
        if (machine_id == candidate->message->machine)
                users->machine = machine_id;
}

struct raft_users join_identify_users(const struct raft_configuration *configuration,
                                      const struct join_clues *candidate, const struct raft_member *replaced)
{
        const bool is_trusted = !candidate->invite || !candidate->invite->guest;
        const struct raft_revoked *named_by_invite = NULL;
        struct raft_users users = { 0 };

        /* A guest could lie about its machine id (SAFETY.md K4), so it can only take one over from an earlier
         * member. */
        if (is_trusted)
                users.machine = candidate->message->machine;
        else if (candidate->address)
                (void)snprintf(users.address, sizeof(users.address), "%s", candidate->address);

        /* The member that it replaces comes first. If there is none, its invite may name a former member instead. */
        if (replaced)
                take_over_ids(configuration, candidate, replaced, raft_member_guest(replaced), replaced->users.machine,
                              &users);
        else if (candidate->invite && candidate->invite->name[0] != '\0')
                named_by_invite = find_by_name(configuration, candidate->invite->name);

        /* Then come the former members, from the newest to the oldest. */
        for (size_t i = configuration->revoked_count; i-- > 0;) {
                const struct raft_revoked *former = &configuration->revoked[i];

                if (former == named_by_invite || is_same_host(former, candidate))
                        take_over_ids(configuration, candidate, replaced, former->users.guest, former->users.machine,
                                      &users);
        }
        return users;
}
