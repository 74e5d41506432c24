/* overview.h - the table that "dlockctl jobs" prints, with one row for each job of the cluster.
 *
 * Its columns are JOB, SCHEDULE, NEXT, LAST RUN, ON, TOOK, RESULT and HOSTS. "Late" jobs, whose success is overdue,
 * come first. Columns that no job needs are left out. So all rows are collected before any is printed. */
#pragma once

#include "jobs.h"

/* It begins as all zero. Only overview.c uses its members. */
struct overview {
        struct overview_row *rows;
        size_t count, capacity;
        bool has_schedules; /* some job has a schedule, as in a crontab */
        bool has_hosts;     /* the cluster knows the hosts of some job */
};

/* Copies what it needs of the job, as phrases (base/phrase.h). Their scope must last until the printing. */
void overview_add(struct overview *overview, const struct job *job);
/* Prints nothing if there are no rows. */
void overview_print(const struct overview *overview);
void overview_done(struct overview *overview);
