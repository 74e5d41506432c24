#include "table_records.h"

#include "base/alloc.h"
#include "base/text.h"
#include "format/job_table.h"
#include "report/job_hosts.h"
#include "report/job_tables.h"

void table_records_append(struct table_records *records, const struct job *job, uint32_t hash)
{
        ARRAY_RESERVE(records->all, records->capacity, records->count + 1);
        records->all[records->count++] = (struct table_record){
                .name = phrase("%s", job->name),
                .schedule = phrase("%s", job->schedule),
                .hash = hash,
                .pause_id = job->pause_id,
                .done_wall_ms = job->due.done_wall_ms,
                .changed_age_ms = job->deployed_age_ms,
                .grace_ms = job->grace_ms,
                .is_deleted = job->removed,
                .is_running = job->due.is_running,
                .has_hosts = job->host_count > 0,
                .lists_this_host = job_hosts_find(job, host_own_name()) != NULL,
        };
}

struct search {
        const char *prefix;
        struct table_records *found;
};

static void collect_record(const struct job *job, void *data)
{
        const struct search *search = data;

        if (job_is_in_table(job) && text_after(job->name, search->prefix))
                table_records_append(search->found, job, job->deployed_hash);
}

void table_records_read(const struct tool *tool, const char *table, struct table_records *records)
{
        struct search search = { .prefix = phrase("%s" JOB_TABLE_MARK, table), .found = records };

        records->count = 0;
        tool_require(jobs_read(tool, /* name= */ NULL, /* consistent= */ true, collect_record, &search));
}

const struct table_record *table_records_find(const struct table_records *records, const char *name)
{
        for (size_t i = 0; i < records->count; i++)
                if (strcmp(records->all[i].name, name) == 0)
                        return &records->all[i];

        return NULL;
}
