/* needs.c - turns a request to list what a service or a job uses into a log entry. lock/needs.h keeps the records. */
#include "lock/needs.h"

#include <assert.h>

#include "replica/internal.h"

/* A former holder must not change the list, because it may have been paused since it has lost the lock. */
static bool is_from_former_holder(const struct replica *replica, const struct admin_request *request)
{
        struct lock_view hold;

        return request->token != 0 && !lock_table_find_hold(replica->table, &request->lock, request->token, &hold);
}

enum admin_outcome replica_set_needs(struct replica *replica, const struct admin_request *request, uint64_t *index)
{
        if (*index != 0)
                return replica->applied >= *index ? ADMIN_DONE : 0;
        if (!replica_may_decide(replica))
                return 0;
        /* A member that cannot read the entry would stop. */
        if (raft_configuration(replica->raft)->level < LEVEL_NEEDS)
                return ADMIN_OLD_MEMBER;
        if (is_from_former_holder(replica, request))
                return ADMIN_NOT_HOLDER;

        struct lock_needs_change change = { .lock = request->lock, .by = request->by };
        const bool is_valid = needs_record_parse(request->needs, request->needs_size, &change.record);

        assert(is_valid);
        if (!lock_table_has_capacity_for_needs(replica->table, &change))
                return ADMIN_TOO_MANY_NEEDS;
        bytes_clear(&replica->change_body);
        lock_needs_change_put(&replica->change_body, &change);
        *index = raft_propose(replica->raft, LOCK_NEEDS_ENTRY, replica->change_body.data, replica->change_body.size);
        return 0;
}
