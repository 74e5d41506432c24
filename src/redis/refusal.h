/* refusal.h - words and logs the errors of a command that the cluster has not served. */
#pragma once

#include "redis/key.h"

/* Each of these replaces the reply by an error. The answer must be neither a yes nor a no. */
void refusal_write_unavailable(struct reply *reply, const char *reason);
void refusal_write_missing_rule(struct reply *reply);
void refusal_write_answer(struct reply *reply, const struct dlock_answer *answer);

/* Many applications hide the errors that they get. So if the reply is a refusal, this logs it, but each kind only once
 * a minute. */
void refusal_log(const struct reply *reply);
/* Returns true for the commands with which clients probe what a server can do. Their errors need no log. */
bool refusal_is_expected(struct word command);
