/* job_list.h - reads all jobs of the cluster, for /v1/jobs and /metrics.
 *
 * All who ask during one reading share it. So the nodes answer one question at a time, and the jobs are in memory
 * once, however many clients ask. */
#pragma once

#include "dlock.h"

struct cluster;
struct job_list_wish;

/* answer: the last answer of the node. If it is a yes, text has all jobs by name, for jobs_next. Otherwise text is
 * empty. Both are valid until the handler returns. */
typedef void (*job_list_handler)(const struct dlock_answer *answer, const char *text, void *context);

/* The event loop calls the handler later. Returns 0, or the -errno of cluster_ask. */
int job_list_ask(struct cluster *cluster, job_list_handler handler, void *context, struct job_list_wish **ret_wish);
/* For a wish whose handler was not called yet: it will not be called. Accepts NULL; returns NULL. */
struct job_list_wish *job_list_forget(struct job_list_wish *wish);
