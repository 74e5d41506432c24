#include "proof.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/alloc.h"
#include "raft/internal.h"

/* A machine gets a new id each time it joins, so a term can have more senders than there are machines. */
#define SENDERS_MAX 64

enum fact {
        FACT_PRE_VOTE, /* 1: it would vote for this node in the next term */
        FACT_VOTE,     /* 1: it has voted for this node */
        FACT_MATCH,    /* the highest index that it has acknowledged */
        FACT_ROUND,    /* the highest round that it has answered */
        FACT_SENT_AT,  /* when it sent its newest answer to an append or a snapshot */
        FACTS,
};

struct sender {
        uint64_t id;
        uint64_t facts[FACTS];
};

/* What has reached one process in one term. */
struct inbox {
        uint64_t life, term;
        uint64_t leader_round; /* the highest round that the leader has sent to it */
        bool has_won;          /* it leads, and its votes were checked */
        uint64_t proved_round; /* the highest round that a majority has answered, among the voters of that moment */
        size_t sender_count;
        struct sender senders[SENDERS_MAX];
};

struct proof {
        struct inbox inboxes[SIM_NODES];
        uint64_t followed_at; /* some leader has answers from a majority, all sent at this time or later */
};

void proof_begin(struct sim *sim)
{
        sim->proof = alloc_zeroed(1, sizeof(*sim->proof));
}

void proof_end(struct sim *sim)
{
        free(sim->proof);
}

/* --- the record --- */

/* A new term or a new process begins with an empty inbox. */
static struct inbox *get_inbox(struct sim *sim, const struct sim_node *node)
{
        struct inbox *inbox = &sim->proof->inboxes[node->number];
        const uint64_t term = raft_term(replica_raft(node->replica));

        if (inbox->life != node->life || inbox->term != term)
                *inbox = (struct inbox){ .life = node->life, .term = term };
        return inbox;
}

static uint64_t get_fact(const struct inbox *inbox, uint64_t id, enum fact fact)
{
        for (size_t i = 0; i < inbox->sender_count; i++)
                if (inbox->senders[i].id == id)
                        return inbox->senders[i].facts[fact];
        return 0;
}

static void raise_fact(struct sim *sim, struct inbox *inbox, uint64_t id, enum fact fact, uint64_t value)
{
        size_t at = 0;

        while (at < inbox->sender_count && inbox->senders[at].id != id)
                at++;
        if (at == SENDERS_MAX)
                sim_fail(sim, "term %" PRIu64 " has too many members for the simulator", inbox->term);
        if (at == inbox->sender_count)
                inbox->senders[inbox->sender_count++].id = id;
        inbox->senders[at].facts[fact] = MAX(inbox->senders[at].facts[fact], value);
}

static void record_message(struct sim *sim, struct inbox *inbox, const struct raft_message *message, uint64_t sent_at)
{
        /* A granted pre-vote carries the term in which the node would campaign. */
        const uint64_t counting_term = message->pre ? inbox->term + 1 : inbox->term;

        if (message->term != counting_term)
                return;
        switch (message->kind) {
        case RAFT_VOTE_REPLY:
                raise_fact(sim, inbox, message->node, message->pre ? FACT_PRE_VOTE : FACT_VOTE, message->granted);
                return;
        case RAFT_APPEND_REPLY:
        case RAFT_SNAPSHOT_REPLY:
                raise_fact(sim, inbox, message->node, FACT_MATCH, message->match);
                raise_fact(sim, inbox, message->node, FACT_ROUND, message->round);
                raise_fact(sim, inbox, message->node, FACT_SENT_AT, sent_at);
                return;
        case RAFT_APPEND:
        case RAFT_SNAPSHOT:
                inbox->leader_round = MAX(inbox->leader_round, message->round);
                return;
        case RAFT_VOTE:
        case RAFT_TIMEOUT_NOW:
                return;
        }
}

/* Returns the highest value that a majority of the voters has reached. own is the value of the node itself. */
static uint64_t find_majority(const struct inbox *inbox, const struct raft *raft, enum fact fact, uint64_t own)
{
        const struct raft_configuration *configuration = raft_configuration(raft);
        uint64_t descending[LIMIT_MEMBERS];
        size_t count = 0;

        for (size_t i = 0; i < configuration->count; i++) {
                const struct raft_member *member = &configuration->members[i];

                if (member->standing != RAFT_VOTER)
                        continue;

                const uint64_t value = member->id == raft_id(raft) ? own : get_fact(inbox, member->id, fact);
                size_t at = count++;

                for (; at > 0 && descending[at - 1] < value; at--)
                        descending[at] = descending[at - 1];
                descending[at] = value;
        }
        return count > 0 ? descending[count / 2] : 0;
}

/* --- what a node counts --- */

static void watch_votes(struct sim *sim, const struct sim_node *node, const struct inbox *inbox, enum fact fact)
{
        const struct raft *raft = replica_raft(node->replica);

        for (size_t i = 0; i < raft->vote_count; i++)
                if (raft->votes[i] != raft_id(raft) && get_fact(inbox, raft->votes[i], fact) == 0)
                        sim_fail(sim, "E2: node %u counts a vote that id %" PRIu64 " has not given in this election",
                                 node->number + 1, raft->votes[i]);
}

