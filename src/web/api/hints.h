/* hints.h - what dlock-web remembers of recent requests, to save questions to the cluster.
 *
 * A hint may be missing or outdated. That only costs time, because the leader decides each change (ADD-ONS.md Z15). */
#pragma once

#include "web/api/holding.h"

/* Remembers the cluster's yes to a PUT. It may push out an earlier one. */
void hints_note_grant(const struct holding *holding, const struct dlock_answer *grant);

/* Finds the remembered hold with the lock, the token and the user of this request. It may have ended. It is always the
 * only lock of its lease, so the lease has then ended too. The row is valid until the next grant is noted. */
bool hints_find_grant(const struct holding *holding, struct dlock_row *ret_hold);

enum hints_task {
        HINTS_NO_TASK, /* or the grant is not remembered */
        HINTS_TASK_GRANTED,
        HINTS_TASK_BEGUN, /* the client has asked to begin its run, whatever the answer was */
};

/* Both are about the grant with the lock, the token and the user of this request. */
void hints_note_begin(const struct holding *holding);
enum hints_task hints_find_task(const struct holding *holding);

/* Whether this lock was taken when a PUT last looked at it. */
void hints_note_taken(const char *lock, bool is_taken);
bool hints_was_taken(const char *lock);
