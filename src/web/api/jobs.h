/* jobs.h - jobs over HTTP: /v1/jobs, and their part of /metrics. */
#pragma once

#include "base/bytes.h"
#include "web/http/server.h"

void jobs_list(struct server_request *request);
void jobs_show(struct server_request *request);

/* Appends the metrics of the jobs in a text of VIEW_JOBS. is_whole: the text has all jobs. */
void jobs_put_metrics(struct bytes *out, const char *text, bool is_whole);
