/* host_users.c - looks for earlier members on the host of a node that joins. */
#include "replica/host_users.h"

#include <stdio.h>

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
                named_by_invite = join_find_former_by_name(configuration, candidate->invite->name);

        /* Then come the former members, from the newest to the oldest. */
        for (size_t i = configuration->revoked_count; i-- > 0;) {
                const struct raft_revoked *former = &configuration->revoked[i];

                if (former == named_by_invite || join_is_same_host(former, candidate))
                        take_over_ids(configuration, candidate, replaced, former->users.guest, former->users.machine,
                                      &users);
        }
        return users;
}
