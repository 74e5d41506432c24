#include "reader.h"

#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "rare.h"

#define ENTRIES_MAX 40

enum request_kind { REQUEST_LOG, REQUEST_SNAPSHOT, REQUEST_CHUNK };

enum result {
        RESULT_NOT_READ_YET,
        RESULT_FOUND,
        RESULT_FAILED,
        RESULT_WRONG_SUM, /* of a snapshot */
};

struct reader_request {
        enum request_kind kind;
        uint64_t member;   /* for whom the entries or the chunk are */
        uint64_t from;     /* the index of the first entry, or the offset of the chunk */
        uint64_t snapshot; /* the id of the one that has the chunk */

        enum result result;
        struct raft_entry *entries[ENTRIES_MAX];
        size_t entry_count;
        struct bytes data; /* the whole snapshot, or the chunk */
        struct raft_base base;
        struct bytes configuration; /* of the base */
};

void reader_free_request(struct reader_request *request)
{
        for (size_t i = 0; i < request->entry_count; i++)
                free(request->entries[i]);
        bytes_done(&request->data);
        bytes_done(&request->configuration);
        free(request);
}

/* --- reading --- */

static enum result read_log(struct sim *sim, const struct disk *disk, struct reader_request *request)
{
        if (sim->rare.kind == RARE_TRANSFER && sim->faults && sim_chance(sim, 200)) {
                rare_count(PATH_UNREAD_LOG);
                return RESULT_FAILED;
        }
        if (request->from < disk->log_first || request->from > disk->log_last)
                return RESULT_FAILED;

        const uint64_t wanted = sim->script ? ENTRIES_MAX : sim_between(sim, 2, ENTRIES_MAX);

        request->entry_count = (size_t)MIN(wanted, disk->log_last - request->from + 1);
        for (size_t i = 0; i < request->entry_count; i++)
                request->entries[i] = disk_copy_entry(disk->log[request->from + i]);
        return RESULT_FOUND;
}

static enum result read_snapshot(struct sim *sim, const struct disk_state *state, struct reader_request *request)
{
        if (sim_chance(sim, 50))
                return RESULT_FAILED;
        if (!rows_have_their_sum(state))
                return RESULT_WRONG_SUM;

        for (size_t i = 0; i < state->count; i++) {
                /* Two snapshots of one state may differ in their order. In seeds that happens by itself. */
                const size_t at = sim->script ? (size_t)((i + sim->spool_next) % state->count) : i;
                const struct disk_record *record = &state->records[at];

                bytes_put_u8(&request->data, (uint8_t)record->table);
                bytes_put_text8(&request->data, record->key, strlen(record->key));
                bytes_put_text16(&request->data, record->label, strlen(record->label));
                bytes_put_u64(&request->data, record->number);
                bytes_put_blob(&request->data, record->body.data, record->body.size);
        }
        bytes_put(&request->configuration, state->configuration.data, state->configuration.size);
        request->base = state->base;
        request->base.configuration = request->configuration.data;
        return RESULT_FOUND;
}

/* A chunk has whole records. */
static size_t measure_chunk(const struct sim *sim, const uint8_t *rest, size_t rest_size)
{
        struct bytes_reader reader = bytes_reader_of(rest, rest_size);

        while (reader.left > 0 && rest_size - reader.left < sim->chunk_bytes) {
                char key[256];
                char label[600];
                size_t body_size;

                (void)bytes_get_u8(&reader);
                (void)bytes_get_text8(&reader, key, sizeof(key));
                (void)bytes_get_text16(&reader, label, sizeof(label));
                (void)bytes_get_u64(&reader);
                (void)bytes_get_blob(&reader, 65536, &body_size);
                /* No record begins at the offset. The receiver will refuse the rest. */
                if (reader.bad)
                        return rest_size;
        }
        return rest_size - reader.left;
}

static enum result read_chunk(const struct sim *sim, const struct disk *disk, struct reader_request *request)
{
        if (request->snapshot != disk->spool_id || request->from > disk->spool.size)
                return RESULT_FAILED;

