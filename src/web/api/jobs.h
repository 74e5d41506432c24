/* jobs.h - jobs over HTTP: /v1/jobs, and their part of /metrics.
 *
 * A "job" is a command that the cluster lets run on one host in each period. It is "late" if a successful run is
 * overdue. A node sends all its jobs, sorted by name. Only those that an answer shows are parsed in full
 * (report/job_list.h). */
#pragma once

#include "base/bytes.h"
#include "report/job_list.h"
#include "web/http/server.h"

/* GET /v1/jobs?limit=2 answers {"jobs": [A, B], "next": "B", "count": 5, "late_count": 1}. The client gets the next
 * page with ?after=B. The two counts are those of all pages. */
void jobs_list(struct server_request *request);
/* GET /v1/jobs/NAME */
void jobs_show(struct server_request *request);

/* Appends the metrics of these jobs. is_whole says whether the list has all jobs. */
void jobs_put_metrics(struct bytes *out, const struct job_list *list, bool is_whole);
