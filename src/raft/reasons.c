/* reasons.c - reads the state of Raft at the moment of a change, and adds the reason to the effects. */
#include "raft/reasons.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "base/cleanup.h"
#include "raft/internal.h"

void raft_reasons_done(struct raft *raft)
{
        free(raft->evidence.losses);
        free(raft->evidence.ballots);
}

void raft_explain_vote(struct raft *raft, struct raft_ballot ballot)
{
        struct raft_evidence *evidence = &raft->evidence;
        struct raft_reasons *reasons = &raft->effects.reasons;

        ARRAY_RESERVE(evidence->ballots, evidence->ballot_capacity, reasons->ballot_count + 1);
        evidence->ballots[reasons->ballot_count++] = ballot;
        reasons->ballots = evidence->ballots;
}

/* --- the delays of this node --- */

/* An election needs two writes in succession within one timeout, so a third of it is much. */
static bool is_long(const struct raft *raft, uint64_t lasted_ms)
{
        return lasted_ms > raft->settings.election_timeout_ms / 3;
}

/* Returns 0 for a delay that is too old to have made a timer run out. */
static uint64_t get_recent_ms(const struct raft *raft, const struct raft_delay *delay)
{
        return raft->now - delay->seen_ms < 2 * raft->settings.election_timeout_ms ? delay->lasted_ms : 0;
}

/* A voter neither campaigns nor votes before its writes are done, and answers no new leader before the term is on its
 * disk (SAFETY.md E2, E3 and P17). */
static bool does_election_need_disk(const struct raft *raft)
{
        if (!raft_configuration_votes(raft_configuration(raft), raft->id))
                return false;
        return raft_leader(raft) == 0 || raft->durable_hard.term < raft->hard.term;
}

static void measure_write(struct raft *raft, uint64_t gap_ms)
{
        struct raft_evidence *evidence = &raft->evidence;

        if (raft->pending[0].id != evidence->write_id) {
                evidence->write_id = raft->pending[0].id;
                evidence->write_ms = 0;
                return;
        }
        evidence->write_ms += gap_ms;
        if (!is_long(raft, evidence->write_ms))
                return;

        evidence->slow_write = (struct raft_delay){ .lasted_ms = evidence->write_ms, .seen_ms = raft->now };
        if (!evidence->has_told_election_write && does_election_need_disk(raft)) {
                raft->effects.reasons.election_write_ms = evidence->write_ms;
                evidence->has_told_election_write = true;
        }
}

void raft_reasons_tick(struct raft *raft, uint64_t gap_ms)
{
        if (gap_ms > raft->settings.election_timeout_ms) {
                raft->evidence.woke_ms = raft->now;
        } else if (is_long(raft, gap_ms)) {
                /* A learner sleeps for so long on purpose. */
                if (raft_configuration_votes(raft_configuration(raft), raft->id))
                        raft->evidence.short_pause = (struct raft_delay){ .lasted_ms = gap_ms, .seen_ms = raft->now };
        } else if (raft->pending_count > 0) {
                /* Only time in which this process ran counts against the disk. */
                measure_write(raft, gap_ms);
        }
}

/* --- the loss of a leader --- */

void raft_explain_loss(struct raft *raft, struct raft_loss loss)
{
        struct raft_evidence *evidence = &raft->evidence;
        struct raft_reasons *reasons = &raft->effects.reasons;

        if (raft_leader(raft) == 0)
                return;
        loss.leader = raft_leader(raft);
        loss.term = raft->hard.term;
        loss.slow_write_ms = get_recent_ms(raft, &evidence->slow_write);
        loss.short_pause_ms = get_recent_ms(raft, &evidence->short_pause);

        ARRAY_RESERVE(evidence->losses, evidence->loss_capacity, reasons->loss_count + 1);
        evidence->losses[reasons->loss_count++] = loss;
        reasons->losses = evidence->losses;
        evidence->has_told_election_write = false;
}

