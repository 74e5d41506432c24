/* job_list.h - keeps the answers about many jobs, so that a caller can count all jobs, and read only a few.
 *
 * dlock-web shows 10 of perhaps 20,000 jobs, but also says how many there are, and how many are late. The first line of
 * each job tells that. Its other lines, one for each of up to 30 runs, are parsed only if the job is read. */
#pragma once

#include "base/bytes.h"
#include "report/jobs.h"

/* The fields are those of struct job. */
struct job_outline {
        char *name;
        bool late, is_hidden, is_paused;
        uint64_t late_age_ms;
        size_t offset; /* where the job begins in the pages of its list */
};

/* It begins as all zero, and owns what it points to. Only job_list.c changes it. */
struct job_list {
        struct bytes pages;      /* each ends with a zero */
        struct job_outline *all; /* in the order of the pages, which is by name */
        size_t count, capacity;
};

/* Copies the text of an answer to jobs_request, and outlines its jobs. Returns their number. */
size_t job_list_add_page(struct job_list *list, const char *page);
/* Parses and judges the whole job, as jobs_next does. Returns false if one of its runs is malformed. */
bool job_list_read(const struct job_list *list, const struct job_outline *outline, struct job *ret_job);
/* Frees all. The list is then empty, and can be used again. */
void job_list_done(struct job_list *list);
