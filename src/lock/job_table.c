#include "lock/job_table.h"

#include <stdio.h>

#include "format/job_table.h"
#include "lock/job_apply.h"

bool lock_job_table_is_held(const struct lock_table *table, const struct lock_fields *asked)
{
        const int size = (int)job_table_measure(asked->name.text);
        struct lock_name lock;

        if (size == 0 || asked->due.table_token == 0)
                return false;
        lock.size = (uint8_t)snprintf(lock.text, sizeof(lock.text), JOB_TABLE_LOCK "%.*s", size, asked->name.text);
        return lock_table_get_hold(table, &lock, asked->due.table_token) != NULL;
}

bool lock_job_table_permits(const struct lock_table *table, const struct lock_job *job, const struct lock_fields *asked,
                            const struct principal *by)
{
        const enum lock_job_status status = lock_job_get_status(job);
        const bool is_root = lock_job_is_user(by, PRINCIPAL_ROOT);
        const bool is_unused = status == LOCK_JOB_GONE || (status == LOCK_JOB_UNSCHEDULED && job->run_count == 0);

        /* A table never takes over a plain job that happens to have its prefix. */
        if (lock_due_changes_table(asked->due.kind))
                return is_root && lock_job_table_is_held(table, asked) && (lock_job_is_in_table(job) || is_unused);
        if (!lock_job_is_in_table(job))
                return true;
        /* Root may use the name for a plain job once no host has the deleted one. */
        if (asked->due.kind == LOCK_DUE_ADD)
                return is_root && is_unused;
        return asked->due.kind != LOCK_DUE_REVIVE;
}

void lock_job_table_end_pause(struct lock_table *table, const struct lock_name *name, uint64_t pause_id)
{
        const size_t prefix_size = job_table_measure(name->text) + strlen(JOB_TABLE_MARK);
        struct lock_name after = { .size = (uint8_t)prefix_size };
        struct lock_job_view view;

        (void)memcpy(after.text, name->text, prefix_size);
        for (; lock_table_next_job(table, &after, age_now_ms(table), &view); after = view.name) {
                if (strncmp(view.name.text, name->text, prefix_size) != 0)
                        return;
                if (lock_job_is_deleted(&view.job) && view.job.pause_id == pause_id) {
                        lock_job_clear_pause(&view.job);
                        lock_job_write(table, lock_table_get_period(table, &view.name), &view.job);
                }
        }
}
