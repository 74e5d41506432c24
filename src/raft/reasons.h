/* reasons.h - tells why a node has lost its leader, and why it has given or refused a vote (SAFETY.md E10).
 *
 * The reasons are part of the effects of an iteration, and dlockd writes them to the journal. No decision depends on
 * them. A node tells only what it has seen itself. If the leader was paused, for example, its followers tell of its
 * silence, and the leader tells of the pause when it runs again. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/limits.h"

struct raft;
struct raft_message;

/* Why a leader hands over. */
enum raft_motive {
        RAFT_MOTIVE_OPERATOR,
        RAFT_MOTIVE_STOP,
        RAFT_MOTIVE_REMOVAL,
        RAFT_MOTIVE_DAMAGE,
        RAFT_MOTIVE_PREFERRED, /* the preferred leader is back */
        RAFT_MOTIVE_WITNESS,
        RAFT_MOTIVE_DISK, /* the cluster waits for this leader's disk */
};

/* The words in quotes are fields of struct raft_loss. */
enum raft_loss_cause {
        /* This node was the leader. */
        RAFT_LOSS_NO_MAJORITY, /* the voters in "silent" did not answer */
        RAFT_LOSS_PAUSED,      /* its process did not run for "lasted_ms" */
        RAFT_LOSS_SUSPENDED,   /* its host was suspended for "lasted_ms" */
        RAFT_LOSS_NO_VOTE,     /* it is no voter any more */
        RAFT_LOSS_HANDED_OVER, /* to "other", because of "motive" */
        RAFT_LOSS_DEPOSED,     /* "other" has reached a later term */
        /* Another node was the leader, and had said nothing for "lasted_ms". */
        RAFT_LOSS_LEADER_SILENT,
        RAFT_LOSS_LEADER_UNLINKED,
        RAFT_LOSS_LEADER_HANDED_OVER,  /* to "other" */
        RAFT_LOSS_LEADER_STEPPED_DOWN, /* the leader itself has reached a later term */
        RAFT_LOSS_LEADER_OVERTAKEN,    /* "other" has reached a later term */
};

struct raft_silence {
        uint64_t node, lasted_ms;
        bool is_linked;
};

/* This node no longer takes "leader", which may be its own id, for the leader of "term". */
struct raft_loss {
        uint64_t leader, term;
        enum raft_loss_cause cause;
        enum raft_motive motive;
        uint64_t other, lasted_ms;
        struct raft_silence silent[LIMIT_VOTERS];
        size_t silent_count;
        /* Delays of this node shortly before, which may have played a part. 0: there was none. */
        uint64_t slow_write_ms, short_pause_ms;
};

enum raft_verdict {
        RAFT_VERDICT_GRANTED,
        RAFT_VERDICT_OWN_AFTER_PRE_VOTE, /* this node campaigns, and votes for itself */
        RAFT_VERDICT_OWN_AFTER_TRANSFER,
        /* The others are refusals. */
        RAFT_VERDICT_HAS_LEADER,
        RAFT_VERDICT_OLD_TERM,
        RAFT_VERDICT_HAS_VOTED,
        RAFT_VERDICT_CAMPAIGNS,
        RAFT_VERDICT_OLD_LOG,
        RAFT_VERDICT_MAY_LACK_ENTRIES, /* rollback_guard.h */
};

struct raft_ballot {
        uint64_t candidate, term;
        bool is_pre_vote;
        enum raft_verdict verdict;
};

/* The events of one iteration. The arrays belong to Raft. */
struct raft_reasons {
        const struct raft_loss *losses;
        const struct raft_ballot *ballots;
        size_t loss_count, ballot_count;
        /* This node has won this term, and had heard of no leader since its start. So it has lost none. 0: no. */
        uint64_t term_won_after_start;
        /* A write that has lasted so long keeps this voter from an election. It is told once for each lost leader. */
        uint64_t election_write_ms;
};

/* --- for the files of raft/ --- */

struct raft_delay {
        uint64_t lasted_ms, seen_ms;
};

/* Only reasons.c changes this. */
struct raft_evidence {
        struct raft_loss *losses;
        struct raft_ballot *ballots;
        size_t loss_capacity, ballot_capacity;
        uint64_t write_id, write_ms; /* the oldest unfinished write, and how long it has lasted */
        struct raft_delay slow_write, short_pause;
        uint64_t woke_ms; /* the end of the last pause that was longer than the election timeout */
        bool has_told_election_write;
};

void raft_reasons_done(struct raft *raft);
/* Measures the delays of this node. gap_ms has passed since the last tick. */
void raft_reasons_tick(struct raft *raft, uint64_t gap_ms);
void raft_explain_vote(struct raft *raft, struct raft_ballot ballot);

/* Call each of these before the node forgets its leader. They add no loss if it knows none. */
void raft_explain_loss(struct raft *raft, struct raft_loss loss);
void raft_explain_no_majority(struct raft *raft);
void raft_explain_timeout(struct raft *raft);
void raft_explain_later_term(struct raft *raft, const struct raft_message *message);

/* This node did not run for a time. If it has lost its leadership in this iteration, that is the cause. */
void raft_blame_absence(struct raft *raft, enum raft_loss_cause cause, uint64_t lasted_ms);
