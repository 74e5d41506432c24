/* rollback_guard.c - the three checks against a voter that was rolled back. rollback_guard.h explains them.
 *
 * In the names of fields here, a "promise" is an acked index: by acknowledging an entry, a voter promised to keep it.
 * The fields are:
 * - raft->memories has one record for each other voter, with that voter's acked index in the field "promise".
 * - raft->promised is this node's own acked index. It is set only when another node reports an acked index that this
 *   node's log does not reach. raft->promised_to is the id of the reporting node. */
#include "raft/rollback_guard.h"

#include "base/cleanup.h"
#include "raft/internal.h"

/* --- a leader remembers what the other voters have acknowledged (SAFETY.md P10) --- */

/* Returns the record of this voter. A voter without a record gets an unused one, or takes over the record of a node
 * that no longer votes. Returns NULL if all records are in use. */
static struct voter_memory *find_or_add_memory(struct raft *raft, uint64_t node)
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

/* Updates the acked index of a voter. Only committed entries count, because a later leader may rightly replace
 * uncommitted ones. */
void raft_remember(struct raft *raft, const struct progress *progress)
{
        uint64_t index = MIN(progress->match, raft->commit), term = 0;
        bool votes = raft_configuration_votes(raft_configuration(raft), progress->node);
        struct voter_memory *memory = votes ? find_or_add_memory(raft, progress->node) : NULL;

        if (!memory || index <= memory->promise.index)
                return;
        /* If the entry is no longer in memory, term stays 0. The MAX then keeps the term of the previous acked entry.
         * Terms never fall along a log, so that term may be too low, but is never too high. */
        (void)raft_log_term(&raft->log, index, &term);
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

/* --- this node hears what it has acknowledged (SAFETY.md P10) --- */

/* True if a log reaches the acked index. The parameters "log_term" and "index" describe the last entry of that log.
 * Unlike in is_behind, a later term does not make up for a shorter log, because a log that ends before acked->index
 * cannot have the acked entry. A log that is long enough but ends in an earlier term cannot have that entry either. */
static bool covers_acked(const struct raft_acked *acked, uint64_t log_term, uint64_t index)
{
        return log_term >= acked->log_term && index >= acked->index;
}

void raft_recall(struct raft *raft, uint64_t node, const struct raft_acked *acked)
{
        /* Ignore the report if this node's log reaches its index, or if an earlier report had a higher index. */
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

/* --- this node's database is a copy, so it may lack any entry that another voter has (SAFETY.md P11) --- */

void raft_doubt_log(struct raft *raft)
{
        raft->doubts_log = true;
}

bool raft_doubts_log(const struct raft *raft)
{
        return raft->doubts_log;
}

/* True if a log whose last entry has this term and index is older than the log that ends at *other. This is Raft's
 * usual comparison: the term decides first, and then the index. */
static bool is_behind(uint64_t log_term, uint64_t index, const struct raft_acked *other)
{
        return log_term < other->log_term || (log_term == other->log_term && index < other->index);
}

/* Notes where a candidate's log ends. While there is no leader, every voter asks for votes sooner or later, so this
 * node learns the ends of all logs. */
void raft_hear_candidate(struct raft *raft, const struct raft_message *message)
{
        struct voter_memory *memory = raft->doubts_log ? find_or_add_memory(raft, message->node) : NULL;

        if (!memory)
                return;
        memory->has_asked = true;
        memory->log = (struct raft_acked){ .log_term = message->log_term, .index = message->index };
}

/* Clears doubts_log when this node has stored all entries that the leader has committed. The entry at the leader's
 * commit index must be from the current term. Only then does that index cover everything that earlier leaders
 * committed. */
void raft_hear_commit(struct raft *raft, uint64_t commit)
{
        uint64_t term;

        if (raft->doubts_log && MIN(raft->commit, raft->durable) >= commit &&
            raft_log_term(&raft->log, commit, &term) && term == raft->hard.term)
                raft->doubts_log = false;
}

/* True if this node may vote for a candidate whose log ends at log_term and index. The candidate may be this node
 * itself. The candidate's log must reach this node's acked index.
 *
 * While doubts_log is set, the candidate's log must also be at least as new as the log of every other voter. This node
 * learns where such a log ends only when that voter asks for votes (has_asked). So it votes for nobody until all other
 * voters have asked. */
bool raft_may_elect(struct raft *raft, uint64_t log_term, uint64_t index)
{
        const struct raft_configuration *configuration = raft_configuration(raft);

        for (size_t i = 0; raft->doubts_log && i < configuration->count; i++) {
                const struct raft_member *member = &configuration->members[i];
                const struct voter_memory *memory;

                if (member->standing != RAFT_VOTER || member->id == raft->id)
                        continue;
                memory = find_or_add_memory(raft, member->id);
                if (!memory || !memory->has_asked || is_behind(log_term, index, &memory->log))
                        return false;
        }
        return covers_acked(&raft->promised, log_term, index);
}

/* --- a leader that lacks committed entries was elected all the same --- */

/* The parameters "index" and "term" describe an entry in the leader's log. Returns true if that entry must differ from
 * the one that this node has committed at the same index.
 *
 * For example, this node has committed up to index 10, and its entry 10 has term 3. Terms never fall along a log, so
 * none of its entries up to 10 has a term above 3. If the leader's entry 8 has term 4, the logs differ there. Only the
 * term at the commit index is compared, so a differing entry with term 3 or less is not noticed here. */
static bool contradicts_commit(const struct raft *raft, uint64_t index, uint64_t term)
{
        uint64_t own;

        return index <= raft->commit && raft_log_term(&raft->log, raft->commit, &own) && term > own;
}

bool raft_contradicts(const struct raft *raft, const struct raft_message *message)
{
        /* An append describes the entry before its new entries, in "index" and "log_term". Check that entry first, and
         * then the new entries. */
        bool found = contradicts_commit(raft, message->index, message->log_term);

        for (size_t i = 0; i < message->entry_count && message->entries[i]->index <= raft->commit; i++)
                found = found || contradicts_commit(raft, message->entries[i]->index, message->entries[i]->term);
        return found && message->kind == RAFT_APPEND && message->term >= raft->hard.term;
}
