/* sentence_reason.c - what scenarios say of the reasons that a node gives for a lost leader, and for its votes. */
#include <string.h>

#include "sim/sentence.h"

static bool has_cause(_unused_ struct sim *sim, const struct words *words)
{
        static const char *const names[] = {
                [RAFT_LOSS_NO_MAJORITY] = "no-majority",
                [RAFT_LOSS_PAUSED] = "paused",
                [RAFT_LOSS_SUSPENDED] = "suspended",
                [RAFT_LOSS_NO_VOTE] = "no-vote",
                [RAFT_LOSS_HANDED_OVER] = "handed-over",
                [RAFT_LOSS_DEPOSED] = "deposed",
                [RAFT_LOSS_LEADER_SILENT] = "leader-silent",
                [RAFT_LOSS_LEADER_UNLINKED] = "leader-unlinked",
                [RAFT_LOSS_LEADER_HANDED_OVER] = "leader-handed-over",
                [RAFT_LOSS_LEADER_STEPPED_DOWN] = "leader-stepped-down",
                [RAFT_LOSS_LEADER_OVERTAKEN] = "leader-overtaken",
        };
        const struct raft_loss *loss = &words->n->reasons.last_loss;

        return loss->leader != 0 && strcmp(names[loss->cause], words->word) == 0;
}

static bool has_motive(_unused_ struct sim *sim, const struct words *words)
{
        static const char *const names[] = {
                [RAFT_MOTIVE_OPERATOR] = "operator",   [RAFT_MOTIVE_STOP] = "stop",
                [RAFT_MOTIVE_REMOVAL] = "removal",     [RAFT_MOTIVE_DAMAGE] = "damage",
                [RAFT_MOTIVE_PREFERRED] = "preferred", [RAFT_MOTIVE_WITNESS] = "witness",
                [RAFT_MOTIVE_DISK] = "disk",
        };
        const struct raft_loss *loss = &words->n->reasons.last_loss;

        return loss->cause == RAFT_LOSS_HANDED_OVER && strcmp(names[loss->motive], words->word) == 0;
}

static bool names_node(_unused_ struct sim *sim, const struct words *words)
{
        const struct raft_loss *loss = &words->n->reasons.last_loss;

        for (size_t i = 0; i < loss->silent_count; i++)
                if (loss->silent[i].node == words->m->disk.node)
                        return true;
        return loss->other == words->m->disk.node;
}

static bool omits_node(struct sim *sim, const struct words *words)
{
        return !names_node(sim, words);
}

static bool blames_disk(_unused_ struct sim *sim, const struct words *words)
{
        return words->n->reasons.has_blamed_disk;
}

static bool has_verdict(_unused_ struct sim *sim, const struct words *words)
{
        static const char *const names[] = {
                [RAFT_VERDICT_GRANTED] = "granted",
                [RAFT_VERDICT_OWN_AFTER_PRE_VOTE] = "own-after-pre-vote",
                [RAFT_VERDICT_OWN_AFTER_TRANSFER] = "own-after-transfer",
                [RAFT_VERDICT_HAS_LEADER] = "has-leader",
                [RAFT_VERDICT_OLD_TERM] = "old-term",
                [RAFT_VERDICT_HAS_VOTED] = "has-voted",
                [RAFT_VERDICT_CAMPAIGNS] = "campaigns",
                [RAFT_VERDICT_OLD_LOG] = "old-log",
                [RAFT_VERDICT_MAY_LACK_ENTRIES] = "may-lack-entries",
        };

        for (size_t i = 0; i < ARRAY_SIZE(names); i++)
                if (strcmp(names[i], words->word) == 0)
                        return words->n->reasons.verdicts & (1U << i);
        return false;
}

const struct sentence sentences_reason[] = {
        { "node N gives the reason W", UNTIL, has_cause },
        { "node N gives the motive W", UNTIL, has_motive },
        { "node N gives the verdict W", UNTIL, has_verdict },
        { "the reason of node N names node M", NOW, names_node },
        { "the reason of node N omits node M", NOW, omits_node },
        { "node N blames its disk", UNTIL, blames_disk },
        { .pattern = NULL },
};
