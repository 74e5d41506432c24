#include "report/job_list.h"

#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "report/job_record.h"
#include "report/job_state.h"

static void add_outline(struct job_list *list, const struct job *job, size_t offset)
{
        ARRAY_RESERVE(list->all, list->capacity, list->count + 1);
        list->all[list->count++] = (struct job_outline){
                .name = alloc_text(job->name, strlen(job->name)),
                .late = job_is_late(job),
                .is_hidden = job_is_hidden(job),
                .is_paused = job->due.is_paused,
                .late_age_ms = job->late_age_ms,
                .offset = offset,
        };
}

size_t job_list_add_page(struct job_list *list, const char *page)
{
        const size_t count_before = list->count;
        const char *rest = page;
        struct job job;

        for (const char *begin = rest; job_record_skim(&rest, &job); begin = rest)
                add_outline(list, &job, list->pages.size + (size_t)(begin - page));
        bytes_put(&list->pages, page, strlen(page) + 1);
        return list->count - count_before;
}

bool job_list_read(const struct job_list *list, const struct job_outline *outline, struct job *ret_job)
{
        const char *text = (const char *)list->pages.data + outline->offset;

        return jobs_next(&text, ret_job);
}

void job_list_done(struct job_list *list)
{
        for (size_t i = 0; i < list->count; i++)
                free(list->all[i].name);
        free(list->all);
        bytes_done(&list->pages);
        *list = (struct job_list){ 0 };
}
