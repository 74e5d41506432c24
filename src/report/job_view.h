/* job_view.h - what people read about a job: its row in the table of jobs, and the table of its runs.
 *
 * "dlockctl jobs" and the dashboard both show these texts, and add no words of their own. job_lines.h has the lines
 * below the runs. All texts are phrases, so they outlive the job. Times are in the zone of this host. */
#pragma once

#include "report/job_words.h"

/* Returns the name of a user such as "uid:1000" on that host. */
typedef const char *job_user_namer(const char *user, const char *host);

/* How a job looks at a glance. */
enum job_mark {
        JOB_MARK_GOOD,   /* its last run has succeeded, or goes on */
        JOB_MARK_IDLE,   /* it is paused, has not run yet, or a person has dismissed its failure */
        JOB_MARK_FAULTY, /* it runs in time, but something else is wrong, such as its hosts */
        JOB_MARK_LATE,   /* a run is missing or hangs, or the last success is too long ago */
        JOB_MARK_FAILED,
};

/* A text that the job lacks is "-". */
struct job_row {
        const char *name;
        const char *schedule;                       /* "30 2 * * *", "every 6 hours" */
        const char *next;                           /* "today 02:30", "paused" */
        const char *hosts;                          /* "web1,web2", "5 hosts differ" */
        const char *started, *host, *took, *result; /* of the last run */
        enum job_mark mark;
};

struct job_row job_view_row(const struct job *job, job_user_namer *name_user);
/* Returns "good", "idle", "faulty", "late" or "failed". */
const char *job_mark_name(enum job_mark mark);

/* One run, or a due time without a run. */
struct job_run_row {
        const struct job_run *run; /* points into the job; NULL: the due time was missed */
        const char *token, *started, *host, *took, *result;
};

/* Calls add for each run and each missed due time, newest first. */
void job_view_runs(const struct job *job, job_user_namer *name_user,
                   void (*add)(const struct job_run_row *row, void *data), void *data);
