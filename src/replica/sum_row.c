/* sum_row.c - adds up the hashes of the rows that are loaded or written. */
#include "replica/sum_row.h"

#include "replica/internal.h"

/* --- loading --- */

void damage_count_row(struct stored_rows *stored, const struct raft_record *row)
{
        base_sum_add(&stored->sum, row);
        /* Besides the lock table and the addresses, the sum covers two rows: the cluster's time of birth, and the acked
         * indexes. Remember their hashes, because each later sum includes them. */
        if (replica_is_born(row)) /* the row "born" */
                stored->born_hash = base_hash_row(row);
        else if (replica_is_acked_row(row))
                stored->acked_hash = base_hash_row(row);
}

bool replica_has_right_sum(const struct replica *replica)
{
        return base_sum_is_right(&replica->stored.sum, &replica->base);
}

/* --- writing --- */

bool replica_sum_anew(struct replica *replica, const struct raft_base *base, struct raft_record *ret_row)
{
        struct bytes *body = &replica->sum_body;

        if (!base_has_sum(base))
                return false;
        bytes_clear(body);
        bytes_put_u8(body, BASE_SUM_FORMAT);
        bytes_put_u64(body, base->index);
        *ret_row = (struct raft_record){
                .table = RAFT_TABLE_PROMISE,
                .key = BASE_SUM_KEY,
                .label = "",
                .number = lock_table_sum(replica->table) + replica->stored.born_hash + replica->stored.acked_hash,
                .body = body->data,
                .body_size = body->size,
        };
        return true;
}

bool damage_write_sum(struct replica *replica, struct raft_record *ret_row)
{
        const bool must_spoil = damage_take_spoil_request(replica);

        if (!replica_sum_anew(replica, &replica->base, ret_row))
                return false;
        /* Add the addresses of the members. */
        for (size_t i = 0; i < replica->directory.count; i++)
                ret_row->number += replica->directory.items[i].hash;
        /* The wrong sum stays on disk until the repair, because a damaged node takes no further base snapshot
         * (SAFETY.md U5). */
        if (must_spoil)
                ret_row->number++;
        return true;
}
