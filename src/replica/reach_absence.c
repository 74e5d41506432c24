/* reach_absence.c - a voter can be absent in two ways.
 *
 *   unlinked   Neither this node nor any reporting voter has a link to it, as after a crash.
 *   silent     It has a link, but does not answer. The kernel keeps the connections of a frozen process open. Only a
 *              node that expects answers notices this: the leader, or without one, a voter that asks for votes. The
 *              other nodes believe these.
 *
 * In both cases, a restart of this node or a change of the leader must not reset the time of the absence
 * (ADD-ONS.md O2). So a known absence is carried over from the last check, or from the report of another voter. */
#include "replica/reach_absence.h"

#include "base/cleanup.h"
#include "raft/raft.h"

/* Returns what this node found at its last check, or NULL if the voter was not absent then. */
static const struct reach_absence *find_known_absence(const struct reach_evidence *evidence, uint64_t voter)
{
        return reach_report_find_absence(&evidence->reports->own, voter);
}

/* Only the reports of voters count. Other members may be untrusted, and must neither cause nor silence an alarm. */
static bool is_trusted(const struct reach_evidence *evidence, const struct reach_report *report)
{
        return raft_configuration_votes(raft_configuration(evidence->raft), report->sender);
}

/* --- an unlinked voter --- */

static bool has_any_link(const struct reach_evidence *evidence, uint64_t voter)
{
        if (raft_is_linked(evidence->raft, voter))
                return true;

        for (size_t i = 0; i < ARRAY_SIZE(evidence->reports->received); i++) {
                const struct reach_report *report = &evidence->reports->received[i];

                if (is_trusted(evidence, report) && reach_report_has_link(report, voter))
                        return true;
        }

        return false;
}

static bool was_present(const struct reach_evidence *evidence, uint64_t voter)
{
        for (size_t i = 0; i < evidence->last_present->count; i++)
                if (evidence->last_present->ids[i] == voter)
                        return true;

        return false;
}

/* What this node can say by itself: a known absence goes on, and any other begins now. */
static struct reach_absence make_own_estimate(const struct reach_evidence *evidence, uint64_t voter)
{
        const struct reach_absence *known = find_known_absence(evidence, voter);

        if (known)
                return *known;

        return (struct reach_absence){
                .voter = voter,
                .since_ms = evidence->now_ms,
                .was_seen = was_present(evidence, voter),
        };
}

static bool is_better_estimate(const struct reach_absence *one, const struct reach_absence *other)
{
        /* "Last seen at 10:05" beats "last seen at 10:00": the voter was still there. */
        if (one->was_seen && other->was_seen)
                return one->since_ms > other->since_ms;

        /* "First missed at 10:00" beats "first missed at 10:05": the voter was gone already. */
        if (!one->was_seen && !other->was_seen)
                return one->since_ms < other->since_ms;

        /* A node that has seen the voter go knows more than one that has only found it missing. */
        return one->was_seen;
}

static struct reach_absence find_best_estimate(const struct reach_evidence *evidence, uint64_t voter)
{
        struct reach_absence best = make_own_estimate(evidence, voter);

        for (size_t i = 0; i < ARRAY_SIZE(evidence->reports->received); i++) {
                const struct reach_report *report = &evidence->reports->received[i];
                const struct reach_absence *told = reach_report_find_absence(report, voter);

                if (told && is_trusted(evidence, report) && is_better_estimate(told, &best))
                        best = *told;
        }

        return best;
}

/* --- a silent voter --- */

static bool measure_silence(const struct reach_evidence *evidence, uint64_t voter, struct reach_absence *ret_absence)
{
        const struct reach_absence *known = find_known_absence(evidence, voter);
        const uint64_t silent_ms = raft_silent_ms(evidence->raft, voter);
        const bool is_silent = silent_ms >= REACH_SILENT_TIMEOUTS * evidence->election_timeout_ms;

        /* A new leader measures silence only from its election on, so a short silence proves nothing. A known absence
         * ends only when the voter has told this leader how far its log reaches. */
        const bool has_answered = raft_match(evidence->raft, voter) != 0;

        if (known && (is_silent || !has_answered)) {
                *ret_absence = *known;
                return true;
        }

        if (is_silent) {
                *ret_absence = (struct reach_absence){
                        .voter = voter,
                        .since_ms = evidence->now_ms - (int64_t)silent_ms,
                        .was_seen = true,
                };
                return true;
        }

        return false;
}

