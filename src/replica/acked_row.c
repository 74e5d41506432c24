/* acked_row.c - the format of the row with the acked indexes, in both directions. */
#include "replica/acked_row.h"

#include <string.h>

/* The key of the row with the acked indexes, in the database table "promise". The row's label is the id of the cluster.
 * "dlockctl recover" copies the row into a new cluster, where the indexes mean nothing. A node of the new cluster sees
 * the old id in the label, and ignores the row. */
#define KEY "acknowledged"
/* The first byte of the row's body. For each voter, three numbers follow: its id, and the term and the index of its
 * acked entry. */
#define FORMAT 1

bool replica_is_acked_row(const struct raft_record *record)
{
        return record->table == RAFT_TABLE_PROMISE && strcmp(record->key, KEY) == 0;
}

void acked_row_load(struct acked_row *row, struct raft *raft, struct id128 cluster, const struct raft_record *record)
{
        struct bytes_reader reader = bytes_reader_of(record->body, record->body_size);
        const uint8_t format = bytes_get_u8(&reader);

        (void)id128_format(cluster, row->label);
        if (strcmp(record->label, row->label) != 0 || format != FORMAT)
                return;

        for (size_t i = 0; i < LIMIT_VOTERS && reader.left > 0; i++) {
                const uint64_t node = bytes_get_u64(&reader);
                struct raft_acked acked;

                acked.log_term = bytes_get_u64(&reader);
                acked.index = bytes_get_u64(&reader);
                if (!reader.bad)
                        raft_restore_acked(raft, i, node, &acked);
        }
        bytes_put(&row->body, record->body, record->body_size);
}

size_t acked_row_encode(const uint64_t nodes[LIMIT_VOTERS], const struct raft_acked acked[LIMIT_VOTERS],
                        struct bytes *body)
{
        size_t count = 0;

        bytes_put_u8(body, FORMAT);
        for (size_t i = 0; i < LIMIT_VOTERS; i++) {
                if (nodes[i] == 0)
                        continue;
                bytes_put_u64(body, nodes[i]);
                bytes_put_u64(body, acked[i].log_term);
                bytes_put_u64(body, acked[i].index);
                count++;
        }
        return count;
}

bool acked_row_has_body(const struct acked_row *row, const struct bytes *body)
{
        return body->size == row->body.size && memcmp(body->data, row->body.data, body->size) == 0;
}

struct raft_record acked_row_update(struct acked_row *row, struct id128 cluster, const struct bytes *body)
{
        bytes_clear(&row->body);
        bytes_put(&row->body, body->data, body->size);
        (void)id128_format(cluster, row->label);

        return (struct raft_record){
                .table = RAFT_TABLE_PROMISE,
                .key = KEY,
                .label = row->label,
                .body = row->body.data,
                .body_size = row->body.size,
        };
}
