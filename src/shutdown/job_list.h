/* job_list.h - lists of systemd's jobs, in which each job is at most once. */
#pragma once

#include "bus/systemd.h"

bool job_list_has(const struct systemd_jobs *jobs, uint32_t id);
/* Does nothing if the list has that job. */
void job_list_add(struct systemd_jobs *jobs, const struct systemd_job *job);
/* A "waiter" is a unit whose stop runs this program. */
bool job_stops_waiter(const struct systemd_job *job);
