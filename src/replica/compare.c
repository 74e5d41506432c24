/* compare.c - computes, sends and compares the sums of the tables. compare.h explains the mechanism. */
#include "replica/compare.h"

#include "base/cleanup.h"
#include "raft/repair.h"
#include "replica/internal.h"

/* Cluster time is divided into spans of this length, and each node computes its sum at the first entry of each span. So
 * the nodes of a busy cluster pick the same entries. All versions of dlockd must use the same length. */
#define SPAN_MS 10000
/* A node also computes its sum when no entry has come for this time multiplied by the number of members. With five
 * members, that is one second. Each sum is sent to all members, so in a larger cluster a node waits longer, and sends
 * no more messages per second. */
#define QUIET_MS_PER_MEMBER 200

const struct table_report *compare_report_of(const struct replica *replica, uint64_t node)
{
        const struct comparison *comparison = &replica->comparison;

        if (node == raft_id(replica->raft))
                return &comparison->own;
        for (size_t i = 0; i < comparison->other_count; i++)
                if (comparison->others[i].node == node)
                        return &comparison->others[i];
        return NULL;
}

uint64_t compare_repaired_ago_ms(const struct replica *replica, const struct table_report *report)
{
        if (replica->now >= report->repaired_until_ms)
                return 0;
        return MAX(LIMIT_REPAIR_SHOWN_MS - (report->repaired_until_ms - replica->now), UINT64_C(1));
}

/* --- judging --- */

/* True if the member has reported this sum, for the same index as this node's own latest sum. */
static bool has_sum(const struct replica *replica, uint64_t node, uint64_t sum)
{
        const struct table_report *report = compare_report_of(replica, node);

        return report && report->index == replica->comparison.own.index && report->sum == sum;
}

static bool majority_has_sum(const struct replica *replica, uint64_t sum)
{
        const struct comparison *comparison = &replica->comparison;
        size_t count = 0;

        for (size_t i = 0; i < comparison->voter_count; i++)
                count += has_sum(replica, comparison->voters[i], sum);
        return count > comparison->voter_count / 2;
}

static bool linked_voters_have_sum(const struct replica *replica, uint64_t sum)
{
        const struct comparison *comparison = &replica->comparison;

        for (size_t i = 0; i < comparison->voter_count; i++)
                if (raft_is_linked(replica->raft, comparison->voters[i]) &&
                    !has_sum(replica, comparison->voters[i], sum))
                        return false;
        return true;
}

/* Returns true if a majority of the voters with another sum proves that this node's table is wrong. That is so if there
 * are several voters.
 *
 * A single voter is a majority by itself, but its table may be the wrong one. For example, in a cluster of two, one
 * member gives up its vote while it restarts (SAFETY.md M5), and its table is as trustworthy as the other's. So a
 * single voter outvotes this node only if this node is a guest. replica_believes is false for a guest. */
static bool can_be_outvoted(const struct replica *replica)
{
        return replica->comparison.voter_count > 1 || !replica_believes(replica, raft_id(replica->raft));
}

/* Compares this node's sum with each report for the same index. Marks this node as damaged if it is outvoted. */
static void compare_sums(struct replica *replica)
{
        struct comparison *comparison = &replica->comparison;
        struct table_report *own = &comparison->own;

        if (own->index == 0)
                return;
        for (size_t i = 0; i < comparison->other_count; i++) {
                struct table_report *other = &comparison->others[i];

                if (other->index != own->index)
                        continue;
                other->differs = other->sum != own->sum;
                if (!other->differs) {
                        other->equal_index = own->index;
                } else if (majority_has_sum(replica, other->sum) && can_be_outvoted(replica)) {
                        damage_begin(replica, DAMAGE_OUTVOTED);
                        return;
                }
        }
        if (majority_has_sum(replica, own->sum) && linked_voters_have_sum(replica, own->sum))
                own->equal_index = own->index;
}

/* --- this node's sum --- */

/* Computes this node's sum, and remembers who the voters are at this index. All nodes count the same voters for one
 * index, so only one sum can have a majority there. */
static void compute_and_compare_sum(struct replica *replica)
{
        const struct raft_configuration *configuration = raft_configuration_at(replica->raft, replica->applied);
        struct comparison *comparison = &replica->comparison;

        if (configuration->level < LEVEL_SUM)
                return;
        comparison->own.index = replica->applied;
        comparison->own.sum = lock_table_sum(replica->table);
        comparison->voter_count = 0;
        for (size_t i = 0; i < configuration->count && comparison->voter_count < LIMIT_VOTERS; i++)
                if (configuration->members[i].standing == RAFT_VOTER)
                        comparison->voters[comparison->voter_count++] = configuration->members[i].id;
        comparison->next_report_ms = 0;
        compare_sums(replica);
}

