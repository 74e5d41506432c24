/* manager.h - all that dlock-shutdown asks of systemd.
 *
 * The system bus stops early in a shutdown, and some hosts have none. So this talks to systemd's own socket, as
 * systemctl does for root. Each function that returns an int returns 0 or -errno. After a failure, the next call opens
 * a new connection. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/limits.h"

struct manager {
        struct sd_bus *bus; /* NULL: not connected */
};

/* A start or a stop that systemd has queued. */
struct manager_job {
        uint32_t id;
        char unit[LIMIT_UNIT_BYTES + 1];
        bool is_stop;
        bool is_running; /* false: it waits for other jobs, or for systemd to get to it */
};

struct manager_jobs {
        struct manager_job *all;
        size_t count;
};

void manager_done(struct manager *manager);
void manager_jobs_done(struct manager_jobs *jobs);

/* The caller frees the results of these two with manager_jobs_done. */
int manager_list_jobs(struct manager *manager, struct manager_jobs *ret_jobs);
/* Lists the jobs that wait directly for this one. The list is empty if that job has ended. */
int manager_list_jobs_behind(struct manager *manager, uint32_t job, struct manager_jobs *ret_jobs);

/* *ret_is_up is false while the unit starts, stops or waits for its restart. */
int manager_is_unit_up(struct manager *manager, const char *unit, bool *ret_is_up);
/* The time since the last start of the unit began. */
int manager_get_age(struct manager *manager, const char *unit, uint64_t *ret_ms);
/* Returns 1 if one of the unit's processes is systemctl. */
int manager_runs_systemctl(struct manager *manager, const char *unit);
/* Sends a signal to the main process of a service. */
int manager_signal(struct manager *manager, const char *unit, int signal_number);
/* These two only queue a job. They fail if another job is in its way, such as one of a new shutdown. */
int manager_start(struct manager *manager, const char *unit);
/* A unit that is stopped stays so. */
int manager_restart(struct manager *manager, const char *unit);
