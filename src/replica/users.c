/* users.c - decides what a new member inherits, and which principals belong to one host. users.h explains why. */
#include "replica/users.h"

#include <stdio.h>
#include <string.h>

#include "format/principal.h"

/* --- what a new member inherits --- */

/* True if a member other than "except" has this guest id. The guest id is the node id that appears in the principals of
 * a guest's users. */
static bool is_guest_id_taken(const struct raft_configuration *configuration, uint64_t guest,
                              const struct raft_member *except)
{
        for (size_t i = 0; i < configuration->count; i++)
                if (&configuration->members[i] != except && raft_member_guest(&configuration->members[i]) == guest)
                        return true;
        return false;
}

/* Lets the newcomer inherit from an earlier member, whose guest id and machine id are in the parameters "guest" and
 * "machine". The results go into *users.
 *
 * The newcomer keeps the first guest id that it inherits. It gets none that a current member still has, unless it
 * replaces that member. It inherits the machine id only if it reports the same one itself. */
static void inherit_into(const struct raft_configuration *configuration, const struct users_newcomer *newcomer,
                         uint64_t guest, uint32_t machine, struct raft_users *users)
{
        if (users->guest == 0 && !is_guest_id_taken(configuration, guest, newcomer->replaced))
                users->guest = guest;
        if (machine == newcomer->machine)
                users->machine = machine;
}

/* True if the former member and the new member joined from the same host. entrance.host is a hash of that host's secret
 * and of its address. */
static bool is_same_host(const struct raft_revoked *former, const struct raft_member *member)
{
        return former->entrance.host != 0 && former->entrance.host == member->entrance.host;
}

struct raft_users users_of_newcomer(const struct raft_configuration *configuration,
                                    const struct users_newcomer *newcomer)
{
        const struct raft_member *replaced = newcomer->replaced;
        struct raft_users users = { 0 };
        bool seeks_name = !replaced && *newcomer->place;

        /* A guest could lie about its machine id (K4), so it can only inherit one. */
        if (!newcomer->member->guest)
                users.machine = newcomer->machine;
        else if (newcomer->address)
                (void)snprintf(users.address, sizeof(users.address), "%s", newcomer->address);
        /* The newcomer inherits from these members:
         * - The member that it replaces.
         * - Former members that joined from the same host. The list revoked[] has the former members, oldest first.
         * - If it replaces no member: the former member with the name that the invite gives to the newcomer
         *   ("place"). */
        if (replaced)
                inherit_into(configuration, newcomer, raft_member_guest(replaced), replaced->users.machine, &users);
        for (size_t i = configuration->revoked_count; i-- > 0;) {
                const struct raft_revoked *former = &configuration->revoked[i];
                bool is_named = seeks_name && strcmp(former->name, newcomer->place) == 0;

                if (is_named || is_same_host(former, newcomer->member))
                        inherit_into(configuration, newcomer, former->users.guest, former->users.machine, &users);
                if (is_named)
                        seeks_name = false; /* older members of that name may have been other hosts */
        }
        return users;
}

/* --- which member a principal belongs to --- */

static bool is_guest_of(const struct raft_member *member, const char *principal)
{
        return raft_member_guest(member) != 0 && principal_is_of_guest(principal, raft_member_guest(member));
}

/* True if the principal is a user of this member's host, by its guest id or by its machine id. */
static bool is_user_of(const struct raft_member *member, const char *principal)
{
        return is_guest_of(member, principal) ||
               (member->users.machine != 0 && principal_is_of_machine(principal, member->users.machine));
}

const struct raft_member *users_find_member(const struct raft_configuration *configuration, const char *principal)
{
        for (size_t i = 0; i < configuration->count; i++)
                if (is_user_of(&configuration->members[i], principal) && !configuration->members[i].witness)
                        return &configuration->members[i];
        return NULL;
}

bool users_inherits(const struct raft_configuration *configuration, const char *principal, const char *owner)
{
        bool is_root_or_same = principal_is_root(principal) || principal_has_same_number(principal, owner);

        for (size_t i = 0; i < configuration->count; i++) {
                const struct raft_member *member = &configuration->members[i];

                if (!is_user_of(member, principal))
                        continue;
                /* principal_is_from is true if "owner" is a TCP client from this guest's address. Then any user of the
                 * guest may use the client id. That gives those users no new rights, because each of them could connect
                 * over TCP and use the id anyway. */
                if ((is_root_or_same && is_user_of(member, owner)) || principal_is_from(owner, member->users.address))
                        return true;
        }
        return false;
}

bool users_is_left_behind(const struct raft_configuration *configuration, const char *principal)
{
        if (!principal_is_guest(principal))
                return false;
        for (size_t i = 0; i < configuration->count; i++)
                if (is_guest_of(&configuration->members[i], principal))
                        return false;
        return true;
}