/* True if this entry raises the feature level of the cluster. */
static bool raises_level(const struct replica *replica, const struct raft_entry *entry)
{
        return entry->kind == RAFT_ENTRY_CONFIGURATION &&
               raft_configuration_at(replica->raft, entry->index)->level >
                       raft_configuration_at(replica->raft, entry->index - 1)->level;
}

void compare_after_entry(struct replica *replica, const struct raft_entry *entry, uint64_t previous_ms)
{
        bool begins_span = entry->cluster_ms / SPAN_MS != previous_ms / SPAN_MS;

        replica->comparison.applied_ms = replica->now;
        /* All nodes must pick the same entries. Besides the first entry of a span, they pick each entry that raises the
         * feature level, and each no-op entry. A leader appends a no-op when its term begins, and sometimes for a
         * repair. */
        if (begins_span || entry->kind == RAFT_ENTRY_NOOP || raises_level(replica, entry))
                compute_and_compare_sum(replica);
}

void compare_reset(struct replica *replica)
{
        struct comparison *comparison = &replica->comparison;

        comparison->own.is_damaged = replica->damage != DAMAGE_NONE;
        comparison->own.index = comparison->own.sum = comparison->own.equal_index = 0;
        comparison->next_report_ms = 0;
        for (size_t i = 0; i < comparison->other_count; i++)
                comparison->others[i].differs = false;
}

/* --- reports --- */

static void send_report(struct replica *replica, uint64_t node)
{
        const struct table_report *own = &replica->comparison.own;
        /* A damaged node has no sum. It reports its last applied index instead, which the leader needs for the
         * repair. */
        const struct node_sum told = { .index = own->is_damaged ? replica->applied : own->index,
                                       .sum = own->sum,
                                       .repaired_ago_ms = compare_repaired_ago_ms(replica, own),
                                       .is_damaged = own->is_damaged };
        bool is_empty = told.index == 0 && !told.is_damaged && told.repaired_ago_ms == 0;

        if (!is_empty && node != raft_id(replica->raft) && raft_level_of(replica->raft, node) >= LEVEL_SUM)
                replica_send(replica, node, &(struct node_message){ .kind = NODE_SUM, .sum = told });
}

void compare_tick(struct replica *replica)
{
        const struct raft_configuration *configuration = raft_configuration(replica->raft);
        struct comparison *comparison = &replica->comparison;
        bool is_quiet = replica->now - comparison->applied_ms >= configuration->count * QUIET_MS_PER_MEMBER;

        if (is_quiet && !comparison->own.is_damaged && comparison->own.index != replica->applied)
                compute_and_compare_sum(replica);
        if (replica->now < comparison->next_report_ms)
                return;
        /* A healthy node sends each report once. A damaged node repeats its report until it is repaired. */
        comparison->next_report_ms = UINT64_MAX;
        if (comparison->own.is_damaged)
                comparison->next_report_ms = replica->now + replica->settings.raft.election_timeout_ms / 2;
        for (size_t i = 0; i < configuration->count; i++)
                send_report(replica, configuration->members[i].id);
}

void compare_link(struct replica *replica, uint64_t node)
{
        struct comparison *comparison = &replica->comparison;

        if (raft_is_linked(replica->raft, node)) {
                send_report(replica, node);
                return;
        }
        for (size_t i = 0; i < comparison->other_count; i++)
                if (comparison->others[i].node == node)
                        comparison->others[i] = comparison->others[--comparison->other_count];
        compare_sums(replica);
}

/* Returns the member's report, and adds an empty one if it has none. Returns NULL if the array is full. */
static struct table_report *find_or_add_report(struct comparison *comparison, uint64_t node)
{
        for (size_t i = 0; i < comparison->other_count; i++)
                if (comparison->others[i].node == node)
                        return &comparison->others[i];
        if (comparison->other_count == LIMIT_MEMBERS)
                return NULL;
        comparison->others[comparison->other_count] = (struct table_report){ .node = node };
        return &comparison->others[comparison->other_count++];
}

void compare_message(struct replica *replica, uint64_t node, const struct node_sum *told)
{
        struct table_report *report =
                raft_is_linked(replica->raft, node) ? find_or_add_report(&replica->comparison, node) : NULL;

        if (!report)
                return;
        if (told->is_damaged) {
                *report = (struct table_report){ .node = node, .is_damaged = true };
                raft_repair_member(replica->raft, node, told->index);
                return;
        }
        report->is_damaged = false;
        report->index = told->index;
        report->sum = told->sum;
        report->repaired_until_ms = 0;
        if (told->repaired_ago_ms != 0 && told->repaired_ago_ms < LIMIT_REPAIR_SHOWN_MS)
                report->repaired_until_ms = replica->now + LIMIT_REPAIR_SHOWN_MS - told->repaired_ago_ms;
        compare_sums(replica);
}