static void watch_leader(struct sim *sim, const struct sim_node *node, struct inbox *inbox)
{
        const struct raft *raft = replica_raft(node->replica);

        if (!inbox->has_won && find_majority(inbox, raft, FACT_VOTE, 1) == 0)
                sim_fail(sim, "E2: node %u leads term %" PRIu64 " without the votes of a majority", node->number + 1,
                         inbox->term);
        inbox->has_won = true;

        for (size_t i = 0; i < raft->progress_count; i++) {
                const struct progress *progress = raft->progress[i];

                if (progress->match > get_fact(inbox, progress->node, FACT_MATCH))
                        sim_fail(sim, "C2: node %u counts entries that id %" PRIu64 " has not acknowledged in its term",
                                 node->number + 1, progress->node);
                if (progress->round_acked > get_fact(inbox, progress->node, FACT_ROUND))
                        sim_fail(sim, "Q2: node %u counts a round that id %" PRIu64 " has not answered in its term",
                                 node->number + 1, progress->node);
        }

        const uint64_t round = find_majority(inbox, raft, FACT_ROUND, raft->round);

        inbox->proved_round = MAX(inbox->proved_round, round);
        if (raft_round_confirmed(raft) > inbox->proved_round)
                sim_fail(sim, "Q2: node %u confirms round %" PRIu64 ", which no majority has answered in its term",
                         node->number + 1, raft_round_confirmed(raft));

        const uint64_t followed_at = find_majority(inbox, raft, FACT_SENT_AT, sim->now);

        sim->proof->followed_at = MAX(sim->proof->followed_at, followed_at);
}

void proof_watch_counts(struct sim *sim, const struct sim_node *node)
{
        struct inbox *inbox = get_inbox(sim, node);

        switch (raft_role(replica_raft(node->replica))) {
        case RAFT_FOLLOWER:
                return;
        case RAFT_PRE_CANDIDATE:
                watch_votes(sim, node, inbox, FACT_PRE_VOTE);
                return;
        case RAFT_CANDIDATE:
                watch_votes(sim, node, inbox, FACT_VOTE);
                return;
        case RAFT_LEADER:
                watch_leader(sim, node, inbox);
                return;
        }
}

/* --- what a node says --- */

static bool has_older_log(const struct raft_message *request, const struct raft *voter)
{
        const uint64_t last_term = raft_log_last_term(&voter->log);

        if (request->log_term != last_term)
                return request->log_term < last_term;
        return request->index < raft_last(voter);
}

void proof_deliver(struct sim *sim, struct sim_node *node, const struct raft_message *message, uint64_t sent_at)
{
        const struct raft *raft = replica_raft(node->replica);
        const struct raft_hard_state before = raft->hard;
        const size_t stages_before = raft->effects.stage_count;

        if (!replica_raft_message(node->replica, message))
                sim_fail(sim, "node %u does not understand an entry", node->number + 1);
        record_message(sim, get_inbox(sim, node), message, sent_at);

        const bool has_changed = raft->hard.term != before.term || raft->hard.vote != before.vote;

        if (has_changed && raft->hard.vote == message->node && has_older_log(message, raft))
                sim_fail(sim, "E9: node %u votes for id %" PRIu64 ", whose log is older", node->number + 1,
                         message->node);
        if (raft->effects.stage_count > stages_before && message->term != raft_term(raft))
                sim_fail(sim, "S9: node %u stores a chunk of another term than its own", node->number + 1);
        proof_watch_counts(sim, node);
}

/* Returns NULL unless the receiver of this reply has won the reply's term, and is still in that term. */
static const struct raft *find_receiving_leader(const struct sim *sim, const struct raft_message *reply)
{
        const unsigned number = sim->leader_of_term[reply->term];

        if (number == 0 || !sim->nodes[number - 1].replica)
                return NULL;

        const struct raft *leader = replica_raft(sim->nodes[number - 1].replica);

        return raft_id(leader) == reply->node && raft_term(leader) == reply->term ? leader : NULL;
}

void proof_watch_reply(struct sim *sim, const struct sim_node *node, const struct raft_message *reply)
{
        const struct inbox *inbox = get_inbox(sim, node);
        const struct raft *leader = find_receiving_leader(sim, reply);
        uint64_t term;

        /* The node has heard of a later term since it wrote the reply, and its inbox is of that term. */
        if (reply->term != inbox->term)
                return;
        if (reply->round > inbox->leader_round)
                sim_fail(sim, "Q2: node %u answers round %" PRIu64 ", which has not reached it in this term",
                         node->number + 1, reply->round);
        if (leader && raft_log_term(&leader->log, reply->match, &term) && !disk_has(&node->disk, reply->match, term))
                sim_fail(sim, "P2: node %u acknowledges %" PRIu64 ", where its leader has another entry",
                         node->number + 1, reply->match);
}

void proof_watch_answer(struct sim *sim, const char *question, uint64_t asked_at)
{
        if (sim->proof->followed_at < asked_at)
                sim_fail(sim, "Q2, T2: %s is answered, but no majority has spoken to a leader since it was asked",
                         question);
}
