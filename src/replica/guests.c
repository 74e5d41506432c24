/* guests.c - an unsorted array of the guests that are linked or have questions. */
#include "replica/guests.h"

#include "replica/internal.h"

/* Returns guests->count if the node is not listed. */
static size_t find_position(const struct guests *guests, uint64_t node)
{
        size_t position = 0;

        while (position < guests->count && guests->all[position].node != node)
                position++;
        return position;
}

bool guests_include(const struct replica *replica, uint64_t node)
{
        const struct raft_member *member = replica_find_member(replica, node);

        if (member)
                return member->guest;
        return find_position(&replica->guests, node) < replica->guests.count;
}

bool guests_is_at_limit(const struct replica *replica, uint64_t node)
{
        const struct guests *guests = &replica->guests;
        const size_t position = find_position(guests, node);

        return position < guests->count && guests->all[position].questions >= LIMIT_GUEST_QUESTIONS;
}

static void update_guest(struct replica *replica, uint64_t node, int added_questions)
{
        struct guests *guests = &replica->guests;
        const size_t position = find_position(guests, node);

        if (position == guests->count) {
                if (!guests_include(replica, node) || guests->count == LIMIT_MEMBERS)
                        return;
                guests->all[guests->count++] = (struct guest){ .node = node };
        }

        struct guest *guest = &guests->all[position];
        guest->questions += added_questions;
        if (guest->questions == 0 && !raft_is_linked(replica->raft, node))
                *guest = guests->all[--guests->count];
}

void guests_note_link(struct replica *replica, uint64_t node)
{
        update_guest(replica, node, 0);
}

void guests_add_question(struct replica *replica, uint64_t node)
{
        update_guest(replica, node, 1);
}

void guests_drop_question(struct replica *replica, uint64_t node)
{
        update_guest(replica, node, -1);
}
