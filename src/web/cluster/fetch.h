/* fetch.h - collects the list of nodes, jobs, problems or services, which takes several requests to a node.
 *
 * A "fetch" only says what to ask next, and stores the answers. Its owner sends the requests, one after the other:
 *
 *     has_request = fetch_begin(&fetch, kind, reader, &request);
 *     while (has_request)
 *             has_request = fetch_take(&fetch, the answer to the request, &request); */
#pragma once

#include "report/job_list.h"
#include "web/cluster/cluster.h"

/* A zeroed fetch is empty. It owns what it has collected, and uses only the fields of its kind. */
struct fetch {
        enum view_kind kind;
        struct dlock *reader; /* the handle of libdlock that receives the answers */

        enum { FETCH_STATUS, FETCH_MEMBERS, FETCH_LINKS } nodes_step; /* what was asked last about the nodes */
        struct dlock_answer *status;
        struct members *members;

        struct job_list jobs;

        struct problems *problems;
        struct services *services; /* NULL after a failure */
};

/* Takes the place of the answer to a request that could not be sent. For the first request, give up instead. */
extern const struct dlock_answer fetch_not_sent;

/* Both return true if they have written the next request, which may point into the fetch. They return false if the
 * fetch has ended, whether it has succeeded or not. fetch_begin() drops the previous list. */
bool fetch_begin(struct fetch *fetch, enum view_kind kind, struct dlock *reader, struct dlock_request *request);
bool fetch_take(struct fetch *fetch, const struct dlock_answer *answer, struct dlock_request *request);

/* The result points into the fetch. last_answer has ended the fetch, and tells the readers why a list is missing. */
struct cluster_view fetch_get_result(const struct fetch *fetch, const struct dlock_answer *last_answer);

void fetch_clear(struct fetch *fetch);
