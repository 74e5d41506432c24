/* fit.c - checks that a committed change can be applied to this node's table.
 *
 * The leader accepts a change only if its own table has all that the change needs, for example the hold that a release
 * refers to (SAFETY.md F1). All nodes apply the same entries, so the change must fit their tables too. If it does not,
 * this table differs from the leader's. The node then does not apply the entry, and counts as damaged
 * (SAFETY.md U4). */
#include "lock/record.h"

/* True if the change's session is open, belongs to the change's client, and can take more locks. A session that was
 * made for the locks of a single request cannot take more. session->lease marks such a session. */
static bool has_session(const struct lock_table *table, const struct lock_change *change)
{
        const struct session_record *session = lock_table_get_session(table, change->session);

        return session && !session->ended && !session->lease && client_id_equal(&session->client->id, &change->client);
}

/* True if each lock that the change asks for is free, or can take one more holder. */
static bool has_capacity(const struct lock_table *table, const struct lock_change *change)
{
        struct names_view further = change->further;
        struct lock_name name;

        while (names_view_take(&further, &name))
                if (!lock_table_has_room(table, &name, change->slots))
                        return false;
        return lock_table_has_room(table, &change->name, change->slots);
}

/* True if the hold that the change names exists, and this kind of change may be made to it. */
static bool has_hold(const struct lock_table *table, const struct lock_change *change)
{
        const struct lock_record *hold = lock_table_get_hold(table, &change->name, change->token);

        if (!hold)
                return false;
        bool is_fixed = hold->session && hold->session->fixed;

        /* A break frees the hold at once if change->now is set, or if the hold has no session. Otherwise it acts on the
         * whole session: it forbids renewals, or ends a session that would never expire. So the session must have been
         * made for a single request (session->lease). Any other session may also serve unrelated locks. */
        if (change->kind == LOCK_CHANGE_BREAK)
                return change->now || !hold->session || hold->session->lease;
        if (change->kind == LOCK_CHANGE_EXTEND)
                return is_fixed && !hold->session->broken;
        if (change->kind == LOCK_CHANGE_RELEASE && is_fixed)
                return true; /* a rule may let another client release a fixed lease (SAFETY.md X5) */
        /* In all other cases, only the holder may make the change. */
        return client_id_equal(&hold->owner->id, &change->client);
}

bool lock_table_fits(const struct lock_table *table, const struct lock_change *change)
{
        switch (change->kind) {
        case LOCK_CHANGE_PREEMPT:
                return has_capacity(table, change) && (change->session == 0 || has_session(table, change));
        case LOCK_CHANGE_WAIT:
                /* With a time to live, the change creates its own session. */
                return change->ttl_ms != 0 || has_session(table, change);
        case LOCK_CHANGE_DUE:
                /* A DUE has a token only if it begins a run. The other kinds of DUE need no hold. */
                return change->token == 0 || has_hold(table, change);
        case LOCK_CHANGE_RELEASE:
        case LOCK_CHANGE_KEEP:
        case LOCK_CHANGE_BREAK:
        case LOCK_CHANGE_BEGIN:
        case LOCK_CHANGE_NOTE:
        case LOCK_CHANGE_STATE:
        case LOCK_CHANGE_EXTEND:
                return has_hold(table, change);
        /* Nothing is checked for the remaining kinds. */
        case LOCK_CHANGE_CLIENT:
        case LOCK_CHANGE_CANCEL:
        case LOCK_CHANGE_OPEN:
        case LOCK_CHANGE_CLOSE:
        case LOCK_CHANGE_EXPIRE:
        case LOCK_CHANGE_LEAVE:
        case LOCK_CHANGE_GRANT:
        case LOCK_CHANGE_EVICT:
        case LOCK_CHANGE_RESET_PERIOD:
        case LOCK_CHANGE_REMOVE_JOB:
                break;
        }
        return true;
}
