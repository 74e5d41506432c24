/* problem_list.h - reads the list of problems, for /v1/problems and /metrics. All who ask during one reading share it.
 */
#pragma once

struct cluster;
struct problem_list_wish;
struct problems;

/* problems is valid until the handler returns. */
typedef void (*problem_list_handler)(const struct problems *problems, void *context);

/* The event loop calls the handler later. Returns 0, or the -errno of cluster_ask. */
int problem_list_ask(struct cluster *cluster, problem_list_handler handler, void *context,
                     struct problem_list_wish **ret_wish);
/* For a wish whose handler was not called yet: it will not be called. Accepts NULL; returns NULL. */
struct problem_list_wish *problem_list_forget(struct problem_list_wish *wish);
