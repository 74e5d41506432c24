/* holds_task.h - a "task" is work that all replicas of an application start at the same interval, and one of them does.
 *
 *     PUT    /v1/locks/NAME   {"every_ms": 60000}                acquires the lock, or is "skipped"
 *     POST   /v1/locks/NAME   {"token": 7, "every_ms": 60000}    begins the run, which uses up the period
 *     DELETE /v1/locks/NAME?token=7&result=ok                    tells how the run has ended
 *
 * These are the three steps of "dlockctl run --every", so the cluster records and watches the task as a job. The grant
 * alone uses up nothing. So no period is lost through a client that never hears of its grant (ADD-ONS.md L3). */
#pragma once

#include "web/api/holding.h"

#define HOLDS_TASK_HAS_RUN "The task has had its run in this period."

enum holds_result {
        HOLDS_RESULT_NONE, /* a run that has begun then counts as lost */
        HOLDS_RESULT_OK,
        HOLDS_RESULT_FAILED,
        HOLDS_RESULT_STOPPED,
        HOLDS_RESULT_UNUSED, /* the work never began, so the period is given back */
};

/* The values of "result", from HOLDS_RESULT_OK on. The list ends with NULL. */
extern const char *const holds_result_words[];

/* These return the requests for holding->token. They point into the holding. */
struct dlock_request holds_task_make_begin(const struct holding *holding);
struct dlock_request holds_task_make_release(const struct holding *holding);

/* True if a DELETE reports the end of a run that its client surely never began. Such a client does its work in every
 * replica, and no alarm watches it. */
bool holds_task_lacks_begin(const struct holding *holding);

/* Tells the client that it is skipped, and frees the holding. */
void holds_task_skip(struct holding *holding, const char *detail);
