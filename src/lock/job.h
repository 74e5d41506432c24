/* job.h - the runs of a job. A job is a lock whose holders send BEGIN; its record belongs to the period of that lock.
 *
 * A run lasts from its BEGIN to the release of its hold, which tells how it ended. A run without an end whose token
 * holds no lock was lost. The table keeps a job as the bytes of its image, so that it takes little memory. */
#pragma once

#include "lock/table.h"

struct lock_run {
        uint64_t token;
        uint64_t wall_ms; /* of its BEGIN */
        uint64_t took_ms; /* from the grant to the end */
        uint64_t end;     /* RUN_STOPPED, or RUN_EXITED plus the status; 0: none */
        char host[LIMIT_HOST_BYTES + 1];
        char user[LIMIT_PRINCIPAL_BYTES + 1]; /* "uid:1000", "guest uid:0" or "tcp" */
};

/* The fields of a job that a BEGIN sets, beside the period and the runs. Times are ages of the cluster. */
struct lock_job_state {
        struct holder_view holder;  /* of the last run */
        uint64_t kind;              /* of the last run: RUN_UNTIL_SUCCESS and RUN_ONCE_FOR */
        uint64_t expect_ms;         /* a success is expected this often; 0: never */
        uint64_t expected_since_ms; /* the last success, or the first run with expect_ms */
        uint64_t failures;          /* runs without a success in this period, also one that has not ended */
        uint64_t changed_ms;        /* when the last run began or ended */
};

struct lock_job {
        struct lock_job_state state;
        uint64_t succeeded_wall_ms; /* 0: never */
        bool can_undo;              /* the last run has not ended; undo has what its BEGIN replaced */
        struct {
                struct lock_job_state state;
                struct client_id client;
                uint64_t token, age_ms, end_ms;
        } undo;
        uint64_t run_count;                   /* at least 1 */
        struct lock_run runs[LIMIT_JOB_RUNS]; /* newest first */
};

struct lock_job_view {
        struct lock_name name;
        struct lock_period_view period; /* end_age_ms 0: it was reset */
        bool is_forgotten;              /* it is too old, and the next entry removes it */
        uint64_t pause_end_ms;          /* no retry begins before this age */
        struct lock_job job;
};

/* False: this lock is no job. */
bool lock_table_find_job(const struct lock_table *table, const struct lock_name *name, uint64_t age_ms,
                         struct lock_job_view *ret_view);
/* Lists the jobs by name. after->size 0: the first. O(log n). */
bool lock_table_next_job(const struct lock_table *table, const struct lock_name *after, uint64_t age_ms,
                         struct lock_job_view *ret_view);

/* Writes or reads a job. The holders that it reads point into the reader's bytes. */
void lock_job_code(struct codec codec, struct lock_job *job);
