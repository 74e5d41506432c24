/* schedule.h - jobs with a schedule, on the side of their hosts.
 *
 *   schedule.c   what "run --at" (run/at.c) and "job add" tell the cluster
 *   manage.c     dlockctl job: picks the verb, runs a job now, removes it
 *   add.c        job add: declares the job, and writes the timer and the service
 *   command.c    checks its command
 *   amend.c      job pause, resume and forget
 *   hosts.c      the record of this host
 *
 * A timer has only the minutes of its schedule. So it starts "run --at" every hour, and that decides. */
#pragma once

#include <limits.h>

#include "base/due.h"
#include "format/calendar.h"
#include "jobs.h"

/* "dlock-job-", 200 bytes of an escaped name, and ".service". */
#define JOB_UNIT_BYTES 224

struct job_options {
        const char *user;
        uint32_t ttl_ms;
        uint64_t late_after_ms;
        bool until_success, exact_name, print;
};

struct schedule {
        struct calendar calendar;
        uint64_t late_after_ms; /* 0: the default */
        bool until_success;
};

struct job_units {
        char timer[JOB_UNIT_BYTES], service[JOB_UNIT_BYTES];
};

/* has_every: the command has --every. False: it is invalid, after a message. */
bool schedule_parse(const char *text, bool has_every, struct calendar *ret_calendar);
/* The due times around this moment. False: the clock is so wrong that there are none. */
bool schedule_find_start(const struct schedule *schedule, struct due_start *ret_start);
struct dlock_due schedule_describe(const struct schedule *schedule, enum dlock_due_kind kind,
                                   const struct due_start *start);
/* True: members are too old for schedules, and text names them. */
bool schedule_find_old_members(struct dlock *dlock, char *text, size_t size);

/* command: the words after the schedule. These return 0, or the exit status after a message. */
int job_add(struct tool *tool, const char *name, const struct job_units *units, const struct schedule *schedule,
            char **command);
int job_pause(const struct tool *tool, const char *name);
int job_resume(const struct tool *tool, const char *name);
int job_forget(const struct tool *tool, const char *name, const char *host_name);
/* The answer to a declaration or a removal. */
int job_outcome(const struct tool *tool, const char *name, const struct dlock_answer *answer);
/* "job add" has written the units of this job on this host. */
bool job_has_units(const char *name);
const char *job_unit_path(const char *unit, char path[PATH_MAX]);
/* An object with "job" and "files". units NULL: no files. */
struct json_object *job_new_json(const char *name, const struct job_units *units);
