/* reach_gap.c - two voters have a gap if one of them reports no link to the other, although the other runs. */
#include "replica/reach_gap.h"

#include "base/cleanup.h"

/* A gap counts as lasting after this time. Nodes dial each other every second, so that allows a few tries. */
#define GRACE_MS 3000

/* A voter is known to run if it is this node itself, or if any report has a link to it. */
static bool is_running(const struct reach_reports *reports, uint64_t voter)
{
        if (reports->own.sender == voter || reach_report_has_link(&reports->own, voter))
                return true;

        for (size_t i = 0; i < ARRAY_SIZE(reports->received); i++)
                if (reach_report_has_link(&reports->received[i], voter))
                        return true;

        return false;
}

static bool reports_missing_link(const struct reach_reports *reports, uint64_t sender, uint64_t target)
{
        const struct reach_report *report = reach_reports_find(reports, sender);

        if (!report)
                return false;

        return !reach_report_has_link(report, target) && is_running(reports, target);
}

static struct reach_gap find_or_begin_gap(const struct reach_gap_list *list, uint64_t one, uint64_t other,
                                          uint64_t now_ms)
{
        for (size_t i = 0; i < list->count; i++)
                if (list->items[i].one == one && list->items[i].other == other)
                        return list->items[i];

        return (struct reach_gap){ .one = one, .other = other, .from_ms = now_ms + GRACE_MS };
}

void reach_gap_list_update(struct reach_gap_list *list, const struct reach_reports *reports,
                           const struct reach_voters *voters, uint64_t now_ms)
{
        struct reach_gap_list found = { .count = 0 };

        for (size_t i = 0; i < voters->count; i++) {
                for (size_t k = i + 1; k < voters->count; k++) {
                        const uint64_t one = voters->ids[i];
                        const uint64_t other = voters->ids[k];

                        if (reports_missing_link(reports, one, other) || reports_missing_link(reports, other, one))
                                found.items[found.count++] = find_or_begin_gap(list, one, other, now_ms);
                }
        }

        *list = found;
}

size_t reach_gap_list_get_lasting(const struct reach_gap_list *list, uint64_t now_ms,
                                  struct reach_gap ret_gaps[REACH_GAPS])
{
        size_t count = 0;

        for (size_t i = 0; i < list->count; i++)
                if (list->items[i].from_ms <= now_ms)
                        ret_gaps[count++] = list->items[i];

        return count;
}

uint64_t reach_gap_list_get_age_ms(const struct reach_gap_list *list, uint64_t voter, uint64_t now_ms)
{
        uint64_t oldest_ms = 0;

        for (size_t i = 0; i < list->count; i++) {
                const struct reach_gap *gap = &list->items[i];
                const uint64_t began_ms = gap->from_ms - GRACE_MS;

                /* The added 1 tells a gap that has just begun from no gap. */
                if (gap->one == voter || gap->other == voter)
                        oldest_ms = MAX(oldest_ms, now_ms - began_ms + 1);
        }

        return oldest_ms;
}