        const uint8_t *rest = disk->spool.data + request->from;

        bytes_put(&request->data, rest, measure_chunk(sim, rest, disk->spool.size - (size_t)request->from));
        return RESULT_FOUND;
}

static void read_now(struct sim *sim, const struct disk *disk, struct reader_request *request)
{
        switch (request->kind) {
        case REQUEST_LOG:
                request->result = read_log(sim, disk, request);
                return;
        case REQUEST_SNAPSHOT:
                request->result = read_snapshot(sim, &disk->state, request);
                return;
        case REQUEST_CHUNK:
                request->result = read_chunk(sim, disk, request);
                return;
        }
}

/* --- asking and answering --- */

static void queue_request(struct sim *sim, struct sim_node *node, struct reader_request wanted)
{
        struct reader_request *request = alloc_zeroed(1, sizeof(*request));
        /* A stalled disk answers no read either. Its stall ends with the faults. */
        const uint64_t stalled_until = MIN(node->disk.stalled_until, sim->faults_until);
        const uint64_t idle_at = MAX(node->reader_busy_until, sim->now);
        const uint64_t longest = sim_chance(sim, 50) ? 300 * MS : 4 * MS;

        *request = wanted;
        if (!sim_chance(sim, 300))
                read_now(sim, &node->disk, request);
        node->reader_busy_until = MAX(idle_at, stalled_until) + sim_between(sim, 50, longest);
        sim_at(sim, node->reader_busy_until, EVENT_READ, node->number, 0, node->life, request);
}

void reader_ask(struct sim *sim, struct sim_node *node, const struct raft_effects *effects)
{
        for (size_t i = 0; i < effects->log_request_count; i++) {
                const struct raft_log_request *log = &effects->log_requests[i];

                queue_request(sim, node,
                              (struct reader_request){ .kind = REQUEST_LOG, .member = log->node, .from = log->from });
        }
        if (effects->make_snapshot)
                queue_request(sim, node, (struct reader_request){ .kind = REQUEST_SNAPSHOT });
        for (size_t i = 0; i < effects->chunk_request_count; i++) {
                const struct raft_chunk_request *chunk = &effects->chunk_requests[i];

                queue_request(sim, node,
                              (struct reader_request){ .kind = REQUEST_CHUNK,
                                                       .member = chunk->node,
                                                       .from = chunk->offset,
                                                       .snapshot = chunk->snapshot });
        }
        if (effects->drop_snapshot != 0 && effects->drop_snapshot == node->disk.spool_id)
                node->disk.spool_id = 0;
}

static void answer_snapshot(struct sim *sim, struct sim_node *node, const struct reader_request *request)
{
        struct raft *raft = replica_raft(node->replica);
        struct disk *disk = &node->disk;

        if (request->result == RESULT_WRONG_SUM) {
                rare_count(PATH_UNSENT_SNAPSHOT);
                replica_distrust_disk(node->replica);
        }
        if (request->result != RESULT_FOUND) {
                raft_snapshot_made(raft, 0, NULL, 0);
                return;
        }
        bytes_clear(&disk->spool);
        bytes_put(&disk->spool, request->data.data, request->data.size);
        disk->spool_id = ++sim->spool_next;
        raft_snapshot_made(raft, disk->spool_id, &request->base, disk->spool.size);
}

void reader_answer(struct sim *sim, struct sim_node *node, struct reader_request *request)
{
        struct raft *raft = replica_raft(node->replica);

        if (request->result == RESULT_NOT_READ_YET)
                read_now(sim, &node->disk, request);
        switch (request->kind) {
        case REQUEST_LOG:
                raft_log_read(raft, request->member, request->from, request->entries, request->entry_count);
                return;
        case REQUEST_SNAPSHOT:
                answer_snapshot(sim, node, request);
                return;
        case REQUEST_CHUNK:
                if (request->result == RESULT_FOUND)
                        raft_chunk_read(raft, request->member, request->snapshot, request->from, request->data.data,
                                        request->data.size);
                return;
        }
}
