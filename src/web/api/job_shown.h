/* job_shown.h - the words of "dlockctl jobs" as JSON, for the dashboard. */
#pragma once

#include "report/jobs.h"

/* Returns the schema JobWords of openapi.json, with up to rows_max runs and missed due times. The caller owns it. */
struct json_object *job_shown_json(const struct job *job, size_t rows_max);
