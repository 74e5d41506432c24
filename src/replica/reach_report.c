/* reach_report.c - the table of reports. A cluster has few voters, so each look-up is a linear search. */
#include "replica/reach_report.h"

#include "base/cleanup.h"
#include "raft/configuration.h"

bool reach_report_has_link(const struct reach_report *report, uint64_t voter)
{
        for (size_t i = 0; i < ARRAY_SIZE(report->linked); i++)
                if (report->linked[i] == voter)
                        return true;

        return false;
}

const struct reach_absence *reach_report_find_absence(const struct reach_report *report, uint64_t voter)
{
        for (size_t i = 0; i < ARRAY_SIZE(report->absent); i++)
                if (report->absent[i].voter == voter)
                        return &report->absent[i];

        return NULL;
}

const struct reach_report *reach_reports_find(const struct reach_reports *reports, uint64_t sender)
{
        for (size_t i = 0; i < ARRAY_SIZE(reports->received); i++)
                if (reports->received[i].sender == sender)
                        return &reports->received[i];

        return reports->own.sender == sender ? &reports->own : NULL;
}

/* Returns the element of received[] with this sender, or NULL. REACH_NOBODY finds an unused one. */
static struct reach_report *find_slot(struct reach_reports *reports, uint64_t sender)
{
        struct reach_report *slot = NULL;

        for (size_t i = 0; i < ARRAY_SIZE(reports->received); i++)
                if (reports->received[i].sender == sender)
                        slot = &reports->received[i];

        return slot;
}

static struct reach_report *find_slot_of_non_voter(struct reach_reports *reports,
                                                   const struct raft_configuration *configuration)
{
        for (size_t i = 0; i < ARRAY_SIZE(reports->received); i++)
                if (!raft_configuration_votes(configuration, reports->received[i].sender))
                        return &reports->received[i];

        return NULL;
}

bool reach_reports_store(struct reach_reports *reports, const struct reach_report *report,
                         const struct raft_configuration *configuration)
{
        struct reach_report *slot = find_slot(reports, report->sender);

        if (!slot)
                slot = find_slot(reports, REACH_NOBODY);

        /* This is the last resort, because that node may have become a voter without this node knowing it yet. */
        if (!slot)
                slot = find_slot_of_non_voter(reports, configuration);

        if (!slot)
                return false;

        *slot = *report;
        return true;
}

void reach_reports_forget(struct reach_reports *reports, uint64_t sender)
{
        struct reach_report *slot = find_slot(reports, sender);

        if (slot)
                *slot = (struct reach_report){ .sender = REACH_NOBODY };
}
