/* fetch.h - collects the list of nodes, jobs, problems or services, which takes several requests to a node. */
#pragma once

#include "report/job_list.h"
#include "report/reader.h"
#include "web/cluster/cluster.h"

/* A zeroed fetch is empty. It owns what it has collected, and uses only the fields of its kind. */
struct fetch {
        struct dlock_answer *status;
        struct members *members;
        struct job_list jobs;
        struct problems *problems;
        struct services *services; /* nullptr after a failure */
};

/* Each fills an empty fetch. If that fails, the last answer of the reader says why. */
void fetch_nodes(struct fetch *fetch, struct report_reader *reader);
void fetch_jobs(struct fetch *fetch, struct report_reader *reader);
void fetch_problems(struct fetch *fetch, struct report_reader *reader);
void fetch_services(struct fetch *fetch, struct report_reader *reader);
void fetch_service_events(struct fetch *fetch, struct report_reader *reader);

/* The result points into the fetch. last_answer has ended the fetch, and tells the readers why a list is missing. */
struct cluster_view fetch_get_result(const struct fetch *fetch, const struct dlock_answer *last_answer);

void fetch_clear(struct fetch *fetch);
