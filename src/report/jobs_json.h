/* jobs_json.h - a job as JSON, for dlockctl and dlock-web. */
#pragma once

#include "report/job_state.h"
#include "report/json.h"

/* Returns a new object. It has the fields of the last run, and all runs in "runs". */
struct json_object *jobs_json(const struct job *job);
/* Adds "signal" and "killed_processes", if the run has them. */
void jobs_json_add_details(struct json_object *object, const struct job_run *run);
