/* users.c - finds the principals that belong to a member's host. users.h explains why.
 *
 * A "guest id" is the node id that appears in the principals of a guest's users. raft_member_guest() returns the guest
 * id of a member, or 0 if it has none. */
#include "replica/users.h"

#include "format/principal.h"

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
