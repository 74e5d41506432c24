/* rollback_guard.c - the three checks against a voter that was rolled back, one after the other.
 *
 * For example, A leads, and commits entry 90 with B, while C has only 80. Then B is restored from a copy that ends
 * at 70. B must not elect C now. When B links again, A tells it "90", and raft_may_elect() on B refuses C. */
#include "raft/rollback_guard.h"

#include "base/cleanup.h"
#include "raft/internal.h"

/* --- a leader remembers what the other voters have acknowledged (SAFETY.md P10) --- */

static bool is_voter(const struct raft *raft, uint64_t node)
{
        return raft_configuration_votes(raft_configuration(raft), node);
}

/* Returns the record of this voter. A voter without a record gets an unused one, or takes over the record of a node
 * that no longer votes. Returns NULL if all records are in use. */
static struct voter_record *find_or_add_record(struct raft *raft, uint64_t node)
{
        struct voter_record *spare = NULL;

        for (size_t i = 0; i < LIMIT_VOTERS; i++) {
                struct voter_record *record = &raft->guard.voters[i];

                if (record->node == node)
                        return record;
                if (!is_voter(raft, record->node))
                        spare = record;
        }
        if (spare)
                *spare = (struct voter_record){ .node = node };
        return spare;
}

/* Updates the acked index of a voter. Only committed entries count, because a later leader may rightly replace
 * uncommitted ones. */
void raft_remember(struct raft *raft, const struct progress *progress)
{
        const uint64_t index = MIN(progress->match, raft->commit);
        uint64_t term;

        if (!is_voter(raft, progress->node))
                return;

        struct voter_record *record = find_or_add_record(raft, progress->node);
        if (!record || index <= record->acked.index)
                return;

        record->acked.index = index;
        /* If the entry is no longer in memory, the previous term stays. Terms never fall along a log, so that term may
         * be too low, but is never too high. */
        if (raft_log_term(&raft->log, index, &term))
                record->acked.log_term = MAX(term, record->acked.log_term);
}

const struct raft_acked *raft_acked_of(const struct raft *raft, uint64_t node)
{
        for (size_t i = 0; i < ARRAY_SIZE(raft->guard.voters); i++)
                if (raft->guard.voters[i].node == node && raft->guard.voters[i].acked.index != 0)
                        return &raft->guard.voters[i].acked;
        return NULL;
}

void raft_all_acked(struct raft *raft, uint64_t ret_nodes[LIMIT_VOTERS], struct raft_acked ret_all_acked[LIMIT_VOTERS])
{
        /* A leader first brings its records up to date. */
        for (size_t i = 0; i < raft->progress_count; i++)
                if (raft->progress[i]->votes)
                        raft_remember(raft, raft->progress[i]);
        for (size_t i = 0; i < LIMIT_VOTERS; i++) {
                ret_nodes[i] = raft->guard.voters[i].acked.index != 0 ? raft->guard.voters[i].node : 0;
                ret_all_acked[i] = raft->guard.voters[i].acked;
        }
}

void raft_restore_acked(struct raft *raft, size_t place, uint64_t node, const struct raft_acked *acked)
{
        raft->guard.voters[place] = (struct voter_record){ .node = node, .acked = *acked };
}

void raft_forget_acked(struct raft *raft)
{
        for (size_t i = 0; i < LIMIT_VOTERS; i++)
                raft->guard.voters[i] = (struct voter_record){ .node = 0 };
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
        if (covers_acked(acked, raft_log_last_term(&raft->log), raft->log.last))
                return; /* nothing is lost */
        if (acked->index < raft->guard.lost.index)
                return; /* a greater loss is known already */
        raft->guard.lost = *acked;
        raft->guard.lost_reporter = node;
}

uint64_t raft_set_back(const struct raft *raft, struct raft_acked *ret_acked)
{
        *ret_acked = raft->guard.lost;
        return raft->guard.lost_reporter;
}

/* --- this node's database is a copy, so it may lack any entry that another voter has (SAFETY.md P11) --- */

void raft_doubt_log(struct raft *raft)
{
        raft->guard.doubts_log = true;
}

void raft_trust_log(struct raft *raft)
{
        raft->guard.doubts_log = false;
}

bool raft_doubts_log(const struct raft *raft)
{
        return raft->guard.doubts_log;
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
        if (!raft->guard.doubts_log)
                return;

        struct voter_record *record = find_or_add_record(raft, message->node);
        if (!record)
                return;
        record->knows_log_end = true;
        record->log_end = (struct raft_acked){ .log_term = message->log_term, .index = message->index };
}

/* True if this node has stored all entries that any leader has committed. */
static bool has_caught_up(const struct raft *raft, uint64_t leader_commit)
{
        uint64_t term;

        if (raft->commit < leader_commit || raft->durable < leader_commit)
                return false;
        /* The leader's commit index covers those of earlier leaders only if its entry is from the current term. */
        return raft_log_term(&raft->log, leader_commit, &term) && term == raft->hard.term;
}

void raft_hear_commit(struct raft *raft, uint64_t commit)
{
        if (raft->guard.doubts_log && has_caught_up(raft, commit))
                raft_trust_log(raft);
}

/* True unless a log that ends here is known to be at least as new as the log of every other voter. */
static bool may_be_behind_a_voter(struct raft *raft, uint64_t log_term, uint64_t index)
{
        const struct raft_configuration *configuration = raft_configuration(raft);

        for (size_t i = 0; i < configuration->count; i++) {
                const struct raft_member *member = &configuration->members[i];

                if (member->standing != RAFT_VOTER || member->id == raft->id)
                        continue;

                const struct voter_record *record = find_or_add_record(raft, member->id);
                if (!record || !record->knows_log_end || is_behind(log_term, index, &record->log_end))
                        return true;
        }
        return false;
}

/* True if this node may vote for a candidate whose log ends at log_term and index. That may be this node itself. */
bool raft_may_elect(struct raft *raft, uint64_t log_term, uint64_t index)
{
        if (raft->guard.doubts_log && may_be_behind_a_voter(raft, log_term, index))
                return false;
        return covers_acked(&raft->guard.lost, log_term, index);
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
        if (message->kind != RAFT_APPEND || message->term < raft->hard.term)
                return false;

        /* An append describes the entry before its new entries, in "index" and "log_term". */
        if (contradicts_commit(raft, message->index, message->log_term))
                return true;

        for (size_t i = 0; i < message->entry_count; i++) {
                const struct raft_entry *entry = message->entries[i];

                if (entry->index > raft->commit)
                        break;
                if (contradicts_commit(raft, entry->index, entry->term))
                        return true;
        }
        return false;
}
