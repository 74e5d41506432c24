#include "raft/rollback_guard.h"

#include "base/cleanup.h"
#include "raft/internal.h"

/* --- what a leader remembers of the others --- */

/* NULL: the node has none yet, and there is no capacity. */
static struct voter_memory *memory_of(struct raft *raft, uint64_t node)
{
        struct voter_memory *all = raft->memories, *place = NULL;

        for (size_t i = 0; i < ARRAY_SIZE(raft->memories); i++) {
                if (all[i].node == node)
                        return &all[i];
                if (!raft_configuration_votes(raft_configuration(raft), all[i].node))
                        place = &all[i];
        }
        if (place)
                *place = (struct voter_memory){ .node = node };
        return place;
}

/* Only what is committed counts, because a later leader may replace the rest. */
void raft_remember(struct raft *raft, const struct progress *progress)
{
        uint64_t index = MIN(progress->match, raft->commit), term = 0;
        bool votes = raft_configuration_votes(raft_configuration(raft), progress->node);
        struct voter_memory *memory = votes ? memory_of(raft, progress->node) : NULL;

        if (!memory || index <= memory->promise.index)
                return;
        (void)raft_log_term(&raft->log, index, &term); /* it may have left memory */
        memory->promise = (struct raft_acked){ .log_term = MAX(term, memory->promise.log_term), .index = index };
}

const struct raft_acked *raft_acked_of(const struct raft *raft, uint64_t node)
{
        for (size_t i = 0; i < ARRAY_SIZE(raft->memories); i++)
                if (raft->memories[i].node == node && raft->memories[i].promise.index != 0)
                        return &raft->memories[i].promise;
        return NULL;
}

void raft_all_acked(struct raft *raft, uint64_t ret_nodes[LIMIT_VOTERS], struct raft_acked ret_all_acked[LIMIT_VOTERS])
{
        for (size_t i = 0; i < raft->progress_count; i++)
                if (raft->progress[i]->votes)
                        raft_remember(raft, raft->progress[i]);
        for (size_t i = 0; i < LIMIT_VOTERS; i++) {
                ret_nodes[i] = raft->memories[i].promise.index != 0 ? raft->memories[i].node : 0;
                ret_all_acked[i] = raft->memories[i].promise;
        }
}

void raft_restore_acked(struct raft *raft, size_t place, uint64_t node, const struct raft_acked *acked)
{
        raft->memories[place] = (struct voter_memory){ .node = node, .promise = *acked };
}

/* --- P10: what this node has acknowledged --- */

static bool covers_acked(const struct raft_acked *acked, uint64_t log_term, uint64_t index)
{
        return log_term >= acked->log_term && index >= acked->index;
}

void raft_recall(struct raft *raft, uint64_t node, const struct raft_acked *acked)
{
        if (covers_acked(acked, raft_log_last_term(&raft->log), raft->log.last) || acked->index < raft->promised.index)
                return;
        raft->promised = *acked;
        raft->promised_to = node;
}

uint64_t raft_set_back(const struct raft *raft, struct raft_acked *ret_acked)
{
        *ret_acked = raft->promised;
        return raft->promised_to;
}

/* --- P11: a copy may have acknowledged what any other voter has --- */

void raft_doubt_log(struct raft *raft)
{
        raft->doubts_log = true;
}

bool raft_doubts_log(const struct raft *raft)
{
        return raft->doubts_log;
}

static bool is_behind(uint64_t log_term, uint64_t index, const struct raft_acked *other)
{
        return log_term < other->log_term || (log_term == other->log_term && index < other->index);
}

/* Without a leader, every voter asks for votes sooner or later, and so tells where its log ends. */
void raft_hear_candidate(struct raft *raft, const struct raft_message *message)
{
        struct voter_memory *memory = raft->doubts_log ? memory_of(raft, message->node) : NULL;

        if (!memory)
                return;
        memory->has_asked = true;
        memory->log = (struct raft_acked){ .log_term = message->log_term, .index = message->index };
}

/* A leader that has committed an entry of its term has everything that was committed before. */
void raft_hear_commit(struct raft *raft, uint64_t commit)
{
        uint64_t term;

        if (raft->doubts_log && MIN(raft->commit, raft->durable) >= commit &&
            raft_log_term(&raft->log, commit, &term) && term == raft->hard.term)
                raft->doubts_log = false;
}

bool raft_may_elect(struct raft *raft, uint64_t log_term, uint64_t index)
{
        const struct raft_configuration *configuration = raft_configuration(raft);

        for (size_t i = 0; raft->doubts_log && i < configuration->count; i++) {
                const struct raft_member *member = &configuration->members[i];
                const struct voter_memory *memory;

                if (member->standing != RAFT_VOTER || member->id == raft->id)
                        continue;
                memory = memory_of(raft, member->id);
                if (!memory || !memory->has_asked || is_behind(log_term, index, &memory->log))
                        return false;
        }
        return covers_acked(&raft->promised, log_term, index);
}

/* --- when it is too late --- */

/* Terms never fall in a log. So at or below the commit index, no entry has a later term than the entry there. */
static bool contradicts_commit(const struct raft *raft, uint64_t index, uint64_t term)
{
        uint64_t own;

        return index <= raft->commit && raft_log_term(&raft->log, raft->commit, &own) && term > own;
}

bool raft_contradicts(const struct raft *raft, const struct raft_message *message)
{
        bool found = contradicts_commit(raft, message->index, message->log_term);

        for (size_t i = 0; i < message->entry_count && message->entries[i]->index <= raft->commit; i++)
                found = found || contradicts_commit(raft, message->entries[i]->index, message->entries[i]->term);
        return found && message->kind == RAFT_APPEND && message->term >= raft->hard.term;
}
