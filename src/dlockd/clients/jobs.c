/* jobs.c - the answer to WIRE_JOBS. dlock.h describes its text. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/line.h"
#include "dlockd/clients/page.h"
#include "lock/job.h"

static uint64_t time_between(uint64_t from_ms, uint64_t to_ms)
{
        return to_ms > from_ms ? to_ms - from_ms : 0;
}

static void put_run(struct bytes *text, const struct lock_table *table, const struct lock_name *name,
                    const struct lock_run *run, uint64_t age_ms)
{
        struct lock_view hold;
        bool is_held = run->end == 0 && lock_table_find_hold(table, name, run->token, &hold);
        const char *end = run->end == RUN_STOPPED ? "stopped" : run->end != 0 ? "exited" : is_held ? "held" : "gone";

        line_printf(text, "run\t%" PRIu64 "\t%" PRIu64 "\t%" PRIu64 "\t%s\t%u\t%s\t%s\n", run->token, run->wall_ms,
                    is_held ? time_between(hold.since_age_ms, age_ms) : run->took_ms, end, (uint8_t)run->end, run->host,
                    run->user);
}

static void put_job(struct bytes *text, const struct lock_table *table, const struct lock_job_view *view,
                    uint64_t age_ms)
{
        const struct lock_job_state *state = &view->job.state;
        const char *kind = state->kind & RUN_ONCE_FOR ? "once-for" : state->kind ? "until-success" : "once-per";
        struct holder holder;

        if (view->is_forgotten)
                return;
        (void)holder_get(state->holder, &holder);
        line_printf(text,
                    "job\t%s\t%s\t%s\t%s\t%" PRIu64 "\t%" PRIu64 "\t%" PRIu64 "\t%" PRIu64 "\t%" PRIu64 "\t%" PRIu64
                    "\t%" PRIu64 "\t%" PRIu64 "\t%" PRIu64 "\n",
                    view->name.text, holder.unit, holder.note, kind, age_ms, state->expect_ms, state->expected_since_ms,
                    view->job.succeeded_wall_ms, state->failures, view->pause_end_ms, view->period.token,
                    view->period.age_ms, view->period.end_age_ms);
        for (size_t i = 0; i < view->job.run_count; i++)
                put_run(text, table, &view->name, &view->job.runs[i], age_ms);
}

static void put_page(struct bytes *text, const struct lock_table *table, struct lock_name after, uint64_t age_ms)
{
        struct lock_job_view view;

        for (; lock_table_next_job(table, &after, age_ms, &view); after = view.name) {
                if (text->size >= LIMIT_JOBS_PAGE_BYTES) {
                        line_printf(text, "more\n");
                        return;
                }
                put_job(text, table, &view, age_ms);
        }
}

void page_write_jobs(const struct daemon *daemon, struct bytes *out, const struct wire_request *request, bool fresh)
{
        const struct lock_table *table = replica_table(daemon->replica);
        uint64_t age_ms = replica_age_ms(daemon->replica);
        struct wire_piece refusal = { .tag = request->tag, .leader_age_ms = -1 };
        struct bytes text = { 0 };
        struct lock_job_view view;

        if (!fresh || raft_configuration(replica_raft(daemon->replica))->level < LEVEL_JOBS) {
                refusal.outcome = fresh ? WIRE_REJECTED : WIRE_UNKNOWN;
                (void)snprintf(refusal.reason, sizeof(refusal.reason), "%s",
                               fresh ? "a member runs an older version, which has no jobs: upgrade all nodes"
                                     : page_why_not(daemon, request->consistent));
                wire_write_piece(out, &refusal);
                return;
        }
        if (request->name.size == 0)
                put_page(&text, table, request->after, age_ms);
        else if (lock_table_find_job(table, &request->name, age_ms, &view))
                put_job(&text, table, &view, age_ms);
        page_write_text(daemon, out, request->tag, (const char *)text.data, text.size);
        bytes_done(&text);
}
