/* table_reports.c - a small array of reports, and the vote on them. */
#include "replica/table_reports.h"

/* --- the reports --- */

const struct table_report *table_reports_find(const struct table_reports *reports, const struct raft *raft,
                                              uint64_t node)
{
        if (node == raft_id(raft))
                return &reports->own;
        for (size_t i = 0; i < reports->other_count; i++)
                if (reports->others[i].node == node)
                        return &reports->others[i];
        return NULL;
}

struct table_report *table_reports_find_or_add(struct table_reports *reports, uint64_t node)
{
        for (size_t i = 0; i < reports->other_count; i++)
                if (reports->others[i].node == node)
                        return &reports->others[i];
        if (reports->other_count == LIMIT_MEMBERS)
                return NULL;
        reports->others[reports->other_count] = (struct table_report){ .node = node };
        return &reports->others[reports->other_count++];
}

void table_reports_remove(struct table_reports *reports, uint64_t node)
{
        for (size_t i = 0; i < reports->other_count; i++) {
                if (reports->others[i].node == node) {
                        reports->other_count--;
                        reports->others[i] = reports->others[reports->other_count];
                        return;
                }
        }
}

void table_reports_set_own(struct table_reports *reports, uint64_t index, uint64_t sum,
                           const struct raft_configuration *configuration)
{
        reports->own.index = index;
        reports->own.sum = sum;

        reports->voter_count = 0;
        for (size_t i = 0; i < configuration->count && reports->voter_count < LIMIT_VOTERS; i++)
                if (configuration->members[i].standing == RAFT_VOTER)
                        reports->voters[reports->voter_count++] = configuration->members[i].id;
}

void table_reports_clear_own(struct table_reports *reports)
{
        reports->own.index = 0;
        reports->own.sum = 0;
        reports->own.equal_index = 0;
        for (size_t i = 0; i < reports->other_count; i++)
                reports->others[i].differs = false;
}

/* --- the vote --- */

/* True if the member has reported this sum, for the same index as this node's own latest sum. */
static bool has_sum(const struct table_reports *reports, const struct raft *raft, uint64_t node, uint64_t sum)
{
        const struct table_report *report = table_reports_find(reports, raft, node);

        return report && report->index == reports->own.index && report->sum == sum;
}

static bool majority_has_sum(const struct table_reports *reports, const struct raft *raft, uint64_t sum)
{
        size_t count = 0;

        for (size_t i = 0; i < reports->voter_count; i++)
                if (has_sum(reports, raft, reports->voters[i], sum))
                        count++;
        return count > reports->voter_count / 2;
}

/* True if all linked voters have this node's sum, and if that sum has a majority. */
static bool is_confirmed(const struct table_reports *reports, const struct raft *raft)
{
        for (size_t i = 0; i < reports->voter_count; i++) {
                const uint64_t voter = reports->voters[i];

                if (raft_is_linked(raft, voter) && !has_sum(reports, raft, voter, reports->own.sum))
                        return false;
        }
        return majority_has_sum(reports, raft, reports->own.sum);
}

enum table_verdict table_reports_compare(struct table_reports *reports, const struct raft *raft, bool can_be_outvoted)
{
        struct table_report *own = &reports->own;

        if (own->index == 0)
                return TABLE_UNDECIDED;

        for (size_t i = 0; i < reports->other_count; i++) {
                struct table_report *other = &reports->others[i];

                if (other->index != own->index)
                        continue;
                other->differs = other->sum != own->sum;
                if (!other->differs)
                        other->equal_index = own->index;
                else if (can_be_outvoted && majority_has_sum(reports, raft, other->sum))
                        return TABLE_OUTVOTED;
        }

        if (!is_confirmed(reports, raft))
                return TABLE_UNDECIDED;
        own->equal_index = own->index;
        return TABLE_CONFIRMED;
}
