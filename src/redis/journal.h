/* journal.h - tells the operator of refusals, which many programs do not log. */
#pragma once

#include "redis/resp.h"

/* Logs a refusal, but each kind only once a minute. It ignores other replies. */
void journal_refusal(const struct reply *reply);
