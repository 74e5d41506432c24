/* journal_reasons.c - has the words for each cause, motive and verdict. */
#include "dlockd/journal_reasons.h"

#include <inttypes.h>

#include "base/diag.h"
#include "base/text.h"
#include "dlockd/daemon.h"

struct words {
        char text[1024];
};

#define ADD(words, ...) ((void)text_add((words)->text, sizeof((words)->text), __VA_ARGS__))

static const char *const motives[] = {
        [RAFT_MOTIVE_OPERATOR] = "an operator asked for the transfer",
        [RAFT_MOTIVE_STOP] = "this node is stopping",
        [RAFT_MOTIVE_REMOVAL] = "this node is being removed",
        [RAFT_MOTIVE_DAMAGE] = "this node's map of locks needs a repair",
        [RAFT_MOTIVE_PREFERRED] = "that node is the preferred leader",
        [RAFT_MOTIVE_WITNESS] = "this node is a witness",
        [RAFT_MOTIVE_DISK] = "this node's disk holds the others up",
};

static const char *const verdicts[] = {
        [RAFT_VERDICT_GRANTED] = "granted, because its log is up to date",
        [RAFT_VERDICT_OWN_AFTER_PRE_VOTE] = "granted, because a majority would elect it",
        [RAFT_VERDICT_OWN_AFTER_TRANSFER] = "granted, because the leader hands over to it",
        [RAFT_VERDICT_HAS_LEADER] = "refused, because there is still a leader",
        [RAFT_VERDICT_OLD_TERM] = "refused, because this node has reached that term already",
        [RAFT_VERDICT_HAS_VOTED] = "refused, because this node has voted for another candidate",
        [RAFT_VERDICT_CAMPAIGNS] = "refused, because this node asks for votes itself",
        [RAFT_VERDICT_OLD_LOG] = "refused, because its log is older than this node's",
        [RAFT_VERDICT_MAY_LACK_ENTRIES] = "refused, because its log may lack entries that this node's disk has lost",
};

/* Returns "this node", or "follower-1 on web2". A node that has just joined may know only the id of another. */
static struct words name_node(const struct daemon *daemon, uint64_t node)
{
        const char *name = daemon_node_name(daemon, node), *host = replica_host_name(daemon->replica, node);
        struct words words = { "" };

        if (node == raft_id(replica_raft(daemon->replica)))
                ADD(&words, "this node");
        else if (name[0] == '\0')
                ADD(&words, "node %" PRIu64, node);
        else if (host[0] == '\0')
                ADD(&words, "%s", name);
        else
                ADD(&words, "%s on %s", name, host);
        return words;
}

static void add_silence(const struct daemon *daemon, const struct raft_silence *silence, struct words *why)
{
        ADD(why, "; %s was silent for %" PRIu64 " ms", name_node(daemon, silence->node).text, silence->lasted_ms);
        if (replica_said_bye(daemon->replica, silence->node))
                ADD(why, " (it was stopped)");
        else if (!silence->is_linked)
                ADD(why, " (not connected)");
        else if (progress_is_disk_hung(daemon, silence->node))
                ADD(why, " (its disk hangs)");
}

static struct words describe_cause(const struct daemon *daemon, const struct raft_loss *loss)
{
        const struct words other = name_node(daemon, loss->other);
        struct words why = { "" };

        switch (loss->cause) {
        case RAFT_LOSS_NO_MAJORITY:
                ADD(&why, "too few voters answer");
                for (size_t i = 0; i < loss->silent_count; i++)
                        add_silence(daemon, &loss->silent[i], &why);
                break;
        case RAFT_LOSS_PAUSED:
                ADD(&why, "it was paused or overloaded for %" PRIu64 " ms", loss->lasted_ms);
                break;
        case RAFT_LOSS_SUSPENDED:
                ADD(&why, "its host was suspended for %" PRIu64 " ms", loss->lasted_ms);
                break;
        case RAFT_LOSS_NO_VOTE:
                ADD(&why, "it is no voter any more");
                break;
        case RAFT_LOSS_HANDED_OVER:
                ADD(&why, "it has transferred leadership to %s, because %s", other.text, motives[loss->motive]);
                break;
        case RAFT_LOSS_DEPOSED:
                ADD(&why, "%s knows of a newer election", other.text);
                break;
        case RAFT_LOSS_LEADER_SILENT:
                ADD(&why, "it was silent for %" PRIu64 " ms", loss->lasted_ms);
                break;
        case RAFT_LOSS_LEADER_UNLINKED:
                if (replica_said_bye(daemon->replica, loss->leader))
                        ADD(&why, "it was stopped");
                else
                        ADD(&why, "the connection to it has ended; it was last heard %" PRIu64 " ms ago",
                            loss->lasted_ms);
                break;
        case RAFT_LOSS_LEADER_HANDED_OVER:
                ADD(&why, "it has transferred leadership to %s", other.text);
                break;
        case RAFT_LOSS_LEADER_STEPPED_DOWN:
                ADD(&why, "it has stepped down or restarted");
                break;
        case RAFT_LOSS_LEADER_OVERTAKEN:
                ADD(&why, "%s knows of a newer election", other.text);
                ADD(&why, "; the old leader was last heard %" PRIu64 " ms ago", loss->lasted_ms);
                break;
        }
        return why;
}

static void log_step_down(uint64_t term, const char *why)
{
        diag_info("this node steps down in term %" PRIu64 ": %s", term, why);
}

static void log_loss(const struct daemon *daemon, const struct raft_loss *loss)
{
        struct words why = describe_cause(daemon, loss);

        if (loss->short_pause_ms != 0)
                ADD(&why, "; this node was paused or overloaded for %" PRIu64 " ms", loss->short_pause_ms);
        if (loss->slow_write_ms != 0)
                ADD(&why, "; this node has waited %" PRIu64 " ms for its slow disk", loss->slow_write_ms);

        if (loss->leader == raft_id(replica_raft(daemon->replica)))
                log_step_down(loss->term, why.text);
        else
                diag_info("this node no longer follows %s in term %" PRIu64 ": %s",
                          name_node(daemon, loss->leader).text, loss->term, why.text);
}

static void log_ballot(const struct daemon *daemon, const struct raft_ballot *ballot)
{
        diag_fields(DIAG_DEBUG, NULL, 0, "%s for %s in term %" PRIu64 ": %s", ballot->is_pre_vote ? "pre-vote" : "vote",
                    name_node(daemon, ballot->candidate).text, ballot->term, verdicts[ballot->verdict]);
}

void journal_reasons(const struct daemon *daemon, const struct raft_reasons *reasons)
{
        for (size_t i = 0; i < reasons->loss_count; i++)
                log_loss(daemon, &reasons->losses[i]);
        for (size_t i = 0; i < reasons->ballot_count; i++)
                log_ballot(daemon, &reasons->ballots[i]);
        if (reasons->election_write_ms != 0)
                diag_info("this node is late for the election in term %" PRIu64 ": it has waited %" PRIu64
                          " ms for its slow disk so far",
                          raft_term(replica_raft(daemon->replica)), reasons->election_write_ms);
        /* The first leader of a new cluster replaces nobody. */
        if (reasons->term_won_after_start > 1)
                diag_info("this node was elected in term %" PRIu64 ": it has found no leader since its start",
                          reasons->term_won_after_start);
}

void journal_reasons_stop(const struct daemon *daemon)
{
        const struct raft *raft = replica_raft(daemon->replica);

        if (raft_role(raft) == RAFT_LEADER)
                log_step_down(raft_term(raft), "it is stopping, and no other voter has taken over");
}