/* Returns when the voter last answered in this canvass, or -1 if it has not. */
static int64_t find_answer_ms(const struct reach_canvass *canvass, uint64_t voter)
{
        for (size_t i = 0; i < ARRAY_SIZE(canvass->answers); i++)
                if (canvass->answers[i].voter == voter)
                        return canvass->answers[i].at_ms;

        return -1;
}

static bool measure_silence_in_canvass(const struct reach_evidence *evidence, uint64_t voter,
                                       struct reach_absence *ret_absence)
{
        const struct reach_absence *known = find_known_absence(evidence, voter);
        const int64_t answer_ms = find_answer_ms(evidence->canvass, voter);
        const int64_t since_ms = MAX(answer_ms, evidence->canvass->since_ms);
        const bool is_silent =
                (uint64_t)(evidence->now_ms - since_ms) >= REACH_SILENT_TIMEOUTS * evidence->election_timeout_ms;

        /* As for a new leader, only an answer ends a known absence. */
        if (known && (is_silent || answer_ms < 0)) {
                *ret_absence = *known;
                return true;
        }

        /* Without a link of its own, this node has not asked that voter. */
        if (!is_silent || !raft_is_linked(evidence->raft, voter))
                return false;

        *ret_absence = (struct reach_absence){ .voter = voter, .since_ms = since_ms, .was_seen = true };
        return true;
}

/* For a node that has neither a leader nor a vote. It sends no report, so no voter can believe it in turn. */
static bool believe_voters(const struct reach_evidence *evidence, uint64_t voter, struct reach_absence *ret_absence)
{
        for (size_t i = 0; i < ARRAY_SIZE(evidence->reports->received); i++) {
                const struct reach_report *report = &evidence->reports->received[i];
                const struct reach_absence *told = reach_report_find_absence(report, voter);

                if (told && is_trusted(evidence, report)) {
                        *ret_absence = *told;
                        return true;
                }
        }

        return false;
}

static const struct reach_report *find_leader_report(const struct reach_evidence *evidence)
{
        const uint64_t leader = raft_leader(evidence->raft);

        if (leader == REACH_NOBODY)
                return NULL;

        return reach_reports_find(evidence->reports, leader);
}

static bool believe_leader(const struct reach_evidence *evidence, uint64_t voter, struct reach_absence *ret_absence)
{
        const struct reach_report *leader_report = find_leader_report(evidence);
        const struct reach_absence *absence;

        if (leader_report)
                absence = reach_report_find_absence(leader_report, voter);
        else
                absence = find_known_absence(evidence, voter); /* nothing new is known */

        if (!absence)
                return false;

        *ret_absence = *absence;
        return true;
}

/* --- the decision --- */

bool reach_absence_find(const struct reach_evidence *evidence, uint64_t voter, struct reach_absence *ret_absence)
{
        if (voter == raft_id(evidence->raft))
                return false;

        if (!has_any_link(evidence, voter)) {
                *ret_absence = find_best_estimate(evidence, voter);
                return true;
        }

        if (raft_role(evidence->raft) == RAFT_LEADER)
                return measure_silence(evidence, voter, ret_absence);

        if (evidence->canvass->is_running)
                return measure_silence_in_canvass(evidence, voter, ret_absence);

        const bool has_vote = raft_configuration_votes(raft_configuration(evidence->raft), raft_id(evidence->raft));
        if (!has_vote && !raft_has_quorum(evidence->raft) && believe_voters(evidence, voter, ret_absence))
                return true;

        return believe_leader(evidence, voter, ret_absence);
}