void raft_explain_no_majority(struct raft *raft)
{
        struct raft_loss loss = { .cause = RAFT_LOSS_NO_MAJORITY };

        for (size_t i = 0; i < raft->progress_count && loss.silent_count < ARRAY_SIZE(loss.silent); i++) {
                const struct progress *progress = raft->progress[i];
                const struct raft_silence silence = { .node = progress->node,
                                                      .lasted_ms = raft->now - progress->contact_ms,
                                                      .is_linked = progress->link_up };

                /* A voter that did answer has not been called for the last timeout (SAFETY.md E12), so only a longer
                 * silence counts. */
                if (progress->votes && silence.lasted_ms >= raft->settings.election_timeout_ms * 3 / 2)
                        loss.silent[loss.silent_count++] = silence;
        }
        raft_explain_loss(raft, loss);
}

/* A follower cannot know whether the leader was silent while the follower itself did not run. */
static uint64_t get_leader_silence_ms(const struct raft *raft)
{
        return raft->now - MAX(raft->leader_contact_ms, raft->evidence.woke_ms);
}

void raft_explain_timeout(struct raft *raft)
{
        const enum raft_loss_cause cause = raft->leader_link_lost ? RAFT_LOSS_LEADER_UNLINKED : RAFT_LOSS_LEADER_SILENT;

        raft_explain_loss(raft, (struct raft_loss){ .cause = cause, .lasted_ms = get_leader_silence_ms(raft) });
}

/* True if the leader of this node's term has asked the sender to campaign. */
static bool is_from_successor(const struct raft *raft, const struct raft_message *message)
{
        return message->kind == RAFT_VOTE && message->transfer && message->term == raft->hard.term + 1;
}

static struct raft_loss judge_as_leader(const struct raft *raft, const struct raft_message *message)
{
        struct raft_loss loss = { .cause = RAFT_LOSS_HANDED_OVER, .motive = raft->transfer.motive };

        if (is_from_successor(raft, message)) {
                loss.other = message->node;
                return loss;
        }
        /* The reply of a node that has voted for the successor can arrive before the successor's own request. */
        if (raft->transfer.target != 0 && raft->transfer.sent && message->term == raft->hard.term + 1) {
                loss.other = raft->transfer.target;
                return loss;
        }
        return (struct raft_loss){ .cause = RAFT_LOSS_DEPOSED, .other = message->node };
}

/* Another node may have noticed the leader's end a moment before the timer of this one runs out. */
static enum raft_loss_cause judge_as_follower(const struct raft *raft, const struct raft_message *message)
{
        if (is_from_successor(raft, message))
                return RAFT_LOSS_LEADER_HANDED_OVER;
        if (raft->leader_link_lost)
                return RAFT_LOSS_LEADER_UNLINKED;
        if (get_leader_silence_ms(raft) >= raft->settings.election_timeout_ms)
                return RAFT_LOSS_LEADER_SILENT;
        if (message->node == raft->leader)
                return RAFT_LOSS_LEADER_STEPPED_DOWN;
        return RAFT_LOSS_LEADER_OVERTAKEN;
}

void raft_explain_later_term(struct raft *raft, const struct raft_message *message)
{
        if (raft->role == RAFT_LEADER)
                raft_explain_loss(raft, judge_as_leader(raft, message));
        else
                raft_explain_loss(raft, (struct raft_loss){ .cause = judge_as_follower(raft, message),
                                                            .other = message->node,
                                                            .lasted_ms = get_leader_silence_ms(raft) });
}

/* A node that wakes may read the messages of the next leader before it looks at the clock. It then seems to have been
 * deposed for no reason. */
void raft_blame_absence(struct raft *raft, enum raft_loss_cause cause, uint64_t lasted_ms)
{
        for (size_t i = 0; i < raft->effects.reasons.loss_count; i++) {
                struct raft_loss *loss = &raft->evidence.losses[i];

                if (loss->cause == RAFT_LOSS_DEPOSED) {
                        loss->cause = cause;
                        loss->lasted_ms = lasted_ms;
                }
        }
}
