/* jobs.h - jobs over HTTP: /v1/jobs, and their part of /metrics.
 *
 * A "job" is a command that the cluster lets run on one host in each period. It is "late" if a successful run is
 * overdue. A node sends its jobs as one text, sorted by name, from which jobs_next() parses one after the other. */
#pragma once

#include "base/bytes.h"
#include "web/http/server.h"

/* GET /v1/jobs?limit=2 answers {"jobs": [A, B], "next": "B", "count": 5, "late_count": 1}. The client gets the next
 * page with ?after=B. The two counts are those of all pages. */
void jobs_list(struct server_request *request);
/* GET /v1/jobs/NAME */
void jobs_show(struct server_request *request);

/* Appends the metrics of the jobs in such a text. is_whole says whether it has all jobs. */
void jobs_put_metrics(struct bytes *out, const char *text, bool is_whole);
