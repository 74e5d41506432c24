/* cause.h - finds the cause (enum dlock_cause) of a refusal. Older nodes send no cause, so it is inferred for them.
 *
 * In both functions, type is the type of the request that was refused. */
#pragma once

#include "wire/wire.h"

/* Returns the cause that the node has sent, or else the inferred one. Returns DLOCK_CAUSE_NONE if the result is not a
 * refusal. */
int cause_of_result(enum wire_type type, const struct wire_result *result);
/* Infers the cause from the text of the reason. Use it if an older node has rejected a request for a page of rows, or
 * for a piece of a backup. */
int cause_infer_rejection(enum wire_type type, const char *reason);
