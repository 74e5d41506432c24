/* outcome.h - answers of the cluster that are neither yes nor no, as HTTP. */
#pragma once

#include "dlock.h"
#include "web/cluster/cluster.h"
#include "web/http/server.h"

/* For an answer that is unknown, unreachable or rejected. */
void outcome_answer(struct server_request *request, const struct dlock_answer *answer);
/* A problem with an enum dlock_cause. */
void outcome_refuse(struct server_request *request, unsigned status, const char *kind, int cause, const char *detail);
/* For a request that could not be submitted, with -errno. */
void outcome_failed(struct server_request *request, int error);
/* Answers with status 503. The client may safely repeat its request. */
void outcome_answer_later(struct server_request *request, const char *kind, const char *detail);
/* Asks the cluster, or answers the request if that fails. The handler gets the request as its context. It is not
 * called after the client has left. */
void outcome_ask(struct server_request *request, const struct dlock_request *question, cluster_handler handler);
void outcome_look(struct server_request *request, enum view_kind kind, cluster_view_handler handler);
/* For a route with a context of its own. False: the question could not be sent, and the request is answered. */
bool outcome_submit(struct server_request *request, const struct dlock_request *question, cluster_handler handler,
                    void *context, struct cluster_call **ret_call);
